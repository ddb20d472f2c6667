//! The client against a real controller, behind relays that fail in every way that it must tolerate.

#![allow(clippy::unwrap_used)]

use std::time::Duration;

use asterism_api::{ApiError, Class, Client, ClientConfig, Security, convert, v1};
use asterism_model::{NodeId, Operation, Refusal, SessionId};
use asterism_rig::{Cluster, Fault, Relay, pool};

async fn start<const N: usize>() -> (Cluster, [Relay; N]) {
    let cluster = Cluster::start(1, pool::SETTINGS).await;
    let relays = [(); N].map(|()| Relay::plain(&cluster));
    (cluster, relays)
}

fn add_pool(name: &str) -> Operation {
    Operation::AddPool { name: name.parse().unwrap() }
}

fn not_leader(leader: Option<&Relay>) -> Fault {
    Fault::Refuse(ApiError::NotLeader { leader: leader.map(|it| (NodeId(0), it.address.clone())) }.into())
}

#[tokio::test]
async fn the_leaders_address_is_followed_even_if_it_is_no_endpoint() {
    let (mut cluster, relays) = start::<2>().await;
    let [follower, leader] = &relays;
    follower.fail([not_leader(Some(leader))]);
    let config = ClientConfig { endpoints: vec![follower.address.clone()], ..Relay::config(&relays) };
    let mut client = Client::new(config).unwrap();
    client.write(&add_pool("p1")).await.unwrap();
    assert_eq!(cluster.pools().await, ["p1"]);
    assert_eq!(follower.calls(), ["Write"], "who leads is asked first from then on");
    assert_eq!(leader.calls(), ["Write", "Write"]);
}

#[tokio::test]
async fn a_controller_that_leads_only_now_is_asked_again_at_once() {
    let (_cluster, relays) = start::<2>().await;
    let [successor, other] = &relays;
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    let id = client.next_request_id().await.unwrap();
    let replaced = ApiError::LeaderReplaced { leader: Some((NodeId(0), successor.address.clone())) };
    successor.fail([Fault::Refuse(replaced.into())]);
    client.write_as(id, &add_pool("p1")).await.unwrap();
    assert_eq!(successor.calls(), ["Write", "Write", "Write"]);
    assert!(other.calls().is_empty(), "{:?}", other.calls());
}

#[tokio::test]
async fn two_controllers_that_name_each_other_are_not_asked_in_circles() {
    let (_cluster, relays) = start::<2>().await;
    let [a, b] = &relays;
    a.fail(vec![not_leader(Some(b)); 100]);
    b.fail(vec![not_leader(Some(a)); 100]);
    let timeout = Duration::from_millis(300);
    let config = ClientConfig { timeout, ..Relay::config(&relays) };
    let failure = Client::new(config).unwrap().call(v1::ListPoolsRequest::default()).await.unwrap_err();
    assert_eq!(failure.class, Class::Unavailable);
    // Rounds are at least 20 ms apart.
    let rounds = usize::try_from(timeout.as_millis() / 20).unwrap() + 1;
    for controller in [a, b] {
        let calls = controller.calls().len();
        assert!(calls <= rounds, "{calls} calls: once a round, and with pauses between rounds");
    }
}

#[tokio::test]
async fn a_write_whose_answer_is_lost_takes_effect_once() {
    let (mut cluster, relays) = start::<2>().await;
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    let id = client.next_request_id().await.unwrap();
    relays[0].fail([Fault::LoseAnswer]);
    relays[1].fail([Fault::LoseAnswer]);
    let receipt = client.write_as(id, &add_pool("p1")).await.unwrap();
    // Applied thrice, it would have been refused: the name is taken.
    assert_eq!(receipt.effect, Some(v1::receipt::Effect::Pool(1)));
    assert_eq!(cluster.pools().await, ["p1"]);
}

#[tokio::test]
async fn a_controller_that_hangs_is_passed_over() {
    let (mut cluster, relays) = start::<2>().await;
    relays[0].fail([Fault::Hang, Fault::Hang]);
    let mut client =
        Client::new(ClientConfig { attempt_timeout: Duration::from_millis(300), ..Relay::config(&relays) })
            .unwrap();
    client.write(&add_pool("p1")).await.unwrap();
    assert_eq!(cluster.pools().await, ["p1"]);
}

#[tokio::test]
async fn a_slow_answer_counts_while_other_controllers_are_asked() {
    let (mut cluster, relays) = start::<2>().await;
    let attempt_timeout = Duration::from_millis(200);
    let write = async |request_id, name| {
        relays[0].fail([vec![Fault::Delay(attempt_timeout * 3)], vec![Fault::Hang; 100]].concat());
        relays[1].fail(vec![Fault::Hang; 100]);
        let request = v1::WriteRequest { request_id, ..(&add_pool(name)).into() };
        Client::new(ClientConfig { attempt_timeout, ..Relay::config(&relays) }).unwrap().call(request).await
    };
    write(None, "p1").await.unwrap();
    assert_eq!(relays[1].calls(), [""; 0], "a write without an identity is sent once");
    for expected in [Ok(()), Err(Class::Refused)] {
        let id = convert::request_id_to_proto(cluster.client.clone().next_request_id().await.unwrap());
        assert_eq!(write(Some(id), "p2").await.map(drop).map_err(|failure| failure.class), expected);
    }
    assert_eq!(cluster.pools().await, ["p1", "p2"]);
}

#[tokio::test]
async fn a_stopped_controller_is_passed_over() {
    let (mut cluster, relays) = start::<2>().await;
    relays[0].stop();
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    client.write(&add_pool("p1")).await.unwrap();
    assert_eq!(cluster.pools().await, ["p1"]);
}

#[tokio::test]
async fn an_election_is_waited_for() {
    let (_cluster, relays) = start::<1>().await;
    relays[0].fail([not_leader(None), Fault::no_quorum()]);
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    client.write(&add_pool("p1")).await.unwrap();
}

#[tokio::test]
async fn no_quorum_is_unavailable_and_nothing_happened() {
    let (_cluster, relays) = start::<1>().await;
    relays[0].fail(vec![Fault::no_quorum(); 100]);
    let config = ClientConfig { timeout: Duration::from_millis(300), ..Relay::config(&relays) };
    let failure = Client::new(config).unwrap().write(&add_pool("p1")).await.unwrap_err();
    assert_eq!(failure.class, Class::Unavailable);
    assert_eq!(failure.reason, "no_quorum");
    assert!(failure.message.contains("1 of 3 controllers"), "{failure}");
}

#[tokio::test]
async fn a_write_without_any_answer_has_an_unknown_outcome_and_can_be_taken_up_later() {
    let (mut cluster, relays) = start::<1>().await;
    let config = ClientConfig { timeout: Duration::from_millis(400), ..Relay::config(&relays) };
    let mut client = Client::new(config).unwrap();
    let id = cluster.client.next_request_id().await.unwrap();
    relays[0].fail(vec![Fault::LoseAnswer; 100]);
    let failure = client.write_as(id, &add_pool("p1")).await.unwrap_err();
    assert_eq!(failure.class, Class::OutcomeUnknown, "{failure}");

    // Another client retries with the same request id, and gets the first answer.
    relays[0].fail([]);
    let receipt = Client::new(Relay::config(&relays)).unwrap().write_as(id, &add_pool("p1")).await.unwrap();
    assert_eq!(receipt.effect, Some(v1::receipt::Effect::Pool(1)));
}

#[tokio::test]
async fn a_read_without_any_answer_is_unavailable() {
    let (_cluster, relays) = start::<1>().await;
    relays[0].fail(vec![Fault::Hang; 100]);
    let config = ClientConfig { timeout: Duration::from_millis(400), ..Relay::config(&relays) };
    let failure = Client::new(config).unwrap().call(v1::ListPoolsRequest::default()).await.unwrap_err();
    assert_eq!(failure.class, Class::Unavailable, "{failure}");
}

#[tokio::test]
async fn a_write_without_an_identity_is_never_sent_twice() {
    let (_cluster, relays) = start::<2>().await;
    for controller in &relays {
        controller.fail([Fault::LoseAnswer]);
    }
    let request = v1::WriteRequest::from(&add_pool("p1"));
    let failure = Client::new(Relay::config(&relays)).unwrap().call(request).await.unwrap_err();
    assert_eq!(failure.class, Class::OutcomeUnknown, "{failure}");
    assert_eq!(relays[0].calls().len() + relays[1].calls().len(), 1);
}

#[tokio::test]
async fn an_expired_session_leaves_the_outcome_unknown() {
    let (_cluster, relays) = start::<1>().await;
    let id = asterism_model::RequestId { session: SessionId(99), sequence: 1 };
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    let failure = client.write_as(id, &add_pool("p1")).await.unwrap_err();
    assert_eq!((failure.class, failure.reason.as_str()), (Class::OutcomeUnknown, "unknown_session"));
    assert_eq!(relays[0].calls().len(), 1, "no other controller knows more");
}

#[tokio::test]
async fn a_refusal_is_final_and_the_next_write_goes_on() {
    let (mut cluster, relays) = start::<2>().await;
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    client.write(&add_pool("p1")).await.unwrap();
    let failure = client.write(&add_pool("p1")).await.unwrap_err();
    assert_eq!((failure.class, failure.reason.as_str()), (Class::Refused, "pool_name_taken"));
    client.write(&add_pool("p2")).await.unwrap();
    assert_eq!(cluster.pools().await, ["p1", "p2"]);
}

/// A node that waits to join refuses requests that the cluster would carry out, so its refusal is not final.
#[tokio::test]
async fn a_node_that_waits_to_join_is_passed_over_and_no_cluster_at_all_is_reported_at_once() {
    let (_cluster, relays) = start::<2>().await;
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    relays[0].fail([Fault::Refuse(ApiError::from(Refusal::NotInitialised).into())]);
    client.write(&add_pool("p1")).await.unwrap();
    for controller in &relays {
        controller.fail([Fault::Refuse(ApiError::from(Refusal::NotInitialised).into())]);
    }
    let failure = client.call(v1::ListPoolsRequest::default()).await.unwrap_err();
    assert_eq!((failure.class, failure.reason.as_str()), (Class::Refused, "not_initialised"));
}

#[tokio::test]
async fn a_permission_error_is_not_retried() {
    let (_cluster, relays) = start::<2>().await;
    relays[0].fail([Fault::Refuse(ApiError::NotPermitted("no operator".into()).into())]);
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    let failure = client.call(v1::ListPoolsRequest::default()).await.unwrap_err();
    assert_eq!(failure.class, Class::NotPermitted);
    assert!(relays[1].calls().is_empty());
}

#[tokio::test]
async fn a_broken_stream_of_events_goes_on_elsewhere_without_loss_or_repetition() {
    let (mut cluster, relays) = start::<2>().await;
    for name in ["p1", "p2", "p3"] {
        cluster.client.write(&add_pool(name)).await.unwrap();
    }
    relays[0].fail([Fault::BreakAfter(2)]);
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    let request = v1::WatchEventsRequest { follow: true, ..Default::default() };
    let mut events = client.follow(request).await.unwrap();
    let mut sequences = Vec::new();
    while sequences.len() < 5 {
        if sequences.len() == 4 {
            cluster.client.write(&add_pool("p4")).await.unwrap();
        }
        let event =
            tokio::time::timeout(Duration::from_secs(10), events.next()).await.unwrap().unwrap().unwrap();
        sequences.push(event.sequence);
    }
    assert_eq!(sequences, [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn events_that_are_not_followed_end() {
    let (_cluster, relays) = start::<1>().await;
    let mut client = Client::new(Relay::config(&relays)).unwrap();
    let mut events = client.follow(v1::WatchEventsRequest::default()).await.unwrap();
    assert_eq!(events.next().await.unwrap().unwrap().kind, "cluster_initialised");
    while let Some(event) = events.next().await.unwrap() {
        assert!(event.sequence < 5, "{event:?}");
    }
}

/// The timeouts of an attempt double in each round.
#[tokio::test(start_paused = true)]
async fn a_call_can_wait_for_many_rounds() {
    let endpoints = vec![asterism_rig::ports::free(1)[0].to_string()];
    let config = ClientConfig { endpoints, timeout: Duration::from_secs(600), ..Relay::config(&[]) };
    let failure = Client::new(config).unwrap().call(v1::ListPoolsRequest::default()).await.unwrap_err();
    assert_eq!(failure.class, Class::Unavailable);
}

#[test]
fn an_endpoint_names_a_host_and_a_port() {
    let client = |endpoint: &str| {
        Client::new(ClientConfig {
            endpoints: vec![endpoint.to_owned()],
            security: Security::Plaintext,
            timeout: Duration::from_secs(1),
            attempt_timeout: Duration::from_secs(1),
        })
    };
    for good in ["10.0.0.1:7400", "[fd00::1]:7400", "controller-1.example:7400"] {
        assert!(client(good).is_ok(), "{good}");
    }
    for bad in ["", "10.0.0.1", "10.0.0.1:0", "https://10.0.0.1:7400", "a b:1", "10.0.0.1:7400/x"] {
        assert!(client(bad).is_err(), "{bad}");
    }
}
