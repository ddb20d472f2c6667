//! The database's own log: every transaction that `ovsdb-server` kept, in order.
//!
//! The strictest check that nothing was written: a row that was rewritten with the same values does not show
//! in a snapshot, but its transaction may show here. Reads `conf.db` (ovsdb(5), `OVSDB JSON LENGTH SHA1`
//! before each record).

use std::{
    collections::BTreeSet,
    fmt, fs,
    path::Path,
    time::{Duration, SystemTime},
};

use serde_json::{Map, Value};

use super::{FENCE_KEY, PATHS, TABLES_OF_SWITCH, WRITTEN_BY_SWITCH, is_of_claim};
use crate::{
    answers::Fence,
    error::{LabError, Result},
};

/// One transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalEntry {
    /// What the client said it was doing (`ovs-vsctl: ...`), if anything.
    pub comment: Option<String>,
    /// `table.column` of everything written, `table.*` for a row inserted or deleted.
    pub written: BTreeSet<String>,
    /// The new fence, if the transaction wrote one.
    pub fence: Option<Fence>,
    /// When it began or ended the drain of an existing tunnel, if it did.
    pub drained_at: Option<SystemTime>,
    /// When it let an existing tunnel miss more than three BFD packets, if it did.
    pub slowed_at: Option<SystemTime>,
    fence_only: bool,
}

impl JournalEntry {
    /// Written by the switch for itself.
    pub fn is_of_switch(&self) -> bool {
        self.written.iter().all(|place| {
            let (table, column) = place.split_once('.').unwrap_or((place, ""));
            TABLES_OF_SWITCH.contains(&table) || WRITTEN_BY_SWITCH.contains(&column)
        })
    }

    /// Whether it writes nothing but a fence and the column by which ports are flushed.
    pub fn is_flush(&self) -> bool {
        const FLUSH: [&str; 3] = ["Port.other_config", "Open_vSwitch.external_ids", "Open_vSwitch.next_cfg"];
        self.written.contains(FLUSH[0]) && self.written.iter().all(|place| FLUSH.contains(&place.as_str()))
    }

    /// Only what each new leader writes: its claim, or its address for the bridge for test packets.
    pub fn is_fence_only(&self) -> bool {
        self.fence_only
    }
}

impl fmt::Display for JournalEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let written: Vec<_> = self.written.iter().map(String::as_str).collect();
        write!(f, "{} ({})", self.comment.as_deref().unwrap_or("no comment"), written.join(", "))
    }
}

/// A snapshot of the log.
#[derive(Clone, Debug)]
pub struct Journal {
    entries: Vec<JournalEntry>,
}

impl Journal {
    pub(crate) fn read(file: &Path) -> Result<Self> {
        let text = fs::read(file).map_err(|source| {
            LabError::io(format!("reading the database file {}", file.display()), source)
        })?;
        let entries = parse(&String::from_utf8_lossy(&text))
            .map_err(|problem| LabError::Unreadable { what: file.display().to_string(), problem })?;
        Ok(Self { entries })
    }

    /// Transactions kept after `earlier`.
    ///
    /// # Errors
    /// When a reboot or compaction has recreated the log since `earlier`.
    pub fn since(&self, earlier: &Self) -> Result<&[JournalEntry]> {
        let known = earlier.entries.len();
        if self.entries.get(..known) == Some(&earlier.entries) {
            return Ok(&self.entries[known..]);
        }
        Err(LabError::Unreadable { what: "database log".into(), problem: "the log was recreated".into() })
    }

    /// All transactions, oldest first.
    pub fn entries(&self) -> &[JournalEntry] {
        &self.entries
    }
}

/// Records after the first, which is the schema. A record that is still being written ends the list.
fn parse(text: &str) -> Result<Vec<JournalEntry>, String> {
    let mut rest = text;
    let mut records = Vec::new();
    while let Some((header, body)) = rest.split_once('\n') {
        let length: usize = header
            .strip_prefix("OVSDB JSON ")
            .and_then(|words| words.split(' ').next()?.parse().ok())
            .ok_or_else(|| format!("not an OVSDB log header: {header:.60}"))?;
        let Some(record) = body.get(..length) else { break };
        records.push(serde_json::from_str::<Value>(record).map_err(|error| error.to_string())?);
        rest = &body[length..];
    }
    let transactions = records.iter().skip(1).filter_map(Value::as_object);
    let mut others = Vec::new();
    Ok(transactions.map(|record| entry(record, &mut others)).collect())
}

/// `others` are the root row's external ids that claims do not write, as the records before left them.
fn entry(record: &Map<String, Value>, others: &mut Vec<Value>) -> JournalEntry {
    let mut written = BTreeSet::new();
    let mut fence_only = has_fence_only(record, others);
    for (table, rows) in record.iter().filter(|(key, _)| !key.starts_with('_')) {
        for row in rows.as_object().into_iter().flatten().map(|(_, row)| row) {
            let Some(columns) = row.as_object() else {
                written.insert(format!("{table}.*")); // null: the row was deleted
                fence_only = false;
                continue;
            };
            written.extend(columns.keys().map(|column| format!("{table}.{column}")));
            fence_only &= table == "Open_vSwitch" && columns.keys().all(|column| column == "external_ids");
        }
    }
    let comment = record.get("_comment").and_then(Value::as_str).map(str::to_owned);
    fence_only &= !written.is_empty();
    fence_only |= names_leader_only(record, &written);
    let drained_at = bfd_changed_at(record, |pair| pair[0] == "cpath_down");
    let slowed_at = bfd_changed_at(record, |pair| pair[0] == "mult" && pair[1] != "3");
    JournalEntry { comment, written, fence: fence(record), drained_at, slowed_at, fence_only }
}

/// Whether the record replaces the controller of the bridge for test packets, and no other row.
fn names_leader_only(record: &Map<String, Value>, written: &BTreeSet<String>) -> bool {
    const BESIDE: [&str; 3] = ["Bridge.controller", "Open_vSwitch.external_ids", "Open_vSwitch.next_cfg"];
    let rows = |table| record.get(table).and_then(Value::as_object).into_iter().flat_map(Map::values);
    rows("Bridge").count() == 1
        && rows("Controller").any(|row| row["external_ids"][1][0][1] == PATHS)
        && written.iter().all(|place| place.starts_with("Controller.") || BESIDE.contains(&place.as_str()))
}

/// The time of the record, if it writes such a key and value to the `bfd` column of an existing tunnel.
fn bfd_changed_at(record: &Map<String, Value>, is_meant: fn(&&Value) -> bool) -> Option<SystemTime> {
    let existing = record.get("Interface")?.as_object()?.values().filter(|row| row["name"].is_null());
    existing.filter_map(|row| row["bfd"][1].as_array()).flatten().find(is_meant)?;
    Some(SystemTime::UNIX_EPOCH + Duration::from_millis(record.get("_date")?.as_u64()?))
}

/// The fence that the record writes to the root row's external ids.
fn fence(record: &Map<String, Value>) -> Option<Fence> {
    let pair = ids(record)?.iter().find(|pair| pair.get(0).and_then(Value::as_str) == Some(FENCE_KEY))?;
    Fence::parse(pair.get(1)?.as_str()?)
}

fn ids(record: &Map<String, Value>) -> Option<&Vec<Value>> {
    let mut roots = record.get("Open_vSwitch")?.as_object()?.values();
    roots.find_map(|root| root.get("external_ids")?.get(1)?.as_array())
}

/// Whether only the keys of a claim change in the root row's external ids. A record holds the changed ids;
/// before Open vSwitch 2.15 it holds all ids.
fn has_fence_only(record: &Map<String, Value>, others: &mut Vec<Value>) -> bool {
    let Some(ids) = ids(record) else { return false };
    let named: Vec<Value> = ids.iter().filter(|pair| !is_of_claim(pair)).cloned().collect();
    let has_claim = named.len() < ids.len();
    if record.contains_key("_is_diff") {
        return has_claim && named.is_empty();
    }
    let is_same = named == *others;
    *others = named;
    has_claim && is_same
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(records: &[&str]) -> String {
        records.iter().map(|record| format!("OVSDB JSON {} 00\n{record}\n", record.len() + 1)).collect()
    }

    #[test]
    fn the_schema_is_no_transaction_and_a_half_written_record_ends_the_list() {
        let mut text = log(&["{}", r#"{"_comment":"c","Port":{"u":{"name":"x"}}}"#]);
        text.push_str("OVSDB JSON 500 00\n{\"Port\"");
        let entries = parse(&text).unwrap();
        assert_eq!(entries.len(), 1);
        assert_eq!(entries[0].to_string(), "c (Port.name)");
    }

    #[test]
    fn a_claim_is_distinguished_from_a_write_in_records_with_whole_columns() {
        let ids = |pairs: &str| format!(r#"{{"Open_vSwitch":{{"r":{{"external_ids":["map",[{pairs}]]}}}}}}"#);
        let records = [
            ids(r#"["system-id","x"]"#),
            ids(r#"["asterism-fence","c:2:1"],["system-id","x"]"#),
            ids(r#"["asterism-fence","c:2:2"],["k","v"],["system-id","x"]"#),
            ids(r#"["asterism-fence","c:2:3"],["k","v"],["system-id","x"]"#),
        ];
        let records: Vec<&str> = std::iter::once("{}").chain(records.iter().map(String::as_str)).collect();
        let kinds: Vec<_> = parse(&log(&records)).unwrap().iter().map(JournalEntry::is_fence_only).collect();
        assert_eq!(kinds, [false, true, false, true]);
    }

    #[test]
    fn only_the_drain_of_an_existing_tunnel_has_a_time() {
        let drained_at = |row: &str| {
            let record = format!(r#"{{"_date":7000,"Interface":{{"u":{row}}}}}"#);
            parse(&log(&["{}", &record])).unwrap()[0].drained_at
        };
        let drain = r#"{"bfd":["map",[["cpath_down","true"]]]}"#;
        assert_eq!(drained_at(drain), Some(SystemTime::UNIX_EPOCH + Duration::from_secs(7)));
        let (new, other) = (drain.replace('{', r#"{"name":"at1-2","#), drain.replace("cpath_down", "enable"));
        assert_eq!([&new, &other, "null"].map(drained_at), [None; 3]);
    }

    #[test]
    fn a_claim_is_distinguished_from_a_write() {
        let claim = r#"{"_is_diff":true,"Open_vSwitch":{"r":{"external_ids":["map",[["asterism-fence","c:2:1"],["asterism-state","c:1"]]]}}}"#;
        let write = r#"{"_is_diff":true,"Open_vSwitch":{"r":{"external_ids":["map",[["asterism-fence","c:2:1"],["k","v"]]]}}}"#;
        let switch = r#"{"Open_vSwitch":{"r":{"cur_cfg":4}}}"#;
        let entries = parse(&log(&["{}", claim, write, switch])).unwrap();
        let kinds: Vec<_> =
            entries.iter().map(|entry| (entry.is_fence_only(), entry.is_of_switch())).collect();
        assert_eq!(kinds, [(true, false), (false, false), (false, true)]);
        let epochs: Vec<_> =
            entries.iter().map(|entry| entry.fence.as_ref().map(|fence| fence.epoch)).collect();
        assert_eq!(epochs, [Some(2), Some(2), None]);
    }
}
