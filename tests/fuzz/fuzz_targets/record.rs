//! Fuzzes the decoding of every kind of stored record.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| raft::fuzzing::record(bytes));
