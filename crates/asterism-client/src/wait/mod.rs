//! The progress of a committed change.

pub mod key_rotation;
pub mod moves;
mod pool_cleanup;

use std::fmt::Write as _;

use asterism_api::v1;

/// The maximum number of hosts named in a progress line.
const NAMED: usize = 4;

/// One warning for each host that does not answer.
pub fn unreachable_hosts(progress: &v1::Progress) -> impl Iterator<Item = String> {
    progress.waiting_for.iter().filter(|host| host.is_unreachable).map(|host| {
        let detail = in_brackets(&host.detail);
        format!("host {} does not answer and is brought up to date when it returns{detail}", host.host)
    })
}

/// The progress in one line.
pub fn line(progress: &v1::Progress) -> String {
    let mut line = format!("{} of {} hosts", progress.hosts_reached, progress.hosts);
    if !progress.planner.is_empty() {
        let _ = write!(line, "; planner: {}", progress.planner);
    }
    let waiting_for: Vec<String> = progress
        .waiting_for
        .iter()
        .take(NAMED)
        .map(|host| format!("{}{}", host.host, in_brackets(&host.detail)))
        .collect();
    if !waiting_for.is_empty() {
        let _ = write!(line, "; waiting for {}", waiting_for.join(", "));
    }
    if progress.waiting_for.len() > NAMED {
        let _ = write!(line, " and {} more", progress.waiting_for.len() - NAMED);
    }
    line
}

fn in_brackets(detail: &str) -> String {
    if detail.is_empty() { String::new() } else { format!(" ({detail})") }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_line_of_progress_names_a_few_hosts() {
        let host = |name: &str, detail: &str| v1::HostProgress {
            host: name.into(),
            detail: detail.into(),
            ..Default::default()
        };
        let names = ["p1/a", "p1/b", "p1/c", "p2/a", "p2/b", "p2/c"];
        let mut waiting_for: Vec<_> = names.iter().map(|name| host(name, "")).collect();
        waiting_for[0].detail = "connecting".into();
        let progress = v1::Progress {
            waiting_for,
            hosts: 9,
            hosts_reached: 3,
            planner: "electing".into(),
            ..Default::default()
        };
        expect![
            "3 of 9 hosts; planner: electing; waiting for p1/a (connecting), p1/b, p1/c, p2/a and 2 more"
        ]
        .assert_eq(&line(&progress));
    }
}
