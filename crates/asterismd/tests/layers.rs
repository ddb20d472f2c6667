//! The daemon's parts import only from those above them in the table of `lib.rs`.

use asterism_testkit::layers::{
    assert_each_module_is_listed, assert_imports_point_one_way, names_below_root,
};

#[test]
fn imports_point_one_way() {
    assert_imports_point_one_way();
    assert_each_module_is_listed(&["main.rs"]);
}

#[test]
fn lists_of_imports_and_paths_in_code_are_found() {
    let code = "//! [`crate::x`]\nuse crate::{\n    a::{x, y},\n    b,\n};\nfn f() { crate::c::x(x, y) }";
    assert_eq!(names_below_root(code), ["a", "b", "c"]);
}
