//! The planner's folders, and the reconciler's parts, import only from those above them in their tables.

use std::{fs, path::Path};

use asterism_testkit::layers::{assert_each_module_is_listed, assert_imports_point_one_way, parts, sources};

#[test]
fn imports_point_one_way() {
    assert_imports_point_one_way();
    assert_each_module_is_listed(&["testing.rs"]);
}

#[test]
fn imports_point_one_way_in_the_reconciler() {
    let folder = Path::new("src/reconciler");
    let parts = parts(&folder.join("mod.rs"));
    for (place, part) in parts.iter().enumerate() {
        for file in sources(folder.join(part)) {
            let text = fs::read_to_string(&file).unwrap();
            let imports = text.split("\nuse ").skip(1).filter_map(|rest| rest.split(';').next());
            let mut names =
                imports.flat_map(|import| import.split(|c: char| !c.is_alphanumeric() && c != '_'));
            let later = names
                .find(|name| *name == "Reconciler" || parts[place + 1..].iter().any(|later| later == name));
            assert_eq!(later, None, "{} imports from a later part", file.display());
        }
    }
}
