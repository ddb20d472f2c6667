//! The sandbox: who may enter, what it hides, and that nothing outlives it.

use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use asterism_lab::sandbox::{OPEN_VSWITCH, can_run, cannot_run};
use asterism_lab::wait::until;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, geteuid};

const LAB: &str = env!("CARGO_BIN_EXE_asterism-lab");
const OVS: [&str; 7] =
    ["ovsdb-server", "ovs-vswitchd", "ovsdb-tool", "ovsdb-client", "ovs-vsctl", "ovs-appctl", "ovs-ofctl"];
const SOON: Duration = Duration::from_secs(10);

/// Starts a sandbox with two sleeping processes in it, one of them orphaned; `mark` is in their command
/// lines.
fn sleeping(mark: &str) -> Child {
    let script = format!("(setsid sh -c 'sleep 600; : {mark}' &) ; echo ready; sleep 600; : {mark}");
    let mut child = Command::new(LAB)
        .args(["internal", "sandbox", "--", "sh", "-c", &script])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    assert_eq!(line, "ready\n");
    assert!(running(mark).len() >= 3, "the outer process, the shell and the orphan");
    child
}

/// Pids of this machine whose command line holds `mark`.
fn running(mark: &str) -> Vec<String> {
    let pids =
        fs::read_dir("/proc").unwrap().filter_map(|entry| entry.unwrap().file_name().into_string().ok());
    let has_mark = |pid: &String| {
        fs::read(format!("/proc/{pid}/cmdline"))
            .is_ok_and(|line| String::from_utf8_lossy(&line).contains(mark))
    };
    pids.filter(|name| name.bytes().all(|byte| byte.is_ascii_digit())).filter(has_mark).collect()
}

fn wait_until_gone(mark: &str) {
    until("every process of the sandbox is gone", SOON, || match running(mark) {
        left if left.is_empty() => Ok(()),
        left => Err(format!("still there: {left:?}")),
    })
    .unwrap();
}

#[test]
fn nothing_outlives_a_sandbox_whose_outer_process_is_killed() {
    if !can_run() {
        return;
    }
    let mut child = sleeping("mark-of-the-killed");
    child.kill().unwrap();
    child.wait().unwrap();
    wait_until_gone("mark-of-the-killed");
}

#[test]
fn ctrl_c_ends_everything_and_is_reported_as_such() {
    if !can_run() {
        return;
    }
    let mut child = sleeping("mark-of-the-interrupted");
    kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGINT).unwrap();
    let status = child.wait().unwrap();
    assert_eq!(status.code(), Some(130), "{status:?} {:?}", status.signal());
    wait_until_gone("mark-of-the-interrupted");
}

#[test]
fn the_exit_code_of_the_program_inside_comes_out() {
    if !can_run() {
        return;
    }
    let status =
        Command::new(LAB).args(["internal", "sandbox", "--", "sh", "-c", "exit 7"]).status().unwrap();
    assert_eq!(status.code(), Some(7));
}

#[test]
fn the_network_and_processes_of_the_machine_are_out_of_sight() {
    if !can_run() {
        return;
    }
    let seen = "ip -o link | wc -l; ls -d /proc/[0-9]* | wc -l; ls /run";
    let mut sandbox = Command::new(LAB);
    sandbox.args(["internal", "sandbox", "--", "sh", "-c", seen]).env_remove(OPEN_VSWITCH);
    let output = sandbox.output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines[0], "1", "loopback alone: {text}");
    assert!(lines[1].parse::<usize>().unwrap() < 10, "{text}");
    assert_eq!(&lines[2..], ["asterism-lab.sandbox", "netns"]);
}

/// Copies the machine's Open vSwitch as `make install DESTDIR=` lays it out, with a schema of another
/// version.
fn install_into(dir: &Path) {
    let [bin, data] = ["usr/local/bin", "usr/local/share/openvswitch"].map(|place| dir.join(place));
    fs::create_dir_all(&bin).unwrap();
    fs::create_dir_all(&data).unwrap();
    for name in OVS {
        let found =
            Command::new("sh").args(["-c", &format!("PATH=$PATH:/usr/sbin command -v {name}")]).output();
        let found = String::from_utf8(found.unwrap().stdout).unwrap();
        fs::copy(found.trim(), bin.join(name)).unwrap();
    }
    let schema = fs::read_to_string("/usr/share/openvswitch/vswitch.ovsschema").unwrap();
    let mut schema: serde_json::Value = serde_json::from_str(&schema).unwrap();
    schema["version"] = "77.0.0".into();
    schema.as_object_mut().unwrap().remove("cksum");
    fs::write(data.join("vswitch.ovsschema"), schema.to_string()).unwrap();
}

#[test]
fn the_open_vswitch_of_a_directory_takes_the_place_of_the_machines() {
    if !can_run() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().join("it's another");
    install_into(&dir);
    let seen = "ovs-vswitchd --version | head -n 1; ovsdb-tool create /run/db; ovsdb-tool db-version /run/db; \
                ovsdb-server /run/db --remote=punix:/run/sock --detach --no-chdir --pidfile=/run/pid --unixctl=/run/ctl; \
                readlink /proc/$(cat /run/pid)/exe";
    let run = |option: &[&OsStr]| {
        let mut sandbox = Command::new(LAB);
        sandbox.args(option).args(["internal", "sandbox", "--", "sh", "-c", seen]).env_remove(OPEN_VSWITCH);
        sandbox
    };
    let by_option = run(&["--open-vswitch".as_ref(), dir.as_ref()]).output().unwrap();
    let by_variable = run(&[]).env(OPEN_VSWITCH, &dir).output().unwrap();
    for output in [by_option, by_variable] {
        let text = String::from_utf8_lossy(&output.stdout);
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines.len(), 3, "{output:?}");
        assert!(lines[0].starts_with("ovs-vswitchd (Open vSwitch) "), "{text}");
        assert_eq!(lines[1..], ["77.0.0", &dir.join("usr/local/bin/ovsdb-server").display().to_string()]);
    }
}

#[test]
fn a_directory_without_an_open_vswitch_that_runs_is_refused_with_what_is_missing() {
    let refusal = |dir: &Path| {
        let output = Command::new(LAB).arg("--open-vswitch").arg(dir).args(["up"]).output().unwrap();
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("ovs");
    assert!(refusal(&dir).contains("there is no such directory"), "{}", refusal(&dir));
    install_into(&dir);
    let program = dir.join("usr/local/bin/ovs-vsctl");
    fs::remove_file(&program).unwrap();
    std::os::unix::fs::symlink("/usr/bin/ovs-vsctl", program).unwrap(); // the machine's is not meant
    fs::remove_file(dir.join("usr/local/share/openvswitch/vswitch.ovsschema")).unwrap();
    let said = refusal(&dir);
    assert!(said.contains("it lacks ovs-vsctl, vswitch.ovsschema. "), "{said}");
    assert!(said.contains("`make install DESTDIR=`"), "{said}");
    fs::remove_file(dir.join("usr/local/bin/ovs-vsctl")).unwrap();
    install_into(&dir);
    fs::write(dir.join("usr/local/bin/ovsdb-client"), "#!/nowhere/at/all\n").unwrap();
    let said = refusal(&dir);
    assert!(said.contains("ovsdb-client does not start"), "{said}");
}

#[test]
fn nothing_can_be_built_outside_of_the_sandbox() {
    let error = asterism_lab::Lab::builder().build().unwrap_err().to_string();
    assert!(error.starts_with("not inside the laboratory's sandbox"), "{error}");
}

/// Runs a sandboxed `id -u; ip link add ...` as nobody, with a `/dev/net/tun` of the given mode.
fn as_nobody(tun_mode: &str) -> Option<Output> {
    if !geteuid().is_root() {
        cannot_run(
            "a test as nobody",
            "only root can become somebody else; an ordinary user runs every other test as one anyway",
        );
        return None;
    }
    let dir = tempfile::tempdir().unwrap();
    let copy = dir.path().join("asterism-lab"); // the target directory may be out of nobody's reach
    fs::copy(LAB, &copy).unwrap();
    fs::set_permissions(dir.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let script = format!(
        "mount -t tmpfs none /dev/net && mknod -m {tun_mode} /dev/net/tun c 10 200 && \
         exec setpriv --reuid=65534 --regid=65534 --clear-groups {} internal sandbox -- \
         sh -c 'id -u && ip netns add x && ip -n x link add bridge0 type bridge && ip tuntap add t mode tap && echo fine'",
        copy.display()
    );
    Some(Command::new("unshare").args(["--mount", "sh", "-c", &script]).current_dir("/").output().unwrap())
}

#[test]
fn an_ordinary_user_may_do_all_that_the_laboratory_needs() {
    let Some(output) = as_nobody("666") else { return };
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "0\nfine\n",
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

#[test]
fn an_ordinary_user_without_tun_gets_instructions() {
    let Some(output) = as_nobody("600") else { return };
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success());
    assert!(said.contains("sudo chmod 666 /dev/net/tun"), "{said}");
}
