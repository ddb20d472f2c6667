//! Compares the feature levels that the members support. Pure.

use asterism_api::v1;
use asterism_model::FeatureLevel;

use super::MemberReport;

/// The highest level that any controller supports.
pub fn highest(members: &[MemberReport]) -> u32 {
    let known = members.iter().filter_map(|(_, answer)| answer.as_ref().ok()).map(level_of);
    known.max().unwrap_or_default().max(FeatureLevel::HIGHEST.number())
}

/// The highest level that all answering controllers support.
pub fn lowest(members: &[MemberReport]) -> FeatureLevel {
    let known = members.iter().filter_map(|(_, answer)| answer.as_ref().ok());
    known.filter_map(|status| level_of(status).try_into().ok()).min().unwrap_or(FeatureLevel::HIGHEST)
}

/// The members that may not support a level or can't store it, with one sentence each.
pub fn behind(members: &[MemberReport], level: u32) -> Vec<String> {
    let messages = members.iter().filter_map(|(peer, answer)| match answer {
        Ok(status) if status.hung_disk().is_some() => Some(format!("the disk of {peer} hangs")),
        Ok(status) if level_of(status) >= level => None,
        Ok(status) => {
            Some(format!("{peer} runs {}, which supports level {}", status.version, level_of(status)))
        }
        Err(why) => Some(format!("{peer} does not answer: {why}")),
    });
    messages.collect()
}

fn level_of(status: &v1::ControllerStatus) -> u32 {
    status.feature_level.max(FeatureLevel::FIRST.number())
}

#[cfg(test)]
mod tests {
    use asterism_model::NodeId;
    use asterism_raft::Peer;

    use super::*;

    fn member(node: u64, answer: Result<u32, &str>) -> MemberReport {
        let peer = Peer { node: NodeId(node), address: format!("10.0.0.{node}:7400") };
        let status = |feature_level| v1::ControllerStatus {
            feature_level,
            version: "0.1.0".into(),
            ..v1::ControllerStatus::default()
        };
        (peer, answer.map(status).map_err(str::to_owned))
    }

    #[test]
    fn older_and_silent_controllers_are_named() {
        let own = FeatureLevel::HIGHEST.number();
        let members = [member(1, Ok(own)), member(2, Ok(0)), member(3, Err("connection refused"))];
        assert_eq!(
            behind(&members, highest(&members)),
            [
                "controller 2 at 10.0.0.2:7400 runs 0.1.0, which supports level 1",
                "controller 3 at 10.0.0.3:7400 does not answer: connection refused",
            ]
        );
        assert!(behind(&members[..1], own).is_empty());
    }

    #[test]
    fn a_controller_whose_disk_hangs_is_named() {
        let mut hung = member(2, Ok(1));
        hung.1.as_mut().unwrap().vitals = Some(v1::Vitals { hung_disk: "/d".into(), ..Default::default() });
        assert_eq!(behind(&[hung], 1), ["the disk of controller 2 at 10.0.0.2:7400 hangs"]);
    }

    #[test]
    fn the_leader_itself_is_behind_where_another_is_newer() {
        let own = FeatureLevel::HIGHEST.number();
        let members = [member(1, Ok(own)), member(2, Ok(own + 1))];
        assert_eq!(behind(&members, highest(&members)).len(), 1);
    }
}
