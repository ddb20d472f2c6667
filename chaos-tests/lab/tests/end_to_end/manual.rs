//! Runs the `asterctl` commands in the code blocks of the task pages, each page in its order.
//!
//! Unless a page creates it, `blue` is the recommended kind of network, with the VMs `web` and `db`.

use std::{env, fs};

use asterism_lab::{Cidr, HostName, Lab, OFFICE, Result, TRANSPORT_BRIDGE, VmSpec, XAPI_PASSWORD, wait};

use super::stage::{self, PATIENCE, end_to_end};

/// The exit codes of success, and of a dry run that has found changes.
const SUCCESS: [i32; 2] = [0, 10];

#[test]
fn options_can_be_pasted() {
    end_to_end!(|| follow(&mut with_vlan()?, "start/OPTIONS.md"));
}

#[test]
fn gateway_can_be_pasted() {
    end_to_end!(|| follow(&mut with_vlan()?, "tasks/GATEWAY.md"));
}

#[test]
fn addresses_can_be_pasted() {
    end_to_end!(|| follow(&mut with_vlan()?, "tasks/ADDRESSES.md"));
}

#[test]
fn shared_tunnels_can_be_pasted() {
    end_to_end!(|| follow(&mut with_network_to_convert()?, "tasks/SHARED-TUNNELS.md"));
}

#[test]
fn mesh_can_be_pasted() {
    end_to_end!(|| follow(&mut with_network_to_convert()?, "tasks/MESH.md"));
}

#[test]
fn the_pages_about_a_running_network_can_be_pasted() {
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(2, 3)?;
        follow(&mut lab, "tasks/SITES.md")?;
        add_vm(&mut lab, "100", HostName::new(1, 1), 3)?;
        for page in ["VMS", "MONITORING", "CONTROLLERS", "MAINTENANCE", "FIREWALL"] {
            follow(&mut lab, &format!("tasks/{page}.md"))?;
        }
        follow(&mut lab, "reference/FILES.md")
    });
}

/// The example of NAT is left out, since the laboratory has no such addresses.
#[test]
fn hosts_can_be_pasted() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(2).hosts(2).controllers(1).ovsdb_tls().bootstrap()?;
        lab.add_host(1)?;
        paste(&mut lab, &split("tasks/HOSTS.md", "## A host behind NAT")[0])?;
        stage::wait_for_text(&lab, "topology blue", "paris/kvm3")?;
        stage::wait_until_verified(&lab)
    });
}

#[test]
fn changes_can_be_pasted() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 2)?;
        let [preview, undo] = split("tasks/CHANGES.md", "## Undo");
        paste(&mut lab, &preview)?;
        lab.ctl("network delete blue --yes")?;
        commands_in(&undo).iter().try_for_each(|command| run(&lab, command))?;
        lab.wait_for_ping("web", "db", PATIENCE)
    });
}

#[test]
fn alarms_can_be_pasted() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 2)?;
        let receiver = stage::receiver(&lab, "chat.url");
        let [webhook, silence] = split("tasks/ALARMS.md", "## Silence an alarm");
        paste(&mut lab, &webhook)?;
        assert!(!receiver.bodies().is_empty());
        lab.kill_host(HostName::new(2, 2))?;
        paste(&mut lab, &silence)?;
        stage::wait_for_text(&lab, "alarm list", "waits for a new board")
    });
}

/// A file answers the prompt for the password. The master's address and the transport are the laboratory's.
#[test]
fn an_xcp_ng_pool_can_be_added_as_the_manual_says() {
    end_to_end!(|| {
        let lab = Lab::builder().pools(1).xapi_pools(1).hosts(2).controllers(1).build()?;
        lab.init_cluster()?;
        let password = lab.dir().join("password");
        fs::write(&password, XAPI_PASSWORD).unwrap();
        let master = format!("10.10.1.1 --password-file {}", password.display());
        let [steps, _] = split("tasks/XCP-NG.md", "## VMs and their interfaces");
        let steps = steps.replace("10.30.0.1", &master).replace("=Storage", &format!("={TRANSPORT_BRIDGE}"));
        commands_in(&steps).iter().try_for_each(|command| run(&lab, command))?;
        stage::wait_for_output(&lab, "verify green", 0, "2 hosts").map(drop)
    });
}

fn with_vlan() -> Result<Lab> {
    let mut lab = stage::cluster(2, 2)?;
    lab.add_vlan(1, OFFICE, Cidr::new([192, 168, 7, 254].into(), 24)).map(|_| lab)
}

fn with_network_to_convert() -> Result<Lab> {
    let lab = stage::cluster(2, 2)?;
    stage::create(&lab, "red", "--tunnels own").map(|_| lab)
}

/// Runs a page's commands. Afterwards, the network must be well.
fn follow(lab: &mut Lab, page: &str) -> Result<()> {
    paste(lab, &read(page))?;
    stage::wait_until_verified(lab)
}

fn read(page: &str) -> String {
    fs::read_to_string(format!("{}/../../docs/{page}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// The text before and after a heading of the page.
fn split(page: &str, heading: &str) -> [String; 2] {
    <[&str; 2]>::from(read(page).split_once(heading).unwrap()).map(str::to_owned)
}

/// Runs the commands in a part of a page.
fn paste(lab: &mut Lab, text: &str) -> Result<()> {
    let commands = commands_in(text);
    let creates_blue = |command: &String| command.starts_with("network create blue ");
    if !commands.iter().any(creates_blue) && lab.network("blue").is_err() {
        stage::create(lab, "blue", "--tunnels shared")?;
        add_vms(lab)?;
    }
    // Some commands write files.
    env::set_current_dir(lab.dir()).unwrap();
    for command in &commands {
        run(lab, command)?;
        if creates_blue(command) {
            stage::wait_until_verified(lab)?;
            add_vms(lab)?;
        }
    }
    Ok(())
}

/// The arguments of each `asterctl` in a code block, with optional ones, but without pipes and comments.
fn commands_in(page: &str) -> Vec<String> {
    let lines = page.split("```").skip(1).step_by(2).flat_map(str::lines);
    let commands = lines.filter_map(|line| line.trim().trim_start_matches("$ ").strip_prefix("asterctl "));
    let arguments = commands.filter_map(|command| command.split(['|', '>', '#']).next());
    // The laboratory has the VLAN on the bridge `xenbr2`.
    let adapt = |it: &str| it.replace("]...", "").replace(['[', ']'], "").replace(":br1,", ":xenbr2,");
    let commands = Vec::from_iter(arguments.map(adapt));
    assert!(!commands.is_empty(), "this text has no commands:\n{page}");
    commands
}

/// Splits a command at its spaces, except between double quotes.
fn words_of(command: &str) -> Vec<&str> {
    let parts = command.split('"').enumerate();
    let words =
        |(index, part)| if index % 2 == 0 { str::split_whitespace(part).collect() } else { vec![part] };
    parts.flat_map(words).collect()
}

/// A reader confirms when asked, and types more slowly than the cluster reacts.
fn run(lab: &Lab, command: &str) -> Result<()> {
    let mut words = words_of(command);
    wait::until(format!("`asterctl {command}` succeeds"), PATIENCE, || {
        let output = lab.asterctl(&words)?;
        if SUCCESS.contains(&output.code()) {
            return Ok(());
        }
        if output.stderr.contains("--yes") && !words.contains(&"--yes") {
            words.push("--yes");
        }
        Err(output.stdout + &output.stderr)
    })
}

fn add_vms(lab: &mut Lab) -> Result<()> {
    add_vm(lab, "web", HostName::new(1, 2), 1)?;
    add_vm(lab, "db", HostName::new(2, 2), 2)
}

/// Asterism knows the VM by its name, as after the manual's recipe.
fn add_vm(lab: &mut Lab, name: &str, host: HostName, number: u8) -> Result<()> {
    let spec = stage::vm("blue", lab.network("blue")?.id, host);
    lab.add_vm(VmSpec { name: name.into(), cidr: Cidr::new([192, 168, 7, number].into(), 24), ..spec })?;
    lab.host(host)?.vsctl().run(&format!("set Interface vm-{name} external_ids:vm-id={name}")).map(drop)
}
