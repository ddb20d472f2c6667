//! How much of a table a change rewrites, and how edits of others show.

use std::{cmp::Reverse, collections::BTreeSet, process::Command};

use asterism_firewall::{Policy, Traffic, compile};
use asterism_model::firewall::{Firewall, MAX_ENDS, Member};
use asterism_openflow::{Flow, Reply, Request};
use asterism_testkit::ovsdb_server::run;
use expect_test::expect_file;
use serde_json::json;

use crate::{fixture::*, frame::v4, switch::Switch};

fn cookies(firewall: &Firewall) -> BTreeSet<u64> {
    compile(&Policy::of(firewall), &ports()).iter().map(Flow::cookie).collect()
}

#[test]
fn a_small_change_of_many_rules_writes_few_flows() {
    let rules = (0..1000).map(|it| rule(&format!("r{it} allow tag:t{} tag:web tcp/{}", it % 100, 1000 + it)));
    let large = firewall(json!({ "rules": rules.collect::<Vec<_>>() }));
    let before = cookies(&large);
    for position in [0, 500, 1000] {
        let mut written = (**large.policy()).clone();
        written.rules.insert(position, serde_json::from_value(rule("new deny tag:a any tcp/22")).unwrap());
        assert_eq!((&cookies(&large.with_policy(written)) ^ &before).len(), 5);
    }
    let mut grown = large;
    grown.members.insert(mac(OUTSIDE), Member::default());
    assert_eq!((&cookies(&grown) ^ &before).len(), 3);
}

#[test]
fn the_table_of_a_small_network_is_as_expected() {
    let rules = ["sql allow tag:web vm:db tcp/5432", "dns allow any 10.9.0.0/16 udp/53"].map(rule);
    let (policy, mut ports) = (policy(json!({ "rules": rules, "limits": {} })), ports());
    ports.vms.retain(|port, _| [WEB, ROUTER].map(u16::from).contains(port));
    let mut flows = compile(&policy, &ports);
    let without_cookie = |flow: &Flow| format!("{}\n", flow.to_string().split_once(',').unwrap().1);
    flows.sort_by_key(|flow| (flow.table(), Reverse(flow.priority()), without_cookie(flow)));
    expect_file!["small_network.flows"].assert_eq(&String::from_iter(flows.iter().map(without_cookie)));
}

#[test]
fn the_most_selectors_stay_apart() {
    let rules = (0..MAX_ENDS).map(|it| rule(&format!("r{it} allow 10.0.0.{it} any tcp/{it}")));
    let policy = policy(json!({ "groups": {}, "rules": rules.collect::<Vec<_>>() }));
    for own in 0..MAX_ENDS as u16 {
        let path = v4(OUTSIDE, DB).using(&format!("10.0.0.{own}"));
        let open =
            (0..MAX_ENDS as u16).filter(|port| policy.evaluate(&path.attempt(Traffic::Tcp(*port))).allowed);
        assert_eq!(open.collect::<Vec<_>>(), [own]);
    }
}

#[test]
fn foreign_flows_stay_below_ours_and_edits_show() {
    let policy = policy(json!({}));
    let mut switch = Switch::with(&policy);
    let bridge = format!("unix:{}/br.mgmt", switch.server.dir().display());
    run(Command::new("ovs-ofctl").args(["add-flow", &bridge, "ip,actions=NORMAL"]));
    assert!(switch.send(&v4(WEB, DB).syn(22)).is_empty());

    run(Command::new("ovs-ofctl").args(["mod-flows", &bridge, "table=2,in_port=4,actions=NORMAL"]));
    let (mut edited, dump) = (compile(&policy, &ports()), switch.dump(None));
    edited.retain(|flow| !dump.iter().any(|found| flow.is_shown_by(found)));
    assert_eq!(edited.len(), 1);

    // The switch reports a removal some time after it.
    let mut replies = switch.change(&[Request::DeleteAll]);
    for _ in 0..6000 {
        if replies.iter().any(|reply| matches!(reply, Reply::FlowRemoved { .. })) {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(10));
        replies = switch.change(&[]);
    }
    panic!("no flow has reported its removal");
}
