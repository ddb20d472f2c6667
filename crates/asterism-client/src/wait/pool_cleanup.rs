//! Judges whether XCP-ng pools have removed the objects of networks that no longer span them.
//!
//! A removal that is blocked by VMs or by a host that is down may take days. It is reported, not waited for.

use asterism_api::v1;

use super::{in_brackets, status::GoalStatus};

/// The progress of removing the selected networks from the pools that stay.
pub fn of_leftovers(pools: &[v1::Pool], is_selected: impl Fn(&v1::PoolLeftover) -> bool) -> Vec<GoalStatus> {
    let mut all = Vec::new();
    for v1::Pool { name, xapi, .. } in pools {
        let Some(status) =
            xapi.as_ref().filter(|xapi| !xapi.is_leaving).and_then(|xapi| xapi.status.as_ref())
        else {
            continue;
        };
        let error = in_brackets(&status.last_error);
        for left in status.leftovers.iter().filter(|left| is_selected(left)) {
            all.push(match (&left.network, left.kept_by.as_str()) {
                (network, "") => {
                    GoalStatus::InProgress(format!("pool {name} is removing network {network}{error}"))
                }
                (network, why) => {
                    GoalStatus::Deferred(format!("pool {name} keeps network {network} while {why}"))
                }
            });
        }
    }
    all
}

/// Whether a pool that a network leaves can report what remains of it.
pub fn of_session(pool: &v1::Pool, network: &str) -> GoalStatus {
    let name = &pool.name;
    match pool.xapi.as_ref().and_then(|xapi| xapi.status.as_ref()).map(v1::PoolStatus::session) {
        Some(v1::Session::Lost) => {
            GoalStatus::Deferred(format!("pool {name} removes network {network} when its XAPI answers"))
        }
        Some(v1::Session::Connecting) => GoalStatus::InProgress(format!("pool {name} is being connected")),
        Some(v1::Session::Connected | v1::Session::Unspecified) | None => GoalStatus::Reached,
    }
}

/// The progress of removing a pool from the cluster. One that is not leaving has been added again since.
pub fn of_pool(pool: &v1::Pool, hosts: &[v1::Host]) -> GoalStatus {
    let xapi = pool.xapi.as_ref().filter(|xapi| xapi.is_leaving);
    xapi.map_or(GoalStatus::Reached, |xapi| leaving(&pool.name, xapi, hosts))
}

/// What a leaving pool is waiting for.
fn leaving(pool: &str, xapi: &v1::XapiPool, hosts: &[v1::Host]) -> GoalStatus {
    let status = xapi.status.as_ref();
    let leftovers = status.map(|status| status.leftovers.as_slice()).unwrap_or_default();
    let going: Vec<&str> =
        leftovers.iter().filter(|left| left.kept_by.is_empty()).map(|left| left.network.as_str()).collect();
    if !going.is_empty() {
        let error = in_brackets(status.map_or("", |status| &status.last_error));
        return GoalStatus::InProgress(format!("pool {pool} is removing: {}{error}", going.join(", ")));
    }
    let keeps = |left: &v1::PoolLeftover| format!("it keeps network {} while {}", left.network, left.kept_by);
    let mut kept: Vec<String> = leftovers.iter().map(keeps).collect();
    if kept.is_empty() {
        let session =
            |host: &v1::Host| host.status.as_ref().map_or(v1::Session::Connecting, |it| it.session());
        let (silent, others): (Vec<_>, Vec<_>) = hosts
            .iter()
            .filter(|host| host.name.split('/').next() == Some(pool))
            .partition(|host| session(host) == v1::Session::Lost);
        if !others.is_empty() || silent.is_empty() {
            return GoalStatus::InProgress(format!("the hosts of pool {pool} are leaving"));
        }
        kept.extend(silent.iter().map(|host| format!("host {} does not answer", host.name)));
    }
    kept.push(format!(
        "until then it is listed as leaving; `asterctl pool remove {pool} --force` forgets it at once"
    ));
    GoalStatus::Deferred(kept.join("; "))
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
        let xapi = v1::XapiPool { status: Some(status), ..Default::default() };
        v1::Pool { name: "x1".into(), xapi: Some(xapi), ..Default::default() }
    }

    #[test]
    fn a_deleted_network_is_waited_for_while_its_pool_takes_it_away() {
        let progress = |left| of_leftovers(&[pool(v1::Session::Connected, &[left])], |it| it.network_id == 7);
        assert_eq!(progress((8, "")), []);
        assert_eq!(progress((7, "")), [GoalStatus::InProgress("pool x1 is removing network n7".into())]);
        assert_eq!(
            progress((7, "a VM runs")),
            [GoalStatus::Deferred("pool x1 keeps network n7 while a VM runs".into())]
        );
        assert_eq!(
            of_session(&pool(v1::Session::Lost, &[]), "n7"),
            GoalStatus::Deferred("pool x1 removes network n7 when its XAPI answers".into())
        );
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
                GoalStatus::Deferred(what) => what,
                other @ (GoalStatus::Reached | GoalStatus::Empty(_) | GoalStatus::Cancelled(_)) => {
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
