//! Each host of a running network gets another transport address, and one host a new OVSDB endpoint, under
//! traffic. Hosts and pools also get other names.

use std::net::Ipv4Addr;
use std::time::Duration;

use asterism_lab::{Cidr, HostName, Lab, Result, TRANSPORT, Tool, mac_of};

use super::stage::{self, CALM, PATIENCE, end_to_end};

const NETWORK: &str = "blue";
/// Limit on the time between the updates of a tunnel's two ends: twice the time measured on a busy machine.
const LONGEST: Duration = Duration::from_millis(500);

#[test]
fn exclusive_vms_pause_under_half_a_second_when_a_host_changes_its_address() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 3)?;
        let id = stage::create_with_vms(&mut lab, NETWORK)?;
        let hosts = lab.host_names();
        let probe = stage::probe(&lab)?;
        let centers = lab.star_centers(NETWORK)?;

        for host in &hosts {
            let now = moved(*host);
            lab.add_address(*host, now)?;
            let began = probe.mark();
            lab.ctl(&format!("host update {host} --transport {TRANSPORT}={now} --wait verified"))?;
            lab.host_mut(*host)?.remove_address(host.transport())?;
            probe.report(began).check_gaps(LONGEST)?;
        }
        assert_eq!(lab.star_centers(NETWORK)?, centers, "nobody was replaced");
        let all: Vec<Ipv4Addr> = hosts.iter().map(|host| moved(*host)).collect();
        for (host, rows) in lab.rows()? {
            let tunnels = rows.tunnels(id);
            assert!(
                !tunnels.is_empty() && tunnels.iter().all(|end| all.contains(end)),
                "{host}: {tunnels:?}"
            );
        }

        // Both at once: the others wait with their ends until the host answers at its new place.
        let host = hosts[0];
        let port = 6641;
        let place = format!("{}:{port}", host.management());
        lab.host(host)?.vsctl().run(&format!("set-manager ptcp:{port}:{}", host.management()))?;
        lab.add_address(host, host.transport())?;
        let began = probe.mark();
        let transport = format!("{TRANSPORT}={}", host.transport());
        lab.ctl(&format!("host update {host} --ovsdb tcp:{place} --transport {transport} --wait verified"))?;
        lab.host_mut(host)?.remove_address(moved(host))?;
        probe.report(began).check_gaps(LONGEST)?;
        let shown = lab.asterctl_ok(&["host", "show", &host.to_string()])?;
        assert!(shown.contains(&place), "{shown}");
        Ok(())
    });
}

#[test]
fn a_host_behind_nat_is_reached_at_its_outside_address() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        let hosts = lab.host_names();
        let outside = moved(hosts[0]);
        // This gives the peers a neighbour entry. No packet arrives with this address.
        lab.add_address(hosts[0], outside)?;
        start_nat(&lab, hosts[0], outside, hosts[1])?;
        lab.ctl(&format!("host update {} --transport {TRANSPORT},outside={outside}", hosts[0]))?;
        lab.create_network(NETWORK, &[1], &["--wait", "verified"])?;
        stage::add_vms(&mut lab, NETWORK, &hosts)?;
        let probe = stage::probe(&lab)?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, lab.live_pairs())?;
        Ok(())
    });
}

/// Makes the fabric a NAT router between two hosts. Its bridge cannot translate: in a user namespace, newer
/// kernels refuse rules that set header fields.
fn start_nat(lab: &Lab, host: HostName, outside: Ipv4Addr, peer: HostName) -> Result<()> {
    let (router, inside) = (lab.fabric().netns(), host.transport());
    for (near, far) in [(host, peer), (peer, host)] {
        let (port, address) = (format!("{}t", near.flat()), near.transport());
        // The port takes the MAC that the host has in its neighbour cache.
        let lines = format!(
            "link set {port} nomaster address {}\nroute add {address} dev {port}\n\
             neigh add {address} lladdr {} dev {port}\n",
            mac_of(far.transport()),
            mac_of(address),
        );
        router.ip("routing to a host", lines)?;
    }
    Tool::new("sysctl").args(["net.ipv4.ip_forward=1"]).inside(router).run("enabling forwarding")?;
    let rules = format!(
        "table ip nat {{
            chain before {{ type nat hook prerouting priority dstnat
                ip daddr {inside} drop
                ip saddr {outside} drop
                ip daddr {outside} dnat to {inside}
            }}
            chain after {{ type nat hook postrouting priority srcnat
                ip saddr {inside} snat to {outside}
            }}
        }}\n"
    );
    Tool::new("nft").args(["-f", "-"]).inside(router).input(rules).run("starting NAT").map(drop)
}

/// An unused address.
fn moved(host: HostName) -> Ipv4Addr {
    Ipv4Addr::new(10, 20, 100 + host.pool, host.host)
}

#[test]
fn exclusive_renaming_hosts_and_pools_costs_no_packet_and_moves_no_role() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 2)?;
        let gateway = lab.add_vlan(1, NETWORK, Cidr::new([192, 168, 7, 200].into(), 24))?;
        let id = stage::create(&lab, NETWORK, &format!("--tunnels shared --gateway {gateway} --yes"))?;
        for host in lab.host_names() {
            lab.add_vm(stage::vm(NETWORK, id, host))?;
        }
        let probe = stage::probe(&lab)?;
        let (began, roles) = (probe.mark(), lab.ctl("topology blue -o dot")?);
        for words in ["host rename p1/h1 kvm1", "pool rename p1 paris", "pool rename p2 lyon"] {
            lab.ctl(&format!("{words} --wait verified"))?;
        }
        lab.ctl("network update blue --tunnels shared --wait verified")?;
        for words in ["pool rename paris p1", "pool rename lyon p2", "host rename p1/kvm1 p1/h1"] {
            lab.ctl(words)?;
        }
        lab.ctl("verify")?;
        assert_eq!(lab.ctl("topology blue -o dot")?, roles);
        stage::assert_nothing_lost(&probe, began)
    });
}
