//! The script of `asterctl host prepare` on a host without systemd. `prepare.sh` has the cases.

use std::time::Duration;

use asterism_lab::{Result, Tool, end_to_end, find_program};

fn run(case: &str) -> Result<()> {
    let script = Tool::new("bash").arg("tests/prepare.sh").arg(find_program("asterctl")?).arg(case);
    script.deadline(Duration::from_secs(120)).run(case).map(drop)
}

#[test]
fn a_prepared_port_accepts_only_controllers_also_after_a_boot() {
    end_to_end!(|| run("listeners"));
}

#[test]
fn a_server_that_does_not_require_tls_is_left_as_it_was() {
    end_to_end!(|| run("servers"));
}

#[test]
fn another_ca_needs_a_flag_and_ends_old_connections() {
    end_to_end!(|| run("authorities"));
}

#[test]
fn the_identity_of_other_software_needs_a_flag() {
    end_to_end!(|| run("identities"));
}

#[test]
fn a_node_of_proxmox_boots_with_its_last_bridges() {
    end_to_end!(|| run("bridges"));
}
