//! The HTTP API with real clients. The checks are in `tests/http_clients`, and run on the operator's machine.

use std::{thread, time::Duration};

use asterism_lab::{
    HostName, Lab, Result, Tool, XAPI_PASSWORD, find_program,
    sandbox::{self, cannot_run},
    wait,
};
use asterism_model::AccessRole;
use asterism_pki::Subject;

use super::stage::{self, PATIENCE, end_to_end};

const CRATE: &str = env!("CARGO_MANIFEST_DIR");
const TOOLS: &str = env!("CARGO_TARGET_TMPDIR");
const DEADLINE: Duration = Duration::from_secs(240);

#[test]
fn external_requests_follow_the_protocol_and_the_roles() {
    if !install("python") {
        return;
    }
    end_to_end!(|| {
        let lab = stage::replicated_cluster(1, 2)?;
        let name = "victor".parse().expect("the name is valid");
        let viewer =
            lab.authority().issue_to("victor", &Subject::Caller { name, role: AccessRole::Viewer })?;
        run(checks(&lab, "protocol")?.env("VIEWER_CERT", viewer.cert).env("VIEWER_KEY", viewer.key))
    });
}

#[test]
fn external_a_generated_client_manages_all_resources() {
    if !install("python") {
        return;
    }
    end_to_end!(|| {
        let lab = Lab::builder().pools(2).xapi_pools(1).hosts(2).controllers(3).build()?;
        lab.init_cluster()?;
        let mut checks = checks(&lab, "generated")?
            .env("XAPI_URL", format!("https://{}", HostName::new(1, 1).management()))
            .env("XAPI_PASSWORD", XAPI_PASSWORD);
        for host in [HostName::new(2, 1), HostName::new(2, 2)] {
            let addresses = format!("{} {}", lab.ovsdb_remote(host)?, host.transport());
            checks = checks.env(format!("HOST_h{}", host.host), addresses);
        }
        run(checks)
    });
}

#[test]
fn external_the_examples_for_curl_and_ansible_work() {
    if install("python") {
        end_to_end!(|| run(checks(&stage::replicated_cluster(1, 2)?, "examples.Scripts")?));
    }
}

#[test]
fn external_the_example_for_opentofu_works() {
    if install("python") && install("opentofu") {
        end_to_end!(|| run(checks(&stage::replicated_cluster(1, 2)?, "examples.OpenTofu")?));
    }
}

#[test]
fn external_the_configured_limits_apply() {
    if !install("python") {
        return;
    }
    end_to_end!(|| {
        let limits = "[limits]\nwrites_per_second = 2\nrequest_bytes = 65536\n";
        let lab = Lab::builder().hosts(1).controllers(1).controller_settings(limits).build()?;
        lab.init_cluster()?;
        run(checks(&lab, "failures.Limits")?)
    });
}

#[test]
fn external_streams_and_the_proxy_survive_the_leader() {
    if !install("python") {
        return;
    }
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(1, 1)?;
        let leader = lab.wait_for_leader(PATIENCE)?;
        let checks = checks(&lab, "failures.Failover")?.env("LEADER", leader.to_string());
        let running = thread::spawn(|| run(checks));
        wait::until("the streams are open", PATIENCE, || {
            let is_ready = lab.dir().join("streams-open").exists() || running.is_finished();
            if is_ready { Ok(()) } else { Err("not yet".to_owned()) }
        })?;
        lab.controller_mut(leader)?.kill()?;
        running.join().expect("the checks pass")
    });
}

/// Installs clients before the test enters the sandbox, which has no network.
fn install(kind: &str) -> bool {
    if sandbox::require().is_ok() {
        return true;
    }
    let script = Tool::new(format!("{CRATE}/http-clients.sh")).args([TOOLS, kind]);
    let installed = script.deadline(DEADLINE).run("installing clients");
    installed.inspect_err(|error| cannot_run("a test of the HTTP API", &error.chain())).is_ok()
}

/// The command that runs a module or class of Python tests.
fn checks(lab: &Lab, name: &str) -> Result<Tool> {
    Ok(Tool::new(format!("{TOOLS}/http-python/bin/python"))
        .args(["-B", "-m", "unittest", name])
        .env("PYTHONPATH", format!("{CRATE}/tests/http_clients"))
        .env("ASTERCTL", find_program("asterctl")?)
        .env("TOOLS", TOOLS)
        .current_dir(lab.dir())
        .inside(lab.operator().netns())
        .deadline(DEADLINE)
        .envs(lab.operator_environment()))
}

fn run(checks: Tool) -> Result<()> {
    let output = checks.output("running the checks")?;
    assert!(output.status.success(), "{}{}", output.stdout, output.stderr);
    Ok(())
}
