//! Fuzzes the parsing of durations such as `1h30m`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| model::fuzzing::duration(bytes));
