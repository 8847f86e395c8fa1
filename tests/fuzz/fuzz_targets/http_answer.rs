//! Fuzzes the handling of target responses in HTTP checks.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    checks::fuzzing::http_answer(bytes, |runtime| runtime.start_paused(true));
});
