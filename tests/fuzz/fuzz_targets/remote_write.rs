//! Fuzzes the decoding of remote write messages.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| wire::fuzzing::remote_write(bytes));
