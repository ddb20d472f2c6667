//! Networks with a subnet: what their VMs get, and what the other VMs must not see.

mod clients;
mod failures;

use std::time::Duration;

use asterism_lab::dhcp::{self, Lease};
use asterism_lab::frames::FrameSocket;
use asterism_lab::{HostName, Lab, Result, Tool, wait};

use super::stage::{self, PATIENCE, end_to_end};

const SUBNET: &str = "--subnet 192.168.7.0/24";
/// A request that has no answer after this time counts as unanswered.
const UNANSWERED: Duration = Duration::from_secs(1);

/// Starts a VM that uses DHCP.
fn boot(lab: &mut Lab, name: &str, host: HostName) -> Result<Lease> {
    lab.add_new_guest(name, host, "blue")?;
    lab.start_dhcp(name)
}

fn lease_of(lab: &Lab, name: &str) -> Result<Lease> {
    lab.vm(name)?.ask_for_lease(PATIENCE)
}

fn change(lab: &Lab, words: &str) -> Result<()> {
    lab.ctl(&format!("{words} --yes --wait verified")).map(drop)
}

#[test]
fn basic_vms_get_addresses_that_follow_them_and_no_other_vm_hears_of_it() {
    end_to_end!(|| {
        // The first pool is an XCP-ng pool.
        let mut lab = stage::xapi_cluster(2, 1, 1)?;
        stage::create(&lab, "blue", &format!("--tunnels shared {SUBNET} --pin vm:web=192.168.7.10"))?;
        let (home, away) = (HostName::new(1, 2), HostName::new(2, 2));
        let mut listeners = Vec::new();
        for (name, host) in [("near", home), ("far", away)] {
            boot(&mut lab, name, host)?;
            listeners.push(FrameSocket::open(&lab.netns(name)?, "eth0")?);
        }
        lab.add_new_guest("web", home, "blue")?;
        // A real guest boots for longer than its pool takes to report its name.
        stage::wait_for_text(&lab, "vm find 192.168.7.10", "web")?;
        // The state has the address before the DHCP server does.
        stage::wait_until_verified(&lab)?;
        assert_eq!(lab.start_dhcp("web")?, Lease { cidr: "192.168.7.10/24".parse()?, mtu: 1446 });
        assert!(lab.vm("web")?.is_refused(lab.vm("far")?.address(), PATIENCE)?);
        lab.wait_for_ping("web", "far", PATIENCE)?;
        let heard = Vec::from_iter(listeners.iter().flat_map(FrameSocket::take));
        assert!(!heard.is_empty() && !heard.iter().any(|it| dhcp::is_dhcp(it)), "{heard:?}");

        // A renewal goes to the server's MAC address.
        wait::until("ARP for the server is answered", PATIENCE, || {
            let script = "ping -c 1 -W 0.2 192.168.7.254; ip neighbour show 192.168.7.254";
            let text = Tool::new("sh").args(["-c", script]).inside(&lab.netns("web")?).run("asking")?;
            if text.contains("lladdr 02:61:73:74:00:01") { Ok(()) } else { Err(text) }
        })?;

        stage::wait_for_text(&lab, "vm list -o hosts", "192.168.7.10\tweb.blue web")?;
        let far = lab.vm("far")?.address();
        stage::wait_for_output(&lab, &format!("trace 192.168.7.10 {far}"), 0, "path: p1/h2")?;
        stage::wait_for_text(&lab, "whatif controller:1", "DHCP in blue: running VMs keep")?;
        let before = lease_of(&lab, "near")?;
        lab.move_vm("near", away)?;
        assert_eq!(lease_of(&lab, "near")?, before);
        lab.wait_for_ping("near", "web", PATIENCE)
    });
}

#[test]
fn a_firewall_comes_and_goes_and_holds_vms_to_their_addresses_on_request() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        stage::create(&lab, "blue", SUBNET)?;
        let [home, away] = [1, 2].map(|host| HostName::new(1, host));
        let leases = [boot(&mut lab, "web", home)?, boot(&mut lab, "db", away)?];
        let assert_same = |lab: &Lab| {
            assert_eq!([lease_of(lab, "web")?, lease_of(lab, "db")?], leases);
            lab.wait_for_ping("web", "db", PATIENCE)
        };
        change(&lab, "firewall set blue --mode audit --default deny --fail closed --limits on")?;
        change(&lab, "firewall allow blue ping --from vm:vm-web icmp")?;
        assert_same(&lab)?;
        change(&lab, "firewall set blue --mode enforce")?;
        assert_same(&lab)?;

        let use_other = "addr flush dev eth0\naddr add 192.168.7.3/24 dev eth0\n";
        lab.netns("web")?.ip("taking another address", use_other)?;
        lab.wait_for_ping("web", "db", PATIENCE)?;
        change(&lab, "firewall set blue --assigned-addresses on")?;
        lab.wait_for_revalidation()?;
        assert!(!lab.netns("web")?.ping(leases[1].cidr.address.into())?);
        lab.start_dhcp("web")?;
        assert_same(&lab)?;

        change(&lab, "firewall delete blue")?;
        assert_same(&lab)?;
        change(&lab, "network update blue --no-subnet")?;
        assert!(lab.vm("web")?.ask_for_lease(UNANSWERED).is_err());
        lab.wait_for_ping("db", "web", PATIENCE)?;
        assert_eq!(lab.host(home)?.ofctl("dump-flows", "ast1", "")?.matches("actions=").count(), 1);
        change(&lab, &format!("network update blue {SUBNET}"))?;
        assert_same(&lab)
    });
}

#[test]
fn alarms_name_a_full_range_and_both_users_of_an_address_and_their_remedies_work() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        stage::create(&lab, "blue", &format!("{SUBNET} --range 192.168.7.1-192.168.7.2"))?;
        let [home, away] = [1, 2].map(|host| HostName::new(1, host));
        let web = boot(&mut lab, "web", home)?;
        stage::wait_for_text(&lab, "alarm list", "1 of 2 addresses")?;
        boot(&mut lab, "db", away)?;
        lab.add_new_guest("late", away, "blue")?;
        stage::wait_for_text(&lab, "alarm list", "port vm-late on p1/h2 gets no address: the range")?;
        change(&lab, "network update blue --range 192.168.7.1-192.168.7.99")?;
        lab.start_dhcp("late")?;
        stage::wait_until_verified(&lab)?;

        // `late` only answers, with the address of `web`.
        lab.netns("late")?
            .ip("taking an address", format!("addr flush dev eth0\naddr add {} dev eth0\n", web.cidr))?;
        lab.wait_for_ping("db", "web", PATIENCE)?;
        let text = format!("{} is assigned to vm-web, but is also used by vm-late", web.cidr.address);
        stage::wait_for_text(&lab, "alarm list", &text)?;
        lab.start_dhcp("late")?;
        stage::wait_until_verified(&lab)?;

        let pin = format!("network update blue --pin vm:vm-late={} --dry-run", web.cidr.address);
        stage::wait_for_text(&lab, &pin, "VMs get another address")
    });
}
