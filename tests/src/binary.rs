//! Locates the `bellwether` and `bellwether-agent` binaries that the tests run.
//!
//! Invariant: a binary older than its sources is never run, because testing a stale build proves nothing.

use std::{
    fs,
    path::{Path, PathBuf},
    time::SystemTime,
};

use anyhow::{Context, Result, bail};

/// Returns the binary built with the caller's cargo profile: next to the current executable, or above `deps` for tests.
///
/// # Errors
///
/// Fails, with the build command, if the binary is missing or older than one of its sources.
pub fn path() -> Result<PathBuf> {
    locate("bellwether")
}

/// Like [`path`], for the agent.
///
/// # Errors
///
/// Same as [`path`].
pub fn agent_path() -> Result<PathBuf> {
    locate("bellwether-agent")
}

/// Returns the directory of the running program's profile, such as `target/debug`.
///
/// # Errors
///
/// The program is not in a target directory.
pub fn profile_directory() -> Result<PathBuf> {
    let own =
        std::env::current_exe().context("cannot determine the path of the current executable")?;
    // Test binaries are in PROFILE/build/PACKAGE/HASH/out.
    let is_test = own.parent().is_some_and(|directory| directory.ends_with("out"));
    let profile = own.ancestors().nth(if is_test { 5 } else { 1 });
    Ok(profile.context("the executable is not in a target directory")?.to_owned())
}

fn locate(name: &str) -> Result<PathBuf> {
    let hint = "run: cargo build";
    let binary = profile_directory()?.join(name);
    let Ok(built) = modified(&binary) else {
        bail!("{} is missing; {hint}", binary.display());
    };
    if let Some(source) = newer_source(&binary.with_extension("d"), built) {
        bail!("{} is older than {}; {hint}", binary.display(), source.display());
    }
    Ok(binary)
}

/// Returns a source file modified after `built`. cargo lists the binary's sources in a dep-info file, in make syntax.
fn newer_source(dep_info: &Path, built: SystemTime) -> Option<PathBuf> {
    let text = fs::read_to_string(dep_info).ok()?;
    sources(&text).into_iter().find(|source| modified(source).is_ok_and(|time| time > built))
}

fn sources(dep_info: &str) -> Vec<PathBuf> {
    let Some((_, list)) = dep_info.split_once(": ") else { return Vec::new() };
    let list = list.lines().next().unwrap_or_default().replace("\\ ", "\0");
    list.split_whitespace().map(|path| PathBuf::from(path.replace('\0', " "))).collect()
}

fn modified(path: &Path) -> std::io::Result<SystemTime> {
    fs::metadata(path)?.modified()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sources_with_spaces_are_read_from_dep_info() {
        let text = "/t/bellwether: /s/a.rs /s/b\\ c.rs\n";
        assert_eq!(sources(text), [PathBuf::from("/s/a.rs"), PathBuf::from("/s/b c.rs")]);
    }

    #[test]
    fn a_source_newer_than_the_binary_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let (source, list) = (dir.path().join("a.rs"), dir.path().join("bellwether.d"));
        fs::write(&source, "").unwrap();
        fs::write(&list, format!("bellwether: {}\n", source.display())).unwrap();
        assert_eq!(newer_source(&list, SystemTime::UNIX_EPOCH), Some(source));
        let later = SystemTime::now() + std::time::Duration::from_secs(60);
        assert_eq!(newer_source(&list, later), None);
    }
}
