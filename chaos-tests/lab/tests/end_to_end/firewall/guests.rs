//! What guests can and cannot do.

use std::net::{Ipv6Addr, SocketAddr};

use asterism_lab::{Cidr, Lab, OFFICE, wait};

use super::{Guarded, REFUSED, SQL, SSH, arrives, carries};
use crate::end_to_end::stage::{self, PATIENCE, end_to_end};

#[test]
fn a_guest_gains_nothing_by_another_mac_address_and_a_removed_rule_stops_its_connection() {
    end_to_end!(|| {
        let lab = Lab::builder().controllers(1).ovsdb_tls().bootstrap()?;
        let guarded = Guarded::new(lab, "--tunnels shared", "open")?;
        let [client, server] = guarded.connect("web", "db", SQL)?;
        assert!(guarded.refuses("web", "db", SSH)? && guarded.refuses("db", "web", SQL)?);
        stage::wait_for_text(&guarded.lab, "firewall refused blue", "tcp/22")?;

        assert!(carries(&client, &server, PATIENCE) && carries(&server, &client, PATIENCE));
        guarded.change("remove blue sql")?;
        guarded.lab.wait_for_revalidation()?;
        assert!(!carries(&client, &server, REFUSED) && !carries(&server, &client, REFUSED));

        guarded.change(&format!("allow blue sql --from web --to db udp/{SQL}"))?;
        guarded.check()?;
        guarded.use_mac_of("near", "web")?;
        assert!(!guarded.reaches_db("near", REFUSED)?);
        assert!(guarded.reaches_db("web", PATIENCE)?);
        assert_eq!(guarded.leaking(), []);
        stage::wait_for_text(
            &guarded.lab,
            "verify",
            "port vm-near sends frames from the MAC address of another VM",
        )
    });
}

#[test]
fn rules_hold_for_ipv6_broadcasts_dhcp_and_declared_addresses_in_a_mesh() {
    end_to_end!(|| {
        let guarded = Guarded::new(stage::cluster(1, 2)?, "--shape mesh", "closed")?;
        let (web, db) = (guarded.lab.netns("web")?, guarded.lab.netns("db")?);
        let change = |words: &str| guarded.change(words).and_then(|()| guarded.lab.wait_for_revalidation());
        let ipv6 = |number| Ipv6Addr::new(0xfd07, 0, 0, 0, 0, 0, 0, number);
        for (vm, number) in [(&web, 1), (&db, 3)] {
            vm.set("ipv6/conf/eth0/disable_ipv6", "0")?;
            vm.ip("adding an address", format!("address add {}/64 dev eth0 nodad\n", ipv6(number)))?;
        }
        assert!(web.connect(&db, (ipv6(3), SQL).into(), PATIENCE)?.is_some());
        assert!(web.connect(&db, (ipv6(3), SSH).into(), REFUSED)?.is_none());

        change("allow blue ping --from web --to db icmp")?;
        guarded.lab.wait_for_ping("web", "db", PATIENCE)?;
        assert!(!db.ping(guarded.lab.vm("web")?.address().into())? && !db.ping(ipv6(1).into())?);

        let broadcast = |(from, source): (&str, u16), (to, port): (&str, u16), within| {
            let all = SocketAddr::from(([192, 168, 7, 255], port));
            let sender = guarded.socket(from, source)?;
            guarded.socket(to, port).map(|receiver| arrives(&sender, all, &receiver, within))
        };
        assert!(broadcast(("web", 0), ("db", SQL), PATIENCE)?);
        assert!(!broadcast(("web", 0), ("near", SQL), REFUSED)?);

        assert!(!broadcast(("db", 67), ("near", 68), REFUSED)?);
        change("set blue --router vm:vm-db")?;
        assert!(
            broadcast(("near", 68), ("db", 67), PATIENCE)? && broadcast(("db", 67), ("near", 68), PATIENCE)?
        );

        change("addresses blue vm:vm-web 192.168.7.99")?;
        assert!(guarded.refuses("web", "db", SQL)?);
        change("addresses blue vm:vm-web 192.168.7.1")?;
        guarded.connect("web", "db", SQL)?;
        guarded.check()
    });
}

#[test]
fn a_prefix_admits_a_machine_behind_a_gateway_also_after_its_host_has_failed() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 4)?;
        let gateway = lab.add_vlan(1, "blue", Cidr::new([192, 168, 7, 200].into(), 24))?;
        let mut guarded = Guarded::new(lab, &format!("--gateway {gateway} --yes"), "closed")?;
        assert!(guarded.refuses(OFFICE, "db", SQL)?);
        guarded.change(&format!("allow blue office --from 192.168.7.0/24 --to db tcp/{SQL}"))?;
        let [client, server] = guarded.connect(OFFICE, "db", SQL)?;
        // A VM chooses its own address, so that only a declared one counts.
        assert!(guarded.refuses("near", "db", SQL)?);

        let root = guarded.lab.root("blue")?;
        guarded.lab.kill_host(root)?;
        assert!(carries(&client, &server, PATIENCE) && carries(&server, &client, PATIENCE));
        assert!(guarded.refuses(OFFICE, "db", SSH)? && guarded.refuses("db", OFFICE, SSH)?);
        assert_eq!(guarded.lab.stray_frames()?, 0);
        guarded.check()
    });
}

#[test]
fn a_vm_above_its_limits_is_named_and_a_denial_is_not_done_on_a_silent_host() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::cluster(1, 2)?, "", "open")?;
        guarded.change("set blue --limits on --max-broadcasts 10")?;
        let sender = guarded.socket("near", 0)?;
        sender.set_broadcast(true).unwrap();
        (0..100).for_each(|_| _ = sender.send_to(b"x", ("192.168.7.255", SQL)).unwrap());
        stage::wait_for_text(&guarded.lab, "firewall show blue", "too many broadcasts")?;
        stage::wait_for_text(&guarded.lab, "events", "port vm-near sends too many broadcasts")?;
        guarded.change("set blue --limits off")?;
        guarded.check()?;

        guarded.lab.kill_host(guarded.home)?;
        stage::wait_for_text(&guarded.lab, "firewall show blue", "does not answer")?;
        guarded.lab.ctl("firewall allow blue ping icmp --yes")?;
        let assert_not_done = |lab: &Lab, rule: &str| {
            let refusal = lab.ctl(&format!("firewall deny blue {rule} --before sql --yes")).unwrap_err();
            assert!(refusal.to_string().contains("may still reach each other by older rules"), "{refusal}");
        };
        assert_not_done(&guarded.lab, &format!("first tcp/{SQL}"));
        stage::wait_for_text(&guarded.lab, "events", "vm-web")?;
        guarded.lab.controller_mut(1)?.kill()?;
        guarded.lab.controller_mut(1)?.start()?;
        stage::wait_for_text(&guarded.lab, "firewall show blue", "does not answer")?;
        // This changes nothing, so only the state can tell the new leader that the host lacks the rule.
        assert_not_done(&guarded.lab, &format!("first tcp/{SQL}"));
        assert_not_done(&guarded.lab, &format!("second udp/{SQL}"));

        guarded.lab.revive_host(guarded.home)?;
        guarded.change("set blue --mode enforce --wait-unreachable")?;
        guarded.lab.kill_host(guarded.home)?;
        stage::wait_for_text(&guarded.lab, "firewall show blue", "does not answer")?;
        guarded.lab.ctl("firewall allow blue web tcp/80 --yes")?;
        guarded.lab.controller_mut(1)?.kill()?;
        guarded.lab.controller_mut(1)?.start()?;
        stage::wait_for_text(&guarded.lab, "firewall show blue", "does not answer")?;
        guarded.lab.ctl("firewall allow blue ssh tcp/22 --yes")?;
        Ok(())
    });
}

#[test]
fn basic_a_guest_fills_only_its_networks_share_of_the_connection_table() {
    const SCRIPT: &str = include_str!("../../../../../cluster-config/host/connections.sh");
    const LIMIT: usize = 50;
    end_to_end!(|| {
        let guarded = Guarded::new(stage::cluster(1, 2)?, "", "closed")?;
        let (host, db) = (guarded.lab.host(guarded.home)?, guarded.lab.vm("db")?.address());
        let set_limit = |limit: usize| {
            stage::shell(host, SCRIPT).args(["connections.sh", &limit.to_string()]).run("setting the limit")
        };
        let appctl =
            |words: &str| stage::shell(host, &format!("ovs-appctl {words}")).run("asking the switch");
        let sender = guarded.socket("web", 0)?;
        // Each round opens the same exchanges, and so keeps them alive.
        let fill_to = |least: usize| {
            wait::until(format!("the zone has {least} entries"), PATIENCE, || {
                (40_000..40_200).for_each(|port| _ = sender.send_to(b"x", (db, port)).unwrap());
                let dump = appctl("dpctl/dump-conntrack zone=40001").map_err(|error| error.to_string())?;
                let entries = dump.lines().count();
                if entries >= least { Ok(entries) } else { Err(format!("it has {entries}")) }
            })
        };

        set_limit(LIMIT)?;
        fill_to(LIMIT)?;
        guarded.check()?;
        // The switch does not count the entries of the probes, which are older than the limit.
        let entries = fill_to(LIMIT)?;
        assert!(entries < 2 * LIMIT, "{entries}");
        guarded.connect("web", "db", SQL)?;
        let limits = appctl("dpctl/ct-get-limits zone=39999,40000,59999,60000")?;
        let limited = Vec::from_iter(limits.lines().filter(|line| line.contains(",limit=50,")));
        assert_eq!(limited, ["zone=40000,limit=50,count=0", "zone=59999,limit=50,count=0"]);

        set_limit(0)?;
        fill_to(200).map(drop)
    });
}
