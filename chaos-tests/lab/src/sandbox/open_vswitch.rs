//! Makes the sandbox use the Open vSwitch from a directory instead of the installed one.
//!
//! The directory holds unpacked Debian packages or the result of `make install DESTDIR=`, and is only read.
//! Programs use its loader and libraries, so builds for another release work too.

use std::{
    ffi::OsString,
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
};

use super::SandboxError;

/// The environment variable that selects the directory.
pub const OPEN_VSWITCH: &str = "ASTERISM_LAB_OPENVSWITCH";

/// The programs that the laboratory, its tests and its users run.
pub(super) const PROGRAMS: &[&str] =
    &["ovsdb-server", "ovs-vswitchd", "ovsdb-tool", "ovsdb-client", "ovs-vsctl", "ovs-appctl", "ovs-ofctl"];

/// Where Debian's alternatives find the switch and, in Debian 11, its libraries.
const ALTERNATIVES: &[&str] = &["lib/openvswitch-switch", "lib/openvswitch-common"];
const PREFIXES: &[&str] = &["usr", "usr/local", ""];
const SCHEMA: &str = "vswitch.ovsschema";

/// The sandbox's own directory of programs, on its tmpfs.
const LINKS: &str = "/run/asterism-lab.openvswitch";

/// The Open vSwitch of a directory.
#[derive(Debug)]
pub(super) struct OpenVswitch {
    /// Each program with the command line that runs it.
    programs: Vec<(&'static str, Vec<String>)>,
    schema: PathBuf,
}

impl OpenVswitch {
    /// The installation that the environment selects; `None` for the machine's own.
    pub(super) fn named() -> Result<Option<Self>, SandboxError> {
        let Some(dir) = std::env::var_os(OPEN_VSWITCH).filter(|dir| !dir.is_empty()) else { return Ok(None) };
        let dir = std::path::absolute(&dir).unwrap_or_else(|_| dir.into());
        let real = dir.canonicalize().ok().filter(|dir| dir.is_dir());
        real.ok_or_else(|| "there is no such directory".to_owned())
            .and_then(|dir| Self::find(&dir))
            .map(Some)
            .map_err(|problem| SandboxError::OpenVswitch { dir: text(&dir), problem })
    }

    fn find(dir: &Path) -> Result<Self, String> {
        let runner = runner(dir);
        let (mut programs, mut missing) = (Vec::new(), Vec::new());
        for name in PROGRAMS {
            match file(dir, &[&["sbin", "bin"], ALTERNATIVES].concat(), name) {
                Some(file) => programs.push((*name, [runner.as_slice(), &[text(&file)]].concat())),
                None => missing.push(*name),
            }
        }
        let schema = file(dir, &["share/openvswitch"], SCHEMA);
        missing.extend(schema.is_none().then_some(SCHEMA));
        let Some(schema) = schema.filter(|_| missing.is_empty()) else {
            return Err(format!("it lacks {}", missing.join(", ")));
        };
        programs.iter().try_for_each(|(name, command)| check_runs(name, command))?;
        Ok(Self { programs, schema })
    }

    /// Makes the programs available to `command` inside the sandbox.
    pub(super) fn apply_to(&self, command: &mut Command, path: &OsString) -> Result<(), SandboxError> {
        let doing = || SandboxError::io(format!("writing {LINKS}"));
        fs::create_dir_all(LINKS).map_err(doing())?;
        for (name, words) in &self.programs {
            let file = Path::new(LINKS).join(name);
            let words: Vec<String> = words.iter().map(|word| quoted(word)).collect();
            fs::write(&file, format!("#!/bin/sh\nexec {} \"$@\"\n", words.join(" "))).map_err(doing())?;
            fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).map_err(doing())?;
        }
        let mut first = OsString::from(LINKS);
        first.push(":");
        first.push(path);
        command.env("PATH", first);
        // Where Open vSwitch's own programs look for the schema.
        if let Some(dir) = self.schema.parent() {
            command.env("OVS_PKGDATADIR", dir);
        }
        Ok(())
    }
}

/// The PATH with which user commands find the selected Open vSwitch; `None` for the machine's own.
pub(crate) fn path() -> Option<String> {
    let path = std::env::var("PATH").ok()?;
    path.starts_with(LINKS).then_some(path)
}

/// The existing directories among `places`, under each installation prefix.
fn below(dir: &Path, places: &[&str]) -> Vec<PathBuf> {
    let of_prefix =
        |prefix: &&str| places.iter().map(|place| dir.join(prefix).join(place)).collect::<Vec<_>>();
    PREFIXES.iter().flat_map(of_prefix).filter(|place| place.is_dir()).collect()
}

fn file(dir: &Path, places: &[&str], name: &str) -> Option<PathBuf> {
    below(dir, places).iter().map(|place| place.join(name)).find(|file| is_within(dir, file))
}

/// Whether the file resolves to a path in `dir`. Absolute links, such as Debian's alternatives, point
/// outside.
fn is_within(dir: &Path, file: &Path) -> bool {
    file.canonicalize().is_ok_and(|file| file.is_file() && file.starts_with(dir))
}

/// The command prefix that runs a program with the directory's loader and libraries.
fn runner(dir: &Path) -> Vec<String> {
    let mut libraries = below(dir, &["lib", "lib64"]);
    libraries.extend(entries(&libraries, |name| name.contains("-linux-gnu")));
    let loaders = entries(&libraries, |name| name.starts_with("ld-linux") && name.contains(".so."));
    // Debian 11 links them to where the loader looks when the package is configured, not when it is unpacked.
    let preloaded = entries(&below(dir, ALTERNATIVES), |name| name.starts_with("lib"));
    let (libraries, preloaded) = (list(&libraries), list(&preloaded));
    match loaders.iter().find(|loader| is_within(dir, loader)) {
        Some(loader) => {
            vec![text(loader), "--library-path".into(), libraries, "--preload".into(), preloaded]
        }
        None => vec!["env".into(), format!("LD_LIBRARY_PATH={libraries}"), format!("LD_PRELOAD={preloaded}")],
    }
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

fn list(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| text(path)).collect::<Vec<_>>().join(":")
}

/// The entries of these directories whose names match.
fn entries(dirs: &[PathBuf], is_wanted: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let all = dirs.iter().flat_map(fs::read_dir).flatten().flatten();
    let is_wanted = |entry: &fs::DirEntry| entry.file_name().to_str().is_some_and(&is_wanted);
    all.filter(is_wanted).map(|entry| entry.path()).collect()
}

fn check_runs(name: &str, command: &[String]) -> Result<(), String> {
    let output = Command::new(&command[0]).args(&command[1..]).arg("--version").output();
    let output = output.map_err(|error| format!("{name} does not start: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("{name} does not start: {}", String::from_utf8_lossy(&output.stderr).trim()))
}

/// Quotes a word for the shell.
fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}
