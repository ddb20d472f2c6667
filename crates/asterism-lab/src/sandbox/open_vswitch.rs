//! Another Open vSwitch than the machine's: the programs of a directory, for all that runs in the sandbox.
//!
//! The directory is laid out as Debian's packages unpack, or as `make install DESTDIR=` leaves it. Programs
//! run with the loader and the libraries that stand there too, so that those of another release run here.
//! Nothing is written into it.

use std::{
    ffi::OsString,
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
};

use super::SandboxError;

/// Names the directory.
pub const OPEN_VSWITCH: &str = "ASTERISM_LAB_OPENVSWITCH";

/// What the laboratory, its tests and people who look into its hosts run.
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
    /// The one that the environment names; `None` where the machine's is meant.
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

    /// Makes the programs known to what `command` starts, inside of the sandbox.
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

/// The PATH with which a person's commands find the same Open vSwitch as the laboratory; `None` where that is
/// the machine's.
pub(crate) fn path() -> Option<String> {
    let path = std::env::var("PATH").ok()?;
    path.starts_with(LINKS).then_some(path)
}

/// Those of these directories that there are, under each prefix that an installation may have.
fn below(dir: &Path, places: &[&str]) -> Vec<PathBuf> {
    let of_prefix =
        |prefix: &&str| places.iter().map(|place| dir.join(prefix).join(place)).collect::<Vec<_>>();
    PREFIXES.iter().flat_map(of_prefix).filter(|place| place.is_dir()).collect()
}

fn file(dir: &Path, places: &[&str], name: &str) -> Option<PathBuf> {
    below(dir, places).iter().map(|place| place.join(name)).find(|file| is_within(dir, file))
}

/// Whether this is a file of the directory. An absolute link, as Debian's alternatives are, leads out of it,
/// to the machine's.
fn is_within(dir: &Path, file: &Path) -> bool {
    file.canonicalize().is_ok_and(|file| file.is_file() && file.starts_with(dir))
}

/// What goes before a program, so that it has the directory's libraries, and the loader that belongs to them.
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

/// What has such a name in any of these directories.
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

/// A word as the shell takes it for one, whatever it holds.
fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}
