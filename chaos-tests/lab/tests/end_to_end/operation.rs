//! Ordinary operation of XCP-ng pools, one thing after the other, in one laboratory: two XAPI pools
//! and a static one, two networks, VMs under probing, and Xen Orchestra connected to both pools.
//!
//! After each step no VM has lost an interface and no host a network, `asterctl verify` finds nothing, and
//! only the VMs that the step affects had an outage. A center's move may pause the others.

use std::collections::BTreeSet;

use asterism_lab::probe::{Flow, Probe};
use asterism_lab::{BridgeRef, HostName, Lab, Result, VmSpec, wait};
use asterism_xapi_sim::{ImportOptions, Simulator, Value};

use super::orchestra::Client;
use super::stage::{self, CALM, PATIENCE, end_to_end};
use super::xapi::{BLUE, Objects, call, cluster};

const RED: &str = "red";
/// XAPI pools.
const POOLS: [u8; 2] = [1, 2];
/// The network of bonds.
const BOND: &str = "bond 0+2";

#[test]
fn pools_are_operated_as_usual_without_losing_interfaces_or_networks() {
    end_to_end!(|| {
        let mut site = Site::build()?;
        site.check()?;

        edit(&mut site)?;
        back_up_and_restore(&mut site)?;
        copy_to_the_other_pool(&mut site)?;
        migrate(&mut site)?;
        stop_and_start(&mut site)?;
        update_hosts(&mut site)?;
        bond(&mut site)?;
        restart_toolstacks(&mut site)?;
        delete_with_a_halted_vm(&mut site)
    });
}

struct Site {
    lab: Lab,
    probe: Probe,
    clients: Vec<Client>,
    /// The networks' bridges, which each host must have.
    bridges: Vec<String>,
    /// VMs that are off.
    halted: BTreeSet<String>,
}

impl Site {
    fn build() -> Result<Self> {
        let mut lab = cluster(1)?;
        lab.create_network(RED, &[1, 2, 3], &["--wait", "verified"])?;
        stage::add_vms(&mut lab, RED, &[HostName::new(1, 1), HostName::new(2, 1)])?;
        let clients = POOLS.map(|pool| Client::follow(&lab, pool)).into_iter().collect::<Result<Vec<_>>>()?;
        let probe = stage::probe(&lab)?;
        let host = lab.host(HostName::new(1, 1))?.vsctl();
        let bridges = [BLUE, RED].map(|network| host.bridge_of(lab.network(network)?.id));
        let bridges = bridges.into_iter().collect::<Result<Vec<_>>>()?.into_iter().flatten().collect();
        Ok(Self { lab, probe, clients, bridges, halted: BTreeSet::new() })
    }

    fn pool(&self, pool: u8) -> Result<Simulator> {
        Ok(self.lab.xapi(pool)?.simulator().clone())
    }

    /// Runs an action that may interrupt only the pairs that `touched` selects.
    fn step(
        &mut self,
        what: &str,
        touched: impl Fn(&Flow) -> bool,
        act: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        eprintln!("OPERATION {what}");
        let mark = self.probe.mark();
        act(self)?;
        let halted = &self.halted;
        let runs = |flow: &Flow| !halted.contains(&flow.from) && !halted.contains(&flow.to);
        self.probe.wait_until_calm(mark, CALM, PATIENCE, runs)?;
        let report = self.probe.report_of(mark, runs);
        let gap = |of: bool| report.clone().only(|flow| touched(flow) == of).longest_gap().as_millis();
        let (touched_ms, others_ms) = (gap(true), gap(false));
        eprintln!("OPERATION {what}: longest gap {touched_ms} ms, of others {others_ms} ms");
        stage::assert_no_outage(&self.probe, mark, |flow| runs(flow) && !touched(flow))?;
        self.check()
    }

    /// Checks that no XAPI object, bridge or interface is missing.
    fn check(&self) -> Result<()> {
        for pool in POOLS {
            let whole = Objects { networks: 2, tunnels: 4, active: 4, plugged: 4, controllers: 1 };
            whole.wait(&self.lab, pool)?;
        }
        for host in self.lab.hosts() {
            let bridges = host.vsctl().bridges()?;
            let is_lost = |bridge: &&String| !bridges.contains(bridge);
            assert_eq!(self.bridges.iter().find(is_lost), None, "{} has lost a network", host.name());
        }
        self.check_interfaces()?;
        stage::wait_until_verified(&self.lab)?;
        for client in &self.clients {
            assert_eq!(client.take_gone(), Vec::<String>::new(), "Xen Orchestra saw a network go");
        }
        Ok(())
    }

    /// Each VM has its one interface, with its MAC, on its network.
    fn check_interfaces(&self) -> Result<()> {
        for vm in self.lab.vms().filter(|vm| POOLS.contains(&vm.host().pool)) {
            let xapi = self.pool(vm.host().pool)?;
            let database = xapi.database();
            let interface = |vif: String| {
                let network = database.text("VIF", &vif, "network");
                (
                    database.text("VIF", &vif, "MAC").to_owned(),
                    database.text("network", network, "name_label").to_owned(),
                )
            };
            let vifs = database.texts("VM", &xapi.vm(vm.name()), "VIFs");
            let has: Vec<_> = vifs.into_iter().map(interface).collect();
            assert_eq!(has, [(vm.mac().to_owned(), vm.spec().network.clone())], "{}", vm.name());
            if !self.halted.contains(vm.name()) {
                self.check_inventory(vm.name(), vm.mac(), vm.host())?;
            }
        }
        Ok(())
    }

    /// `asterctl vm find` knows where the VM is.
    fn check_inventory(&self, name: &str, mac: &str, host: HostName) -> Result<()> {
        wait::until("the VM is found on its host", PATIENCE, || {
            let found = self.lab.asterctl(&["vm", "find", mac, "-o", "json"])?;
            let expected = [format!("\"host\": \"{host}\""), format!("\"name\": \"{name}\"")];
            let is_there = expected.iter().all(|line| found.stdout.contains(line));
            if is_there && found.stdout.matches("\"port\"").count() == 1 { Ok(()) } else { Err(found.stdout) }
        })
    }
}

/// A VM of a network on a host.
fn vm(network: &str, pool: u8, host: u8) -> String {
    format!("{network}-{}", HostName::new(pool, host).flat())
}

fn no_pair(_: &Flow) -> bool {
    false
}

fn of(vm: &str) -> impl Fn(&Flow) -> bool {
    move |flow| flow.from == vm || flow.to == vm
}

/// Asterism reverts changes of its own fields and keeps the others. For another MTU, Xen Orchestra unplugs
/// the whole network in the pool.
fn edit(site: &mut Site) -> Result<()> {
    let xapi = site.pool(1)?;
    let network = xapi.network(BLUE);
    let text = |field: &str| xapi.database().text("network", &network, field).to_owned();
    site.step("a network is renamed and described in Xen Orchestra", no_pair, |_| {
        call(&xapi, "network.set_name_label", vec![Value::text(&network), Value::text("office")]);
        call(&xapi, "network.set_name_description", vec![Value::text(&network), Value::text("first floor")]);
        wait::until("the network has its name again", PATIENCE, || {
            if text("name_label") == BLUE { Ok(()) } else { Err(text("name_label")) }
        })
    })?;
    assert_eq!(text("name_description"), "first floor");

    let mtu = || xapi.database().get("network", &network, "MTU").as_int();
    let had = mtu();
    let is_blue = |flow: &Flow| flow.from.starts_with(BLUE);
    site.step("a network gets another MTU in Xen Orchestra", is_blue, |_| {
        call(&xapi, "network.set_MTU", vec![Value::text(&network), Value::Int(1300)]);
        let database = xapi.database();
        let plugged = |class: &str, field: &str| {
            let all = database.texts("network", &network, field).into_iter();
            all.filter(|one| database.is_true(class, one, "currently_attached")).collect::<Vec<_>>()
        };
        let (vifs, pifs) = (plugged("VIF", "VIFs"), plugged("PIF", "PIFs"));
        for (method, interfaces) in
            [("VIF.unplug", &vifs), ("PIF.unplug", &pifs), ("PIF.plug", &pifs), ("VIF.plug", &vifs)]
        {
            interfaces.iter().for_each(|one| drop(call(&xapi, method, vec![Value::text(one)])));
        }
        wait::until("the network has its MTU again", PATIENCE, || {
            if mtu() == had { Ok(()) } else { Err(mtu().to_string()) }
        })
    })
}

/// Xen Orchestra exports a snapshot, and gives a restored VM its name last.
fn back_up_and_restore(site: &mut Site) -> Result<()> {
    let (xapi, name) = (site.pool(1)?, vm(BLUE, 1, 2));
    let mut backup = None;
    site.step("a VM is backed up", no_pair, |_| {
        let snapshot = call(&xapi, "VM.snapshot", vec![Value::text(xapi.vm(&name)), Value::text("backup")]);
        backup = Some(xapi.export_vm("backup"));
        call(&xapi, "VM.destroy", vec![snapshot]);
        Ok(())
    })?;
    let backup = backup.expect("the step has made one");
    site.step("the VM is lost and restored", of(&name), |site| {
        xapi.stop_vm(&name).expect("it runs");
        call(&xapi, "VM.destroy", vec![Value::text(xapi.vm(&name))]);
        let options = ImportOptions { is_restore: true, ..ImportOptions::default() };
        let restored = xapi.import_vm(&backup, options).expect("its network is there");
        call(&xapi, "VM.set_name_label", vec![Value::text(restored), Value::text(&name)]);
        site.lab.replug_vms(HostName::new(1, 2))
    })
}

fn copy_to_the_other_pool(site: &mut Site) -> Result<()> {
    let (from, to) = (site.pool(1)?, site.pool(2)?);
    let (original, copy, host) = (vm(RED, 1, 1), "red-copy", HostName::new(2, 2));
    site.step("a VM is copied to the other pool", no_pair, |site| {
        let copied = to.import_vm(&from.export_vm(&original), ImportOptions::default());
        let copied = Value::text(copied.expect("its network is there"));
        call(&to, "VM.set_name_label", vec![copied, Value::text(copy)]);
        let bridge = BridgeRef::OfNetwork(site.lab.network(RED)?.id);
        site.lab.add_vm(VmSpec { name: copy.into(), bridge, ..stage::vm(RED, 0, host) })?;
        site.lab.wait_for_ping(copy, &original, PATIENCE)
    })
}

fn migrate(site: &mut Site) -> Result<()> {
    let name = vm(BLUE, 1, 2);
    let (here, beside, there) = (HostName::new(1, 2), HostName::new(1, 1), HostName::new(2, 1));
    for to in [beside, here] {
        site.step("a VM migrates within its pool", of(&name), |site| site.lab.move_vm(&name, to))?;
    }
    for to in [there, here] {
        site.step("a VM migrates to the other pool", of(&name), |site| {
            site.lab.migrate_by_vif_map(&name, to)
        })?;
    }
    Ok(())
}

fn stop_and_start(site: &mut Site) -> Result<()> {
    let (xapi, name) = (site.pool(2)?, vm(BLUE, 2, 2));
    site.halted.insert(name.clone());
    site.step("a VM is stopped", no_pair, |_| {
        xapi.stop_vm(&name).expect("it runs");
        Ok(())
    })?;
    site.halted.clear();
    site.step("the VM is started", of(&name), |site| site.lab.replug_vms(HostName::new(2, 2)))
}

/// As a rolling pool update does it: one host after the other, the master first.
fn update_hosts(site: &mut Site) -> Result<()> {
    for pool in POOLS {
        for number in [1, 2] {
            let (host, other) = (HostName::new(pool, number), HostName::new(pool, 3 - number));
            let guests: Vec<String> =
                site.lab.vms().filter(|vm| vm.host() == host).map(|vm| vm.name().to_owned()).collect();
            let is_guest = |flow: &Flow| guests.contains(&flow.from) || guests.contains(&flow.to);
            let (xapi, mark) = (site.pool(pool)?, site.probe.mark());
            call(&xapi, "host.disable", vec![Value::text(xapi.host(&host.host_name()))]);
            guests.iter().try_for_each(|vm| site.lab.move_vm(vm, other))?;
            wait_until_idle(&site.lab, host)?;
            stage::assert_gaps_below(stage::SILENT_MOVE_GAP, &site.probe, mark, |flow| !is_guest(flow))?;
            site.step(&format!("{host} reboots"), no_pair, |site| {
                site.lab.reboot_host(host)?;
                Objects { networks: 2, tunnels: 4, active: 4, plugged: 4, controllers: 1 }
                    .wait(&site.lab, pool)
            })?;
            // Each port that comes or goes can cost a `DEVICE_CHANGE_GAP`. In one step, these could add up.
            for vm in &guests {
                site.step(&format!("{vm} returns"), of(vm), |site| site.lab.move_vm(vm, host))?;
            }
        }
    }
    Ok(())
}

/// In a real pool, evacuating a host takes longer than moving a center.
fn wait_until_idle(lab: &Lab, host: HostName) -> Result<()> {
    wait::until(format!("nothing goes over {host}"), PATIENCE, || {
        for network in [BLUE, RED] {
            let role_holders = lab.role_holders(network)?;
            let topology = lab.topology(network)?;
            if role_holders.contains(&host) || topology.is_moving() {
                return Err(format!("{network}: {topology:?}"));
            }
        }
        Ok(())
    })
}

/// XAPI moves tunnels to the bond. `asterctl` prints the command that makes this permanent.
fn bond(site: &mut Site) -> Result<()> {
    for pool in POOLS {
        site.step(&format!("the NICs of p{pool} are bonded"), no_pair, |site| {
            let xapi = site.pool(pool)?;
            for host in ["h1", "h2"] {
                xapi.bond(host, ["eth0", "eth2"], BOND).expect("VMs don't mind");
            }
            Ok(())
        })?;
        let xapi = site.pool(pool)?;
        let bridge = xapi.database().text("network", &xapi.network(BOND), "bridge").to_owned();
        let advice =
            [BLUE, RED].map(|network| format!("asterctl network update {network} --pool p{pool}:{bridge}"));
        wait::until("the move is reported", PATIENCE, || {
            let found = site.lab.asterctl(&["check", "pools"])?;
            let is_reported = advice.iter().all(|advice| found.stdout.contains(advice));
            if is_reported { Ok(()) } else { Err(found.stdout) }
        })?;
        site.step("as advised", no_pair, |site| {
            advice.iter().try_for_each(|advice| {
                let words: Vec<&str> = advice.split(' ').skip(1).chain(["--wait", "verified"]).collect();
                site.lab.asterctl_ok(&words).map(drop)
            })
        })?;
    }
    let found = site.lab.asterctl(&["check", "pools"])?.stdout;
    assert!(!found.contains("moved the tunnels"), "{found}");
    Ok(())
}

fn restart_toolstacks(site: &mut Site) -> Result<()> {
    for pool in POOLS {
        site.step(&format!("the toolstacks of p{pool} restart"), no_pair, |site| {
            let xapi = site.pool(pool)?;
            ["h2", "h1"].into_iter().for_each(|host| xapi.restart_toolstack(host));
            // The master has all hosts disabled for some seconds.
            wait::until("all hosts are enabled", PATIENCE, || {
                let database = xapi.database();
                let is_on = |host: &String| database.is_true("host", host, "enabled");
                if database.refs("host").iter().all(is_on) { Ok(()) } else { Err("not yet".into()) }
            })
        })?;
    }
    for client in &site.clients {
        let (sessions, events) = client.counts();
        assert!(sessions > 2 && events > 100, "{sessions} sessions, {events} events");
    }
    Ok(())
}

/// Obstacles to a deletion are reported before and after it: one pool has high availability
/// enabled, in the other one a halted VM has an interface on the network.
fn delete_with_a_halted_vm(site: &mut Site) -> Result<()> {
    let (kept, protected) = (site.pool(1)?, site.pool(2)?);
    let name = vm(BLUE, 1, 2);
    let blue: Vec<String> =
        site.lab.vms().map(|vm| vm.name().to_owned()).filter(|vm| vm.starts_with(BLUE)).collect();
    for (pool, xapi) in [(1, &kept), (2, &protected)] {
        for vm in blue.iter().filter(|vm| vm.contains(&format!("p{pool}h"))) {
            xapi.stop_vm(vm).expect("it runs");
            if *vm != name {
                call(xapi, "VM.destroy", vec![Value::text(xapi.vm(vm))]);
            }
        }
    }
    [1, 2].into_iter().try_for_each(|host| site.lab.unplug_vms(HostName::new(3, host)))?;
    protected.set_high_availability(true);
    let checked = site.lab.asterctl(&["pool", "check", "p2"])?.stdout;
    assert!(checked.contains("HA_IS_ENABLED"), "{checked}");
    let has_vif = || kept.database().texts("VM", &kept.vm(&name), "VIFs").len();
    let mark = site.probe.mark();

    let output = site.lab.asterctl(&["network", "delete", BLUE])?;
    eprintln!("{}{}", output.stderr, output.stdout);
    assert_eq!(output.code(), 0, "{output:?}");
    assert!(output.stderr.contains(&name), "the VM is named before: {output:?}");
    assert!(output.stdout.contains(&format!("p1 keeps network blue while VM {name}")), "{output:?}");
    assert!(output.stdout.contains("p2 keeps network blue while high availability"), "{output:?}");
    let found = site.lab.asterctl(&["check", "pools"])?.stdout;
    assert!(found.contains(&name) && found.contains("HA_IS_ENABLED"), "{found}");
    let left = |pool| Objects::of(&site.lab, pool);
    assert_eq!((left(1)?.networks, left(1)?.tunnels, has_vif()), (2, 4, 1));
    assert_eq!((left(2)?.networks, left(2)?.tunnels), (2, 4));

    // Each pool deletes the network once its obstacle is gone.
    protected.set_high_availability(false);
    let red = Value::text(kept.network(RED));
    let vif = kept.database().texts("VM", &kept.vm(&name), "VIFs").remove(0);
    call(&kept, "VIF.move", vec![Value::text(vif), red]);
    for pool in POOLS {
        Objects::whole(2).wait(&site.lab, pool)?;
        eprintln!("OPERATION p{pool} has deleted the network");
    }
    assert_eq!(has_vif(), 1);
    kept.start_vm(&name, "h2").expect("its network is there");
    // Both networks have the same IP addresses.
    site.lab.vm(&name)?.netns().ip("forgetting its neighbours", "neigh flush dev eth0 nud all\n")?;
    site.lab.wait_for_ping(&name, &vm(RED, 2, 1), PATIENCE)?;
    let mut gone = Vec::new();
    wait::until("Xen Orchestra sees the network go from both pools", PATIENCE, || {
        gone.extend(site.clients.iter().flat_map(Client::take_gone));
        if gone == [BLUE, BLUE] { Ok(()) } else { Err(format!("{gone:?}")) }
    })?;
    stage::assert_no_outage(&site.probe, mark, |flow| flow.from.starts_with(RED))?;
    stage::wait_until_verified(&site.lab)
}
