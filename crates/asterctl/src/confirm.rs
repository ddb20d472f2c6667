//! Confirmation prompts. Without a terminal, the command prints a warning and continues.

use std::io::{self, IsTerminal as _, Write as _};

use anyhow::{Context as _, Result};

use crate::{exit::usage, output};

/// Prints the consequence of a change, and asks for confirmation unless `yes` is set.
///
/// # Errors
/// The answer is no.
pub fn confirm(yes: bool, consequence: &str, question: &str) -> Result<()> {
    if yes || !can_ask() {
        output::notice(&format!("warning: {consequence}"));
        return Ok(());
    }
    output::notice(consequence);
    write!(io::stderr(), "{question} [y/N] ").context("asking on stderr")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).context("reading the answer")?;
    if is_yes(&answer) { Ok(()) } else { Err(usage("nothing was changed")) }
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
