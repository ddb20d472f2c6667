//! Attaches VMs with the output of `network show`: through a real libvirt with QEMU, and with `ovs-vsctl`.

use std::{fs, process::Command};

use asterism_lab::{Daemon, HostName, Tool, wait};

use super::stage::{self, PATIENCE, end_to_end, wait_for_output};

const UUID: &str = "5c1a0000-0000-4000-8000-000000000001";
const MAC: &str = "52:54:00:00:00:01";

#[test]
fn external_libvirt_attaches_a_vm_by_the_name_of_the_network() {
    if !stage::are_installed(&["libvirtd", "virsh", "qemu-system-x86_64"]) {
        return;
    }
    end_to_end!(|| {
        let lab = stage::cluster(1, 2)?;
        lab.create_network("blue", &[1], &["--wait", "verified"])?;
        let (host, peer) = (lab.host(HostName::new(1, 1))?, lab.host(HostName::new(1, 2))?);
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", include_str!("libvirtd.sh")]).envs(host.environment());
        let libvirtd = Daemon::start("libvirtd", command, host.netns(), &lab.dir().join("libvirtd.log"))?;
        // The socket is in /run, which is the sandbox's own.
        let virsh = |line: &str, input: &str| {
            Tool::new("virsh")
                .args(["--connect", "qemu:///system", line])
                .input(input)
                .deadline(PATIENCE)
                .run(line)
        };
        wait::until("libvirtd answers", PATIENCE, || {
            virsh("net-list", "").map_err(|error| error.chain() + &libvirtd.log_tail(10))
        })?;

        virsh("net-define /dev/stdin", &lab.asterctl_ok(&["network", "show", "blue", "-o", "libvirt"])?)?;
        virsh("net-start blue", "")?;
        assert_eq!(virsh("net-list --name", "")?.trim(), "blue");
        virsh("create /dev/stdin", &domain())?;
        let found = wait_for_output(&lab, &format!("vm find {UUID}"), 0, MAC)?;
        assert!(found.contains("blue     p1/h1  vnet0"), "{found}");
        wait_for_output(&lab, &format!("trace {MAC} p1/h2"), 0, "path: p1/h1 - p1/h2")?;
        wait::until("a frame of the VM reaches the other host", PATIENCE, || {
            let show = stage::shell(peer, "ovs-appctl -t $OVS_RUNDIR/ovs-vswitchd.ctl fdb/show ast1");
            let learned = show.run("listing learned addresses")?;
            if learned.contains(MAC) { Ok(()) } else { Err(learned) }
        })?;

        virsh("destroy web", "")?;
        wait_for_output(&lab, &format!("vm find {UUID}"), 4, "no running VM").map(drop)
    });
}

/// A VM without a disk. Its firmware sends DHCP requests.
fn domain() -> String {
    format!(
        "<domain type='qemu'>
           <name>web</name><uuid>{UUID}</uuid><memory unit='MiB'>64</memory>
           <os><type arch='x86_64'>hvm</type><boot dev='network'/><bios rebootTimeout='0'/></os>
           <devices>
             <interface type='network'>
               <source network='blue'/><mac address='{MAC}'/><model type='virtio'/><mtu size='1400'/>
             </interface>
           </devices>
         </domain>"
    )
}

#[test]
fn basic_the_printed_ovs_vsctl_commands_attach_a_device() {
    end_to_end!(|| {
        let lab = stage::cluster(1, 1)?;
        lab.create_network("blue", &[1], &["--wait", "verified"])?;
        let host = lab.host(HostName::new(1, 1))?;
        let commands = lab.asterctl_ok(&["network", "show", "blue", "-o", "ovs-vsctl"])?;
        let attach = |port, vm, mac| {
            let script = format!("exec 2>&1\n{commands}");
            stage::shell(host, &script).env("PORT", port).env("VM", vm).env("MAC", mac).run("attaching")
        };
        assert!(attach("mistyped", "web", MAC).is_err());
        assert!(!stage::shell(host, "ovs-vsctl list-ports ast1").run("listing ports")?.contains("mistyped"));
        // The second port has a name as in Proxmox VE, which writes no ids.
        for (port, vm, mac) in [("web0", r#"my "w\b""#, MAC), ("tap100i0", "", "")] {
            let device = format!("link add {port} type veth peer name in-{port}\nlink set in-{port} up\n");
            host.netns().ip("creating a device", device)?;
            assert_eq!(attach(port, vm, mac)?.contains("warning: MAC is not set"), mac.is_empty());
        }
        wait_for_output(
            &lab,
            &format!("trace {MAC} 100"),
            0,
            &format!(r#"my "w\b"    p1/h1  web0      {MAC}  up    1450"#),
        )
        .map(drop)
    });
}

#[test]
fn guests_of_proxmox_get_their_addresses_at_each_plug() {
    end_to_end!(|| {
        let lab = stage::cluster(1, 1)?;
        stage::create(&lab, "blue", "")?;
        lab.ctl("firewall set blue --mode enforce --yes")?;
        let (host, nodes) = (lab.host(HostName::new(1, 1))?, lab.dir().join("nodes"));
        let configure = |file: &str, text: &str| {
            let file = nodes.join(file);
            fs::create_dir_all(file.parent().unwrap()).and_then(|()| fs::write(file, text)).unwrap();
        };
        let plug = |port: &str| {
            host.vsctl().run(&format!("--if-exists del-port {port}"))?;
            host.vsctl().run(&format!("add-port ast1 {port} -- set Interface {port} type=internal"))
        };
        let mut service = Command::new("bash");
        service.args(["-c", include_str!("../../../../cluster-config/host/proxmox.sh"), "proxmox.sh"]);
        service.arg(&nodes).envs(host.environment());
        let _service = Daemon::start("proxmox", service, host.netns(), &lab.dir().join("proxmox.log"))?;

        configure(
            "other/qemu-server/100.conf",
            "net1: virtio=BC:24:11:00:00:01,bridge=ast1,mtu=1\n\
             net10: virtio=BC:24:11:00:00:0A,bridge=ast1\n\n\
             [snapshot]\n\
             net1: virtio=BC:24:11:00:00:0B,bridge=ast1\n",
        );
        for _ in 0..2 {
            plug("tap100i1")?;
            host.vsctl()
                .run("wait-until Interface tap100i1 external_ids:attached-mac=\"bc:24:11:00:00:01\"")?;
        }
        plug("veth101i0")?;
        stage::wait_for_text(&lab, "verify", "cuts port veth101i0 off")?;
        configure("own/lxc/101.conf", "net0: name=eth0,bridge=ast1,hwaddr=BC:24:11:00:00:02,type=veth\n");
        stage::wait_for_text(&lab, "vm find 101", "bc:24:11:00:00:02")?;
        stage::wait_until_verified(&lab)
    });
}
