//! Changes a running node's wall clock with libfaketime, which rereads an offset file on every clock call. Monotonic
//! clocks are unaffected, as they are when a real machine's wall clock is set.

use std::{fs, path::PathBuf};

use anyhow::{Context, Result};
use harness::{
    Node,
    faketime::{LIBRARY, library},
};

use super::{Mechanism, run_tool};

/// An adjustable wall clock.
pub(crate) const FAKETIME: Mechanism = Mechanism { name: "libfaketime", probe };

/// The wall clock of one node.
#[derive(Debug)]
pub(crate) struct Clock {
    file: PathBuf,
}

impl Clock {
    /// Configures the node to run with an adjustable clock, initially at offset zero.
    ///
    /// # Errors
    ///
    /// Fails if the library is missing.
    pub(crate) fn of(node: &mut Node) -> Result<Self> {
        let clock = Self { file: node.dir().join("clock") };
        clock.set(0)?;
        let library = library().context("libfaketime is missing")?.display().to_string();
        let file = clock.file.display().to_string();
        for (name, value) in [
            ("LD_PRELOAD", library.as_str()),
            ("FAKETIME_TIMESTAMP_FILE", &file),
            ("FAKETIME_NO_CACHE", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("DONT_FAKE_MONOTONIC", "1"),
        ] {
            node.launcher().set(name, value);
        }
        Ok(clock)
    }

    /// Sets the offset from the real time, in milliseconds.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub(crate) fn set(&self, offset: i64) -> Result<()> {
        // Replace the file atomically, because the library may read it at any time.
        let next = self.file.with_extension("next");
        fs::write(&next, seconds(offset))?;
        Ok(fs::rename(&next, &self.file)?)
    }
}

fn seconds(millis: i64) -> String {
    let (sign, size) = (if millis < 0 { '-' } else { '+' }, millis.unsigned_abs());
    format!("{sign}{}.{:03}\n", size / 1_000, size % 1_000)
}

fn probe() -> Result<(), String> {
    let remedy = "install it with: apt-get install faketime";
    let library = library().ok_or_else(|| format!("{LIBRARY} is missing; {remedy}"))?;
    let script = "test \"$(date +%Y)\" -gt 2100";
    let library = format!("LD_PRELOAD={}", library.display());
    let moved = run_tool("env", &[&library, "FAKETIME=+36500d", "sh", "-c", script]);
    moved.map_err(|reason| {
        format!("libfaketime has no effect on this machine: {reason:#}; {remedy}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_written_in_seconds_with_a_sign() {
        assert_eq!(seconds(3_600_250), "+3600.250\n");
        assert_eq!(seconds(-1_005), "-1.005\n");
        assert_eq!(seconds(0), "+0.000\n");
    }
}
