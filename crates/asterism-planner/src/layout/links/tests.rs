//! Which tunnels follow from the choices, and which way each of them leads.

use expect_test::expect_file;

use super::*;
use crate::testing::{check_cases, state};

#[test]
fn links_follow_from_the_choices() {
    check_cases(expect_file!["tests.txt"], links_of);
}

fn links_of(script: &str, network: &str) -> String {
    let state = state(script);
    let members = Participants::of(&state);
    let network = state.network_named(&network.parse().unwrap()).unwrap();
    let Some(fabric) = Fabric::of(&members, network) else { return "no topology\n".into() };
    let mut out = String::new();
    for host in state.hosts().values() {
        let rank = fabric.rank(host).map_or_else(|| "no rank".to_owned(), |rank| rank.to_string());
        let (up, down) = (fabric.uplinks(host), fabric.downlinks(host));
        out += &format!("{} {rank}, up {up:?}, down {down:?}\n", host.id);
    }
    out + if fabric.is_whole() { "whole\n" } else { "not whole\n" }
}
