//! Servers up to feature level 4 report some facts only in messages for people. This module recovers them.
//!
//! Those messages are released and can't change. Newer servers send fields instead.

use asterism_api::v1;

pub(super) fn credential_files(status: &v1::ReplicaStatus) -> v1::CredentialFiles {
    let mut files = v1::CredentialFiles::default();
    for alarm in &status.certificate_alarms {
        if alarm.starts_with("newer certificates") {
            files.not_loaded = Some(alarm.clone());
        } else if alarm.contains("can be read by others") {
            files.exposed.push(alarm.clone());
        }
    }
    files
}
