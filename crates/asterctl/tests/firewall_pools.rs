//! A firewall in an XCP-ng pool: its members, and what conflicts with it.

use std::fs;

use asterism_rig::until_true;
use asterism_xapi_sim::Value;

test!(tags_choose_members_and_other_flows_refuse_a_firewall_or_are_reported, |setup| {
    let pool = setup.start_xapi(117);
    setup.cluster.add_xapi_pool("xcp", &pool).await;
    setup.ok("network create blue --pool xcp:xenbr1 --wait committed");
    until_true("the pool has the network", || pool.database().find_by_name("network", "blue").is_some())
        .await;
    let vm = pool.create_vm("web1", &[]);
    let vif = pool.create_vif(&vm, &pool.network("blue"), None);
    let says = async |words: &str, part: &str, is_said: bool| {
        until_true(part, || {
            let output = setup.run(words);
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).contains(part) == is_said
        })
        .await;
    };

    // XAPI locks no VIF beside an SDN controller, but an imported VM may bring its lock.
    pool.edit(|database| database.set("VIF", &vif, "locking_mode", Value::text("locked")));
    setup.ok("firewall set blue --mode off --wait committed");
    says("firewall set blue --mode audit --dry-run", "interfaces of web1 are locked", true).await;
    let file =
        "networks: [{name: blue, pools: {xcp: {transport: xenbr1}}, firewall: {mode: audit, default: deny}}]";
    fs::write(setup.path("blue.yaml"), file).unwrap();
    assert!(setup.exits(3, "apply -f $DIR/blue.yaml --wait committed").contains("locking-mode=unlocked"));
    pool.call("VIF.set_locking_mode", vec![Value::text(&vif), Value::text("unlocked")]).unwrap();
    says("apply -f $DIR/blue.yaml --wait committed", "1 changed", true).await;

    pool.set_network_key("blue", "xo:sdn-controller:of-rules", Some(r#"["{}"]"#));
    says("verify", "Xen Orchestra has traffic rules for the network", true).await;
    setup.ok("firewall allow blue site --to tag:web tcp/80 --wait committed");
    let unmatched = "unmatched: []";
    says("firewall show blue -o yaml", unmatched, false).await;
    pool.edit(|database| database.set("VM", &vm, "tags", Value::texts(["web"])));
    says("firewall show blue -o yaml", unmatched, true).await;

    until_true("the VM starts", || pool.start_vm("web1", "h1").is_ok()).await;
    pool.edit(|database| database.set("VIF", &vif, "locking_mode", Value::text("locked")));
    let remedy = "until you run `xe vif-unplug` and `xe vif-plug`";
    says("firewall set blue --mode off --dry-run", remedy, true).await;
    setup.ok("firewall set blue --mode off --yes --wait committed");
    // A simulated lock has no flows, so this shows only that the pool accepts the remedy.
    for method in ["VIF.unplug", "VIF.plug"] {
        pool.call(method, vec![Value::text(&vif)]).unwrap();
    }
});
