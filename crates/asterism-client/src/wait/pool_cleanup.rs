//! Waits until XCP-ng pools have removed the objects of networks that no longer span them.
//!
//! A removal that is blocked by VMs or by a host that is down may take days. It is reported, not waited for.

use asterism_api::{Class, Client, Failure, v1};
use asterism_model::Name;

use super::moves::{GoalStatus, Outcome};

/// The progress of removing a network from these pools.
pub fn of_network<'a>(network: u32, pools: impl Iterator<Item = &'a v1::Pool>) -> GoalStatus {
    let mut kept = Vec::new();
    for pool in pools {
        let Some(status) = pool.xapi.as_ref().and_then(|xapi| xapi.status.as_ref()) else { continue };
        let name = &pool.name;
        match status.session() {
            v1::Session::Lost => kept.push(format!("pool {name} removes it when its XAPI answers")),
            v1::Session::Connecting => {
                return GoalStatus::InProgress(format!("pool {name} is being connected"));
            }
            v1::Session::Connected | v1::Session::Unspecified => {
                let mut leftovers = status.leftovers.iter().filter(|left| left.network_id == network);
                match leftovers.next() {
                    None => {}
                    Some(left) if left.kept_by.is_empty() => {
                        return GoalStatus::InProgress(format!(
                            "pool {name} is removing network {}",
                            left.network
                        ));
                    }
                    Some(left) => kept.push(format!("pool {name} keeps it while {}", left.kept_by)),
                }
            }
        }
    }
    ended(kept)
}

/// The progress of removing a pool from the cluster.
pub async fn of_pool(client: &mut Client, pool: &Name) -> Result<GoalStatus, Failure> {
    // The pool may disappear between the two requests.
    match poll_removal(client, pool).await {
        Err(failure) if failure.class == Class::NotFound => Ok(GoalStatus::Reached),
        result => result,
    }
}

async fn poll_removal(client: &mut Client, pool: &Name) -> Result<GoalStatus, Failure> {
    let request = v1::ListPoolsRequest { pool: Some(pool.to_string()), ..Default::default() };
    let pools = client.call(request).await?.pools;
    // A pool that is not leaving has been added again since.
    let Some(xapi) = pools.first().and_then(|pool| pool.xapi.as_ref()).filter(|xapi| xapi.is_leaving) else {
        return Ok(GoalStatus::Reached);
    };
    let request = v1::ListHostsRequest { pool: Some(pool.to_string()), ..Default::default() };
    Ok(leaving(pool.as_str(), xapi, &client.call(request).await?.hosts))
}

/// What a leaving pool is waiting for.
fn leaving(pool: &str, xapi: &v1::XapiPool, hosts: &[v1::Host]) -> GoalStatus {
    let status = xapi.status.as_ref();
    let leftovers = status.map(|status| status.leftovers.as_slice()).unwrap_or_default();
    let going: Vec<&str> =
        leftovers.iter().filter(|left| left.kept_by.is_empty()).map(|left| left.network.as_str()).collect();
    if !going.is_empty() {
        return GoalStatus::InProgress(format!("pool {pool} is removing: {}", going.join(", ")));
    }
    let keeps = |left: &v1::PoolLeftover| format!("it keeps network {} while {}", left.network, left.kept_by);
    let mut kept: Vec<String> = leftovers.iter().map(keeps).collect();
    if kept.is_empty() {
        let session =
            |host: &v1::Host| host.status.as_ref().map_or(v1::Session::Connecting, |it| it.session());
        let (silent, others): (Vec<_>, Vec<_>) =
            hosts.iter().partition(|host| session(host) == v1::Session::Lost);
        if !others.is_empty() || silent.is_empty() {
            return GoalStatus::InProgress(format!("the hosts of pool {pool} are leaving"));
        }
        kept.extend(silent.iter().map(|host| format!("host {} does not answer", host.name)));
    }
    kept.push(format!(
        "until then it is listed as leaving; `asterctl pool remove {pool} --force` forgets it at once"
    ));
    ended(kept)
}

fn ended(kept: Vec<String>) -> GoalStatus {
    if kept.is_empty() {
        GoalStatus::Reached
    } else {
        GoalStatus::ReachedBut(Outcome::Partial(kept.join("; ")))
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn pool(session: v1::Session, leftovers: &[(u32, &str)]) -> v1::Pool {
        let leftovers = leftovers.iter().map(|(network_id, kept_by)| v1::PoolLeftover {
            network_id: *network_id,
            network: format!("n{network_id}"),
            kept_by: (*kept_by).into(),
            ..Default::default()
        });
        let status =
            v1::PoolStatus { session: session.into(), leftovers: leftovers.collect(), ..Default::default() };
        let xapi = v1::XapiPool { status: Some(status), is_leaving: true, ..Default::default() };
        v1::Pool { name: "x1".into(), xapi: Some(xapi), ..Default::default() }
    }

    #[test]
    fn a_deleted_network_is_waited_for_while_its_pool_takes_it_away() {
        let progress = |pool: v1::Pool| of_network(7, [&v1::Pool::default(), &pool].into_iter());
        assert_eq!(progress(pool(v1::Session::Connected, &[(8, "")])), GoalStatus::Reached);
        let GoalStatus::InProgress(what) = progress(pool(v1::Session::Connected, &[(7, "")])) else {
            panic!()
        };
        assert_eq!(what, "pool x1 is removing network n7");
        for (session, text) in [
            (v1::Session::Connected, "pool x1 keeps it while VM web has an interface on it"),
            (v1::Session::Lost, "pool x1 removes it when its XAPI answers"),
        ] {
            let progress = progress(pool(session, &[(7, "VM web has an interface on it")]));
            assert_eq!(progress, GoalStatus::ReachedBut(Outcome::Partial(text.into())));
        }
    }

    #[test]
    fn a_pool_removal_is_waited_for_unless_it_is_blocked() {
        let host = |session: v1::Session| v1::Host {
            name: "x1/a".into(),
            status: Some(v1::HostStatus { session: session.into(), ..Default::default() }),
            ..Default::default()
        };
        let progress = |leftovers: &[(u32, &str)], session: v1::Session| {
            let pool = pool(v1::Session::Connected, leftovers);
            match leaving("x1", &pool.xapi.unwrap(), &[host(session)]) {
                GoalStatus::InProgress(what) => format!("under way: {what}"),
                GoalStatus::ReachedBut(Outcome::Partial(what)) => what,
                other @ (GoalStatus::Reached | GoalStatus::ReachedBut(_) | GoalStatus::Cancelled(_)) => {
                    panic!("{other:?}")
                }
            }
        };
        let text = [
            progress(&[(1, "one VM is there"), (2, "")], v1::Session::Connected),
            progress(&[(1, "one VM is there")], v1::Session::Connected),
            progress(&[], v1::Session::Connected),
            progress(&[], v1::Session::Lost),
        ];
        expect![[r#"
            under way: pool x1 is removing: n2
            it keeps network n1 while one VM is there; until then it is listed as leaving; `asterctl pool remove x1 --force` forgets it at once
            under way: the hosts of pool x1 are leaving
            host x1/a does not answer; until then it is listed as leaving; `asterctl pool remove x1 --force` forgets it at once
        "#]].assert_eq(&(text.join("\n") + "\n"));
    }
}
