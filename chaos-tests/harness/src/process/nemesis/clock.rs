//! Shifts a controller's wall clock. Its monotonic clock is unchanged.
//!
//! Controllers run with libfaketime if it is installed, and read their offset from a file.

use std::path::Path;

use asterism_lab::{Lab, Result, files};

use super::{super::world::World, Injected, Installed, Nemesis, target};
use crate::sim::Rng;

pub(super) const JUMP: Nemesis = Nemesis {
    name: "clock",
    about: "a controller's clock jumps by up to ten minutes, and back",
    weight: 3,
    lasts_ms: (500, 10_000),
    available: |_| library().map(drop),
    inject,
};

/// Where Debian and Fedora install it.
const LIBRARIES: [&str; 2] =
    ["/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1", "/usr/lib64/faketime/libfaketimeMT.so.1"];
/// The offset file in a controller's working directory.
const OFFSET: &str = "clock";

fn library() -> Result<&'static str, String> {
    let found = LIBRARIES.into_iter().find(|library| Path::new(library).exists());
    found.ok_or_else(|| "libfaketime is not installed".to_owned())
}

/// Enables libfaketime for a controller, if available.
pub(in super::super) fn prepare(lab: &mut Lab, node: u8) -> Result<()> {
    let Ok(library) = library() else { return Ok(()) };
    set(lab, node, 0)?;
    let environment = [
        ("LD_PRELOAD", library),
        ("FAKETIME_TIMESTAMP_FILE", OFFSET),
        ("FAKETIME_CACHE_DURATION", "1"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("DONT_FAKE_MONOTONIC", "1"), // as versions before 0.9.10 call it
    ];
    let environment = environment.map(|(key, value)| (key.to_owned(), value.to_owned()));
    lab.controller_mut(node)?.set_environment(environment.into());
    Ok(())
}

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let seconds = i64::try_from(rng.between(1, 600)).unwrap_or(600);
    let seconds = if rng.chance(50) { seconds } else { -seconds };
    let what = format!("{}'s clock is {seconds:+} s off", world.title(node));
    set(&mut world.lab, node, seconds)?;
    Ok(Installed::of_controller(node, what, move |world| set(&mut world.lab, node, 0)))
}

fn set(lab: &mut Lab, node: u8, seconds: i64) -> Result<()> {
    let file = lab.controller_mut(node)?.dir().join(OFFSET);
    files::write(&file, &format!("{seconds:+}\n"))
}
