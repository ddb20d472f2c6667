//! Tests failing pool calls, and which hosts and networks they block.

use super::*;

#[test]
fn a_call_without_visible_effect_is_repeated_and_then_fails() {
    let mut fixture = Fixture::of(CARRYING);
    let call = PoolCall::InstallAuthority { replaces_file: false };
    fixture.show(None);
    for is_failure in [false, true] {
        // The pool reports success but never shows the effect.
        let ticket = fixture.take(&call).unwrap();
        fixture.answer(ticket, CallOutcome::Done);
        fixture.show(None);
        assert_eq!(fixture.take(&call), None);
        fixture.wait(Duration::from_secs(5));
        assert_eq!(fixture.lane().troubles().count(), usize::from(is_failure));
    }
    assert_eq!(fixture.take(&call), None, "a failure is followed by a pause");
    fixture.wait(Duration::from_secs(2));
    assert!(fixture.take(&call).is_some());
}

#[test]
fn a_call_that_fails_holds_up_no_other() {
    let mut fixture = Fixture::of(&format!("{CARRYING}\nnetwork m x1:xenbr1"));
    let why = "another network has that bridge";
    for call in ["install sdn-controller-ca.pem", "create network m with bridge ast2"] {
        fixture.pool.refuses.insert(call.into(), why.into());
    }
    fixture.settle();
    let networks: Vec<_> =
        fixture.pool.shows.networks.values().map(|it| (it.label.as_str(), it.tunnels.len())).collect();
    assert_eq!(networks, [("n", 2)]);
    assert_eq!(fixture.lane().troubles().collect::<Vec<_>>(), [(None, why)]);
    assert_eq!(fixture.lane().blocked(), [Blocked::Silent, Blocked::Network("m".into())].into());
}

#[test]
fn a_host_that_is_down_keeps_the_others_from_our_ca_and_from_nothing_else() {
    let mut fixture = Fixture::of(CARRYING);
    let down = |fixture: &mut Fixture, is_down: bool| {
        fixture.pool.shows.hosts.get_mut(&XapiUuid(2)).unwrap().is_live = !is_down;
        fixture.pool.shows.picture += 1;
    };
    down(&mut fixture, true);
    fixture.settle();
    assert_eq!(fixture.pool.shows.authority, asterism_model::ObservedAuthority::Absent);
    assert!(fixture.pool.shows.networks.values().all(|network| network.tunnels.len() == 1));
    assert_eq!(fixture.lane().obstacles, [Obstacle::NotInstalled { down: vec![XapiUuid(2)] }]);
    assert_eq!(fixture.lane().blocked(), [Blocked::Silent].into());
    // No time has to pass once it is back.
    down(&mut fixture, false);
    fixture.settle();
    assert_eq!(fixture.pool.shows.authority, asterism_model::ObservedAuthority::Installed);
    assert_eq!(fixture.lane().obstacles, []);

    // The same of copies for hosts that may lack it.
    down(&mut fixture, true);
    fixture.settle();
    fixture.wait(timing::CA_SILENCE);
    let silent = vec![XapiUuid(1)];
    assert_eq!(fixture.lane().obstacles, [Obstacle::NotCopied { silent, down: vec![XapiUuid(2)] }]);
    assert!(!fixture.pool.done.iter().any(|what| what.starts_with("copy")), "{:?}", fixture.pool.done);
}

#[test]
fn a_refused_call_is_made_again_at_once_when_a_host_has_come_back() {
    let mut fixture = Fixture::of(CARRYING);
    let call = PoolCall::InstallAuthority { replaces_file: false };
    fixture.show(None);
    let ticket = fixture.take(&call).unwrap();
    fixture.answer(ticket, CallOutcome::Refused("CANNOT_CONTACT_HOST".into()));
    fixture.show(None);
    assert_eq!(fixture.take(&call), None);
    fixture.pool.shows.hosts.get_mut(&XapiUuid(2)).unwrap().is_enabled = false;
    fixture.show(None);
    assert!(fixture.take(&call).is_some());
}

#[test]
fn a_failure_is_over_when_nothing_is_asked_for_any_more() {
    let mut fixture = Fixture::of(CARRYING);
    fixture.pool.hanging.insert(XapiUuid(1));
    fixture.settle();
    assert_eq!(fixture.lane().troubles().count(), 1);
    fixture.ask("delete n");
    fixture.wait(Duration::from_secs(2));
    fixture.settle();
    assert_eq!(fixture.lane().troubles().count(), 0);
}

#[test]
fn certificates_are_copied_though_the_pool_is_busy_or_refuses_at_first() {
    let mut fixture = Fixture::of(CARRYING);
    fixture.settle_and_save();
    // Another call is in progress when the hosts turn out to lack our CA.
    fixture.ask("update n mtu=1300");
    fixture.show(None);
    fixture.wait(timing::CA_SILENCE);
    assert!(
        matches!(fixture.calls.as_slice(), [(_, PoolCall::ChangeNetwork { .. }), _]),
        "{:?}",
        fixture.calls
    );
    let ticket = fixture.take(&PoolCall::SyncCertificates).unwrap();
    fixture.answer(ticket, CallOutcome::Refused("busy".into()));
    assert_eq!(fixture.take(&PoolCall::SyncCertificates), None);
    fixture.wait(Duration::from_secs(2));
    assert!(fixture.take(&PoolCall::SyncCertificates).is_some());
}

#[test]
fn a_failed_removal_blocks_no_host() {
    let mut fixture = Fixture::of(CARRYING);
    fixture.settle();
    fixture.ask("delete n");
    fixture.pool.hanging.insert(XapiUuid(1));
    fixture.settle();
    assert_eq!(fixture.lane().troubles().count(), 1);
    assert_eq!(fixture.lane().blocked(), [].into());
    fixture.ask("network m x1:xenbr1");
    fixture.wait(Duration::from_secs(2));
    fixture.settle();
    assert_eq!(fixture.lane().blocked(), [Blocked::Host(XapiUuid(1))].into());
}

#[test]
fn an_inventory_that_found_no_quorum_is_proposed_again_within_a_second() {
    let mut fixture = Fixture::of(CARRYING);
    let inventory = fixture.listing("a#1@10.0.0.1 b#2@10.0.0.2 c#3@10.0.0.3");
    let operation = Operation::RecordInventory { pool: POOL, epoch: 1, inventory: inventory.clone() };
    fixture.handle(Event::Proposed { operation, outcome: ProposalOutcome::Unknown("no quorum".into()) });
    fixture.show(Some(inventory));
    assert_eq!(fixture.state.hosts().len(), 2);
    fixture.wait(Duration::from_secs(1));
    assert_eq!(fixture.state.hosts().len(), 3);
}
