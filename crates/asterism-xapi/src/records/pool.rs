//! Classes `pool` and `SDN_controller`, which have at most one object each.

use std::collections::BTreeMap;

use asterism_model::{ObjectRef, PoolProtection, XapiUuid};

use super::{Fields, Record};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolRecord {
    pub uuid: Option<XapiUuid>,
    pub label: String,
    pub master: Option<ObjectRef>,
    pub protection: Option<PoolProtection>,
    pub other_config: BTreeMap<String, String>,
}

impl Record for PoolRecord {
    fn read(fields: &Fields<'_>) -> Self {
        Self {
            uuid: fields.uuid(),
            label: fields.text("name_label").to_owned(),
            master: fields.reference("master"),
            protection: if fields.flag("ha_enabled", false) {
                Some(PoolProtection::HighAvailability)
            } else {
                fields.flag("redo_log_enabled", false).then_some(PoolProtection::RedoLog)
            },
            other_config: fields.map("other_config"),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SdnControllerRecord {
    /// `pssl`: hosts listen. `ssl`: hosts dial `address`.
    pub protocol: String,
    pub address: String,
}

impl Record for SdnControllerRecord {
    fn read(fields: &Fields<'_>) -> Self {
        Self { protocol: fields.text("protocol").to_owned(), address: fields.text("address").to_owned() }
    }
}
