//! `max-revalidator` on the hosts of an XCP-ng pool, whose databases start without it.

use asterism_lab::{HostName, Lab, Result, wait};

use super::stage::{self, PATIENCE, end_to_end, wait_for_output};

/// The value and the mark.
const OURS: [&str; 2] = ["100", "100"];
const UNSET: [&str; 2] = ["", ""];

fn wait_for(lab: &Lab, host: HostName, expected: [&str; 2]) -> Result<()> {
    wait::until(format!("{host} has {expected:?}"), PATIENCE, || {
        let get =
            "--if-exists get Open_vSwitch . other_config:max-revalidator external_ids:asterism-revalidator";
        let shown = lab.host(host)?.vsctl().run(get)?.replace('"', "");
        let mut lines = shown.lines();
        if expected.iter().all(|it| lines.next().unwrap_or_default() == *it) { Ok(()) } else { Err(shown) }
    })
}

/// Waits for a note that fails no command, and returns the command of its remedy.
fn remedy(lab: &Lab, cause: &str) -> Result<String> {
    wait_for_output(lab, "verify", 0, cause)?;
    let doctor = lab.asterctl(&["doctor"])?.stdout;
    let shown = lab.ctl("network show blue")?;
    let line = shown.lines().find(|line| line.contains(cause)).expect(&shown);
    let command = line.split('`').nth(1).expect(line);
    assert!(doctor.contains(cause) && doctor.contains(command), "{doctor}");
    wait_for_output(lab, "check networks hosts", 0, "")?;
    Ok(command.split_once(' ').expect(line).1.to_owned())
}

fn wait_for_no_note(lab: &Lab) -> Result<()> {
    wait::until("no note about max-revalidator", PATIENCE, || {
        let shown = lab.ctl("network show blue")? + &lab.asterctl(&["doctor"])?.stdout;
        if shown.contains("max-revalidator") { Err(shown) } else { Ok(()) }
    })
}

#[test]
fn basic_the_leader_sets_max_revalidator_and_leaves_that_of_an_administrator() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(1).xapi_pools(1).hosts(3).controllers(1).bootstrap()?;
        let [first, rebooted, administered] = [1, 2, 3].map(|host| HostName::new(1, host));
        wait_for(&lab, first, UNSET)?;
        stage::create(&lab, "blue", "")?;
        lab.host_names().into_iter().try_for_each(|host| wait_for(&lab, host, OURS))?;
        wait_for_no_note(&lab)?;

        lab.reboot_host(rebooted)?;
        wait_for(&lab, rebooted, OURS)?;

        lab.host(administered)?.vsctl().run("set Open_vSwitch . other_config:max-revalidator=400")?;
        wait_for(&lab, administered, ["400", ""])?;
        lab.host(administered)?.vsctl().run(&remedy(&lab, "in force on p1/h3 is too high")?)?;
        wait_for_no_note(&lab)?;

        lab.ctl("settings --set-max-revalidator off")?;
        wait_for(&lab, first, UNSET)?;
        assert!(lab.ctl("export")?.contains("set_max_revalidator: false"));
        lab.ctl(&remedy(&lab, "is unset on p1/h1, p1/h2,")?)?;
        wait_for(&lab, first, OURS)?;
        wait_for_no_note(&lab)?;

        lab.ctl("network delete blue --yes")?;
        [first, rebooted].into_iter().try_for_each(|host| wait_for(&lab, host, UNSET))?;
        wait_for(&lab, administered, ["100", ""])
    });
}
