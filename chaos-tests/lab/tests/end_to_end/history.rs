//! After a series of faults, `asterctl events` tells which hosts and VMs were cut off, and for how long.

use std::time::Instant;

use asterism_lab::{Daemons, HostName, Lab, Result, Underlay, wait};
use serde_json::Value;

use super::stage::{self, PATIENCE, end_to_end, wait_for_output};

type Step<'a> = &'a dyn Fn(&mut Lab) -> Result<()>;

#[test]
fn events_name_each_outage_with_its_vms_and_its_duration() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 4)?;
        let hosts @ [center, second, third, fourth] = [1, 2, 3, 4].map(|host| HostName::new(1, host));
        lab.ctl("network create blue --pool p1,prefer=h1 --wait verified")?;
        stage::add_vms(&mut lab, "blue", &hosts)?;
        wait_for_output(&lab, "events --host p1/h4 --since 1h", 0, "VM vm-blue-p1h4 appeared")?;

        let revive_under_next_leader = |lab: &mut Lab| {
            lab.controller_mut(1)?.kill()?;
            lab.controller_mut(1)?.start()?;
            wait_for_output(lab, "vm find vm-blue-p1h1", 0, "p1/h1 (last seen 2")?;
            wait_for_output(lab, "trace vm-blue-p1h1 vm-blue-p1h2", 9, "p1/h1: its OVSDB does not answer")?;
            lab.revive_host(center)
        };
        let lost = ["host_lost", "host_returned"];
        let faults: [(HostName, [&str; 2], Step<'_>, Step<'_>); 5] = [
            (fourth, ["link_down", "link_up"], &|lab| lab.cut_path(center, fourth), &|lab| {
                lab.restore_path(center, fourth)
            }),
            (second, ["host_silent", "host_answers"], &|lab| lab.cut(second, Underlay::Management), &|lab| {
                lab.restore(second, Underlay::Management)
            }),
            (third, lost, &|lab| lab.cut(third, Underlay::Transport), &|lab| {
                lab.restore(third, Underlay::Transport)
            }),
            (fourth, lost, &|lab| lab.freeze(fourth, Daemons::Both), &|lab| lab.thaw(fourth)),
            (center, lost, &|lab| lab.kill_host(center), &revive_under_next_leader),
        ];
        for (host, [began, ended], fault, repair) in faults {
            let (after, start) = (events(&lab, "")?.len(), Instant::now());
            fault(&mut lab)?;
            let first = wait_for(&lab, after, host, began)?;
            repair(&mut lab)?;
            let last = wait_for(&lab, after, host, ended)?;
            let seconds: u64 = last["seconds"].as_str().unwrap().parse().unwrap();
            assert!((2..=start.elapsed().as_secs()).contains(&seconds), "{last}");
            let vms = Value::from((began == lost[0]).then(|| format!("vm-blue-{} (blue)", host.flat())));
            assert_eq!([&first["since"], &first["vms"], &last["vms"]], [&last["since"], &vms, &vms]);
        }
        let of_second = lab.ctl("events --host p1/h2")?;
        assert!(!of_second.contains("host p1/h3"), "{of_second}");
        assert!(events(&lab, "--network red")?.is_empty());
        eprintln!("{}", lab.ctl("events")?);
        Ok(())
    });
}

fn events(lab: &Lab, options: &str) -> Result<Vec<Value>> {
    let lines = lab.ctl(format!("events -o json {options}").trim())?;
    Ok(lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect())
}

/// The fields of the event.
fn wait_for(lab: &Lab, after: usize, host: HostName, kind: &str) -> Result<Value> {
    wait::until(format!("{host} has the event {kind}"), PATIENCE, || {
        let all =
            events(lab, &format!("--after {after} --network blue --host {host}")).map_err(|it| it.chain())?;
        let found = all.iter().find(|event| event["event"] == kind);
        found.map(|event| event["fields"].clone()).ok_or_else(|| format!("{all:?}"))
    })
}
