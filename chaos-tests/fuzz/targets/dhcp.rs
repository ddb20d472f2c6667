//! The libFuzzer target for `asterism_fuzz::dhcp`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| asterism_fuzz::dhcp(bytes));
