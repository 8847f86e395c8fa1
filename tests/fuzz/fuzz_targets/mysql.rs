//! Fuzzes the handling of a server's responses in MySQL checks.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| databases::mysql::fuzzing::session(bytes));
