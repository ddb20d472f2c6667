//! Class `VM`, with the fields that operators see. VMs are looked up one by one, not watched.

use asterism_model::{ObjectRef, VmKind, XapiUuid};

use super::{Fields, Record};
use crate::failure::sanitized;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VmRecord {
    pub uuid: Option<XapiUuid>,
    /// Shortened to one line.
    pub label: String,
    pub kind: VmKind,
    pub guest_metrics: Option<ObjectRef>,
}

impl Record for VmRecord {
    fn read(fields: &Fields<'_>) -> Self {
        // A snapshot is a template too.
        let kind = match (fields.flag("is_a_snapshot", false), fields.flag("is_a_template", false)) {
            (true, _) => VmKind::Snapshot,
            (false, true) => VmKind::Template,
            (false, false) => VmKind::Vm,
        };
        Self {
            uuid: fields.uuid(),
            label: sanitized(fields.text("name_label")),
            kind,
            guest_metrics: fields.reference("guest_metrics"),
        }
    }
}
