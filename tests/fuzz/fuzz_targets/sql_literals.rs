//! Fuzzes the removal of literals from SQL text.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| databases::fuzzing::sql_literals(bytes));
