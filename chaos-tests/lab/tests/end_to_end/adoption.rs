//! Asterism adopts and releases a cross-pool network of Xen Orchestra's plugin without an outage.

use std::{
    collections::BTreeSet,
    thread::{self, JoinHandle},
    time::Duration,
};

use asterism_lab::{BridgeRef, HostName, Lab, Result, TRANSPORT_BRIDGE, VmSpec, wait};
use asterism_xapi_sim::Value;

use super::{
    stage::{self, PATIENCE, end_to_end},
    tunnel_bridges::{ON, convert, wait_until_clean},
    xapi::call,
};

const POOLS: [u8; 2] = [1, 2];
/// The first bridge name that XAPI allocates.
const BRIDGE: &str = "xapi0";
const LABEL: &str = "blue";
const UUID: &str = "7f5c3b1e-0000-4000-8000-000000000001";
const VNI: &str = "23";
/// The center for all hosts of both pools.
const CENTER: HostName = HostName::new(1, 2);
const CONTROLLER: &str = "xo:sdn-controller:private-network-uuid";

/// Creates a network as the plugin does.
fn make_as_plugin(lab: &Lab) -> Result<()> {
    for pool in POOLS {
        let xapi = lab.xapi(pool)?.simulator().clone();
        let keys = [
            ("automatic", "false"),
            (CONTROLLER, UUID),
            ("xo:sdn-controller:vni", VNI),
            ("xo:sdn-controller:encapsulation", "vxlan"),
        ];
        let record = Value::Map(vec![
            ("MTU".to_owned(), Value::Int(1400)),
            ("name_description".to_owned(), Value::text("")),
            ("name_label".to_owned(), Value::text(LABEL)),
            ("other_config".to_owned(), Value::map(keys)),
        ]);
        let network = call(&xapi, "network.create", vec![record]);
        let (transport, database) = (Value::text(TRANSPORT_BRIDGE), xapi.database());
        let transport = database.find("network", "bridge", &transport).expect("a transport");
        let pifs = database.texts("network", &transport, "PIFs");
        drop(database);
        for pif in pifs {
            call(&xapi, "tunnel.create", vec![Value::text(pif), network.clone(), Value::text("vxlan")]);
        }
        call(&xapi, "SDN_controller.introduce", vec![Value::text("pssl"), Value::text(""), Value::Int(0)]);
    }
    let others = lab.host_names().into_iter().filter(|host| *host != CENTER);
    for (number, host) in others.enumerate() {
        add_port(lab, host, 1, CENTER)?;
        add_port(lab, CENTER, number + 1, host)?;
    }
    Ok(())
}

/// Reacts once to a changed PIF, as the plugin does.
fn answer_as_plugin(lab: &Lab, pool: u8) -> Result<JoinHandle<()>> {
    let xapi = lab.xapi(pool)?.simulator().clone();
    xapi.clear_calls();
    Ok(thread::spawn(move || {
        while !xapi.calls().iter().any(|call| call.method == "PIF.add_to_other_config") {
            thread::sleep(Duration::from_millis(20));
        }
        for tunnel in xapi.database().refs("tunnel") {
            let status = Value::map([("active", "false")]);
            xapi.call("tunnel.set_status", vec![Value::text(tunnel), status]).expect("a tunnel has a status");
        }
    }))
}

fn add_port(lab: &Lab, host: HostName, number: usize, peer: HostName) -> Result<()> {
    let (port, interface) = (format!("{BRIDGE}_port{number}"), format!("{BRIDGE}_iface{number}"));
    let line = format!(
        "-- --id=@i create Interface name={interface} type=vxlan options:remote_ip={} options:key={VNI} \
         -- --id=@p create Port name={port} interfaces=@i other_config:\"{CONTROLLER}\"={UUID} \
         -- add Bridge {BRIDGE} ports @p",
        peer.transport()
    );
    lab.host(host)?.vsctl().run(&line).map(drop)
}

fn add_vms(lab: &mut Lab) -> Result<()> {
    for host in lab.host_names() {
        let vm = stage::vm(LABEL, 0, host);
        lab.add_vm(VmSpec { bridge: BridgeRef::Named(BRIDGE.into()), ..vm })?;
    }
    Ok(())
}

/// The uuids of all ports and interfaces, with their hosts. Those for test packets belong to no network.
fn rows(lab: &Lab) -> Result<BTreeSet<(HostName, String, String)>> {
    let mut rows = BTreeSet::new();
    for (host, shown) in lab.rows()? {
        for table in ["Port", "Interface"] {
            let all = shown.tables.get(table).into_iter().flatten();
            let of_networks = all.filter(|(_, row)| row["external_ids"][1][0][1] != "paths");
            rows.extend(of_networks.map(|(uuid, _)| (host, table.to_owned(), uuid.clone())));
        }
    }
    Ok(rows)
}

/// Counts the rows that match an `ovs-vsctl find` condition.
fn count(lab: &Lab, host: HostName, table: &str, what: &str) -> Result<usize> {
    let found = lab.host(host)?.vsctl().run(&format!("--bare --columns=_uuid find {table} {what}"))?;
    Ok(found.lines().filter(|line| !line.is_empty()).count())
}

fn key(lab: &Lab, pool: u8, key: &str) -> Result<Option<String>> {
    let xapi = lab.xapi(pool)?.simulator().clone();
    let network = xapi.network(LABEL);
    let database = xapi.database();
    Ok(database.get("network", &network, "other_config").get(key).map(|value| value.as_text().to_owned()))
}

#[test]
fn a_network_of_xen_orchestra_is_adopted_and_released_under_traffic() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(2).xapi_pools(2).hosts(2).controllers(1).build()?;
        make_as_plugin(&lab)?;
        add_vms(&mut lab)?;
        lab.bootstrap_cluster()?;
        let probe = stage::probe(&lab)?;

        // The pools get our CA, since their hosts listen for controllers: then all hosts can be seen.
        let adopt = ["adopt", "--pool", "p1", "--pool", "p2"];
        stage::wait_for_text(&lab, &adopt.join(" "), "adopted as")?;
        eprintln!("{}", lab.asterctl_ok(&adopt)?);
        let checked = lab.asterctl(&["pool", "check", "p1"])?.stdout;
        assert!(checked.contains("1 network of Xen Orchestra"), "{checked}");
        let alone = lab.asterctl(&["adopt", "--pool", "p1", "--yes"])?;
        assert!(alone.stderr.contains("add --pool p2"), "{}", alone.stderr);
        // A connected Xen Orchestra does not block adoption, but an active plugin does.
        lab.xapi(2)?.simulator().set_pool_key("xo:clientInfo:abc", Some("{}"));
        let yes = [adopt.as_slice(), &["--yes"]].concat();
        lab.asterctl_ok(&adopt)?;
        let plugin = answer_as_plugin(&lab, 2)?;
        let refused = lab.asterctl(&yes)?;
        assert!(refused.stderr.contains("looks active"), "{}", refused.stderr);
        plugin.join().expect("the plugin's write succeeds");

        let (start, before) = (probe.mark(), rows(&lab)?);
        let taken = [yes.as_slice(), &["--wait", "verified"]].concat();
        eprintln!("{}", lab.asterctl_ok(&taken)?);
        let end = probe.mark();
        probe.wait_until_calm(end, stage::CALM, PATIENCE, |_| true)?;
        stage::assert_no_outage(&probe, start, |_| true)?;
        assert_eq!(rows(&lab)?, before, "no port or interface was made or removed");
        let id = lab.network(LABEL)?.id;
        let ours = format!("external_ids:asterism-network={id}");
        let its = format!("other_config:\"{CONTROLLER}\"={UUID}");
        for host in lab.host_names() {
            let ports = if host == CENTER { 3 } else { 1 };
            assert_eq!((count(&lab, host, "Port", &ours)?, count(&lab, host, "Port", &its)?), (ports, 0));
        }
        for pool in POOLS {
            wait::until("the pool's network has our key", PATIENCE, || {
                let ours = key(&lab, pool, "asterism-network")?;
                ours.map(drop).ok_or_else(|| format!("p{pool} has none"))
            })?;
            wait::until("the plugin's key is removed", PATIENCE, || {
                let theirs = key(&lab, pool, CONTROLLER)?;
                theirs.map_or(Ok(()), |_| Err(format!("p{pool} has its key")))
            })?;
        }
        let root = lab.star_centers(LABEL)?["p1"];
        assert_eq!(root, CENTER);

        let mark = probe.mark();
        lab.asterctl_ok(&["network", "update", LABEL, "--resilience", "dual", "--wait", "verified"])?;
        probe.wait_until_calm(probe.mark(), stage::CALM, PATIENCE, |_| true)?;
        stage::assert_no_outage(&probe, mark, |_| true)?;
        assert!(rows(&lab)?.is_superset(&before), "existing tunnels are kept");
        let refused = lab.asterctl(&["release", LABEL])?;
        assert!(refused.stderr.contains("--resilience single"), "{}", refused.stderr);

        let mark = probe.mark();
        lab.asterctl_ok(&["network", "update", LABEL, "--resilience", "single", "--wait", "verified"])?;
        // It is refused while a standby is left.
        stage::wait_for_output(&lab, &format!("release {LABEL}"), 0, "")?;
        wait::until("the network is gone from here", PATIENCE, || {
            let networks = lab.asterctl_ok(&["network", "list"])?;
            if networks.contains(LABEL) { Err(networks) } else { Ok(()) }
        })?;
        probe.wait_until_calm(probe.mark(), stage::CALM, PATIENCE, |_| true)?;
        stage::assert_no_outage(&probe, mark, |_| true)?;
        assert_eq!(rows(&lab)?, before, "as the plugin left it");
        for host in lab.host_names() {
            let ports = if host == CENTER { 3 } else { 1 };
            assert_eq!((count(&lab, host, "Port", &ours)?, count(&lab, host, "Port", &its)?), (0, ports));
            let marks = count(&lab, host, "Interface", &ours)? + count(&lab, host, "Bridge", &ours)?;
            assert_eq!(marks, 0, "{host}");
        }
        for pool in POOLS {
            assert_eq!(key(&lab, pool, "asterism-network")?, None);
            assert_eq!(key(&lab, pool, CONTROLLER)?.as_deref(), Some(UUID));
        }
        Ok(())
    });
}

#[test]
fn an_adopted_network_gets_a_firewall_and_is_released_without_it() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(2).xapi_pools(2).hosts(2).controllers(1).build()?;
        make_as_plugin(&lab)?;
        add_vms(&mut lab)?;
        lab.bootstrap_cluster()?;
        let probe = stage::probe(&lab)?;
        stage::wait_for_text(&lab, "adopt --pool p1 --pool p2", "adopted as")?;
        lab.ctl("adopt --pool p1 --pool p2 --yes --wait verified")?;
        convert(&lab, &probe, ON)?;
        lab.ctl("firewall delete blue --yes --wait committed")?;
        stage::wait_for_output(&lab, "release blue", 0, "")?;
        wait_until_clean(&lab, BRIDGE)?;
        wait::until("the plugin has its ports", PATIENCE, || {
            let ports = count(&lab, CENTER, "Port", &format!("other_config:\"{CONTROLLER}\"={UUID}"))?;
            if ports == 3 { Ok(()) } else { Err(format!("{ports} ports")) }
        })?;
        probe.wait_until_calm(probe.mark(), stage::CALM, PATIENCE, |_| true).map(drop)
    });
}

#[test]
fn an_adopted_network_that_its_pool_has_lost_is_deleted() {
    end_to_end!(|| {
        let lab = Lab::builder().pools(2).xapi_pools(2).hosts(2).controllers(1).build()?;
        make_as_plugin(&lab)?;
        lab.bootstrap_cluster()?;
        stage::wait_for_text(&lab, "adopt --pool p1 --pool p2", "adopted as")?;
        lab.ctl("adopt --pool p1 --pool p2 --yes --wait verified")?;
        let xapi = lab.xapi(2)?.simulator();
        // The leader may replace a tunnel while the others are destroyed.
        wait::until("the network is destroyed", PATIENCE, || {
            xapi.destroy_network(LABEL).map_err(|failure| failure.to_string())
        })?;
        stage::wait_for_text(
            &lab,
            "check pools",
            "no longer exists in the pool; see `asterctl network delete`",
        )?;
        lab.ctl("network delete blue --yes")?;
        stage::wait_for_output(&lab, "check pools", 0, "").map(drop)
    });
}
