//! A host takes part in a private network only if it is declared as a member.

use std::net::Ipv4Addr;

use asterism_lab::{HostName, Lab, Result, Tool, wait};

use super::stage::{self, PATIENCE, end_to_end};

const HOST: HostName = HostName::new(1, 2);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 7, 200);

#[test]
fn basic_a_host_with_an_address_in_a_bridge_is_reached_only_while_it_is_declared() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let on_host = |script: &str| stage::shell(lab.host(HOST)?, script).run("configuring a host");
        on_host(&format!("ip address add {ADDRESS}/24 dev ast1; ip link set ast1 up"))?;
        stage::wait_until_verified(&lab)?;
        assert!(!lab.netns("blue-p1h1")?.ping(ADDRESS.into())?);

        on_host("ovs-vsctl set Interface ast1 external_ids:vm-id=host")?;
        wait_until_reached(&lab, &ADDRESS.to_string(), true)?;
        on_host("ovs-vsctl remove Interface ast1 external_ids vm-id")?;
        wait_until_reached(&lab, &ADDRESS.to_string(), false)?;

        on_host(
            "ovs-vsctl clear Port ast1 trunks vlan_mode -- add-port ast1 box -- set Interface box type=internal",
        )?;
        on_host("ovs-vsctl wait-until Port ast1 trunks=4095 -- wait-until Port box trunks=4095")?;
        stage::wait_for_text(&lab, "verify", "port box is cut off")
    });
}

#[test]
fn an_xcp_ng_host_with_ipv6_is_not_reached_at_the_link_local_address_of_a_bridge() {
    end_to_end!(|| {
        let mut lab = stage::xapi_cluster(1, 1, 1)?;
        lab.host(HOST)?.netns().set("ipv6/conf/default/disable_ipv6", "0")?;
        stage::create_with_vms(&mut lab, "blue")?;
        lab.netns("blue-p1h1")?.set("ipv6/conf/eth0/disable_ipv6", "0")?;
        let on_host = |script: &str| stage::shell(lab.host(HOST)?, script).run("asking a host");
        let address = wait::until("the bridge has an address", PATIENCE, || {
            let shown = on_host("ip -brief -6 address show ast1 scope link")?;
            let address = shown.split([' ', '/']).find(|word| word.starts_with("fe80:"));
            address.map(|it| format!("{it}%eth0")).ok_or(shown.clone())
        })?;
        // The first answer shows that only the missing declaration keeps the guest out.
        on_host("ovs-vsctl set Interface ast1 external_ids:vm-id=host")?;
        wait_until_reached(&lab, &address, true)?;
        on_host("ovs-vsctl remove Interface ast1 external_ids vm-id")?;
        wait_until_reached(&lab, &address, false)
    });
}

/// The guest runs on the other host: with the userspace datapath, a kernel also sees its own VMs' devices.
fn wait_until_reached(lab: &Lab, address: &str, is_wanted: bool) -> Result<()> {
    let guest = lab.netns("blue-p1h1")?;
    wait::until(format!("a guest reaches the host: {is_wanted}"), PATIENCE, || {
        let ping =
            Tool::new("ping").args(["-c", "1", "-W", "1", address]).inside(&guest).output("pinging")?;
        (ping.status.success() == is_wanted).then_some(()).ok_or_else(|| "not yet".to_owned())
    })
}
