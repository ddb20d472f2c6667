//! The model's folders import only from those above them in the table of `lib.rs`.

use asterism_testkit::layers::{assert_each_module_is_listed, assert_imports_point_one_way};

#[test]
fn imports_point_one_way() {
    assert_imports_point_one_way();
    assert_each_module_is_listed(&[]);
}
