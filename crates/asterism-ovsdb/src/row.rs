//! One row of a monitored table, read by column.
//!
//! Pure. Changed by [`crate::replica`] alone.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
};

use asterism_model::RowUuid;
use serde_json::{Map, Value};

use crate::{
    schema::{ColumnKind, Columns},
    value::{Atom, Datum, ValueError},
};

/// A row: the monitored columns that are not empty. What was never set and what was emptied read alike, and
/// are alike. They are sorted by name; a tree would take three times the memory.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Row(Vec<(&'static str, Datum)>);

impl Row {
    /// A `string` column, or an optional one; empty if unset.
    pub fn text(&self, column: &str) -> &str {
        self.first(column).and_then(text_of).unwrap_or_default()
    }

    /// A column of strings.
    pub fn texts(&self, column: &str) -> impl Iterator<Item = &str> {
        self.set(column).into_iter().flatten().filter_map(text_of)
    }

    /// An optional `integer` column.
    pub fn integer(&self, column: &str) -> Option<i64> {
        self.integers(column).next()
    }

    /// A column of integers.
    pub fn integers(&self, column: &str) -> impl Iterator<Item = i64> {
        self.set(column).into_iter().flatten().filter_map(|atom| match atom {
            Atom::Integer(integer) => Some(*integer),
            Atom::Real(_) | Atom::Boolean(_) | Atom::String(_) | Atom::Uuid(_) => None,
        })
    }

    /// A `boolean` column; false if unset, which a server may leave out.
    pub fn boolean(&self, column: &str) -> bool {
        self.first(column) == Some(&Atom::Boolean(true))
    }

    /// A column of references.
    pub fn uuids(&self, column: &str) -> impl Iterator<Item = RowUuid> {
        self.set(column).into_iter().flatten().filter_map(|atom| match atom {
            Atom::Uuid(uuid) => Some(*uuid),
            Atom::Integer(_) | Atom::Real(_) | Atom::Boolean(_) | Atom::String(_) => None,
        })
    }

    /// One value of a column that maps strings to strings.
    pub fn get(&self, column: &str, key: &str) -> Option<&str> {
        self.pairs(column).find_map(|(found, value)| (found == key).then_some(value))
    }

    /// All of a column that maps strings to strings.
    pub fn pairs(&self, column: &str) -> impl Iterator<Item = (&str, &str)> {
        let map = match self.datum(column) {
            Some(Datum::Map(map)) => Some(map),
            Some(Datum::Set(_)) | None => None,
        };
        map.into_iter().flatten().filter_map(|(key, value)| Some((text_of(key)?, text_of(value)?)))
    }

    /// Reads `<row>` (RFC 7047 §5.1), as it is; on failure, which column it is.
    pub(crate) fn read(
        columns: &Columns,
        json: &Map<String, Value>,
    ) -> Result<Self, (&'static str, ValueError)> {
        let mut row = Self(Vec::with_capacity(json.len()));
        for (name, json) in json {
            // Columns that were not requested are ignored.
            let Some((&column, _)) = columns.get_key_value(name.as_str()) else { continue };
            row.0.push((column, Datum::from_json(json).map_err(|error| (column, error))?));
        }
        Ok(row)
    }

    /// Removes empty columns. A single empty string is its column's default; in a set, it is a normal
    /// element.
    pub(crate) fn without_empty(mut self, columns: &Columns) -> Self {
        self.0.retain(|(column, datum)| match (columns.get(column), datum) {
            (_, Datum::Map(map)) => !map.is_empty(),
            (Some(ColumnKind::Several) | None, Datum::Set(set)) => !set.is_empty(),
            (Some(ColumnKind::Single), Datum::Set(set)) => set.iter().any(|atom| !is_default(atom)),
        });
        self.0.sort_unstable_by_key(|(column, _)| *column);
        self.0.shrink_to_fit();
        self
    }

    /// Applies a difference (ovsdb-server(7) 4.1.14).
    pub(crate) fn change(&mut self, columns: &Columns, difference: Self) {
        for (column, change) in difference.0 {
            match (columns.get(column), self.0.iter_mut().find(|(name, _)| *name == column)) {
                (Some(ColumnKind::Several), Some((_, value))) => toggle(value, change),
                (Some(ColumnKind::Single) | None, Some((_, value))) => *value = change,
                (_, None) => self.0.push((column, change)),
            }
        }
        *self = take(self).without_empty(columns);
    }

    fn datum(&self, column: &str) -> Option<&Datum> {
        self.0.iter().find(|(name, _)| *name == column).map(|(_, datum)| datum)
    }

    fn first(&self, column: &str) -> Option<&Atom> {
        self.set(column)?.first()
    }

    fn set(&self, column: &str) -> Option<&[Atom]> {
        match self.datum(column)? {
            Datum::Set(set) => Some(set),
            Datum::Map(_) => None,
        }
    }
}

/// Whether this is the default value of a mandatory column (RFC 7047 §5.2.1), for the columns that we read.
/// Not every monitor dialect reports defaults.
fn is_default(atom: &Atom) -> bool {
    matches!(atom, Atom::Boolean(false) | Atom::Integer(0)) || text_of(atom) == Some("")
}

fn text_of(atom: &Atom) -> Option<&str> {
    match atom {
        Atom::String(text) => Some(text),
        Atom::Integer(_) | Atom::Real(_) | Atom::Boolean(_) | Atom::Uuid(_) => None,
    }
}

/// Applies a difference to a set or map. A set's element is removed if present, and otherwise added. A map's
/// pair is removed if equal, and otherwise set.
fn toggle(value: &mut Datum, change: Datum) {
    match (value, change) {
        (Datum::Set(atoms), Datum::Set(change)) => {
            let mut set = BTreeSet::from_iter(take(atoms));
            for atom in change {
                if !set.remove(&atom) {
                    set.insert(atom);
                }
            }
            *atoms = Box::from_iter(set);
        }
        (Datum::Map(pairs), Datum::Map(change)) => {
            let mut map = BTreeMap::from_iter(take(pairs));
            for (key, new) in change {
                if map.get(&key) == Some(&new) {
                    map.remove(&key);
                } else {
                    map.insert(key, new);
                }
            }
            *pairs = Box::from_iter(map);
        }
        // A column does not change between set and map; an empty one may be written as either.
        (value, change) => *value = change,
    }
}
