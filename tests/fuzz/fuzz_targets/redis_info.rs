//! Fuzzes the evaluation of `INFO` in Redis checks.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| databases::fuzzing::redis_info(bytes));
