//! The daemon's parts import only from those above them in the table of `lib.rs`.

use std::{collections::BTreeSet, fs, path::Path};

use asterism_testkit::layers::{parts, sources};

#[test]
fn imports_point_one_way() {
    let parts = parts(Path::new("src/lib.rs"));
    for (place, part) in parts.iter().enumerate() {
        for file in sources(Path::new("src").join(part)) {
            // `lib.rs` exports `Config`, whose part has that name in lower case.
            let used = names_below_root(&fs::read_to_string(&file).unwrap().to_lowercase());
            let later = parts[place + 1..].iter().find(|later| used.contains(*later));
            assert_eq!(later, None, "{} imports from a later part", file.display());
        }
    }
}

#[test]
fn each_module_is_in_the_table() {
    let found = fs::read_dir("src").unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let listed = parts(Path::new("src/lib.rs")).into_iter().chain(["lib.rs".into(), "main.rs".into()]);
    assert_eq!(BTreeSet::from_iter(found), BTreeSet::from_iter(listed));
}

#[test]
fn lists_of_imports_and_paths_in_code_are_found() {
    let code = "//! [`crate::x`]\nuse crate::{\n    a::{x, y},\n    b,\n};\nfn f() { crate::c::x(x, y) }";
    assert_eq!(names_below_root(code), ["a", "b", "c"]);
}

/// The first name of each path that begins with `crate::`.
fn names_below_root(text: &str) -> Vec<String> {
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
