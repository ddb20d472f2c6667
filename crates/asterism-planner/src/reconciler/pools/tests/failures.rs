//! Tests failing pool calls, and which hosts and networks they block.

use super::*;

#[test]
fn a_call_without_visible_effect_is_repeated_and_then_fails() {
    let mut story = Story::of(CARRYING);
    let call = PoolCall::InstallAuthority;
    story.show(None);
    for is_failure in [false, true] {
        // The pool reports success but never shows the effect.
        let ticket = story.take(&call).unwrap();
        story.answer(ticket, CallOutcome::Done);
        story.show(None);
        assert_eq!(story.take(&call), None);
        story.wait(Duration::from_secs(5));
        assert_eq!(story.lane().troubles().count(), usize::from(is_failure));
    }
    assert_eq!(story.take(&call), None, "a failure is followed by a pause");
    story.wait(Duration::from_secs(2));
    assert!(story.take(&call).is_some());
}

#[test]
fn a_call_that_fails_holds_up_no_other() {
    let mut story = Story::of(&format!("{CARRYING}\nnetwork m x1:xenbr1"));
    let why = "another network has that bridge";
    for call in ["install sdn-controller-ca.pem", "create network m with bridge ast2"] {
        story.pool.refuses.insert(call.into(), why.into());
    }
    story.settle();
    let networks: Vec<_> =
        story.pool.shows.networks.values().map(|it| (it.label.as_str(), it.tunnels.len())).collect();
    assert_eq!(networks, [("n", 2)]);
    assert_eq!(story.lane().troubles().collect::<Vec<_>>(), [(None, why)]);
    assert_eq!(story.lane().blocked(), [Blocked::Silent, Blocked::Network("m".into())].into());
}

#[test]
fn a_host_that_is_down_keeps_the_others_from_our_ca_and_from_nothing_else() {
    let mut story = Story::of(CARRYING);
    let down = |story: &mut Story, is_down: bool| {
        story.pool.shows.hosts.get_mut(&XapiUuid(2)).unwrap().is_live = !is_down;
        story.pool.shows.picture += 1;
    };
    down(&mut story, true);
    story.settle();
    assert_eq!(story.pool.shows.authority, asterism_model::ObservedAuthority::Absent);
    assert!(story.pool.shows.networks.values().all(|network| network.tunnels.len() == 1));
    assert_eq!(story.lane().obstacles, [Obstacle::NotInstalled { down: vec![XapiUuid(2)] }]);
    assert_eq!(story.lane().blocked(), [Blocked::Silent].into());
    // No time has to pass once it is back.
    down(&mut story, false);
    story.settle();
    assert_eq!(story.pool.shows.authority, asterism_model::ObservedAuthority::Installed);
    assert_eq!(story.lane().obstacles, []);

    // The same of copies for hosts that may lack it.
    down(&mut story, true);
    story.settle();
    story.wait(DEAF);
    let silent = vec![XapiUuid(1), XapiUuid(2)];
    assert_eq!(story.lane().obstacles, [Obstacle::NotCopied { silent, down: vec![XapiUuid(2)] }]);
    assert!(!story.pool.done.iter().any(|what| what.starts_with("copy")), "{:?}", story.pool.done);
}

#[test]
fn a_refused_call_is_made_again_at_once_when_a_host_has_come_back() {
    let mut story = Story::of(CARRYING);
    let call = PoolCall::InstallAuthority;
    story.show(None);
    let ticket = story.take(&call).unwrap();
    story.answer(ticket, CallOutcome::Refused("CANNOT_CONTACT_HOST".into()));
    story.show(None);
    assert_eq!(story.take(&call), None);
    story.pool.shows.hosts.get_mut(&XapiUuid(2)).unwrap().is_enabled = false;
    story.show(None);
    assert!(story.take(&call).is_some());
}

#[test]
fn a_failure_is_over_when_nothing_is_asked_for_any_more() {
    let mut story = Story::of(CARRYING);
    story.pool.hanging.insert(XapiUuid(1));
    story.settle();
    assert_eq!(story.lane().troubles().count(), 1);
    story.ask("delete n");
    story.wait(Duration::from_secs(2));
    story.settle();
    assert_eq!(story.lane().troubles().count(), 0);
}

#[test]
fn certificates_are_copied_though_the_pool_is_busy_or_refuses_at_first() {
    let mut story = Story::of(CARRYING);
    story.settle_and_save();
    // Another call is in progress when the hosts turn out to lack our CA.
    story.ask("update n mtu=1300");
    story.show(None);
    story.wait(DEAF);
    assert!(matches!(story.calls.as_slice(), [(_, PoolCall::ChangeNetwork { .. }), _]), "{:?}", story.calls);
    let ticket = story.take(&PoolCall::SyncCertificates).unwrap();
    story.answer(ticket, CallOutcome::Refused("busy".into()));
    assert_eq!(story.take(&PoolCall::SyncCertificates), None);
    story.wait(Duration::from_secs(2));
    assert!(story.take(&PoolCall::SyncCertificates).is_some());
}

#[test]
fn a_failed_removal_blocks_no_host() {
    let mut story = Story::of(CARRYING);
    story.settle();
    story.ask("delete n");
    story.pool.hanging.insert(XapiUuid(1));
    story.settle();
    assert_eq!(story.lane().troubles().count(), 1);
    assert_eq!(story.lane().blocked(), [].into());
    story.ask("network m x1:xenbr1");
    story.wait(Duration::from_secs(2));
    story.settle();
    assert_eq!(story.lane().blocked(), [Blocked::Host(XapiUuid(1))].into());
}
