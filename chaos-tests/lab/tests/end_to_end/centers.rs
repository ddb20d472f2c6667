//! A star-center of a single star dies, then the root: the remaining hosts reconnect with the fewest possible
//! writes. Changes of centers need the BFD state of each tunnel.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use asterism_lab::probe::Probe;
use asterism_lab::rows::{Change, RowChange, RowDiff};
use asterism_lab::{AllRows, HostName, Lab, Result, wait};

use super::stage::{self, CALM, PATIENCE, end_to_end};

const NETWORK: &str = "blue";

#[test]
fn a_dead_star_center_and_a_dead_root_are_replaced_with_minimal_writes() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 3)?;
        let id = lab.create_network(NETWORK, &[1, 2], &["--resilience", "single", "--wait", "verified"])?;
        let hosts = lab.host_names();
        stage::add_vms(&mut lab, NETWORK, &hosts)?;
        let probe = stage::probe(&lab)?;

        let root = lab.root(NETWORK)?;
        let other = |center: &HostName| center.pool != root.pool;
        let center = lab.star_centers(NETWORK)?.into_values().find(other).unwrap();
        // Its successor loses one tunnel's direction and gains two tunnels, its leaf and the root change one
        // each.
        kill_and_check(&mut lab, &probe, id, center, 3)?;
        // Its successor takes over two: a leaf of its own pool, and the other pool's star-center.
        kill_and_check(&mut lab, &probe, id, root, 3)
    });
}

/// Kills a host and checks everything that is promised; `touched` hosts must change.
fn kill_and_check(lab: &mut Lab, probe: &Probe, network: u32, dead: HostName, touched: usize) -> Result<()> {
    let before = lab.rows()?;
    let killed = probe.mark();
    lab.kill_host(dead)?;
    let healed = probe.wait_until_calm(killed, CALM, PATIENCE, lab.live_pairs())?;
    wait_for_star_of_stars(lab, network, dead)?;
    let report = probe.report(killed);
    assert_eq!(report.duplicates(), 0, "{report}");

    let diffs = lab.rows_changed_since(&before)?;
    let after = lab.rows()?;
    let successor = lab.star_centers(NETWORK)?[&dead.pool_name()];
    for diff in &diffs {
        let (old, new) = (before[&diff.host].tunnels(network), after[&diff.host].tunnels(network));
        let ends = old.symmetric_difference(&new).count();
        // The successor's uplink to the dead leads down now. Others change ports in place, or have other
        // ports on the bridge.
        let reversed = usize::from(diff.host == successor);
        let of_table = |table: &str| diff.rows.iter().filter(|row| row.table == table).count();
        assert_eq!(of_table("Interface"), ends, "{diff}");
        assert!(of_table("Port") <= ends + reversed && of_table("Bridge") <= 1, "{diff}");
        assert_eq!(diff.len(), of_table("Interface") + of_table("Port") + of_table("Bridge"), "{diff}");
        assert_eq!(diff.rows.iter().filter(|row| is_reversed(row)).count(), reversed, "{diff}");
        assert!(is_nothing_recreated(diff), "{diff}");
    }
    assert_eq!(diffs.len(), touched, "{diffs:?}");
    let rows: usize = diffs.iter().map(RowDiff::len).sum();
    eprintln!("{dead} died: traffic back after {healed:?}, {rows} rows changed on {touched} hosts");
    stage::assert_broadcasts_arrive_once(lab)
}

/// Waits until the tunnels between running hosts form a star of stars without the dead host.
fn wait_for_star_of_stars(lab: &Lab, network: u32, dead: HostName) -> Result<()> {
    wait::until("a star of stars without the dead", PATIENCE, || {
        let centers = lab.star_centers(NETWORK)?;
        let root = lab.root(NETWORK)?;
        let rows = lab.rows()?;
        if centers.values().any(|center| *center == dead) || root == dead {
            return Err(format!("{dead} is a center still: {centers:?}"));
        }
        let expected = star_of_stars(&rows, &centers, root);
        let living: BTreeSet<Ipv4Addr> = rows.keys().map(|host| host.transport()).collect();
        let held: BTreeMap<HostName, BTreeSet<Ipv4Addr>> =
            rows.iter().map(|(host, rows)| (*host, &rows.tunnels(network) & &living)).collect();
        if held == expected { Ok(()) } else { Err(format!("{held:?}, expected {expected:?}")) }
    })
}

fn star_of_stars(
    living: &AllRows,
    centers: &BTreeMap<String, HostName>,
    root: HostName,
) -> BTreeMap<HostName, BTreeSet<Ipv4Addr>> {
    let mut tunnels: BTreeMap<HostName, BTreeSet<Ipv4Addr>> =
        living.keys().map(|host| (*host, BTreeSet::new())).collect();
    for host in living.keys().filter(|host| **host != root) {
        let center = centers.get(&host.pool_name()).copied().filter(|center| center != host);
        let up = center.unwrap_or(root);
        tunnels.entry(*host).or_default().insert(up.transport());
        tunnels.entry(up).or_default().insert(host.transport());
    }
    tunnels
}

/// The port is the same, and leads the other way.
fn is_reversed(row: &RowChange) -> bool {
    let Change::Changed(columns) = &row.change else { return false };
    row.table == "Port" && columns.iter().all(|(column, ..)| column == "protected")
}

/// No row was deleted and inserted again under its name.
fn is_nothing_recreated(diff: &RowDiff) -> bool {
    let names = |change: &Change| -> BTreeSet<(&String, &Option<String>)> {
        diff.rows.iter().filter(|row| row.change == *change).map(|row| (&row.table, &row.name)).collect()
    };
    names(&Change::Inserted).is_disjoint(&names(&Change::Deleted))
}

/// A busy switch sometimes omits the state of a tunnel that has moved to another port.
#[test]
fn a_switch_is_made_to_report_a_missing_bfd_state() {
    end_to_end!(|| {
        let lab = stage::cluster(1, 3)?;
        let id = lab.create_network("blue", &[1], &["--wait", "verified"])?;
        for host in lab.host_names() {
            let vsctl = lab.host(host)?.vsctl();
            let tunnels = vsctl.run(&format!(
                "--bare --columns=name find Interface type=vxlan external_ids:asterism-network={id}"
            ))?;
            let tunnel = tunnels.split_whitespace().next().unwrap();
            vsctl.run(&format!("--no-wait clear Interface {tunnel} bfd_status"))?;
            vsctl.run(&format!("--no-wait wait-until Interface {tunnel} bfd_status:state=up"))?;
        }
        stage::wait_until_verified(&lab)
    });
}
