//! Subnets in commands, files and previews. No switch runs here, so no DHCP is answered.

use std::fs;

use asterism_api::v1;
use asterism_rig::until_true;
use expect_test::expect;

use crate::setup::Setup;

/// The network `blue` with the VMs `web` and `db`, which have addresses.
async fn network(setup: &mut Setup) {
    setup.add_pool("p1", &["a"]);
    setup.ok("network create blue --pool p1:storage");
    for (port, number) in [("web", 1), ("db", 2)] {
        let mac = format!("external_ids:attached-mac=\"02:00:00:00:00:0{number}\"");
        setup.hosts[0].vsctl(&["add-port", "ast1", port, "--", "set", "Interface", port, &mac]);
    }
    setup.ok("network update blue --subnet 192.168.7.0/24 --wait committed");
    let has_all =
        |it: &v1::ListVmsResponse| it.interfaces.iter().flat_map(|vm| &vm.assigned_address).count() == 2;
    setup.cluster.until_answer("the VMs have addresses", v1::ListVmsRequest::default(), has_all).await;
}

test!(commands_set_and_remove_all_that_the_manuals_file_has, |setup| {
    network(&mut setup).await;
    let plain = setup.ok("export");
    let options = "--range 192.168.7.100-192.168.7.199 --router 192.168.7.1 --dns 192.168.7.1 \
                   --route 10.9.0.0/16=192.168.7.3";
    setup.ok(&format!("network update blue {options} --pin vm:gw=192.168.7.1 --yes --wait committed"));
    setup.ok("network update blue --pin vm:db=192.168.7.2 --yes --wait committed");
    let (_, example) = include_str!("../../../docs/tasks/ADDRESSES.md").split_once("```yaml").unwrap();
    let subnet = example.split_once("```").unwrap().0.replace('\n', "\n  ");
    let file = format!("networks:\n- name: blue\n  pools: {{p1: {{transport: storage}}}}{subnet}");
    fs::write(setup.path("blue.yaml"), file).unwrap();
    assert!(setup.ok("apply -f $DIR/blue.yaml --dry-run").contains("no changes"));
    assert!(setup.ok("vm find 192.168.7.2").contains("02:00:00:00:00:02"));
    assert!(setup.ok("network show blue").contains("192.168.7.0/24, 1 of 100 addresses taken"));

    let removals = "--no-range --no-router --no-dns --no-routes --no-pin vm:gw --no-pin vm:db";
    setup.ok(&format!("network update blue {removals} --wait committed"));
    assert_eq!(setup.ok("export"), plain);
});

test!(previews_name_the_vms_that_lose_their_address_and_wrong_input_changes_nothing, |setup| {
    network(&mut setup).await;
    setup.check(expect![[r#"
        $ vm list -o hosts
        192.168.7.41	db.blue db
        192.168.7.69	web.blue web
        $ network update blue --pin vm:db=192.168.7.69 --pin vm:mail=192.168.7.3 --dry-run
        ~ network/blue
            subnet.pins.vm:db: (none) -> 192.168.7.69
            subnet.pins.vm:mail: (none) -> 192.168.7.3
            ! VMs get another address when they next ask for one, and lose their connections: db, web
        0 to create, 1 to change, 0 to remove (dry run)
        ! warning: network/blue: no VM of this network matches vm:mail yet
        exit 10
        $ network update blue --range 192.168.7.41-192.168.7.41 --dry-run
        ~ network/blue
            subnet.range: (none) -> 192.168.7.41-192.168.7.41
            ! VMs keep their address only until they restart, since the range is full: web
        0 to create, 1 to change, 0 to remove (dry run)
        exit 10
        $ network update blue --no-subnet --dry-run
        ~ network/blue
            subnet.prefix: 192.168.7.0/24 -> (none)
            ! traffic may pause for up to 1 s: db on p1/a, web on p1/a
            ! VMs keep their addresses only until they restart, or until another DHCP server answers their renewal: db on p1/a, web on p1/a
        0 to create, 1 to change, 0 to remove (dry run)
        exit 10
        $ network update blue --router 10.0.0.1
        ! asterctl: subnet of network `blue`: router: 10.0.0.1 is no host in 192.168.7.0/24; expected one of 192.168.7.1-192.168.7.254
        exit 3
        $ network update blue --subnet 192.168.7.1/24
        ! error: invalid value '192.168.7.1/24' for '--subnet <PREFIX>': `192.168.7.1/24` is ambiguous: expected the prefix 192.168.7.0/24 or the address 192.168.7.1
        !
        ! For more information, try '--help'.
        exit 2
        $ network update blue --pin db=192.168.7.2
        ! error: invalid value 'db=192.168.7.2' for '--pin <VM=ADDRESS>': expected vm:NAME=ADDRESS or mac:MAC=ADDRESS, as in vm:db=192.168.7.2
        !
        ! For more information, try '--help'.
        exit 2
        $ network create red --pool p1:storage --router 192.168.7.1
        ! asterctl: the options of a subnet need --subnet, such as 192.168.7.0/24
        exit 2
    "#]]);
});

test!(a_declared_interface_names_each_vm_that_has_its_mac_address, |setup| {
    network(&mut setup).await;
    setup.ok("firewall set blue --mode audit --default deny --yes --wait committed");
    setup.ok("firewall allow blue in --to tag:smtp tcp/25 --wait committed");
    let before = setup.ok("export");
    setup.ok(
        "interface set blue mail --mac 02:00:00:00:00:07 --tag smtp --address 192.168.7.7 --wait committed",
    );
    setup.ok("interface set blue spare --mac 02:00:00:00:00:08 --wait committed");
    for port in ["first", "rebuilt"] {
        let ids = ["external_ids:attached-mac=\"02:00:00:00:00:07\"", &format!("external_ids:vm-id={port}")];
        setup.hosts[0].vsctl(&["add-port", "ast1", port, "--", "set", "Interface", port, ids[0], ids[1]]);
        let shows_all = || {
            let shown = String::from_utf8(setup.run("vm show mail").stdout).unwrap();
            [port, "192.168.7.7", "in: allow from any to tag:smtp"].iter().all(|it| shown.contains(it))
        };
        until_true("the VM has the interface's name, address and rule", shows_all).await;
        setup.hosts[0].vsctl(&["del-port", port]);
    }
    setup.check(expect![[r#"
        $ interface show blue mail -o libvirt
        <interface type="bridge">
          <mac address="02:00:00:00:00:07"/>
          <source bridge="ast1"/>
          <virtualport type="openvswitch"/>
          <model type="virtio"/>
          <mtu size="1446"/>
        </interface>
        $ interface show blue mail -o proxmox
        # Run on the VM's node. NIC is an unused interface of the VM, such as net1. mtu=1 inherits the bridge's MTU.
        qm set "${VMID:?}" "--${NIC:?}" virtio=02:00:00:00:00:07,bridge=ast1,mtu=1
        $ interface show blue mail -o cloud-init
        {
          "ethernets": {
            "mail": {
              "addresses": [
                "192.168.7.7/24"
              ],
              "match": {
                "macaddress": "02:00:00:00:00:07"
              },
              "mtu": 1446,
              "nameservers": {
                "addresses": [],
                "search": []
              },
              "routes": []
            }
          },
          "version": 2
        }
        $ interface show blue mail -o xe
        ! asterctl: this format is not available for network `blue`: no XCP-ng pool has it
        exit 2
        $ interface show blue male
        ! asterctl: network `blue` has no interface `male`; see `asterctl interface list blue`
        exit 4
        $ interface set blue spare --address 192.168.7.7
        ! asterctl: subnet of network `blue`: pins: interface `mail` and interface `spare` both have 192.168.7.7; expected one VM for it
        exit 3
        $ interface set blue spare --address 10.0.0.1
        ! asterctl: subnet of network `blue`: pin of interface `spare`: 10.0.0.1 is no host in 192.168.7.0/24; expected one of 192.168.7.1-192.168.7.254
        exit 3
        $ interface set blue spare --mac 02:00:00:00:00:07
        ! asterctl: interfaces of network `blue`: `mail` and `spare` both have 02:00:00:00:00:07; expected different MAC addresses
        exit 3
        $ interface remove blue male
        ! asterctl: interfaces of network `blue`: there is no interface `male`, only mail, spare
        exit 3
    "#]]);

    // A file without the key keeps the interfaces.
    let exported = setup.ok("export");
    fs::write(setup.path("all.yaml"), &exported).unwrap();
    fs::write(setup.path("before.yaml"), before.replace("interfaces: {}", "")).unwrap();
    assert!(setup.ok("apply -f $DIR/all.yaml --dry-run").contains("no changes"));
    assert!(setup.ok("apply -f $DIR/before.yaml --dry-run").contains("no changes"));
});

test!(the_address_of_a_running_vm_is_listed_and_not_released, |setup| {
    network(&mut setup).await;
    setup.check(expect![[r#"
        $ address list blue
        ADDRESS       VM   MAC                STATE    PIN
        192.168.7.41  db   02:00:00:00:00:02  running  -
        192.168.7.69  web  02:00:00:00:00:01  running  -
        $ address release blue 192.168.7.41 --yes
        ! asterctl: subnet of network `blue`: 192.168.7.41 can't be released; expected an address that `asterctl address list` shows as `absent` or `outdated`
        exit 3
        $ address release blue --absent --yes
        ! no address of network blue is absent
    "#]]);
});
