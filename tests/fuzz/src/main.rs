//! Runs the fuzz target that `BELLWETHER_FUZZ_TARGET` names under libFuzzer.
//!
//! Without the feature `link`, only the test build has the targets. They need tokio's `test-util`, which a normal
//! dependency would also enable in a node that is built with `--workspace`.

#![cfg_attr(feature = "link", no_main)]

#[cfg(any(test, feature = "link"))]
mod targets;

#[cfg(feature = "link")]
static PROPERTY: std::sync::LazyLock<targets::Property> = std::sync::LazyLock::new(|| {
    let name = std::env::var("BELLWETHER_FUZZ_TARGET").expect("BELLWETHER_FUZZ_TARGET is set");
    targets::find(&name).expect("BELLWETHER_FUZZ_TARGET names a target")
});

#[cfg(feature = "link")]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| PROPERTY(bytes));

#[cfg(not(feature = "link"))]
fn main() -> Result<(), &'static str> {
    Err("built without libFuzzer; run `make fuzz`")
}
