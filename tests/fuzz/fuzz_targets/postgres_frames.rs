//! Fuzzes the size limits on the messages of PostgreSQL.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| databases::fuzzing::postgres_frames(bytes));
