//! The sentences of events about a role that gets another holder. Each sentence says whether its cause
//! concerns the old or the new holder.

use std::fmt::Display;

use crate::{base::name::Name, state::networks::topology::Cause};

pub const POOL_CENTER: &str = "pool-center";
pub const STANDBY: &str = "standby";

/// Words a completed change: `h2 replaces h1 as star-center, because h1 failed`.
pub fn change(role: &str, from: Option<&Name>, to: Option<&Name>, cause: Option<Cause>) -> String {
    match (from, to) {
        (Some(from), Some(to)) => {
            format!("{to} replaces {from} as {role}{}", reason(role, from.as_str(), to.as_str(), cause))
        }
        // The choice is no proof that it works. It may be a center that has just failed, and still answers.
        (None, Some(to)) if role == STANDBY => format!("{to} is to serve as {role} once its tunnels are up"),
        (None, Some(to)) => format!("{to} is the {role}"),
        (Some(from), None) => format!("{from} is no longer the {role}, and there is no other"),
        (None, None) => format!("there is no {role}"),
    }
}

/// Words the start or the cancellation of a move: `the star-center moves to h2, as an operator asked`.
pub fn intent(role: &str, to: Option<impl Display>, cause: Option<Cause>) -> String {
    let Some(to) = to else { return format!("the move of the {role} is cancelled") };
    format!("the {role} moves to {to}{}", reason(role, "the present one", "it", cause))
}

fn reason(role: &str, from: &str, to: &str, cause: Option<Cause>) -> String {
    match cause {
        None | Some(Cause::First) => String::new(),
        // The log records `Preferred` both for a gateway's pool and for an operator's preference.
        Some(Cause::Preferred) if role == POOL_CENTER => {
            format!(", because {to} has the gateway or is preferred")
        }
        Some(Cause::Preferred) => format!(", because {to} is preferred"),
        Some(Cause::Disabled) => format!(", because {from} is drained or disabled"),
        Some(Cause::Removed) => format!(", because {from} left the network"),
        Some(Cause::Dead) => format!(", because {from} failed"),
        Some(Cause::CutOff) => format!(", because {from} is cut off"),
        Some(Cause::Sick) => format!(", because {from} loses packets"),
        Some(Cause::Moved) => ", as an operator asked".into(),
    }
}
