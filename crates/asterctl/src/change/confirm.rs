//! Confirmation prompts.

use std::io::{self, IsTerminal as _, Write as _};

use anyhow::{Context as _, Result};
use asterism_api::v1;

use crate::{exit::usage, output, view::config_changes::ConfigChangesView};

/// Prints the effect of a change, and asks for confirmation.
///
/// # Errors
/// The answer is no, or there is no terminal to ask on.
pub fn confirm(effect: v1::AppliedConfiguration) -> Result<()> {
    let view = ConfigChangesView::new(effect, None);
    view.difference().lines().for_each(output::notice);
    output::warnings(&view.warnings);
    if !can_ask() {
        return Err(usage("nothing was changed: this change needs a confirmation; add --yes"));
    }
    let question = if view.changes.len() > 1 { "Apply these changes?" } else { "Apply this change?" };
    write!(io::stderr(), "{question} [y/N] ").context("asking on stderr")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).context("reading the answer")?;
    if is_yes(&answer) { Ok(()) } else { Err(usage("nothing was changed")) }
}

/// A gateway's bridge may have got another VLAN while the question was open.
///
/// # Errors
/// The two previews differ in a gateway.
pub fn require_same_vlans(previews: [v1::AppliedConfiguration; 2]) -> Result<()> {
    let [shown, now] = previews.map(|preview| {
        let fields = preview.changes.into_iter().flat_map(|change| change.fields);
        Vec::from_iter(fields.filter(|it| it.field.starts_with("gateway.")))
    });
    if shown == now {
        Ok(())
    } else {
        Err(usage("nothing was changed: the gateway's VLAN has changed meanwhile; try again"))
    }
}

pub fn can_ask() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

fn is_yes(answer: &str) -> bool {
    matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes")
}

#[cfg(test)]
mod tests {
    use super::is_yes;

    #[test]
    fn only_y_and_yes_confirm() {
        assert!(["y\n", "Yes\n", " y "].into_iter().all(is_yes));
        assert!(!["", "\n", "n\n", "yea", "delete"].into_iter().any(is_yes));
    }
}
