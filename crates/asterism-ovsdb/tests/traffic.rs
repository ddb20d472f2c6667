//! Tests the direction of rates, with counters that the test writes in place of a switch.

use std::time::Duration;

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
