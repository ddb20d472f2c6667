//! Compares two row snapshots of a host and describes the differences.
//!
//! Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde_json::Value;

use super::{CLAIM_KEYS, FORGETTING_KEYS, Row, RowSnapshot};
use crate::address::HostName;

/// What happened to one row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Inserted,
    Deleted,
    /// Column, value before, value after.
    Changed(Vec<(String, Value, Value)>),
}

/// A changed row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowChange {
    pub table: String,
    pub uuid: String,
    /// Its `name` column where it has one.
    pub name: Option<String>,
    pub change: Change,
}

/// The changed rows of a host, ordered by table and UUID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowDiff {
    pub host: HostName,
    pub rows: Vec<RowChange>,
}

impl RowDiff {
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Each row with its host.
    pub fn with_host(&self) -> impl Iterator<Item = (HostName, &RowChange)> {
        self.rows.iter().map(|row| (self.host, row))
    }

    /// Drops a root row change that affects only the fence, which every new leader writes.
    #[must_use]
    pub fn without_fence(mut self) -> Self {
        self.rows.retain(|row| !row.differs_only_in("Open_vSwitch", "external_ids", CLAIM_KEYS));
        self
    }

    /// Drops the MAC flushes, which all hosts of a network get when a path changes.
    #[must_use]
    pub fn without_flushes(mut self) -> Self {
        self.rows.retain_mut(|row| {
            let Change::Changed(columns) = &mut row.change else { return true };
            columns.retain(|(column, before, after)| {
                column != "other_config"
                    || without(FORGETTING_KEYS, before) != without(FORGETTING_KEYS, after)
            });
            !columns.is_empty()
        });
        self
    }
}

impl RowChange {
    /// Whether only these keys of a map column differ.
    fn differs_only_in(&self, table: &str, column: &str, keys: &[&str]) -> bool {
        let Change::Changed(columns) = &self.change else { return false };
        let [(changed, before, after)] = columns.as_slice() else { return false };
        self.table == table && changed == column && without(keys, before) == without(keys, after)
    }
}

impl fmt::Display for RowDiff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.rows.is_empty() {
            return write!(f, "{}: no row changed", self.host);
        }
        write!(f, "{}: {} rows changed", self.host, self.rows.len())?;
        for row in &self.rows {
            write!(f, "\n  {row}")?;
        }
        Ok(())
    }
}

impl fmt::Display for RowChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.name.as_deref().unwrap_or(&self.uuid);
        match &self.change {
            Change::Inserted => write!(f, "{} {name}: inserted", self.table),
            Change::Deleted => write!(f, "{} {name}: deleted", self.table),
            Change::Changed(columns) => {
                write!(f, "{} {name}:", self.table)?;
                for (column, before, after) in columns {
                    write!(f, " {column} {before} -> {after}")?;
                }
                Ok(())
            }
        }
    }
}

pub(super) fn diff(before: &RowSnapshot, after: &RowSnapshot) -> RowDiff {
    let none = BTreeMap::new();
    let names: BTreeSet<&String> = before.tables.keys().chain(after.tables.keys()).collect();
    let mut rows = Vec::new();
    for table in names {
        let old = before.tables.get(table).unwrap_or(&none);
        let new = after.tables.get(table).unwrap_or(&none);
        let uuids: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
        for uuid in uuids {
            let (old, new) = (old.get(uuid), new.get(uuid));
            if let Some(change) = compare(old, new) {
                let name =
                    new.or(old).and_then(|row| row.get("name")).and_then(Value::as_str).map(str::to_owned);
                rows.push(RowChange { table: table.clone(), uuid: uuid.clone(), name, change });
            }
        }
    }
    RowDiff { host: after.host, rows }
}

fn compare(old: Option<&Row>, new: Option<&Row>) -> Option<Change> {
    let (old, new) = match (old, new) {
        (Some(old), Some(new)) => (old, new),
        (None, Some(_)) => return Some(Change::Inserted),
        (Some(_), None) => return Some(Change::Deleted),
        (None, None) => return None,
    };
    let columns: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let value = |row: &Row, column: &str| row.get(column).cloned().unwrap_or(Value::Null);
    let changed: Vec<_> = columns
        .into_iter()
        .map(|column| (column.clone(), value(old, column), value(new, column)))
        .filter(|(_, old, new)| old != new)
        .collect();
    (!changed.is_empty()).then_some(Change::Changed(changed))
}

/// The pairs of `["map", [[key, value], ...]]` without `keys`.
fn without(keys: &[&str], map: &Value) -> Vec<Value> {
    let pairs = map.get(1).and_then(Value::as_array).cloned().unwrap_or_default();
    let is_one = |pair: &Value| pair.get(0).and_then(Value::as_str).is_some_and(|key| keys.contains(&key));
    pairs.into_iter().filter(|pair| !is_one(pair)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn snapshot(rows: &[(&str, &str, Value)]) -> RowSnapshot {
        let mut tables: BTreeMap<String, BTreeMap<String, Row>> = BTreeMap::new();
        for (table, uuid, row) in rows {
            let row = row.as_object().unwrap().clone().into_iter().collect();
            tables.entry((*table).into()).or_default().insert((*uuid).into(), row);
        }
        RowSnapshot { host: HostName::new(1, 1), tables }
    }

    #[test]
    fn each_kind_of_change_is_named() {
        let before = snapshot(&[
            ("Port", "a", json!({"name": "gone"})),
            ("Port", "b", json!({"name": "kept", "tag": 1})),
            ("Port", "c", json!({"name": "same"})),
        ]);
        let after = snapshot(&[
            ("Port", "b", json!({"name": "kept", "tag": 2})),
            ("Port", "c", json!({"name": "same"})),
            ("Bridge", "d", json!({"name": "new"})),
        ]);
        assert_eq!(
            before.diff(&after).to_string(),
            "p1/h1: 3 rows changed\n  Bridge new: inserted\n  Port gone: deleted\n  Port kept: tag 1 -> 2"
        );
    }

    #[test]
    fn a_root_row_whose_fence_alone_moved_counts_as_unchanged() {
        let root = |fence: &str, id: &str| {
            let ids = json!(["map", [["asterism-fence", fence], ["system-id", id]]]);
            snapshot(&[("Open_vSwitch", "r", json!({"external_ids": ids}))])
        };
        assert!(root("c:1:1", "x").diff(&root("c:2:9", "x")).without_fence().is_empty());
        assert_eq!(root("c:1:1", "x").diff(&root("c:2:9", "y")).without_fence().len(), 1);
        assert_eq!(root("c:1:1", "x").diff(&root("c:2:9", "x")).len(), 1, "unless one asks for it");
    }

    #[test]
    fn a_port_that_forgets_differs_in_nothing_else() {
        let port = |config: Value, tag: u16| {
            snapshot(&[("Port", "p", json!({"other_config": ["map", config], "tag": tag}))])
        };
        let before = port(json!([["lacp-fallback-ab", "true"]]), 1);
        let forgets = |after: &RowSnapshot| before.diff(after).without_flushes().is_empty();
        let forgetting = json!([["lacp-fallback-ab", "true"], ["qinq-ethtype", "802.1q"]]);
        assert!(forgets(&port(forgetting.clone(), 1)));
        assert!(!forgets(&port(forgetting, 2)));
        assert!(!forgets(&port(json!([]), 1)));
    }
}
