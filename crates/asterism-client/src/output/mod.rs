//! Pure functions that render views as text.

pub mod document;
pub mod dot;
#[cfg(any(test, feature = "testing"))]
pub mod fixture;
mod gateway;
mod mesh;
pub mod nagios;
pub mod svg;
pub mod table;
pub mod tree;

use anyhow::Result;
use clap::ValueEnum;

use crate::view::{Row, View};
use document::Document;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text
    Table,
    /// Stable format for programs, versioned by `api`
    Json,
    /// The JSON document as YAML
    Yaml,
}

/// Renders a list, read at a log index.
pub fn list<V: View + Row>(format: Format, index: u64, items: &[V]) -> Result<String> {
    if format == Format::Table { Ok(table::list(items)) } else { series(format, index, items) }
}

/// Like [`list`], for items that are too large for a table.
pub fn series<V: View>(format: Format, index: u64, items: &[V]) -> Result<String> {
    match format {
        Format::Table => Ok(Vec::from_iter(items.iter().map(V::text)).join("\n")),
        Format::Json => Document::list(index, items).to_json(),
        Format::Yaml => Document::list(index, items).to_yaml(),
    }
}

/// Renders one item, read at a log index.
pub fn item<V: View>(format: Format, index: Option<u64>, item: &V) -> Result<String> {
    match format {
        Format::Table => Ok(item.text()),
        Format::Json => Document::one(V::KIND, index, item).to_json(),
        Format::Yaml => Document::one(V::KIND, index, item).to_yaml(),
    }
}
