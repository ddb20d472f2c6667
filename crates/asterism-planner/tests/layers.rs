//! The reconciler's parts import only from those above them in the table of `reconciler/mod.rs`.

use std::{
    fs,
    path::{Path, PathBuf},
};

fn sources(path: PathBuf) -> Vec<PathBuf> {
    match fs::read_dir(&path) {
        _ if path.file_stem().is_some_and(|name| name == "tests") => Vec::new(),
        Ok(entries) => entries.flat_map(|entry| sources(entry.unwrap().path())).collect(),
        Err(_) => vec![path.with_extension("rs")],
    }
}

#[test]
fn imports_point_one_way() {
    let folder = Path::new("src/reconciler");
    let header = fs::read_to_string(folder.join("mod.rs")).unwrap();
    let rows = header.lines().filter_map(|line| line.strip_prefix("//! | `")?.split('`').next());
    let parts = Vec::from_iter(rows);
    assert!(parts.len() > 1, "the table is missing");
    for (place, part) in parts.iter().enumerate() {
        for file in sources(folder.join(part)) {
            let text = fs::read_to_string(&file).unwrap();
            let imports = text.split("\nuse ").skip(1).filter_map(|rest| rest.split(';').next());
            let mut names =
                imports.flat_map(|import| import.split(|c: char| !c.is_alphanumeric() && c != '_'));
            let later = names.find(|name| *name == "Reconciler" || parts[place + 1..].contains(name));
            assert_eq!(later, None, "{} imports from a later part", file.display());
        }
    }
}
