//! Fuzzes the handling of name server responses in DNS checks.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| checks::fuzzing::dns_answer(bytes));
