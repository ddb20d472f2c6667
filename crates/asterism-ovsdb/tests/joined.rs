//! Tests which interfaces count as the host's part in a network, with counters that the test writes.

use asterism_ovsdb::SessionState;
use asterism_testkit::ovsdb_server::Server;

use crate::fixture::{config, open, until};

#[tokio::test]
async fn only_interfaces_of_the_host_that_are_up_and_have_sent_frames_are_joined() {
    let server = Server::start();
    let run = |line: &str| server.vsctl(&Vec::from_iter(line.split_whitespace()));
    let report = |name: &str, state: &str, rx: u64, tx: u64| {
        run(&format!(
            "set Interface {name} link_state={state} statistics={{rx_packets={rx},tx_packets={tx}}}"
        ));
    };
    for (bridge, network) in [("ast1", 1), ("asf1", 1), ("ast2", 2), ("ast3", 3), ("ast4", 4), ("ast5", 5)] {
        run(&format!("add-br {bridge} -- set Bridge {bridge} external_ids:asterism-network={network}"));
    }
    run("set Bridge ast4 datapath_type=netdev -- set Bridge ast5 datapath_type=netdev -- add-br xenbr0");
    for pool in ["ast6", "ast7"] {
        run(&format!("add-br {pool} -- set Bridge {pool} external_ids:xs-network-uuids=1"));
    }
    for port in ["mgmt", "fwln100o0", "wanted"] {
        run(&format!("add-port ast1 {port} -- set Interface {port} type=internal"));
    }
    run("set Interface wanted external_ids:vm-id=host -- set Interface asf1 external_ids:vm-id=host");
    for name in ["ast1", "asf1", "mgmt", "fwln100o0", "wanted", "xenbr0"] {
        report(name, "up", 0, 1);
    }
    report("ast2", "down", 9, 9);
    // The kernel counts from the host's side, and the userspace datapath from that of the switch.
    report("ast3", "up", 900, 0);
    report("ast4", "up", 0, 900);
    report("ast5", "up", 1, 0);
    // An XCP-ng host with IPv6 after its start, and one with an address in the network.
    report("ast6", "up", 900, 8);
    report("ast7", "up", 900, 900);

    let session = open(server.endpoint(), &config());
    let joined = |state: &SessionState| {
        let all = &state.picture()?.joined_interfaces;
        Some(Vec::from_iter(all.iter().map(|it| (it.name.clone(), it.is_beside_tunnels))))
    };
    let found = until(&session, |state| joined(state).filter(|all| !all.is_empty())).await;
    let expected = ["asf1", "ast1", "mgmt", "ast5", "ast7"].map(|name| (name.to_owned(), name == "asf1"));
    assert_eq!(found, expected);
    report("ast7", "down", 900, 900);
    until(&session, |state| joined(state).filter(|all| all[..] == expected[..4])).await;
}
