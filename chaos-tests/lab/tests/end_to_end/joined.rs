//! A host whose own interface takes part in a private network.

use std::net::Ipv4Addr;

use asterism_lab::wait;

use super::stage::{self, PATIENCE, end_to_end};

#[test]
fn a_host_that_vms_can_reach_is_named_and_one_whose_interface_is_only_up_is_not() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let hosts = lab.host_names();
        let on_host =
            |at: usize, script: &str| stage::shell(lab.host(hosts[at])?, script).run("configuring a host");
        // XCP-ng does this with each bridge.
        on_host(0, "ip link set ast1 up")?;
        on_host(1, "ip address add 192.168.7.200/24 dev ast1; ip link set ast1 up")?;
        let (guest, address) = (lab.netns("blue-p1h1")?, Ipv4Addr::new(192, 168, 7, 200));
        wait::until("the guest reaches the host", PATIENCE, || {
            guest.ping(address.into())?.then_some(()).ok_or_else(|| "no answer".to_owned())
        })?;

        let text = stage::wait_for_output(&lab, "verify", 9, "not isolated on p1/h2")?;
        assert!(!text.contains("not isolated on p1/h1"), "{text}");
        let commands = Vec::from_iter(text.split("run `").skip(1).filter_map(|rest| rest.split('`').next()));
        let [repair, accept] = commands[..] else { panic!("{text}") };
        on_host(1, repair)?;
        stage::wait_until_verified(&lab)?;
        assert!(!guest.ping(address.into())?);

        on_host(1, "ip link set ast1 up")?;
        stage::wait_for_output(&lab, "doctor", 9, "not isolated on p1/h2")?;
        on_host(1, accept)?;
        stage::wait_until_verified(&lab)
    });
}
