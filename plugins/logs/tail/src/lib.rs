//! Follows log files across rotations, and matches and redacts their lines. All functions block.
//!
//! Invariant: nothing stays open or in memory between runs. A caller that stores a position atomically with the counts
//! of its run counts each line once. Times are milliseconds since the Unix epoch.

pub mod files;
mod redact;
mod scan;

pub use redact::Redactor;
pub use scan::{
    Budget, Gap, MAX_LINE_BYTES, MAX_SAMPLES, MAX_SENDERS, Matcher, Origin, Sample, Scan, Tally,
    compile, unix_millis,
};

/// Fuzz target: any bytes can be matched and quoted.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    use std::sync::LazyLock;

    static REDACTOR: LazyLock<Redactor> =
        LazyLock::new(|| Redactor::new(Some("[0-9]{4}")).expect("it is a pattern"));
    static MATCHER: LazyLock<Matcher> =
        LazyLock::new(|| Matcher { alert: compile("").ok(), ..Matcher::default() });

    let mut scan = Scan::new(&MATCHER);
    scan.block(bytes, Origin { source: "", sender: "", at: 0 });
    let newlines = memchr::memchr_iter(b'\n', bytes).count() as u64;
    assert!((newlines..=newlines + 1).contains(&scan.lines) && scan.matches >= scan.lines);
    for sample in &scan.samples {
        let clean = REDACTOR.clean(&sample.line);
        assert!(!clean.contains(char::is_control) && !clean.contains("<!"), "{clean:?}");
    }
}

#[test]
fn mutated_lines_are_counted_and_cleaned() {
    mutate::short("log_lines", 300, fuzz);
}
