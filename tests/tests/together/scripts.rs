//! The scripts list packages before installing them, and ask for confirmation on a terminal.

use std::{
    fs,
    io::Write as _,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::{Command, Output, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use bellwether_tests::component;
use tempfile::TempDir;

const INSTALL: &str = ". scripts/lib.sh && install_packages setup protobuf-compiler make";

/// Creates a directory with mock `apt-get` and `sudo` commands. The `apt-get` mock logs its arguments.
fn pretended() -> Result<TempDir> {
    let folder = tempfile::tempdir()?;
    let note = format!("echo \"$*\" >>'{}/ran'", folder.path().display());
    for (name, line) in [("apt-get", note.as_str()), ("sudo", "exec \"$@\"")] {
        let path = folder.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{line}\n"))?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
    }
    Ok(folder)
}

fn ran(folder: &Path) -> String {
    fs::read_to_string(folder.join("ran")).unwrap_or_default()
}

fn run(folder: &Path, mut command: Command, input: &str) -> Result<Output> {
    let path = std::env::var("PATH")?;
    command.current_dir(component::root()).env("PATH", format!("{}:{path}", folder.display()));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    // Ignore errors: a script that does not prompt may have exited already.
    let _ = child.stdin.take().context("stdin is piped")?.write_all(input.as_bytes());
    Ok(child.wait_with_output()?)
}

/// Runs the installation on a pseudo-terminal, with `input` typed by the user.
fn at_a_terminal(folder: &Path, yes: &str, input: &str) -> Result<(bool, String)> {
    let mut command = Command::new("script");
    command.args(["-qec", &format!("bash -c '{INSTALL}'"), "/dev/null"]);
    command.env_remove("CI").env("BELLWETHER_YES", yes);
    let output = run(folder, command, input)?;
    Ok((output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned()))
}

#[test]
fn without_a_person_packages_are_named_and_installed() -> Result<()> {
    let folder = pretended()?;
    let mut command = Command::new("bash");
    command.args(["-c", INSTALL]);
    let output = run(folder.path(), command, "n\n")?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success() && !said.contains("[Y/n]"), "{said}");
    ensure!(
        said.contains("packages protobuf-compiler make") && said.contains("apt-get install"),
        "{said}"
    );
    ensure!(ran(folder.path()).contains("protobuf-compiler make"), "nothing was installed");
    Ok(())
}

#[test]
fn a_person_is_asked_and_a_no_installs_nothing() -> Result<()> {
    let folder = pretended()?;
    let (went_on, said) = at_a_terminal(folder.path(), "", "n\n")?;
    ensure!(
        !went_on && said.contains("protobuf-compiler make") && said.contains("[Y/n]"),
        "{said}"
    );
    ensure!(ran(folder.path()).is_empty(), "ran {}", ran(folder.path()));
    let (went_on, said) = at_a_terminal(folder.path(), "", "\n")?;
    ensure!(went_on && ran(folder.path()).contains("protobuf-compiler make"), "{said}");
    let (went_on, said) = at_a_terminal(folder.path(), "1", "")?;
    ensure!(went_on && !said.contains("[Y/n]"), "{said}");
    Ok(())
}
