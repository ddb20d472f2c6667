//! A renamed host or pool is the same one in all that the state knows of it.

use asterism_model::{
    NetworkState,
    config::{Configuration, all_changes},
};
use asterism_testkit::model::World;

/// A cluster whose first pool and first host have these names.
fn cluster(pool: &str, host: &str, more: &str) -> NetworkState {
    let alarm = r#"{"since":5,"is_critical":true,"fields":{}}"#;
    World::of(&format!(
        r#"init lab
        claim c1
        level 7
        pool {pool}
        pool p2
        host {pool}/{host} 10.0.0.1
        host p2/a 10.0.0.2
        network kept {pool}:lan:{host} p2 mtu=1300 tunnels=shared gateway={pool}:site:120:clear
        network gone {pool}:lan:{host} p2 mtu=1300 prefer={pool} gateway={pool}:site:121:clear
        delete gone
        json {{"record_alarms":{{"epoch":1,"number":1,"open":{{"cut_off:network/1:host/{pool}/{host}":{alarm},"pools_apart:pools/{pool}/and/p2":{alarm},"unreachable:host/p2/a":{alarm}}},"quorum_returned":null,"events":[]}}}}
        json {{"silence_alarm":{{"alarm":"cut_off:network/1:host/{pool}/{host}","until":9000,"reason":"r"}}}}
        {more}"#
    ))
    .state
}

#[test]
fn a_renamed_cluster_equals_one_that_always_had_these_names() {
    let renamed = cluster("p1", "a", "rename-host p1/a kvm\nrename-pool p1 paris\nundelete gone");
    let always = cluster("paris", "kvm", "undelete gone");
    assert_eq!(renamed.violations(), [""; 0]);
    assert_eq!(Configuration::of(&renamed), Configuration::of(&always));
    assert_eq!(renamed.alarms(), always.alarms());
    assert_eq!(renamed.alarms().silences.len(), 1);
    assert!(renamed.trunks().keys().eq(always.trunks().keys()));
}

#[test]
fn the_preview_of_a_restore_shows_a_renamed_host_and_no_loss() {
    let changes = all_changes(&cluster("p1", "a", "rename-host p1/a kvm"), &cluster("p1", "a", ""));
    let fields = changes.iter().flat_map(|it| &it.fields).map(|it| it.field.as_str());
    assert_eq!(Vec::from_iter(fields), ["name", "pools.p1.preferred_host"]);
    assert!(changes.iter().all(|it| it.impacts.is_empty()), "{changes:?}");
}
