//! Fuzzes the parsing of label selectors from clients and configuration files.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| model::fuzzing::selector(bytes));
