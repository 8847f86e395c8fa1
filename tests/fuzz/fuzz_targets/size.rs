//! Fuzzes the parsing of sizes such as `2GiB`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| model::fuzzing::size(bytes));
