//! The libFuzzer target for `asterism_fuzz::stored`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| asterism_fuzz::stored(bytes));
