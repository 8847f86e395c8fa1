//! Answers of the targets of HTTP checks.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    checks::fuzzing::http_answer(bytes, |runtime| runtime.start_paused(true));
});
