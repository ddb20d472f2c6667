//! The connections from bridges to the leader, and the alarms of firewalls.

use std::net::{TcpListener, TcpStream, UdpSocket};
use std::{fs, io, thread};

use asterism_lab::{Authority, HostName, Identity, Keys, Lab, Result, Tool, wait};
use asterism_model::AccessRole;
use asterism_pki::Subject;
use asterism_rig::Receiver;

use super::stage::{self, CALM, PATIENCE, end_to_end, wait_for_text, wait_until_verified};

const ONE: HostName = HostName { pool: 1, host: 1 };
const TWO: HostName = HostName { pool: 1, host: 2 };
const ENFORCE: &str = "firewall set blue --mode enforce --default deny --wait verified";

#[test]
fn the_leader_listens_only_when_needed_and_writes_only_when_it_may() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(1).hosts(2).controllers(1).ovsdb_tls().bootstrap()?;
        lab.ctl("settings --measure-paths off")?;
        stage::create_with_vms(&mut lab, "blue")?;
        let _other_controller =
            lab.netns("c1")?.enter(|| TcpListener::bind("0.0.0.0:6653")).unwrap().unwrap();
        let ports = || on_leader(&lab, "ss -Hltn | wc -l");
        let before = ports()?;
        lab.ctl(ENFORCE)?;
        assert_ne!(ports()?, before);
        let denying = flows(&lab, ONE)?;
        lab.ctl("firewall allow blue ping icmp")?;
        let allowing = flows(&lab, ONE)?;
        assert!(allowing > denying, "`programmed` includes the flows");
        lab.wait_for_ping("blue-p1h1", "blue-p1h2", PATIENCE)?;

        lab.ctl("settings --mode read-only")?;
        lab.host(ONE)?.ofctl("del-flows", "ast1", "")?;
        wait_for_text(
            &lab,
            "verify",
            "on p1/h1, the firewall's current rules are not confirmed: the leader changes",
        )?;
        assert_eq!(flows(&lab, ONE)?, 0);
        lab.ctl("settings --mode active")?;
        wait_for_text(
            &lab,
            "verify",
            "on p1/h1, other software changed the flows of the firewall; the leader has",
        )?;
        assert_eq!(flows(&lab, ONE)?, allowing);

        lab.ctl("firewall delete blue")?;
        wait::until("the port closes", PATIENCE, || {
            (ports()? == before).then_some(()).ok_or("open".to_owned())
        })
    });
}

#[test]
fn each_fault_of_a_firewall_is_an_alarm() {
    end_to_end!(|| {
        let settings = "[alarms]\nfirewall_connections = 100\n[metrics]\nlisten = \"127.0.0.1:9464\"\n";
        let mut lab =
            Lab::builder().pools(1).hosts(2).controllers(1).controller_settings(settings).bootstrap()?;
        let (receiver, file) = (lab.netns("c1")?.enter(Receiver::start).unwrap(), lab.dir().join("url"));
        fs::write(&file, &receiver.url).unwrap();
        lab.ctl(&format!("webhook set chat --url-file {}", file.display()))?;
        stage::create_with_vms(&mut lab, "blue")?;
        lab.pin_neighbours("blue")?;
        block_calls(&lab, TWO)?;
        lab.ctl("firewall set blue --mode audit --wait committed")?;
        lab.ctl("firewall allow blue all --wait committed")?;
        let unreached = "its switch is not connected to the leader at tcp:";
        stage::wait_for_output(&lab, &format!("{ENFORCE} --wait-timeout 2s"), 8, unreached)?;

        let (sender, target) = (lab.netns("blue-p1h1")?, lab.vm("blue-p1h2")?.address());
        let ids =
            ["firewall_outdated:network/1", "firewall_tampered:network/1", "firewall_connections:network/1"];
        let began = wait::until("the alarms begin", PATIENCE, || {
            lab.host(ONE)?.ofctl("add-flow", "ast1", "table=200,actions=NORMAL")?;
            let socket = sender.enter(|| UdpSocket::bind("0.0.0.0:0")).unwrap().unwrap();
            (1..=50).for_each(|port| drop(socket.send_to(b"x", (target, port))));
            wait::pause(CALM / 2);
            receiver.find("alarm_began", &ids)
        })?;
        assert_eq!(Vec::from_iter(began.iter().map(|it| &it["fields"]["host"])), ["p1/h2", "p1/h1", "p1/h1"]);
        assert_eq!(began[0]["fields"]["severity"], "critical");
        assert_eq!(began[2]["fields"]["vms"], "vm-blue-p1h1 (blue)");
        let metrics = on_leader(&lab, "curl -sS --noproxy '*' http://127.0.0.1:9464/metrics")?;
        for series in
            ["hosts_outdated{", "ports_flooding{", "edits_total ", "rule_hits{network=\"blue\",rule=\"all\""]
        {
            let line = metrics.lines().find(|line| line.starts_with(&format!("asterism_firewall_{series}")));
            assert!(line.is_some_and(|line| !line.contains(" 0")), "{series}: {line:?}");
        }

        lab.controller_mut(1)?.kill()?;
        stage::shell(lab.host(TWO)?, "nft delete table ip site").run("opening the port")?;
        lab.controller_mut(1)?.start()?;
        wait::until("the alarms end", PATIENCE, || receiver.find("alarm_ended", &ids))?;
        eprintln!("{}", lab.ctl("events")?);
        assert!(!lab.host(ONE)?.ofctl("dump-flows", "ast1", "table=200")?.contains("NORMAL"));
        Ok(())
    });
}

#[test]
fn a_bridge_needs_the_certificate_of_its_hosts_database() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(1).hosts(2).controllers(1).ovsdb_tls().bootstrap()?;
        let pki = lab.dir().join("ovsdb-pki");
        // As in older clusters, the certificate for hosts is only for clients.
        let caller = Subject::Caller { name: "old".parse().unwrap(), role: AccessRole::Viewer };
        let of_own_ca = Authority::create(&pki.join("old"), "old", Keys::Ecdsa)?.issue_to("old", &caller)?;
        let of_clusters_ca = lab.operator().identity().clone();
        let install = |identity: &Identity| {
            fs::copy(&identity.cert, pki.join("controller.pem")).unwrap();
            fs::copy(&identity.key, pki.join("controller.key")).unwrap();
        };
        lab.controller_mut(1)?.kill()?;
        let trusted =
            [&pki.join("ca.pem"), &of_own_ca.ca, &of_clusters_ca.ca].map(|it| fs::read(it).unwrap());
        fs::write(pki.join("ca.pem"), trusted.concat()).unwrap();
        install(&of_own_ca);
        [ONE, TWO].into_iter().try_for_each(|host| lab.reboot_host(host))?;
        lab.controller_mut(1)?.start()?;
        lab.wait_for_leader(PATIENCE)?;
        lab.create_network("blue", &[1], &[])?;

        let (dir, two) = (pki.display(), lab.host(TWO)?);
        two.vsctl().run(&format!("set-ssl {dir}/p1h1.key {dir}/p1h1.pem {dir}/ca.pem"))?;
        let start = "firewall set blue --mode enforce --wait committed";
        assert!(lab.ctl(start).unwrap_err().chain().contains("pki renew ovsdb"));
        // Bridges can then be shown the controller's own certificate.
        install(&of_clusters_ca);
        stage::wait_for_output(&lab, start, 0, "")?;
        wait_for_text(&lab, "verify", "its certificate is not that of the host's OVSDB")?;
        assert_eq!(flows(&lab, TWO)?, 0);

        // The database gets that certificate too, while its session stays open.
        for kind in ["pem", "key"] {
            fs::copy(pki.join(format!("p1h1.{kind}")), pki.join(format!("p1h2.{kind}"))).unwrap();
        }
        wait_until_verified(&lab)?;
        lab.ctl("host update p1/h2 --new-key")?;
        assert_no_host_poses_as_another(&mut lab, "that is the address of another host")
    });
}

#[test]
fn bridges_call_over_ipv6_and_beside_a_unix_socket() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        lab.create_network("blue", &[1], &[])?;
        lab.ctl(ENFORCE)?;
        let script = |device, number| {
            format!(
                "echo 0 >/proc/sys/net/ipv6/conf/{device}/disable_ipv6; ip address add fd00::{number}/64 dev {device} nodad"
            )
        };
        on_leader(&lab, &script("eth0", 9))?;
        stage::shell(lab.host(ONE)?, &script("mgmt0", 1)).run("adding an address")?;
        lab.host(ONE)?.vsctl().run("set-manager ptcp:6641:[fd00::1]")?;
        lab.ctl("host update p1/h1 --ovsdb tcp:[fd00::1]:6641 --wait verified")?;

        join_loopbacks(&lab, TWO)?;
        lab.ctl(&format!(
            "host update p1/h2 --ovsdb unix:{}/db.sock --wait verified",
            lab.host(TWO)?.dir().display()
        ))?;
        lab.ctl("firewall allow blue ping icmp --wait-unreachable")?;
        assert_eq!([target(&lab, ONE)?, target(&lab, TWO)?], ["tcp:[fd00::9]:6653", "tcp:127.0.0.1:6653"]);
        assert_no_host_poses_as_another(&mut lab, "without TLS, it must come from the address of unix:")
    });
}

#[test]
fn a_refused_table_changes_no_flow_and_a_taken_port_is_named() {
    end_to_end!(|| {
        let lab = Lab::builder()
            .pools(1)
            .hosts(1)
            .controllers(1)
            .controller_settings("[openflow]\nport = 7653\n")
            .bootstrap()?;
        lab.ctl("settings --measure-paths off")?;
        lab.create_network("blue", &[1], &[])?;
        let limit = "-- --id=@t create Flow_Table flow_limit=1 -- set Bridge ast1 flow_tables:2=@t";
        lab.host(ONE)?.vsctl().run(limit)?;
        let taken = lab.netns("c1")?.enter(|| TcpListener::bind("0.0.0.0:7653")).unwrap().unwrap();
        lab.ctl("firewall set blue --mode enforce --wait committed")?;
        wait_for_text(&lab, "verify", "the leader can't listen: openflow.port")?;
        drop(taken);
        wait_for_text(&lab, "verify", "because its table is full")?;
        assert_eq!(flows(&lab, ONE)?, 0);
        lab.host(ONE)?.vsctl().run("clear Bridge ast1 flow_tables")?;
        wait_until_verified(&lab)
    });
}

/// Gives a bridge of the first host the datapath id of the second, whose own switch does not call.
fn assert_no_host_poses_as_another(lab: &mut Lab, refusal: &str) -> Result<()> {
    let id = lab.host(TWO)?.vsctl().run("get Bridge ast1 datapath_id")?;
    block_calls(lab, TWO)?;
    lab.controller_mut(1)?.kill()?;
    lab.controller_mut(1)?.start()?;
    lab.host(ONE)?.vsctl().run(&format!(
        "add-br copy -- set Bridge copy datapath_type=netdev other_config:datapath-id={} \
         other_config:disable-in-band=true -- set-controller copy {}",
        id.trim(),
        target(lab, ONE)?
    ))?;
    wait_for_text(lab, "verify", refusal)?;
    assert!(!lab.host(ONE)?.ofctl("dump-flows", "copy", "")?.contains("resubmit"));
    Ok(())
}

fn block_calls(lab: &Lab, host: HostName) -> Result<()> {
    let table = "table ip site { chain out { type filter hook output priority 0; tcp dport 6653 drop; }; }";
    stage::shell(lab.host(host)?, &format!("nft '{table}'")).run("blocking the port").map(drop)
}

/// Relays calls, as if the controller ran on this host.
fn join_loopbacks(lab: &Lab, host: HostName) -> Result<()> {
    const ADDRESS: &str = "127.0.0.1:6653";
    let (listener, leader) =
        (lab.host(host)?.netns().enter(|| TcpListener::bind(ADDRESS)).unwrap().unwrap(), lab.netns("c1")?);
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let Ok(Ok(far)) = leader.enter(|| TcpStream::connect(ADDRESS)) else { continue };
            for ends in [[&near, &far], [&far, &near]] {
                let [mut from, mut to] = ends.map(|end| end.try_clone().unwrap());
                thread::spawn(move || io::copy(&mut from, &mut to));
            }
        }
    });
    Ok(())
}

fn on_leader(lab: &Lab, script: &str) -> Result<String> {
    Tool::new("sh").args(["-ec", script]).inside(&lab.netns("c1")?).run(script)
}

fn target(lab: &Lab, host: HostName) -> Result<String> {
    Ok(lab.host(host)?.vsctl().run("get-controller ast1")?.trim().to_owned())
}

/// Without the records of refusals.
fn flows(lab: &Lab, host: HostName) -> Result<usize> {
    let dump = lab.host(host)?.ofctl("dump-flows", "ast1", "")?;
    Ok(dump.lines().filter(|line| line.contains("duration=") && !line.contains("_timeout=")).count())
}
