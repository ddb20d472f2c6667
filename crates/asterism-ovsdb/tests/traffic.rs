//! Tests rates and counts of frames, with counters that the test writes in place of a switch.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Notify, time::timeout};

use crate::fixture::claimed_server;

#[tokio::test]
async fn only_internal_ports_of_the_kernel_count_from_the_hosts_side() {
    let (server, session) = claimed_server().await;
    let run = |line: &str| server.vsctl(&Vec::from_iter(line.split_whitespace()));
    run(
        "add-br kernel -- add-port kernel tap1 -- add-port kernel fwln1 -- set Interface fwln1 type=internal \
         -- add-br user -- set Bridge user datapath_type=netdev \
         -- add-port user fwln2 -- set Interface fwln2 type=internal",
    );
    let ports = ["tap1", "fwln1", "fwln2"];
    for count in 1..1000 {
        let counters = format!("statistics={{rx_packets=0,rx_bytes=0,tx_packets={count},tx_bytes={count}}}");
        run(&ports.map(|port| format!("set Interface {port} {counters}")).join(" -- "));
        tokio::time::sleep(Duration::from_millis(20)).await;
        if let Some(rates) = session.traffic().read() {
            let ways = ports.map(|port| (rates[port].sent.packets > 0, rates[port].received.packets > 0));
            return assert_eq!(ways, [(true, false), (false, true), (true, false)]);
        }
    }
    panic!("the session reports no rates");
}

#[tokio::test]
async fn the_frames_of_vms_are_counted_only_on_the_ports_in_question() {
    let (server, session) = claimed_server().await;
    let run = |line: &str| server.vsctl(&Vec::from_iter(line.split_whitespace()));
    run("add-br br -- add-port br tap1 -- add-port br tap2 -- add-port br bare \
         -- add-port br fwln1 -- set Interface fwln1 type=internal");
    for port in ["tap1", "tap2", "fwln1"] {
        run(&format!("set Interface {port} statistics={{rx_packets=0,tx_packets=7}}"));
    }
    let (frames, news) = (session.sent_frames(), Arc::new(Notify::new()));
    let until = async |expected: [Option<u64>; 4]| {
        while ["tap1", "fwln1", "bare", "tap2"].map(|port| frames.of(port)) != expected {
            timeout(Duration::from_secs(30), news.notified()).await.unwrap();
        }
    };
    frames.ask(["tap1", "fwln1", "bare", "missing"].map(String::from).into(), &news);
    until([Some(0), Some(7), None, None]).await;
    run("set Interface tap1 statistics:rx_packets=1");
    until([Some(1), Some(7), None, None]).await;
    drop(server);
    until([None; 4]).await;
}
