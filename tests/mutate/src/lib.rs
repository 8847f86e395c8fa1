//! Short fuzzing runs for unit tests, on any toolchain: replays every file of a corpus, then mutations of those files.
//!
//! `make fuzz` runs the same properties under a coverage-guided fuzzer, with the same corpus in
//! `tests/fuzz/corpus/TARGET`.
//!
//! Invariant: a run depends only on its corpus, mutation count and seed, so failures are reproducible.

mod mutation;
mod seed;

use std::{
    any::Any,
    fs,
    io::Write,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    path::PathBuf,
    time::Duration,
};

use rand::{SeedableRng, rngs::StdRng};
use rustix::time::{ClockId, clock_gettime};

use mutation::mutate;
pub use seed::{seed, seeds};

/// Limit on the CPU time for one input.
const INPUT_TIMEOUT: Duration = Duration::from_secs(10);

/// One file of a corpus.
struct Sample {
    name: String,
    bytes: Vec<u8>,
}

/// Checks a property on every file in the corpus of `target`, then on `mutations` inputs derived from them. Prints the
/// seed.
///
/// # Panics
///
/// Panics if the corpus is missing, or if the property panics or takes more than 10 s of CPU time. The failing input
/// is printed.
pub fn short(target: &str, mutations: u32, property: impl Fn(&[u8])) {
    let samples = corpus(target);
    let seed = seed();
    note(&format!(
        "fuzz {target}: {} files, {mutations} mutations, BELLWETHER_SEED={seed}",
        samples.len()
    ));
    for sample in &samples {
        check_property(&property, &sample.bytes, &format!("corpus/{target}/{}", sample.name));
    }
    let mut random = StdRng::seed_from_u64(seed);
    let seeds: Vec<&[u8]> = samples.iter().map(|sample| &sample.bytes[..]).collect();
    for n in 0..mutations {
        let input = mutate(&seeds, &mut random);
        check_property(&property, &input, &format!("mutation {n} of seed {seed}"));
    }
}

/// Reads a target's corpus, sorted by file name.
fn corpus(target: &str) -> Vec<Sample> {
    // Prefer the directory of the crate under test: this crate may have been built in another checkout.
    let crate_under_test = std::env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let start = crate_under_test.unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    let mut directories =
        start.ancestors().map(|directory| directory.join("tests/fuzz/corpus").join(target));
    let directory =
        directories.find(|directory| directory.is_dir()).unwrap_or_else(|| start.clone());
    let entries = fs::read_dir(&directory)
        .unwrap_or_else(|error| panic!("no corpus at {}: {error}", directory.display()));
    let mut samples: Vec<Sample> = entries
        .map(|entry| {
            let path = entry.expect("the corpus directory is readable").path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            Sample { name, bytes: fs::read(&path).expect("the corpus file is readable") }
        })
        .collect();
    assert!(!samples.is_empty(), "{} is empty", directory.display());
    samples.sort_by(|a, b| a.name.cmp(&b.name));
    samples
}

fn check_property(property: &impl Fn(&[u8]), input: &[u8], origin: &str) {
    let started = cpu_time();
    let outcome = catch_unwind(AssertUnwindSafe(|| property(input)));
    let took = cpu_time() - started;
    if let Err(panic) = outcome {
        report(input, origin, "the property does not hold");
        resume_unwind(panic as Box<dyn Any + Send>);
    }
    if took > INPUT_TIMEOUT {
        report(input, origin, "took too long");
        panic!("{origin} took {took:?}");
    }
}

/// The CPU time of this thread, which does not advance while a busy machine runs other work.
fn cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().expect("CPU time is not negative")
}

/// Prints an input escaped so that `printf` can add it to the corpus.
fn report(input: &[u8], origin: &str, reason: &str) {
    note(&format!("{origin}: {reason} with b\"{}\"", input.escape_ascii()));
}

/// Prints a line that libtest does not capture.
fn note(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    fn inputs(mutations: u32) -> Vec<Vec<u8>> {
        let seen = RefCell::new(Vec::new());
        short("selector", mutations, |input| seen.borrow_mut().push(input.to_vec()));
        seen.into_inner()
    }

    #[test]
    fn a_run_replays_the_corpus_and_repeats_its_mutations() {
        let files = corpus("selector").len();
        let first = inputs(50);
        assert_eq!(first.len(), files + 50);
        assert_eq!(first, inputs(50), "the same seed produces the same inputs");
        let distinct: std::collections::BTreeSet<_> = first.iter().collect();
        assert!(distinct.len() > files + 30, "mutations differ");
    }

    #[test]
    #[should_panic(expected = "found")]
    fn a_violated_property_fails_the_run() {
        short("selector", 1_000, |input| assert!(!input.contains(&0xff), "found"));
    }
}
