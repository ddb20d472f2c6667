//! Operators add, examine and remove a gateway, on plain hosts and in an XCP-ng pool.

use std::process::Command;

use asterism_lab::{Daemon, Lab, OFFICE, Result, Tool, Underlay, dhcp, frames::FrameSocket, wait};

use super::{
    super::stage::{self, CALM, PATIENCE, end_to_end, wait_for_output},
    FAR, isolated, joined, plan, settle, vm_on,
};

/// Sends a BPDU, and broadcasts with one and with two VLAN tags.
pub(super) const STRAYS: &str = "
import socket
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind(('eth0', 0))
for to, rest in [('0180c2000000', '0026424203'), ('ff' * 6, '8100000788b5'), ('ff' * 6, '810000788100000788b5')]:
    link.send(bytes.fromhex(to) + link.getsockname()[4] + bytes.fromhex(rest) + bytes(50))
";

#[test]
fn a_gateway_needs_consent_is_shown_everywhere_and_leaves_nothing_behind() {
    end_to_end!(|| {
        let mut lab = isolated(0, "")?;
        let (far, add) = (vm_on(FAR), "network update blue --gateway p1:xenbr2,vlan=120");
        let is_reached = |lab: &Lab| lab.netns(OFFICE)?.ping(lab.vm(&far)?.address().into());
        for (gateway, reason) in
            [("p1:xenbr0", "may carry management"), ("p1:br9,vlan=7", "only xenbr0, xenbr2")]
        {
            let refused =
                lab.ctl(&format!("network update blue --gateway {gateway} --yes")).unwrap_err().chain();
            assert!(refused.contains(reason), "{refused}");
        }
        let asked = wait_for_output(&lab, add, 2, "add --yes")?;
        assert!(asked.contains("no longer isolated") && asked.contains("--mtu 1500"), "{asked}");
        assert!(!is_reached(&lab)?);

        lab.ctl(&format!("{add} --yes --wait verified"))?;
        let probe = lab.probe(&plan(&lab))?;
        let [root, standby, leaf] = settle(&lab, &probe)?;
        let line = format!("VLAN 120 on xenbr2 in pool p1; {root} active; {standby} standby");
        wait_for_output(&lab, "topology blue", 0, &line)?;
        let trace = format!("trace {FAR} gateway");
        wait_for_output(&lab, &trace, 0, &format!("path: {FAR} - {root}"))?;
        wait_for_output(&lab, &format!("whatif {root}"), 0, "gateway: interrupted for at most 300 ms")?;
        wait_for_output(&lab, "whatif pool:p1", 0, "gateway: permanently lost for 1")?;

        // Without its tag, the port would give guests every VLAN.
        lab.host(standby)?.vsctl().run("clear port av1 tag vlan_mode")?;
        lab.host(standby)?.vsctl().run("wait-until port av1 tag=120 vlan_mode=access")?;
        lab.host(root)?.vsctl().run("set bridge xenbr2 other_config:forward-bpdu=true")?;
        wait_for_output(&lab, "topology blue", 0, &format!("{standby} active; {leaf} standby"))?;
        settle(&lab, &probe)?;
        for vm in lab.vms() {
            Tool::new("python3").args(["-c", STRAYS]).inside(vm.netns()).run("sending frames")?;
        }
        wait::pause(CALM);
        assert_eq!(lab.stray_frames()?, 0);

        [root, standby, leaf].into_iter().try_for_each(|host| lab.cut(host, Underlay::Vlan))?;
        wait_for_output(&lab, &trace, 9, "have no carrier")?;
        wait_for_output(&lab, &format!("trace {FAR} {leaf}"), 0, "no problem")?;
        [root, standby, leaf].into_iter().try_for_each(|host| lab.restore(host, Underlay::Vlan))?;
        settle(&lab, &probe)?;

        lab.ctl("network update blue --no-gateway --wait verified")?;
        wait_until_no_patch_is_left(&lab)?;
        assert!(!is_reached(&lab)?);
        lab.wait_for_ping(&far, &vm_on(leaf), PATIENCE)
    });
}

#[test]
fn the_gateway_follows_a_pools_vlan_through_unplugging_bonds_and_boots() {
    end_to_end!(|| {
        let mut lab = joined(1)?;
        let probe = lab.probe(&plan(&lab))?;
        let [root, ..] = settle(&lab, &probe)?;
        for (gateway, reason) in [
            ("p1:xenbr1", "management"),
            ("p1:xenbr2,vlan=120", "uses this VLAN"),
            ("p1:network=x", "(office)"),
        ] {
            let create = format!("network create red --pool p1:xenbr0 --gateway {gateway} --yes");
            let refused = lab.ctl(&create).unwrap_err().chain();
            assert!(refused.contains(reason), "{refused}");
        }
        let xapi = lab.xapi(1)?.simulator();
        ["h1", "h2", "h3"].iter().for_each(|host| xapi.unplug_pif(host, OFFICE).expect("no VM uses it"));
        settle(&lab, &probe)?;
        ["h1", "h2", "h3"]
            .iter()
            .for_each(|host| xapi.bond(host, ["eth2", "eth3"], "bond").expect("both are NICs"));
        settle(&lab, &probe)?;

        lab.reboot_host(root)?;
        lab.replug_vms(root)?;
        // Until the leader has noticed the boot, the host is still the root, and a move has no effect.
        settle(&lab, &probe)?;
        wait_for_output(&lab, &format!("network move-center blue --to {root}"), 0, "")?;
        assert_eq!(settle(&lab, &probe)?[0], root);
        lab.ctl("network delete blue --wait committed")?;
        wait_until_no_patch_is_left(&lab)
    });
}

#[test]
fn external_a_vm_in_another_pool_gets_its_address_from_the_vlan() {
    if !stage::are_installed(&["dnsmasq", "busybox"]) {
        return;
    }
    end_to_end!(|| {
        let lab = joined(0)?;
        let _server = start_dhcp_server(&lab)?;
        let client = Tool::new("busybox").args("udhcpc -i eth0 -f -q -n -t 20 -T 1 -s /bin/true".split(' '));
        let answer =
            client.inside(lab.vm(&vm_on(FAR))?.netns()).deadline(PATIENCE).output("asking for a lease")?;
        assert!(answer.stderr.contains("lease of 192.168.7.100"), "{}", answer.stderr);
        Ok(())
    });
}

#[test]
fn external_a_subnet_and_the_dhcp_server_of_the_vlan_do_not_meet() {
    if !stage::are_installed(&["dnsmasq", "busybox"]) {
        return;
    }
    end_to_end!(|| {
        let mut lab = joined(0)?;
        let _server = start_dhcp_server(&lab)?;
        let add = "network update blue --subnet 192.168.7.0/24 --router 192.168.7.254 --yes --wait verified";
        wait_for_output(&lab, add, 3, "range")?;
        lab.ctl(&format!("{add} --range 192.168.7.200-192.168.7.220"))?;
        let office = lab.netns(OFFICE)?;
        let listener = FrameSocket::open(&office, "eth0")?;
        lab.add_new_guest("web", FAR, "blue")?;
        let web = lab.start_dhcp("web")?.cidr;
        assert!((200..220).contains(&web.address.octets()[3]), "{web}");
        wait::until("the VLAN reaches the VM", PATIENCE, || {
            office.ping(web.address.into())?.then_some(()).ok_or(String::new())
        })?;
        let heard = Vec::from_iter(listener.take());
        assert!(!heard.is_empty() && !heard.iter().any(|it| dhcp::is_dhcp(it)), "{heard:?}");

        let announce =
            format!("ip address add {web} dev eth0; busybox arping -U -c 2 -I eth0 {}", web.address);
        Tool::new("sh").args(["-c", &announce]).inside(&office).output("taking the VM's address")?;
        stage::wait_for_text(&lab, "alarm list", &format!("{} is assigned to vm-web", web.address)).map(drop)
    });
}

fn start_dhcp_server(lab: &Lab) -> Result<Daemon> {
    let mut dnsmasq = Command::new("dnsmasq");
    dnsmasq.args(["--no-daemon", "--conf-file=/dev/null", "--port=0", "--leasefile-ro", "--no-ping"]);
    dnsmasq.arg("--dhcp-range=192.168.7.100,192.168.7.100");
    Daemon::start("dnsmasq", dnsmasq, &lab.netns(OFFICE)?, &lab.dir().join("dnsmasq.log"))
}

fn wait_until_no_patch_is_left(lab: &Lab) -> Result<()> {
    wait::until("no host has a patch", PATIENCE, || {
        let find =
            lab.hosts().map(|host| host.vsctl().run("--bare --columns=name find Interface type=patch"));
        let names = find.collect::<Result<String>>()?;
        let bridges =
            lab.hosts().map(|host| host.vsctl().run("--bare --columns=name find Bridge name=asterism-probe"));
        let names = names + &bridges.collect::<Result<String>>()?;
        if names.trim().is_empty() { Ok(()) } else { Err(names) }
    })
}
