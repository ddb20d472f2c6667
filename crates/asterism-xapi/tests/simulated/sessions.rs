//! A session that ends for any reason is replaced, and no change is missed.

use std::time::Duration;

use asterism_model::{CallOutcome, PoolCall};
use asterism_xapi::{PoolSession, PoolSessionState, Secret, XapiError};
use asterism_xapi_sim::{Effect, Failure, Fault, Simulator};

use super::support::{
    config, connect, connected, connected_pool, connected_where, count, failed, key, open, picture_where,
    spec, start, until,
};

#[tokio::test(flavor = "multi_thread")]
async fn dropping_the_handle_logs_out() {
    let (simulator, session) = connected_pool(1).await;
    assert_eq!(simulator.database().refs("session").len(), 1);
    drop(session);
    until("logged out", || simulator.database().refs("session").is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_session_is_renewed_in_the_middle_of_waiting() {
    let simulator = start(spec(2));
    let session = open(&config(&simulator, &["h1"]));
    let before = connected(&session).await;
    simulator.expire_sessions();
    let after = connected_where(&session, "renewed", |pool| pool.since > before.since).await;
    assert_eq!(after.picture.inventory, before.picture.inventory);
    assert!(after.picture.observed.picture > before.picture.observed.picture);
    assert_eq!(count(&simulator, "session.login_with_password"), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_between_sessions_are_seen() {
    let (simulator, session) = connected_pool(2).await;
    simulator.stop_toolstack("h1");
    failed(&session, |_| true).await;
    simulator.set_enabled("h2", false);
    simulator.start_toolstack("h1");
    picture_where(&session, "h2 disabled", |picture| {
        picture.inventory.hosts.values().any(|host| host.name.as_str() == "h2" && !host.is_enabled)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_reset_while_waiting_is_survived() {
    let (simulator, session) = connected_pool(2).await;
    simulator.reset_connections("h1");
    simulator.set_enabled("h2", false);
    picture_where(&session, "h2 disabled", |picture| {
        picture.inventory.hosts.values().any(|host| !host.is_enabled)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_of_http_and_hangs_while_waiting_are_survived() {
    for effect in [Effect::Status(503), Effect::Hang, Effect::Cut, Effect::LoseAnswer] {
        let simulator = start(spec(1));
        simulator.inject(Fault::new(effect.clone()).of_method("event.from").times(2));
        let mut config = config(&simulator, &["h1"]);
        config.deadlines.resync = Duration::from_secs(2);
        let _session = connect(&config).await;
        assert!(count(&simulator, "session.login_with_password") >= 2, "{effect:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_answers_are_waited_for() {
    let simulator = start(spec(1));
    simulator.inject(Fault::new(Effect::Slow(Duration::from_millis(700))));
    let session = connect(&config(&simulator, &["h1"])).await;
    let call = PoolCall::CreateNetwork { key: key(1), label: "n".into(), bridge: "ast1".into(), mtu: 1450 };
    assert_eq!(session.call(call).await, CallOutcome::Done);
    assert_eq!(count(&simulator, "session.login_with_password"), 1);
}

/// Responses exceed the normal deadline, which is extended by the latency measured at login.
#[tokio::test(flavor = "multi_thread")]
async fn a_master_that_is_always_slow_keeps_its_session() {
    let simulator = start(spec(1));
    let mut config = config(&simulator, &["h1"]);
    config.deadlines.event = Duration::from_millis(200);
    config.deadlines.event_overshoot = Duration::from_millis(300);
    simulator.inject(Fault::new(Effect::Slow(Duration::from_millis(900))));
    let _session = connect(&config).await;
    until("three questions", || count(&simulator, "event.from") >= 3).await;
    assert_eq!(count(&simulator, "session.login_with_password"), 1);
}

fn logins(simulator: &Simulator) -> usize {
    count(simulator, "session.login_with_password")
}

/// Waits for three more searches, with or without login attempts.
async fn search_on(session: &PoolSession) {
    let mut attempts = std::collections::BTreeSet::new();
    super::support::state_where(session, "three searches more", |state| {
        if let PoolSessionState::Connecting { attempt, .. } = state {
            attempts.insert(*attempt);
        }
        attempts.len() >= 4
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_password_is_not_tried_again_at_once() {
    let simulator = start(spec(1));
    let mut config = config(&simulator, &["h1"]);
    config.password = Secret::new("wrong");
    let session = open(&config);
    failed(&session, |error| matches!(error, XapiError::Authentication { .. })).await;
    search_on(&session).await;
    assert_eq!(logins(&simulator), 1);
}

/// A directory service locks an account after too many failures, for all of its users.
#[tokio::test(flavor = "multi_thread")]
async fn a_refused_account_is_given_up_after_three_attempts() {
    let unauthorized = Failure::new("SESSION_AUTHORIZATION_FAILED", ["lab\\asterism", "no subject"]);
    let wrong = Failure::new("SESSION_AUTHENTICATION_FAILED", ["lab\\asterism", "Authentication failure"]);
    for (refusal, text) in [(wrong, "wrong name or password"), (unauthorized, "has no role for the account")]
    {
        let simulator = start(spec(2));
        simulator.inject(Fault::new(Effect::Fail(refusal)).of_method("session.login_with_password"));
        let mut config = config(&simulator, &["h1", "h2"]);
        config.deadlines.refused = Duration::from_millis(50);
        let session = open(&config);
        let error = failed(&session, |error| matches!(error, XapiError::GivenUp { .. })).await;
        assert!(error.to_string().contains(text) && error.to_string().contains("after a day"), "{error}");
        let refused = logins(&simulator);
        // Either host might be the master, so both are tried, and the limit may be exceeded by one.
        assert!((3..=4).contains(&refused), "{refused}");
        search_on(&session).await;
        assert_eq!(logins(&simulator), refused);
    }
}

/// A new leader must continue its predecessor's pause.
#[tokio::test(flavor = "multi_thread")]
async fn an_account_that_was_given_up_before_is_left_alone_for_the_rest_of_the_time() {
    let simulator = start(spec(1));
    let mut config = config(&simulator, &["h1"]);
    config.refused_for = Some(Duration::from_secs(3600));
    let waiting = open(&config);
    failed(&waiting, |error| matches!(error, XapiError::GivenUp { refusals: 0, .. })).await;
    config.refused_for = Some(Duration::from_millis(300));
    connected(&open(&config)).await;
    assert_eq!(logins(&simulator), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_in_an_expired_session_is_refused_and_the_session_renewed() {
    let simulator = start(spec(1));
    let session = open(&config(&simulator, &["h1"]));
    let before = connected(&session).await;
    let expired = asterism_xapi_sim::Failure::new("SESSION_INVALID", ["OpaqueRef:x"]);
    simulator.inject(Fault::new(Effect::Fail(expired)).of_method("network.create").times(1));
    let call =
        || PoolCall::CreateNetwork { key: key(1), label: "n".into(), bridge: "ast1".into(), mtu: 1450 };
    let outcome = session.call(call()).await;
    assert_eq!(
        outcome,
        CallOutcome::Refused("the session had ended, and is renewed (SESSION_INVALID)".to_owned())
    );
    connected_where(&session, "renewed", |pool| pool.since > before.since).await;
    assert_eq!(session.call(call()).await, CallOutcome::Done);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_pool_costs_one_question_for_each_timeout() {
    let (simulator, _session) = connected_pool(3).await;
    until("three questions", || count(&simulator, "event.from") >= 3).await;
    let others =
        simulator.calls().into_iter().map(|call| call.method).filter(|method| method != "event.from");
    assert_eq!(
        others.collect::<Vec<_>>(),
        ["session.login_with_password", "pool.get_all_records", "pool.certificate_list"]
    );
}
