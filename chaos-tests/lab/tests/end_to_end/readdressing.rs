//! Each host of a running network gets another transport address, and one host a new OVSDB endpoint, under
//! traffic.

use std::net::Ipv4Addr;
use std::time::Duration;

use asterism_lab::{HostName, Lab, Result, TRANSPORT, Tool};

use super::stage::{self, CALM, PATIENCE, end_to_end};

const NETWORK: &str = "blue";
/// Limit on the time between the updates of a tunnel's two ends: twice the time measured on a busy machine.
const LONGEST: Duration = Duration::from_millis(500);

#[test]
fn exclusive_vms_pause_under_half_a_second_when_a_host_changes_its_address() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 3)?;
        let id = stage::create(&lab, NETWORK, &[1, 2], &["--wait", "verified"])?;
        let hosts = stage::hosts(&lab);
        stage::add_vms(&mut lab, NETWORK, &hosts)?;
        let probe = stage::probe(&lab)?;
        let centers = lab.star_centers(NETWORK)?;

        for host in &hosts {
            let now = moved(*host);
            lab.add_address(*host, now)?;
            let began = probe.mark();
            update(&lab, *host, &["--transport", &format!("{TRANSPORT}={now}"), "--wait", "verified"])?;
            lab.host_mut(*host)?.remove_address(host.transport())?;
            stage::assert_report(&probe, began, |report| {
                assert!(report.longest_gap() < LONGEST, "{report}")
            })?;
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
        update(
            &lab,
            host,
            &["--ovsdb", &format!("tcp:{place}"), "--transport", &transport, "--wait", "verified"],
        )?;
        lab.host_mut(host)?.remove_address(moved(host))?;
        stage::assert_report(&probe, began, |report| assert!(report.longest_gap() < LONGEST, "{report}"))?;
        let shown = lab.asterctl_ok(&["host", "show", &host.to_string()])?;
        assert!(shown.contains(&place), "{shown}");
        Ok(())
    });
}

#[test]
fn a_host_behind_nat_is_reached_at_its_outside_address() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        let hosts = stage::hosts(&lab);
        let (inside, outside) = (hosts[0].transport(), moved(hosts[0]));
        // This gives the peers a neighbour entry. No packet arrives with this address.
        lab.add_address(hosts[0], outside)?;
        let rules = format!(
            "table bridge nat {{ chain forward {{ type filter hook forward priority 0
                ip daddr {inside} drop
                ip saddr {outside} drop
                ip daddr {outside} ip daddr set {inside}
                ip saddr {inside} ip saddr set {outside}
            }}; }}\n"
        );
        Tool::new("nft").args(["-f", "-"]).inside(lab.fabric().netns()).input(rules).run("starting NAT")?;
        update(&lab, hosts[0], &["--transport", &format!("{TRANSPORT},outside={outside}")])?;
        stage::create(&lab, NETWORK, &[1], &["--wait", "verified"])?;
        stage::add_vms(&mut lab, NETWORK, &hosts)?;
        let probe = stage::probe(&lab)?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, stage::living(&lab))?;
        Ok(())
    });
}

fn update(lab: &Lab, host: HostName, options: &[&str]) -> Result<String> {
    let host = host.to_string();
    let words: Vec<&str> = ["host", "update", &host].into_iter().chain(options.iter().copied()).collect();
    lab.asterctl_ok(&words)
}

/// An unused address.
fn moved(host: HostName) -> Ipv4Addr {
    Ipv4Addr::new(10, 20, 100 + host.pool, host.host)
}
