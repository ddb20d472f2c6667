//! The libFuzzer target for `asterism_fuzz::xapi`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| asterism_fuzz::xapi(bytes));
