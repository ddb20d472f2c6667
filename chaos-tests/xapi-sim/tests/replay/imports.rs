//! Imports of a VM, as xapi 26.1.4 did them one after the other: which network each one's VIF goes to.
//!
//! `/export` and `/import` are methods of the simulator, not requests, so the test calls them step by step.

use std::{collections::BTreeMap, fs, path::Path};

use asterism_testkit::xapi_recording;
use asterism_xapi_sim::{ExportedVm, ImportOptions, Simulator, Value};
use serde_json::Value as Json;

/// What the recording calls it, and what it is here.
type Names = BTreeMap<String, String>;

#[test]
fn imports_find_their_networks_as_recorded() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/wire/26.1.4/14-import.jsonl");
    let lines = xapi_recording::read(&fs::read_to_string(path).unwrap());
    let simulator = super::start("14-import.jsonl");
    let (mut names, mut exported, mut places) = (Names::new(), None, 0);
    for (index, line) in lines.iter().enumerate() {
        let head = line["request_raw"].as_str().unwrap_or_default();
        if head.starts_with("GET /export?") && exported.is_none() {
            exported = Some(simulator.export_vm("web"));
        }
        if let Some(vm) = head.starts_with("PUT /import?").then(|| imported(&lines[index + 1])).flatten() {
            import(&simulator, exported.as_ref().unwrap(), head, vm, &mut names);
        }
        places += usize::from(follow(&simulator, line, &mut names));
    }
    assert_eq!(places, 9, "so many imports were looked at");
}

/// The VM that an import's task reports, unless it failed.
fn imported(task: &Json) -> Option<&str> {
    let result = task["response"]["result"]["result"].as_str()?;
    let at = result.find("OpaqueRef:vm")?;
    result[at..].split('<').next()
}

fn import(simulator: &Simulator, exported: &ExportedVm, head: &str, vm: &str, names: &mut Names) {
    let options = ImportOptions { is_restore: head.contains("restore=true"), ..Default::default() };
    names.insert(vm.to_owned(), simulator.import_vm(exported, options).unwrap());
}

/// Replays the relevant effect of a recorded call. Returns whether the call showed a VIF's network.
fn follow(simulator: &Simulator, line: &Json, names: &mut Names) -> bool {
    let argument = |index: usize| line["request"]["params"][index].clone();
    let known = |names: &Names, index: usize| Value::text(&names[argument(index).as_str().unwrap()]);
    let result = &line["response"]["result"];
    match line["request"]["method"].as_str().unwrap_or_default() {
        "network.create" => {
            let record = argument(1);
            let text = |field: &str| Value::text(record[field].as_str().unwrap());
            let other_config = Value::map([("automatic", "false")]);
            let fields = [("name_label", text("name_label")), ("bridge", text("bridge"))];
            let fields = fields.into_iter().chain([("other_config", other_config)]);
            let record = Value::Map(fields.map(|(field, value)| (field.to_owned(), value)).collect());
            let made = simulator.call("network.create", vec![record]).unwrap();
            names.insert(result.as_str().unwrap().to_owned(), made.as_text().to_owned());
        }
        "network.set_name_label" => {
            let label = Value::text(argument(2).as_str().unwrap());
            simulator.call("network.set_name_label", vec![known(names, 1), label]).unwrap();
        }
        method @ ("network.destroy" | "VM.destroy") => {
            simulator.call(method, vec![known(names, 1)]).unwrap();
        }
        "VM.create" => {
            let vm = simulator.create_vm("web", &["red"]);
            names.insert(result.as_str().unwrap().to_owned(), vm);
        }
        "VIF.get_record" => {
            let vm = &names[result["VM"].as_str().unwrap()];
            let database = simulator.database();
            let [vif] = &database.texts("VM", vm, "VIFs")[..] else { panic!("{}: one VIF", line["step"]) };
            let network = database.text("VIF", vif, "network");
            // One that is new to the recording was made by the import, and is new here too.
            let is_new = !names.values().any(|known| known == network);
            let expected = names.entry(result["network"].as_str().unwrap().to_owned());
            let expected = expected.or_insert_with(|| {
                assert!(is_new, "seq {}", line["seq"]);
                network.to_owned()
            });
            // Of two with one label XAPI takes that with the lower reference, which is chance.
            let label = |network: &str| database.text("network", network, "name_label").to_owned();
            assert_eq!(label(network), label(expected), "seq {}", line["seq"]);
            return true;
        }
        _ => {}
    }
    false
}
