//! Helpers for the unit tests: states from scripts, evidence from short texts, and files of cases.

use std::collections::BTreeMap;

use asterism_model::{HostId, NetworkId, NetworkState};
pub use asterism_testkit::model::state;
use expect_test::ExpectFile;

use crate::{
    base::tick::Tick,
    evidence::{Evidence, HostEvidence, Path, SessionEvidence},
};

/// Checks a file of cases, which empty lines divide. A case has comments after `#`, given lines after `>`,
/// and questions after `?`, each with its expected answer below. The first block is given in every case.
pub fn check_cases(file: ExpectFile, answer: fn(given: &str, question: &str) -> String) {
    let text = file.data();
    let (setup, cases) = text.split_once("\n\n").expect("a file has a set-up and cases");
    let mut actual = format!("{setup}\n");
    for case in cases.split("\n\n") {
        let given = setup.lines().chain(case.lines()).filter_map(|line| line.strip_prefix("> "));
        let given = Vec::from_iter(given).join("\n");
        actual += "\n";
        for line in case.lines().filter(|line| line.starts_with(['#', '>', '?'])) {
            actual += &format!("{line}\n");
            actual.extend(line.strip_prefix("? ").map(|question| answer(&given, question)));
        }
    }
    file.assert_eq(&actual);
}

/// `at 4000`, in milliseconds.
pub fn time_of(question: &str) -> Tick {
    tick(question.strip_prefix("at ").unwrap())
}

/// Whether a line begins with a host's id, as no line of a script does.
pub fn is_evidence(line: &str) -> bool {
    line.strip_prefix('h').is_some_and(|rest| rest.starts_with(char::is_numeric))
}

/// One host a line: `h1 up 0: h2 up 10, h3 down 4000`, `h2 lost 500`, `h3 awaited 0`; times in milliseconds.
/// `halted` (its pool says so), `blocked`, `name-taken` or `given-up` may follow the session's time.
pub fn evidence(text: &str) -> Evidence {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    Evidence { hosts: lines.map(host_evidence).collect(), ..Evidence::default() }
}

/// All hosts of a state have answered since the beginning, except those in the text.
pub fn evidence_of(state: &NetworkState, text: &str) -> Evidence {
    let mut hosts: BTreeMap<HostId, HostEvidence> = state
        .hosts()
        .keys()
        .map(|host| (*host, HostEvidence::new(SessionEvidence::Up { since: Tick(0) })))
        .collect();
    hosts.extend(evidence(text).hosts);
    Evidence { hosts, ..Evidence::default() }
}

fn host_evidence(line: &str) -> (HostId, HostEvidence) {
    let (host, paths) = line.split_once(':').unwrap_or((line, ""));
    let words: Vec<&str> = host.split_whitespace().collect();
    let since = tick(words[2]);
    let why = || "no answer".to_owned();
    let session = match words[1] {
        "up" => SessionEvidence::Up { since },
        "lost" => SessionEvidence::Down { since, why: why() },
        "awaited" => SessionEvidence::Awaited { since, why: why() },
        other => panic!("a session is not `{other}`"),
    };
    let paths = paths.split(',').map(str::trim).filter(|path| !path.is_empty()).map(path).collect();
    let mut host = HostEvidence { paths, ..HostEvidence::new(session) };
    match words[3..] {
        [] => {}
        ["halted"] => host.is_down_in_pool = true,
        ["blocked"] => host.blocked = Some("managed by another cluster".into()),
        ["name-taken"] => {
            host.blocked_networks = [(NetworkId(1), "the bridge name ast1 is taken".into())].into()
        }
        ["given-up"] => host.given_up = Some("it was cut off".into()),
        _ => panic!("`{line}` has an unknown word"),
    }
    (host_id(words[0]), host)
}

fn path(text: &str) -> (HostId, Path) {
    let words: Vec<&str> = text.split_whitespace().collect();
    let since = tick(words[2]);
    let path = match words[1] {
        "up" => Path::Up { since },
        "down" => Path::Down { since },
        "pending" => Path::Pending { since },
        other => panic!("a path is not `{other}`"),
    };
    (host_id(words[0]), path)
}

/// `h7`
pub fn host_id(text: &str) -> HostId {
    HostId(text.strip_prefix('h').unwrap().parse().unwrap())
}

fn tick(text: &str) -> Tick {
    Tick(text.parse().unwrap())
}
