//! XCP-ng pools.

use asterism_api::v1;
use asterism_rig::{
    Fault,
    pool::{ETH1, PASSWORD},
};
use asterism_xapi_sim::Value;
use expect_test::expect;

const ADD: &str = "pool add xcp --xapi $XAPI --wait committed";

test!(a_pool_is_trusted_on_first_use_and_its_password_is_never_shown, |setup| {
    let _pool = setup.start_xapi(82);
    setup.check(expect![[r#"
        $ pool add xcp --xapi $XAPI --trust-on-first-use --password-file $DIR/password --wait committed
        pool xcp added: `lab` with h1, h2 (committed, revision 1)
        ! trusted from now on: $XAPI with certificate $FINGERPRINT
    "#]]);
    assert!(setup.ok("pool list").contains("\nxcp   xapi  "));
    let shown = setup.ok("pool show xcp -o json");
    assert!(shown.contains("\"user\": \"root\"") && !shown.contains(PASSWORD), "{shown}");
    assert!(!shown.contains("password") && !shown.contains("sealed"), "{shown}");
});

test!(a_lost_answer_is_asked_for_again_under_the_same_identity, |setup| {
    let _pool = setup.start_xapi(83);
    setup.relay.fail([Fault::None, Fault::LoseAnswer]);
    setup.ok(&format!("{ADD} --fingerprint $FINGERPRINT --password-file $DIR/password"));
    assert_eq!(setup.cluster.pools().await, ["xcp"]);
    assert!(setup.relay.calls().iter().filter(|call| *call == "AddXapiPool").count() >= 2);
});

test!(a_password_comes_from_the_environment_and_never_from_an_argument, |setup| {
    let _pool = setup.start_xapi(84);
    setup.exits(2, &format!("{ADD} --trust-on-first-use --password {PASSWORD}"));
    let mut add = setup.command(&format!("{ADD} --trust-on-first-use"));
    let output = add.env("ASTERISM_XAPI_PASSWORD", PASSWORD).output().unwrap();
    assert!(output.status.success(), "{output:?}");
});

test!(missing_options_are_reported_before_any_request, |setup| {
    setup.check(expect![[r#"
        $ pool add xcp --xapi https://127.0.0.1
        ! asterctl: the pool's certificate can't be verified; use --xapi-ca FILE, --fingerprint HEX or --trust-on-first-use; `openssl x509 -in /etc/xensource/xapi-ssl.pem -noout -fingerprint -sha256` on 127.0.0.1 prints its fingerprint
        exit 2
        $ pool add xcp --trust-on-first-use
        ! asterctl: these options are for XCP-ng pools; add --xapi https://HOST
        exit 2
        $ pool check
        ! asterctl: no pool; expected its name, or --xapi https://HOST of a pool that is not added yet
        exit 2
        $ pool update xcp
        ! asterctl: nothing to change; see `asterctl pool update --help`
        exit 2
    "#]]);
    assert_eq!(setup.relay.calls(), [""; 0]);
});

test!(an_access_is_changed_and_what_is_not_named_stays, |setup| {
    let pool = setup.start_xapi(85);
    setup.cluster.add_xapi_pool("xcp", &pool).await;
    assert!(setup.exits(3, "pool update xcp --user asterism").contains("asterism"));
    setup.check(expect![[r#"
        $ pool update xcp --user root --wait committed
        pool xcp updated (committed, revision [..])
    "#]]);
    let access = setup.cluster.pool_where("xcp", "it is listed", |_| true).await.xapi.unwrap();
    assert_eq!((access.user, access.addresses), ("root".to_owned(), vec![pool.url("h1")]));
});

test!(the_stored_password_goes_to_no_new_address_and_under_no_new_trust, |setup| {
    let (pool, other) = (setup.start_xapi(89), asterism_rig::pool::pool(90, 1));
    setup.cluster.add_xapi_pool("xcp", &pool).await;
    let (own, elsewhere) = (pool.url("h1"), other.url("h1"));
    let [known, new] = [&pool, &other].map(|it| it.fingerprint("h1").unwrap());
    let apply = |name: &str, address: &str, fingerprints: &[&String]| {
        let xapi = serde_json::json!({"addresses": [address], "trust": {"fingerprints": fingerprints}});
        let file = serde_json::json!({"pools": [{"name": "xcp", "xapi": xapi}]});
        std::fs::write(setup.path(name), file.to_string()).unwrap();
        format!("apply -f $DIR/{name} --dry-run")
    };
    let attempts = [
        format!("pool update xcp --xapi {elsewhere} --trust-on-first-use"),
        format!("pool update xcp --xapi $XAPI --xapi {elsewhere} --dry-run"),
        format!("pool update xcp --fingerprint $FINGERPRINT --fingerprint {new}"),
        "pool update xcp --trust-on-first-use".into(),
        "pool update xcp --xapi-ca $DIR/ca.pem".into(),
        apply("moved.json", &elsewhere, &[&known, &new]),
        apply("trusting.json", &own, &[&new]),
    ];
    for words in &attempts {
        let message = setup.exits(3, words);
        assert!(message.contains("the stored password is not sent"), "{message}");
    }
    assert!(other.calls().is_empty());
    let audit = setup.ok("audit -o json");
    assert!(
        audit.matches("stored_password").count() == attempts.len() && audit.contains(&elsewhere),
        "{audit}"
    );

    setup.ok(&apply("outdated.json", &own, &[&known, &new]));
    setup.ok("pool update xcp --trust-on-first-use --password-file $DIR/password --wait committed");
});

test!(a_transport_is_named_as_its_pool_knows_it, |setup| {
    let pool = setup.start_xapi(86);
    pool.set_enabled("h2", false);
    setup.cluster.add_xapi_pool("xcp", &pool).await;
    let shown = setup.ok("pool show xcp");
    for line in [
        "hosts: xcp/h1, xcp/h2",
        "trusts: ",
        "master: xcp/h1",
        "disabled in its pool",
        &format!("xenbr1 {ETH1} 2"),
    ] {
        assert!(shown.split_whitespace().collect::<Vec<_>>().join(" ").contains(line), "{line}: {shown}");
    }
    assert!(setup.ok("host list").contains("ssl:127.0.86.2:6640"));
    pool.stop_toolstack("h1");
    let has_no_labels = |xapi: &v1::XapiPool| xapi.transports.iter().all(|it| it.label.is_empty());
    setup.cluster.pool_where("xcp", "the labels are unknown", has_no_labels).await;
    setup.check(expect![[r#"
        $ network create blue --wait committed --pool xcp:network=Storage
        ! asterctl: the network labels of pool `xcp` are unknown while its XAPI does not answer; use a bridge name: xenbr1
        exit 5
        $ network create blue --wait committed --pool xcp:network=xenbr1
        network blue created (committed, revision [..])
    "#]]);
    assert!(setup.ok("network show blue -o yaml").contains("transport: xenbr1"));
});

test!(the_exit_code_of_a_check_follows_the_severity, |setup| {
    let pool = setup.start_xapi(87);
    let check = "pool check --xapi $XAPI --trust-on-first-use --password-file $DIR/password";
    setup.ok(check);
    pool.set_address("h2", ETH1, None);
    assert!(setup.exits(8, check).contains("has no address on h2"));
    let (host, version) = (pool.host("h2"), Value::map([("network_backend", "bridge")]));
    pool.edit(|database| database.set("host", &host, "software_version", version));
    let shown = setup.exits(9, check);
    for part in
        ["xe-switch-network-backend openvswitch", "no private network can be created here yet: 1 blocking"]
    {
        assert!(shown.contains(part), "{shown}");
    }
});

test!(a_pool_that_does_not_answer_is_refused_and_not_stored, |setup| {
    let pool = setup.start_xapi(88);
    pool.stop_toolstack("h1");
    let message = setup.exits(3, &format!("{ADD} --trust-on-first-use --password-file $DIR/password"));
    assert!(message.contains("cannot be reached") && message.contains("nothing was stored"), "{message}");
    assert_eq!(setup.cluster.pools().await, [""; 0]);
});
