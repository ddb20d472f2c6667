//! Runs the `asterctl` commands in the code blocks of the task pages, each page in its order.
//!
//! Unless a page creates it, `blue` is the recommended kind of network, with the VMs `web` and `db`.

use std::{env, fs};

use asterism_lab::{Cidr, HostName, Lab, OFFICE, Result, VmSpec, wait};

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
    end_to_end!(|| follow(&mut stage::cluster(2, 2)?, "tasks/ADDRESSES.md"));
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
    let text = fs::read_to_string(format!("{}/../../docs/{page}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let commands = commands_in(&text);
    assert!(!commands.is_empty(), "{page} has no commands");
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
    stage::wait_until_verified(lab)
}

/// The arguments of each `asterctl` in a code block, with optional ones, but without pipes and comments.
fn commands_in(page: &str) -> Vec<String> {
    let lines = page.split("```").skip(1).step_by(2).flat_map(str::lines);
    let commands = lines.filter_map(|line| line.trim().trim_start_matches("$ ").strip_prefix("asterctl "));
    let arguments = commands.filter_map(|command| command.split(['|', '>', '#']).next());
    // The laboratory has the VLAN on the bridge `xenbr2`.
    arguments.map(|it| it.replace("]...", "").replace(['[', ']'], "").replace(":br1,", ":xenbr2,")).collect()
}

/// A reader confirms when asked, and types more slowly than the cluster reacts.
fn run(lab: &Lab, command: &str) -> Result<()> {
    let mut words = Vec::from_iter(command.split_whitespace());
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
