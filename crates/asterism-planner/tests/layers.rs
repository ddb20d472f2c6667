//! The reconciler's parts import only from those above them in the table of `reconciler/mod.rs`.

use std::{fs, path::Path};

use asterism_testkit::layers::{parts, sources};

#[test]
fn imports_point_one_way() {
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
