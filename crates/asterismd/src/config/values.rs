//! Value types that several configuration keys share, and their error messages.

use std::{
    fmt,
    ops::Deref,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail};
use asterism_model::{pasted::Pasted, text::without_type_names};
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, Visitor},
};

/// A length of time as it is written, with its unit.
#[derive(Debug, Clone)]
pub(super) struct DurationText(String);

impl Deref for DurationText {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl From<&str> for DurationText {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

impl<'de> Deserialize<'de> for DurationText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Text;

        impl Visitor<'_> for Text {
            type Value = DurationText;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a duration in quotes, with its unit, for example \"100ms\" or \"2s\"")
            }

            fn visit_str<E>(self, text: &str) -> Result<DurationText, E> {
                Ok(text.into())
            }
        }

        deserializer.deserialize_str(Text)
    }
}

/// The text of a configuration as raw values.
///
/// # Errors
/// What is wrong, where, and what is expected there.
pub(super) fn parse<T: DeserializeOwned>(text: &str) -> anyhow::Result<T> {
    toml::from_str(text).map_err(|error| {
        // For a missing key, the parser points at the start of its table, which is misleading.
        let Some(missing) = error.message().strip_prefix("missing field ") else {
            return anyhow!(without_type_names(&error.to_string()));
        };
        let begins = error.span().map_or(0, |span| span.start);
        let table = text.get(begins..).and_then(|rest| rest.lines().next()).map(str::trim);
        match table.filter(|line| line.starts_with('[')) {
            Some(table) => anyhow!("{missing} is missing in {table}"),
            None => anyhow!("{missing} is missing"),
        }
    })
}

pub(super) fn duration(key: &str, text: Option<&str>, default: Duration) -> anyhow::Result<Duration> {
    let Some(text) = text else { return Ok(default) };
    let parsed = asterism_client::time::duration(text).ok().filter(|duration| !duration.is_zero());
    parsed.with_context(|| {
        format!("{key}: `{text}` is not a duration; expected a number with a unit, for example 100ms or 2s")
    })
}

pub(super) fn at_least(key: &str, number: Option<u64>, least: u64, default: u64) -> anyhow::Result<u64> {
    match number {
        None => Ok(default),
        Some(number) if number >= least => Ok(number),
        Some(number) => bail!("{key}: {number} is too small; expected {least} or more"),
    }
}

/// A directory that is made if it is absent, relative to the configuration's.
pub(super) fn directory(key: &str, path: &Path, base: &Path) -> anyhow::Result<PathBuf> {
    if path.as_os_str().is_empty() {
        bail!(
            "{key}: is empty; expected a directory of this controller's own, for example /var/lib/asterism"
        );
    }
    let begins = path.components().next().map(|first| first.as_os_str().to_string_lossy().into_owned());
    let is_pasted = Pasted::find(&path.to_string_lossy()).is_some_and(|pasted| pasted.is_invisible());
    let path = base.join(path);
    if is_pasted && !path.exists() {
        bail!("{key}: {path:?} does not exist, and has an invisible character");
    }
    // An existing path with that name is already in use.
    if let Some(begins) = begins.filter(|begins| begins.starts_with(['~', '$']) && !path.exists()) {
        bail!(
            "{key}: `{begins}` is expanded by shells only; expected an absolute path, for example \
             /var/lib/asterism"
        );
    }
    Ok(path)
}
