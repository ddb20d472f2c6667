//! What administrators and Xen Orchestra do in a pool harms neither the pool nor its VMs unnoticed.

use std::{fs, thread, time::Duration};

use asterism_lab::{Authority, HostName, Keys, Lab, Result, XAPI_PASSWORD, wait};
use asterism_xapi_sim::{Effect, Failure, Fault, InterfaceSpec, Simulator, Value};

use super::{
    stage::{self, PATIENCE, end_to_end, wait_for_output},
    xapi::Objects,
};

const CA: &str = "sdn-controller-ca.pem";
const TRANSPORT: &str = "Pool-wide network associated with eth0";
const CRITICAL: i32 = 9;
const WARNING: i32 = 8;

/// A pool of two hosts that the cluster does not know yet.
fn pool() -> Result<(Lab, Simulator)> {
    let lab = Lab::builder().pools(1).xapi_pools(1).hosts(2).controllers(1).build()?;
    let xapi = lab.xapi(1)?.simulator().clone();
    Ok((lab, xapi))
}

fn create(lab: &Lab, name: &str, stage: &str) -> Result<String> {
    lab.asterctl_ok(&["network", "create", name, "--pool", &lab.attachment(1), "--wait", stage])
}

fn tunnel(xapi: &Simulator, host: &str) -> String {
    xapi.database().texts("PIF", &xapi.pif(host, "blue"), "tunnel_access_PIF_of").remove(0)
}

fn is_plugged(xapi: &Simulator, host: &str, network: &str) -> bool {
    xapi.database().is_true("PIF", &xapi.pif(host, network), "currently_attached")
}

/// Waits until the pool has the network, with this number of tunnels.
fn wait_for_tunnels(xapi: &Simulator, network: &str, count: usize) -> Result<()> {
    wait::until(format!("{network} has {count} tunnels"), PATIENCE, || {
        let database = xapi.database();
        let found = database.find_by_name("network", network);
        let found = found.map(|it| database.texts("network", &it, "PIFs").len());
        if found == Some(count) { Ok(()) } else { Err(format!("{found:?}")) }
    })
}

fn ping(lab: &mut Lab) -> Result<()> {
    let hosts = lab.host_names();
    stage::add_vms(lab, "blue", &hosts)?;
    lab.wait_for_ping("blue-p1h1", "blue-p1h2", PATIENCE).map(drop)
}

#[test]
fn a_bond_under_a_vlan_orphans_no_new_tunnel_and_an_older_one_raises_an_alarm() {
    end_to_end!(|| {
        let (mut lab, xapi) = pool()?;
        for (host, number) in [("h1", 1), ("h2", 2)] {
            let nic =
                InterfaceSpec { device: "eth2".into(), network: "trunk".into(), address: None, mtu: 1500 };
            xapi.add_interface(host, &nic);
            xapi.add_vlan(host, "trunk", 32, "vlan32").unwrap();
            xapi.set_address(host, "vlan32", Some((HostName::new(1, number).transport().into(), 24)));
        }
        lab.bootstrap_cluster()?;
        wait_for_output(&lab, "pool check p1", WARNING, "is a VLAN")?;
        wait_for_output(
            &lab,
            "network create blue --pool p1:network=vlan32 --wait verified",
            0,
            "is a VLAN",
        )?;
        ping(&mut lab)?;
        let before = tunnel(&xapi, "h2");
        xapi.bond("h2", ["eth2", "eth3"], "bond").unwrap();
        xapi.restart_toolstack("h2");
        assert!(xapi.ca_files("h2").is_some(), "the toolstack runs");
        wait_for_output(&lab, "check pools", 0, "")?;
        assert_eq!(tunnel(&xapi, "h2"), before);

        // As an earlier release made it.
        let (access, vlan) = (xapi.pif("h2", "blue"), xapi.pif("h2", "vlan32"));
        xapi.edit(|database| database.set("tunnel", &before, "transport_PIF", Value::text(vlan)));
        wait_for_output(&lab, "pool show p1", 0, "tunnel objects of blue name a VLAN")?;
        xapi.unbond("h2").unwrap();
        wait_for_output(&lab, "check pools", CRITICAL, "do not restart p1/h2 or its toolstack")?;
        let alarm = wait_for_output(&lab, "doctor", CRITICAL, &before)?;
        assert!(alarm.contains("No VM on this network can start or migrate"), "{alarm}");
        lab.wait_for_ping("blue-p1h1", "blue-p1h2", PATIENCE)?;
        assert!(xapi.calls().iter().all(|call| call.method != "tunnel.destroy"));
        xapi.restart_toolstack("h2");
        assert!(xapi.ca_files("h2").is_none(), "the toolstack does not start");

        xapi.edit(|database| {
            database.destroy("tunnel", &before);
            database.destroy("PIF", &access);
        });
        xapi.start_toolstack("h2");
        Objects::whole(2).wait(&lab, 1)?;
        wait_for_output(&lab, "check pools", 0, "").map(drop)
    });
}

#[test]
fn a_ca_without_a_record_stays_until_the_operator_removes_it() {
    end_to_end!(|| {
        let (mut lab, xapi) = pool()?;
        let theirs = Authority::create(&lab.dir().join("their-pki"), "another", Keys::Rsa)?;
        let theirs = fs::read_to_string(theirs.issue("plugin", &[], &[])?.ca).unwrap();
        ["h1", "h2"].into_iter().for_each(|host| xapi.write_ca_file(host, CA, Some(&theirs)));
        xapi.call("SDN_controller.introduce", vec![Value::text("pssl")]).unwrap();
        lab.bootstrap_cluster()?;
        wait_for_output(&lab, "pool check p1", WARNING, "XAPI has no record of its CA")?;
        create(&lab, "blue", "committed")?;
        wait_for_output(&lab, "check pools", WARNING, "the CA of another SDN controller")?;
        assert_eq!(xapi.certificates("h1")[CA], theirs);
        xapi.call("pool.uninstall_ca_certificate", vec![Value::text(CA)]).unwrap_err();
        ping(&mut lab)
    });
}

#[test]
fn a_second_tunnel_a_lost_listener_and_a_locked_pif_are_named_with_their_remedies() {
    end_to_end!(|| {
        let (lab, xapi) = pool()?;
        lab.bootstrap_cluster()?;
        create(&lab, "blue", "verified")?;
        let first = tunnel(&xapi, "h2");
        let transport = xapi.database().text("tunnel", &first, "transport_PIF").to_owned();
        xapi.race_tunnel_creations();
        xapi.call("tunnel.destroy", vec![Value::text(first)]).unwrap();
        let arguments = [transport, xapi.network("blue"), "vxlan".into()].map(Value::text);
        let second = xapi.call("tunnel.create", arguments.into()).unwrap();
        wait_for_output(&lab, "check pools", WARNING, "p1/h2 has two tunnels for network blue")?;
        Objects { tunnels: 3, plugged: 3, ..Objects::whole(2) }.wait(&lab, 1)?;
        xapi.call("tunnel.destroy", vec![second]).unwrap();
        let switch = lab.host(HostName::new(1, 2))?.vsctl();
        wait::until("the bridge is back", PATIENCE, || {
            switch.run("br-exists ast1").map_err(|it| it.chain())
        })?;
        stage::wait_until_verified(&lab)?;

        switch.run("del-manager")?;
        wait_for_output(&lab, "doctor", WARNING, "plugin=openvswitch-config-update fn=update")?;
        let plugin = [xapi.host("h2").as_str(), "openvswitch-config-update", "update"].map(Value::text);
        xapi.call("host.call_plugin", [plugin.into(), vec![Value::Map(Vec::new())]].concat()).unwrap();
        stage::wait_until_verified(&lab)?;

        let pif = xapi.pif("h1", "blue");
        let lock =
            |is_on| xapi.edit(|database| database.set("PIF", &pif, "disallow_unplug", Value::Bool(is_on)));
        let remedy = format!(
            "xe pif-param-set uuid={} disallow-unplug=false",
            xapi.database().text("PIF", &pif, "uuid")
        );
        lock(true);
        wait_for_output(&lab, "network delete blue --wait-timeout 10s", 8, &remedy)?;
        wait_for_output(&lab, "check pools", WARNING, &remedy)?;
        lock(false);
        Objects::NONE.wait(&lab, 1)
    });
}

#[test]
fn a_transport_is_plugged_again_but_joining_and_disabled_hosts_are_left_alone() {
    end_to_end!(|| {
        let (mut lab, xapi) = pool()?;
        lab.bootstrap_cluster()?;
        create(&lab, "blue", "verified")?;
        Objects::whole(2).wait(&lab, 1)?;
        xapi.set_enabled("h2", false);
        xapi.unplug_pif("h2", TRANSPORT).unwrap();
        lab.add_starting_host(1)?;
        wait_for_output(&lab, "topology blue", 0, "h3")?;

        // This repair also shows that the leader has compared the pool since it knows of the other hosts.
        xapi.unplug_pif("h1", TRANSPORT).unwrap();
        wait::until("h1 is plugged again", PATIENCE, || {
            is_plugged(&xapi, "h1", "blue").then_some(()).ok_or_else(String::new)
        })?;
        assert!(is_plugged(&xapi, "h1", TRANSPORT) && !is_plugged(&xapi, "h2", TRANSPORT));
        assert_eq!(Objects::of(&lab, 1)?.tunnels, 2);

        xapi.finish_join("h3");
        xapi.set_enabled("h2", true);
        Objects::whole(3).wait(&lab, 1)?;
        assert!(is_plugged(&xapi, "h2", TRANSPORT));
        ping(&mut lab)?;
        lab.wait_for_ping("blue-p1h1", "blue-p1h3", PATIENCE)?;
        wait_for_output(&lab, "check pools", 0, "").map(drop)
    });
}

#[test]
fn a_nameless_pool_and_halted_vms_are_described_plainly_and_pruning_waits_for_the_pool() {
    end_to_end!(|| {
        let (lab, xapi) = pool()?;
        lab.init_cluster()?;
        let file = |name: &str, text: &str| {
            let path = lab.dir().join(name);
            fs::write(&path, text).unwrap();
            path.display().to_string()
        };
        xapi.edit(|database| database.set("pool", &database.pool(), "name_label", Value::text("")));
        let url = format!("https://{}", HostName::new(1, 1).management());
        let password = file("password", XAPI_PASSWORD);
        let add = ["pool", "add", "p1", "--xapi", &url, "--password-file", &password, "--trust-on-first-use"];
        let added = lab.asterctl(&add)?;
        assert!(added.stdout.starts_with("pool p1 added with h1, h2 ("), "{added:?}");
        assert!(!added.stderr.contains("does not answer"), "{added:?}");

        create(&lab, "blue", "verified")?;
        for _ in 0..3 {
            xapi.create_vm("old", &["blue"]);
        }
        let only_blue = file("blue.yaml", &lab.asterctl_ok(&["export"])?);
        create(&lab, "green", "programmed")?;
        // The hosts lose their bridges at once; only the pool still has work to do.
        let busy = Effect::Fail(Failure::new("OTHER_OPERATION_IN_PROGRESS", ["network"]));
        xapi.inject(Fault::new(busy).of_method("network.destroy"));
        let prune = ["apply", "-f", &only_blue, "--prune", "--allow-mass-removal"];
        let early = lab.asterctl(&[&prune[..], &["--wait-timeout", "3s"]].concat())?;
        assert!(early.code() == 8 && early.stderr.contains("pool p1 is removing network green"), "{early:?}");
        xapi.heal();
        lab.asterctl_ok(&prune)?;
        let left = Objects::of(&lab, 1)?;
        assert_eq!((left.networks, left.tunnels), (1, 2));

        wait_for_output(&lab, "vm find old", 4, "no running VM `old`")?;
        lab.asterctl_ok(&["network", "delete", "blue", "--wait", "committed"])?;
        wait_for_output(&lab, "pool show p1", 0, "3 VMs named old have interfaces").map(drop)
    });
}

#[test]
fn xen_orchestra_finds_our_ca_at_once_and_its_ineffective_rules_are_reported() {
    end_to_end!(|| {
        let (lab, xapi) = pool()?;
        lab.bootstrap_cluster()?;
        wait::until("our CA", PATIENCE, || xapi.certificates("h2").remove(CA).ok_or_else(String::new))?;
        assert_eq!(Objects::of(&lab, 1)?.controllers, 0);
        create(&lab, "blue", "verified")?;

        let rules = |list| xapi.set_network_key("blue", "xo:sdn-controller:of-rules", Some(list));
        rules(r#"["{}"]"#);
        wait_for_output(&lab, "check pools", WARNING, "it uses the direct channel")?;
        let method = Value::map([("xo:sdn-controller:of-method", "xapi-plugin")]);
        xapi.edit(|database| database.set("pool", &database.pool(), "other_config", method));
        let report = wait_for_output(&lab, "pool check p1", WARNING, "rules of blue miss tunnels")?;
        assert!(!report.contains("direct channel"), "{report}");
        rules("[]");
        wait_for_output(&lab, "check pools", 0, "").map(drop)
    });
}

#[test]
fn a_slow_pool_serves_vms_first_and_the_default_wait_outlasts_it_with_an_estimate() {
    end_to_end!(|| {
        let (lab, xapi) = pool()?;
        lab.bootstrap_cluster()?;
        xapi.inject(Fault::new(Effect::Slow(Duration::from_secs(11))).of_method("tunnel.create"));
        for name in ["a", "b", "c"] {
            create(&lab, name, "committed")?;
        }
        wait_for_tunnels(&xapi, "c", 0)?;
        xapi.create_vm("web", &["c"]);
        let order = thread::spawn(move || {
            wait_for_tunnels(&xapi, "c", 2)?;
            wait_for_tunnels(&xapi, "b", 0)
        });
        let output =
            lab.asterctl(&["network", "create", "d", "--pool", &lab.attachment(1), "--wait", "verified"])?;
        assert!(
            output.code() == 0 && output.stderr.contains("2 tunnels left in XCP-ng pools, about 1"),
            "{output:?}"
        );
        order.join().unwrap()
    });
}
