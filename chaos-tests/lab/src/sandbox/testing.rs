//! Ordinary `#[test]` functions whose bodies run inside a sandbox of their own.
//!
//! The outer half of such a test starts its own test binary again, in the sandbox, for this one test; the
//! inner half runs the body. If the system cannot run the laboratory, the test prints a warning, or fails if
//! `CI` is set. A body that ends with [`LabError::Busy`] is repeated, and then treated likewise.

use std::{
    fs::File,
    io::Write as _,
    path::PathBuf,
    process::{Command, Output},
};

use super::{check, open_vswitch::OpenVswitch, require};
use crate::{
    LabError,
    probe::{ATTEMPTS, NOT_MEASURED, NOT_MEASURED_CODE},
};

/// Runs the test named `test` (its path in the test binary) in a sandbox; see [`crate::in_sandbox`].
/// Returns whether this is the inner half, in which the caller runs the body.
///
/// # Panics
/// When the body fails, when the environment names an Open vSwitch that does not run, and, with `CI` set,
/// when this system cannot run it: a test that did not run must not look green.
pub fn run_isolated(test: &str) -> bool {
    if require().is_ok() {
        let hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            print_logs();
            hook(panic);
        }));
        return true;
    }
    if let Err(error) = OpenVswitch::named() {
        panic!("{error}"); // this version was requested explicitly, so skipping would hide a failure
    }
    if !can_run() {
        return false;
    }
    let Ok(program) = lab_program().inspect_err(|error| cannot_run(test, &error.to_string())) else {
        return false;
    };
    let own = std::env::current_exe().expect("a running test has an executable");
    for attempt in 1..=ATTEMPTS {
        let Output { status, stdout, stderr } = Command::new(&program)
            .args(["internal", "sandbox", "--"])
            .arg(&own)
            .args([test, "--exact", "--nocapture"])
            .output()
            .expect("the laboratory's program starts");
        // Printed here, so that the test harness shows it only for a failure.
        eprint!("{}{}", String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
        if status.code() != Some(NOT_MEASURED_CODE.into()) {
            assert!(status.success(), "{test} failed inside the sandbox ({status}); see its output above");
            return false;
        }
        report(&format!("{test}: the control pair was late during a gap in attempt {attempt} of {ATTEMPTS}"));
    }
    cannot_run(test, NOT_MEASURED);
    false
}

/// The logs vanish with the sandbox. A switch's log shows its real BFD states, which its database may lack.
fn print_logs() {
    let dirs = std::fs::read_dir(crate::builder::DIR).into_iter().flatten().flatten();
    let logs = dirs.flat_map(|dir| ["asterismd.log", "ovs-vswitchd.log"].map(|name| dir.path().join(name)));
    for log in logs.filter(|log| log.exists()) {
        let text = std::fs::read_to_string(&log).unwrap_or_default();
        // Each change of a BFD state is followed by a page of indented details.
        let lines: Vec<_> = text.lines().filter(|line| !line.is_empty() && !line.starts_with(' ')).collect();
        eprintln!("== {}\n{}", log.display(), lines[lines.len().saturating_sub(30)..].join("\n"));
    }
}

/// Ends the inner half of a test whose body returned this error.
///
/// # Panics
/// Unless the machine was too busy.
pub fn fail(error: &LabError) -> ! {
    assert!(matches!(error, LabError::Busy { .. }), "{}", error.chain());
    eprintln!("{error}");
    end_without_verdict()
}

/// Ends the inner half of a test on a machine that was too busy. The outer half repeats it.
pub fn end_without_verdict() -> ! {
    std::process::exit(NOT_MEASURED_CODE.into())
}

/// Warns that a test has no verdict, with the reason.
///
/// # Panics
/// When `CI` is set, because such a test counts as failed there.
pub fn cannot_run(test: &str, why: &str) {
    let banner = format!("!!!! NO VERDICT from {test}: {why}");
    assert!(std::env::var_os("CI").is_none(), "{banner}");
    report(&banner);
}

/// Whether this system can run a laboratory. If not, the test [`cannot_run`].
pub fn can_run() -> bool {
    let problems: Vec<String> = check().into_iter().filter_map(|finding| finding.problem).collect();
    if !problems.is_empty() {
        cannot_run(std::thread::current().name().unwrap_or("a test"), &problems.join("\n"));
    }
    problems.is_empty()
}

/// Whether `asterismd` and `asterctl` exist, which other packages build. If not, the test [`cannot_run`].
pub fn programs_are_built() -> bool {
    let missing =
        ["asterismd", "asterctl"].into_iter().find_map(|program| crate::find_program(program).err());
    if let Some(error) = &missing {
        cannot_run(std::thread::current().name().unwrap_or("a test"), &error.to_string());
    }
    missing.is_none()
}

/// Test runners hide the output of tests that pass, so the line is also appended to the file that
/// `ASTERISM_SKIPPED_TESTS` names.
fn report(line: &str) {
    eprintln!("{line}");
    let Some(path) = std::env::var_os("ASTERISM_SKIPPED_TESTS") else { return };
    let file = File::options().create(true).append(true).open(path);
    if let Err(error) = file.and_then(|mut file| file.write_all(format!("{line}\n").as_bytes())) {
        eprintln!("ASTERISM_SKIPPED_TESTS: {error}");
    }
}

/// The `asterism-lab` program: `ASTERISM_LAB_BIN`, or found like the other programs.
fn lab_program() -> crate::Result<PathBuf> {
    std::env::var_os("ASTERISM_LAB_BIN")
        .map_or_else(|| crate::find_program("asterism-lab"), |path| Ok(path.into()))
}

/// Runs a closure returning `Result<(), impl Debug>` as the body of the enclosing `#[test]`, inside a
/// sandbox.
///
/// ```ignore
/// #[test]
/// fn pings_cross() {
///     asterism_lab::in_sandbox!(|| { let lab = Lab::builder().hosts(2).build()?; ... Ok(()) });
/// }
/// ```
#[macro_export]
macro_rules! in_sandbox {
    ($body:expr) => {{
        fn here() {}
        let path = ::std::any::type_name_of_val(&here);
        // crate::module::test::here -> module::test, which is how the test harness calls it
        let test = path.split_once("::").map_or(path, |(_, rest)| rest).trim_end_matches("::here");
        if $crate::sandbox::run_isolated(test) {
            let body: fn() -> ::std::result::Result<(), $crate::LabError> = $body;
            if let Err(error) = body() {
                $crate::sandbox::fail(&error);
            }
        }
    }};
}

/// Like [`in_sandbox`], for a test that runs controllers.
#[macro_export]
macro_rules! end_to_end {
    ($body:expr) => {
        if $crate::sandbox::programs_are_built() {
            $crate::in_sandbox!($body);
        }
    };
}
