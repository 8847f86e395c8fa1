//! Fuzzes the wire format of Redis.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| databases::fuzzing::resp(bytes));
