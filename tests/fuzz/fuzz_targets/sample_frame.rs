//! Fuzzes the decoding of the batches and deltas in the log.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| series::frame::fuzz(bytes));
