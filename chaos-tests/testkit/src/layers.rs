//! Reads the parts of a crate or module from the table in its documentation, and checks their imports.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

/// Asserts that each part of the tested crate imports only from itself and from the parts above it in the
/// table of its `lib.rs`. A name that `lib.rs` exports is no part, so it can't hide a later one.
pub fn assert_imports_point_one_way() {
    let parts = parts(Path::new("src/lib.rs"));
    for (place, part) in parts.iter().enumerate() {
        for file in sources(Path::new("src").join(part)) {
            let text = fs::read_to_string(&file).unwrap();
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let wrong = names_below_root(code).into_iter().find(|name| !parts[..=place].contains(name));
            assert_eq!(wrong, None, "{} imports from a later part, or through lib.rs", file.display());
        }
    }
}

/// Asserts that the tested crate has no module beside the parts in the table of its `lib.rs`, and these
/// files.
pub fn assert_each_module_is_listed(files: &[&str]) {
    let found = fs::read_dir("src").unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let others = files.iter().chain(&["lib.rs"]).map(|file| (*file).to_owned());
    let listed = parts(Path::new("src/lib.rs")).into_iter().chain(others);
    assert_eq!(BTreeSet::from_iter(found), BTreeSet::from_iter(listed));
}

/// The parts that a file's documentation lists, in rows like ``//! | `base` | ... |``.
pub fn parts(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap();
    let rows = text.lines().filter_map(|line| line.strip_prefix("//! | `")?.split('`').next());
    let parts = Vec::from_iter(rows.map(str::to_owned));
    assert!(parts.len() > 1, "{} has no table of its parts", file.display());
    parts
}

/// The files of a module, without those of its tests.
pub fn sources(module: PathBuf) -> Vec<PathBuf> {
    match fs::read_dir(&module) {
        _ if module.file_stem().is_some_and(|name| name == "tests") => Vec::new(),
        Ok(entries) => entries.flat_map(|entry| sources(entry.unwrap().path())).collect(),
        Err(_) => vec![module.with_extension("rs")],
    }
}

/// The first name of each path that begins with `crate::`.
pub fn names_below_root(text: &str) -> Vec<String> {
    let code = String::from_iter(text.lines().map(str::trim).filter(|line| !line.starts_with("//")));
    let mut paths = Vec::new();
    for rest in code.split("crate::").skip(1) {
        paths.push(rest);
        let mut depth = 0;
        for (place, sign) in rest.char_indices() {
            depth += i32::from(sign == '{') - i32::from(sign == '}');
            match (depth, sign) {
                (0, _) => break,
                (1, '{' | ',') => paths.push(rest[place + 1..].trim_start()),
                _ => {}
            }
        }
    }
    let first_name =
        |path: &str| String::from_iter(path.chars().take_while(|c| c.is_alphanumeric() || *c == '_'));
    paths.into_iter().map(first_name).filter(|name| !name.is_empty()).collect()
}
