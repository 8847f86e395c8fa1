//! Fuzzes the parsing of cursors sent by clients.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| model::fuzzing::cursor(bytes));
