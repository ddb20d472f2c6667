//! `asterism-lab web` serves the pages outside the laboratory.

use std::{
    io::{BufRead, BufReader},
    process::{self, Command, Stdio},
};

use asterism_lab::{Tool, sandbox};

use super::browser_is_installed;
use crate::end_to_end::stage::programs_are_built;

#[test]
fn external_the_pages_of_a_laboratory_are_served_on_the_machine_until_it_stops() {
    if !sandbox::can_run() || !programs_are_built() || !browser_is_installed() {
        return;
    }
    let command = |line: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_asterism-lab"));
        command.arg(format!("--lab=web-{}", process::id())).args(line.split(' '));
        command
    };
    let mut lab = command("up --pools 1 --hosts 1 --controllers 1").stderr(Stdio::piped()).spawn().unwrap();
    let (mut greeting, mut url) = (String::new(), String::new());
    BufReader::new(lab.stderr.as_mut().unwrap()).read_line(&mut greeting).unwrap();
    let mut web = command("web").stdout(Stdio::piped()).spawn().unwrap();
    BufReader::new(web.stdout.as_mut().unwrap()).read_line(&mut url).unwrap();
    let page = Tool::new("curl").args(["-sS", "--noproxy", "*", url.trim()]).run("requesting the page");

    lab.kill().unwrap();
    lab.wait().unwrap();
    web.wait().unwrap();
    assert!(page.expect(&greeting).contains("<title>Asterism</title>"));
}
