//! VM export and import, as used for copies, backups and disaster recovery.
//!
//! An import goes as `ocaml/xapi/import.ml` has it: the VM first, then its networks, then its VIFs. A network
//! is found by its label, else by its bridge; else it is made of the exported record, with all of its
//! `other_config`. Since 26.1.23 it gets a new bridge.

use std::{collections::BTreeMap, time::Duration};

use super::{Simulator, rows};
use crate::{database::Database, failure::Failure, value::Value};

/// The fields of a network's record that an import makes it from.
const NETWORK: &[&str] = &["name_label", "name_description", "MTU", "other_config", "bridge", "tags"];
/// The VIF fields that an import copies.
const VIF: &[&str] =
    &["device", "MAC", "MTU", "other_config", "qos_algorithm_type", "qos_algorithm_params", "locking_mode"];
/// The `other_config` key that holds the import task on imported networks and VMs.
const IMPORT_TASK: &str = "import_task";

type Fields = Vec<(&'static str, Value)>;

/// A VM in an archive, with the networks of its VIFs.
#[derive(Clone, Debug)]
pub struct ExportedVm {
    name: String,
    uuid: String,
    /// Each with its network's reference in the pool that it was exported from.
    vifs: Vec<(String, Fields)>,
    networks: BTreeMap<String, Fields>,
}

/// How a VM is imported.
#[derive(Clone, Copy, Debug, Default)]
pub struct ImportOptions {
    /// Keeps uuids and MAC addresses, as `restore=true` does. The VM must not be there.
    pub is_restore: bool,
    /// A network that is made gets the exported bridge, as in 26.1.4.
    pub keeps_bridges: bool,
    /// How long the pool's master takes from the networks to the VIFs: some milliseconds unless it is busy.
    pub pause: Duration,
}

impl Simulator {
    /// Exports a VM.
    pub fn export_vm(&self, name: &str) -> ExportedVm {
        let (vm, database) = (self.vm(name), self.database());
        let record = |class: &str, reference: &str, fields: &[&'static str]| -> Fields {
            fields.iter().map(|field| (*field, database.get(class, reference, field).clone())).collect()
        };
        let vifs = database.texts("VM", &vm, "VIFs").into_iter();
        let vifs: Vec<(String, Fields)> = vifs
            .map(|vif| (database.text("VIF", &vif, "network").to_owned(), record("VIF", &vif, VIF)))
            .collect();
        let networks = vifs.iter().map(|(network, _)| (network.clone(), record("network", network, NETWORK)));
        let uuid = database.text("VM", &vm, "uuid").to_owned();
        ExportedVm { name: name.to_owned(), uuid, networks: networks.collect(), vifs }
    }

    /// Imports a VM, which is halted then. Returns its reference.
    ///
    /// # Errors
    /// The error of the import task. The created objects are removed where XAPI allows it.
    pub fn import_vm(&self, exported: &ExportedVm, options: ImportOptions) -> Result<String, Failure> {
        let (date, host) = (self.0.pool.clock.date(), self.database().master());
        if let Some(vm) = self.database().find("VM", "uuid", &Value::text(&exported.uuid))
            && options.is_restore
        {
            return Err(Failure::new("VM_TO_IMPORT_IS_NOT_NEWER_VERSION", [vm.as_str(), "0", "0"]));
        }
        let (task, vm) = self.edit(|database| {
            let task = rows::task_row(database, "VM.import", "", &host, date);
            let vm = rows::vm_row(database, &exported.name);
            if options.is_restore {
                database.set("VM", &vm, "uuid", Value::text(&exported.uuid));
            }
            database.set("VM", &vm, "other_config", Value::map([(IMPORT_TASK, task.as_str())]));
            database.set("VM", &vm, "current_operations", Value::map([(task.as_str(), "import")]));
            (task, vm)
        });
        let mut made = Vec::new();
        let done = self.import_into(&vm, &task, exported, options, &mut made);
        if done.is_err() {
            // Remove the newest first, as XAPI does, and ignore failures.
            for (class, reference) in made.iter().rev() {
                let _ = self.call(&format!("{class}.destroy"), vec![Value::text(reference)]);
            }
            let _ = self.call("VM.destroy", vec![Value::text(&vm)]);
        }
        self.edit(|database| {
            database.set("VM", &vm, "current_operations", Value::map([("", ""); 0]));
            let status = if done.is_ok() { "success" } else { "failure" };
            database.set("task", &task, "status", Value::text(status));
        });
        done.map(|()| vm)
    }

    fn make_network(&self, fields: &Fields, options: ImportOptions) -> String {
        if options.keeps_bridges {
            return self.edit(|database| database.create("network", fields.clone()));
        }
        let kept = fields.iter().filter(|(field, _)| *field != "bridge");
        let record = Value::Map(kept.map(|(field, value)| ((*field).to_owned(), value.clone())).collect());
        let network = self.call("network.create", vec![record]).expect("the record is that of a network");
        network.as_text().to_owned()
    }

    fn import_into(
        &self,
        vm: &str,
        task: &str,
        exported: &ExportedVm,
        options: ImportOptions,
        made: &mut Vec<(&'static str, String)>,
    ) -> Result<(), Failure> {
        let mut networks = BTreeMap::new();
        for (old, fields) in &exported.networks {
            let found = self.edit(|database| find_network(database, fields));
            let network = found.unwrap_or_else(|| {
                let network = self.make_network(fields, options);
                made.push(("network", network.clone()));
                // The mark comes with a write of its own.
                self.edit(|database| database.set_key("network", &network, IMPORT_TASK, Some(task)));
                network
            });
            networks.insert(old, network);
        }
        self.0.pool.sleep(options.pause);
        for (old, fields) in &exported.vifs {
            let kept = fields.iter().filter(|(field, _)| options.is_restore || *field != "MAC");
            let mac = (!options.is_restore).then(|| ("MAC", Value::text("")));
            let links = [("VM", Value::text(vm)), ("network", Value::text(&networks[old]))];
            let record = kept.cloned().chain(mac).chain(links);
            let record = Value::Map(record.map(|(field, value)| (field.to_owned(), value)).collect());
            let vif = self.call("VIF.create", vec![record])?;
            made.push(("VIF", vif.as_text().to_owned()));
        }
        self.edit(|database| {
            database.set("task", task, "other_config", Value::map([("object_creation", "complete")]));
        });
        Ok(())
    }
}

/// The pool's network that takes the place of an exported one.
fn find_network(database: &Database, exported: &Fields) -> Option<String> {
    ["name_label", "bridge"].into_iter().find_map(|field| {
        let (_, wanted) = exported.iter().find(|(name, _)| *name == field)?;
        database.find("network", field, wanted)
    })
}
