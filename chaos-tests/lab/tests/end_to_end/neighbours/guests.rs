//! No frame of a guest counts as BFD of a tunnel.

use asterism_lab::{Cidr, HostName, Lab, OFFICE, Result, Tool, Underlay, wait};

use crate::end_to_end::stage::{self, CALM, PATIENCE, end_to_end};

const PUBLIC: &str = "00:23:20:00:00:01";
const BROADCAST: &str = "ff:ff:ff:ff:ff:ff";
const ROUTER: &str = "02:00:00:00:00:09";
const SWITCHES_IP: &str = "169.254.1.0";

/// A switch forwards only what it has not taken as its own, so each frame must reach the other VM.
#[test]
fn forged_bfd_passes_tunnels_of_each_type_and_shape() {
    end_to_end!(|| {
        let mut lab = Lab::builder().hosts(2).controllers(1).build()?;
        lab.add_vlan(1, "vxlan", Cidr::new([192, 168, 7, 254].into(), 24))?;
        lab.bootstrap_cluster()?;
        let (hosts, gateway) = (lab.host_names(), format!("--gateway {}", lab.gateway(1)));
        let networks = [("vxlan", gateway.as_str()), ("gre", "--shape mesh"), ("geneve", "--shape stars")];
        for (kind, options) in networks {
            lab.ctl(&format!("network create {kind} --pool p1 --encapsulation {kind} {options} --yes"))?;
            stage::add_vms(&mut lab, kind, &hosts)?;
        }
        stage::wait_until_verified(&lab)?;
        let address = |network| get(&lab, hosts[0], &format!("at{network}-2 bfd:bfd_remote_dst_mac"));
        for (from, kind, other) in
            [(OFFICE, "vxlan", 2), ("gre-p1h1", "gre", 3), ("geneve-p1h1", "geneve", 1)]
        {
            let guesses = [PUBLIC, BROADCAST, ROUTER, &address(other)?];
            send_bfd(&lab, from, SWITCHES_IP, &guesses)?;
            assert!(receives_bfd(&lab, &format!("{kind}-p1h2"), 30, &guesses)?, "{kind}");
        }

        // The frames lack only the right address.
        let before = flaps(&lab)?;
        send_bfd(&lab, "gre-p1h1", SWITCHES_IP, &[&address(2)?])?;
        wait::until("a session fails", PATIENCE, || match flaps(&lab)? == before {
            true => Err("none has".to_owned()),
            false => Ok(()),
        })
    });
}

#[test]
fn bfd_between_pools_has_a_dscp_and_reaches_no_guest_behind_an_end_without_bfd() {
    const FIND_CS6: &str = "import socket
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
frame = b''
while frame[12:16].hex() != '080045c0' or frame[86:88].hex() != '0ec8':
    frame = link.recv(99)";
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 1)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let [near, far] = [1, 2].map(|pool| HostName::new(pool, 1));
        let tool = Tool::new("python3").args(["-c", FIND_CS6]).inside(lab.host(far)?.netns());
        tool.deadline(PATIENCE).run("waiting for a tunnel packet with CS6 and BFD")?;

        let address = get(&lab, near, "at1-2 bfd:bfd_local_dst_mac")?;
        lab.ctl("settings --mode read-only")?;
        lab.host(far)?.vsctl().run("clear Interface at1-1 bfd")?;
        assert!(!receives_bfd(&lab, "blue-p2h1", 2, &[&address])?);
        // An address that the switch has not learned is flooded.
        lab.host(near)?.vsctl().run("remove Interface at1-2 bfd bfd_local_dst_mac")?;
        assert!(receives_bfd(&lab, "blue-p2h1", 30, &[PUBLIC])?);
        Ok(())
    });
}

#[test]
fn running_tunnels_get_the_secret_address_without_a_flap() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let [center, late] = [1, 3].map(|host| HostName::new(1, host));
        let address = get(&lab, center, "at1-2 bfd:bfd_remote_dst_mac")?;
        lab.controller_mut(1)?.kill()?;
        for (verb, columns) in [
            ("remove", "bfd bfd_remote_dst_mac"),
            ("remove", "bfd bfd_local_dst_mac bfd_local_src_mac"),
            ("set", &format!(r#"'bfd:bfd_remote_dst_mac="{PUBLIC}"'"#)),
        ] {
            let script = format!(
                "for row in $(ovs-vsctl --bare --columns=name find Interface bfd:enable=true); do \
                 ovs-vsctl {verb} Interface $row {columns} || exit; done"
            );
            for host in lab.hosts() {
                stage::shell(host, &script).run("restoring the rows of an older version")?;
            }
        }
        // A router in a VM looks for its peer all the time.
        send_bfd(&lab, "blue-p1h1", "192.168.7.99", &[ROUTER])?;
        lab.cut(late, Underlay::Management)?;
        let probe = stage::probe(&lab)?;
        let (before, since) = (flaps(&lab)?, probe.mark());
        let wait_for_address = |lab: &Lab, tunnel: &str| {
            wait::until("the tunnel has the secret address", PATIENCE, || {
                let shown = get(lab, center, &format!("{tunnel} bfd:bfd_remote_dst_mac"))?;
                if shown == address { Ok(()) } else { Err(shown) }
            })
        };

        lab.controller_mut(1)?.start()?;
        wait_for_address(&lab, "at1-2")?;
        assert_eq!(get(&lab, center, "at1-3 bfd:bfd_remote_dst_mac")?, PUBLIC);
        lab.controller_mut(1)?.kill()?;
        lab.restore(late, Underlay::Management)?;
        lab.controller_mut(1)?.start()?;
        wait_for_address(&lab, "at1-3")?;
        stage::wait_for_output(&lab, "verify", 0, "all is well")?;
        wait::pause(CALM);

        let after = flaps(&lab)?;
        if after != before {
            return Err(probe.failure(since, format!("BFD has flapped: {before:?}, then {after:?}")));
        }
        stage::assert_no_outage(&probe, since, |_| true)
    });
}

fn get(lab: &Lab, host: HostName, value: &str) -> Result<String> {
    Ok(lab.host(host)?.vsctl().run(&format!("get Interface {value}"))?.trim().replace('"', ""))
}

/// How often the state of each session has changed.
fn flaps(lab: &Lab) -> Result<Vec<String>> {
    let mut counts = Vec::new();
    for host in lab.hosts() {
        let states = host.vsctl().run("--bare --columns=bfd_status find Interface type!=patch")?;
        counts.extend(states.split_whitespace().filter(|it| it.starts_with("flap_count")).map(str::to_owned));
    }
    counts.sort();
    Ok(counts)
}

/// Sends the first packet of a session to each MAC address every 50 ms, until the test ends.
fn send_bfd(lab: &Lab, vm: &str, ip: &str, addresses: &[&str]) -> Result<()> {
    const SCRIPT: &str = "import os, socket, struct, sys, time
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind(('eth0', 0))
ip = bytearray.fromhex('45c0003400000000ff110000a9fe0101') + socket.inet_aton(sys.argv[1])
ip[10:12] = struct.pack('!H', -sum(struct.unpack('!10H', ip)) % 0xffff)
udp = struct.pack('!4H4B5I', 49152, 3784, 32, 0, 0x20, 0x40, 3, 24, 77, 0, 1000000, 1000000, 0)
rest = link.getsockname()[4] + bytes.fromhex('0800') + ip + udp
frames = [bytes.fromhex(address.replace(':', '')) + rest for address in sys.argv[2:]]
if os.fork() == 0:
    os.closerange(0, 3)
    while all(map(link.send, frames)):
        time.sleep(0.05)";
    let tool = Tool::new("python3").args(["-c", SCRIPT, ip]).args(addresses).inside(lab.vm(vm)?.netns());
    tool.deadline(PATIENCE).run("sending BFD").map(drop)
}

/// Whether a VM sees BFD to each of these MAC addresses within that time.
fn receives_bfd(lab: &Lab, vm: &str, seconds: u32, addresses: &[&str]) -> Result<bool> {
    const SCRIPT: &str = "import select, socket, sys, time
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
missing, end = set(sys.argv[2:]), time.monotonic() + int(sys.argv[1])
while missing and select.select([link], [], [], max(0, end - time.monotonic()))[0]:
    frame = link.recv(99)
    if frame[36:38].hex() == '0ec8':
        missing.discard(frame[:6].hex(':'))
print(len(missing))";
    let tool = Tool::new("python3").args(["-c", SCRIPT, &seconds.to_string()]).args(addresses);
    Ok(tool.inside(lab.vm(vm)?.netns()).deadline(PATIENCE).run("listening for BFD")?.trim() == "0")
}
