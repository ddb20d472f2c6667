//! The marker file that keeps a controller from restarting with a diverged state.

use std::{fs, path::Path};

use anyhow::{Context as _, bail};
use asterism_file::{Existing, Readers};
use tracing::error;

const NAME: &str = "DIVERGED";

/// Writes the marker file, and returns the message for operators.
pub fn leave(data_dir: &Path, index: u64) -> String {
    let sentence = format!(
        "this controller's state after entry {index} differs from the majority's, so it has stopped serving. Keep {} for \
        analysis, and replace it with a new controller",
        data_dir.display()
    );
    if let Err(failed) = asterism_file::write(
        &data_dir.join(NAME),
        format!("{sentence}\n").as_bytes(),
        Readers::All,
        Existing::Replace,
    ) {
        error!(%failed, "divergence marker not written: nothing prevents a restart of this controller");
    }
    sentence
}

/// # Errors
/// The marker file exists.
pub fn check(data_dir: &Path) -> anyhow::Result<()> {
    let path = data_dir.join(NAME);
    match fs::read_to_string(&path) {
        Ok(sentence) => bail!("data_dir: {} says: {}", path.display(), sentence.trim_end()),
        Err(_) => Ok(()),
    }
}

/// Removes the marker file, if it exists.
///
/// # Errors
/// It can't be removed.
pub fn clear(data_dir: &Path) -> anyhow::Result<()> {
    let path = data_dir.join(NAME);
    if path.exists() {
        fs::remove_file(&path).with_context(|| format!("removing {}", path.display()))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controller_with_a_note_does_not_start() {
        let dir = tempfile::tempdir().unwrap();
        check(dir.path()).unwrap();
        let sentence = leave(dir.path(), 812);
        assert!(sentence.contains("entry 812"));
        let refused = format!("{:#}", check(dir.path()).unwrap_err());
        assert!(refused.contains("data_dir") && refused.contains("entry 812"), "{refused}");
    }
}
