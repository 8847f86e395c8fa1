//! The node build with fail points: named locations where it can be made to crash, panic or misbehave.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use harness::Launcher;

const REMEDY: &str = "run: cargo build --profile chaos -p bellwether-node --bin bellwether \
                      --features chaos";
const VARIABLE: &str = "FAILPOINTS";

/// Returns the binary with fail points: the requested one, or `chaos/bellwether` in this binary's target directory.
///
/// # Errors
///
/// Fails with the build command if there is no such binary.
pub(crate) fn binary(requested: Option<&Path>) -> Result<PathBuf> {
    let binary = match requested {
        Some(binary) => binary.to_owned(),
        None => default_binary()?,
    };
    ensure!(binary.is_file(), "{} is missing; {REMEDY}", binary.display());
    let output = Command::new(&binary).arg("version").output();
    let output = output.with_context(|| format!("cannot run {}", binary.display()))?;
    let version = String::from_utf8_lossy(&output.stdout);
    ensure!(version.contains("chaos"), "{} has no fail points; {REMEDY}", binary.display());
    Ok(binary)
}

/// Arms fail points for the next start, such as `before-sync=sleep(20);probe-panics=5%panic`.
pub(crate) fn arm(launcher: &mut Launcher, points: &str) {
    launcher.set(VARIABLE, points);
}

/// Concatenates two lists of fail points.
#[must_use]
pub(crate) fn joined(one: &str, other: &str) -> String {
    let parts = [one, other].into_iter().filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join(";")
}

fn default_binary() -> Result<PathBuf> {
    Ok(harness::binary::profile_directory()?.with_file_name("chaos").join("bellwether"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_without_fail_points_is_rejected_with_the_build_command() {
        for (path, reason) in [("/nowhere/bellwether", "missing"), ("/bin/true", "no fail points")]
        {
            let error = format!("{:#}", binary(Some(Path::new(path))).unwrap_err());
            assert!(error.contains(reason) && error.contains("--features chaos"), "{error}");
        }
    }

    #[test]
    fn lists_of_points_are_joined() {
        assert_eq!(joined("a=off", "b=off"), "a=off;b=off");
        assert_eq!(joined("", "b=off"), "b=off");
    }
}
