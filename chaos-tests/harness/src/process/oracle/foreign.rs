//! Checks that rows which the controllers do not own are unchanged: VM ports and the transport bridge.

use asterism_lab::{
    AllRows, Result,
    rows::{Change, RowChange},
};

use super::super::world::World;

/// Columns of foreign rows that may change, because a bridge lists the ports of all owners.
const LISTS: &[&str] = &["ports", "mirrors"];
/// Bridge columns that a pool writes when it replugs a tunnel, as for a bond: forwarding mode and MAC.
/// With a firewall, each leader also writes itself into a pool's bridge.
const OF_POOLS: &[&str] = &["fail_mode", "other_config", "controller"];

/// Ignores hosts that restarted with an empty database, and the ports that VMs have left. Also ignores new
/// rows, because pools create bridges for other networks.
pub(super) fn judge(world: &World, before: &AllRows) -> Result<Result<(), String>> {
    let after = world.lab.rows()?;
    for (host, before) in before {
        let was_emptied = world.emptied.contains(host);
        let Some(after) = after.get(host).filter(|_| !was_emptied) else { continue };
        let diff = before.clone().foreign().diff(&after.clone().foreign()).without_fence();
        let is_behind_xapi = world.lab.is_behind_xapi(host.pool);
        let left = world.left_ports.iter().filter(|(of, _)| of == host).map(|(_, port)| port);
        let gone = Vec::from_iter(left.chain(&world.replaced_port));
        let mut rows =
            diff.rows.iter().filter(|row| row.name.as_ref().is_none_or(|name| !gone.contains(&name)));
        if let Some(row) = rows.find(|row| is_touched(row, is_behind_xapi)) {
            return Ok(Err(format!("{host}: {row}")));
        }
    }
    Ok(Ok(()))
}

fn is_touched(row: &RowChange, is_behind_xapi: bool) -> bool {
    let of_pools: &[&str] = if is_behind_xapi && row.table == "Bridge" { OF_POOLS } else { &[] };
    match &row.change {
        Change::Inserted => false,
        Change::Deleted => true,
        Change::Changed(columns) => {
            let own = |column: &str| LISTS.contains(&column) || of_pools.contains(&column);
            columns.iter().any(|(column, ..)| !own(column))
        }
    }
}
