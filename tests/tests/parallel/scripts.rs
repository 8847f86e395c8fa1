//! The scripts ask before installing packages, and never report an incomplete test run as passed.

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
fn mock_commands() -> Result<TempDir> {
    let directory = tempfile::tempdir()?;
    let note = format!("echo \"$*\" >>'{}/ran'", directory.path().display());
    for (name, line) in [("apt-get", note.as_str()), ("sudo", "exec \"$@\"")] {
        let path = directory.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{line}\n"))?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
    }
    Ok(directory)
}

fn ran(directory: &Path) -> String {
    fs::read_to_string(directory.join("ran")).unwrap_or_default()
}

fn run(directory: &Path, mut command: Command, input: &str) -> Result<Output> {
    let path = std::env::var("PATH")?;
    command.current_dir(component::root()).env("PATH", format!("{}:{path}", directory.display()));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    // Ignore errors: a script that does not prompt may have exited already.
    let _ = child.stdin.take().context("stdin is piped")?.write_all(input.as_bytes());
    Ok(child.wait_with_output()?)
}

/// Runs the installation on a pseudo-terminal, with `input` typed by the user.
fn at_a_terminal(directory: &Path, yes: &str, input: &str) -> Result<(bool, String)> {
    let mut command = Command::new("script");
    command.args(["-qec", &format!("bash -c '{INSTALL}'"), "/dev/null"]);
    command.env_remove("CI").env("BELLWETHER_YES", yes);
    let output = run(directory, command, input)?;
    Ok((output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned()))
}

#[test]
fn without_a_terminal_packages_are_listed_and_installed() -> Result<()> {
    let directory = mock_commands()?;
    let mut command = Command::new("bash");
    command.args(["-c", INSTALL]);
    let output = run(directory.path(), command, "n\n")?;
    let printed = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success() && !printed.contains("[Y/n]"), "{printed}");
    ensure!(
        printed.contains("packages protobuf-compiler make") && printed.contains("apt-get install"),
        "{printed}"
    );
    ensure!(ran(directory.path()).contains("protobuf-compiler make"), "nothing was installed");
    Ok(())
}

#[test]
fn a_terminal_user_is_prompted_and_declining_installs_nothing() -> Result<()> {
    let directory = mock_commands()?;
    let (succeeded, printed) = at_a_terminal(directory.path(), "", "n\n")?;
    ensure!(
        !succeeded && printed.contains("protobuf-compiler make") && printed.contains("[Y/n]"),
        "{printed}"
    );
    ensure!(ran(directory.path()).is_empty(), "ran {}", ran(directory.path()));
    let (succeeded, printed) = at_a_terminal(directory.path(), "", "\n")?;
    ensure!(succeeded && ran(directory.path()).contains("protobuf-compiler make"), "{printed}");
    let (succeeded, printed) = at_a_terminal(directory.path(), "1", "")?;
    ensure!(succeeded && !printed.contains("[Y/n]"), "{printed}");
    Ok(())
}

/// Returns whether CI accepts a run of one passing test binary and of one that runs `script`.
fn is_accepted_by_ci(script: &str) -> Result<bool> {
    const RUN: &str = r#". scripts/lib.sh && . scripts/testing.sh
        run_binary first /bin/echo . 'test result: ok. 1 passed; 0 failed'
        run_binary second /bin/sh . -c "$SCRIPT"
        finish"#;
    let mut command = Command::new("bash");
    command.args(["-c", RUN, "scripts/test"]).current_dir(component::root());
    command.env("SCRIPT", script).env("BELLWETHER_STRICT", "1");
    Ok(command.output()?.status.success())
}

#[test]
fn ci_fails_if_a_test_is_skipped_or_its_binary_ends_early() -> Result<()> {
    let passed = "echo 'test result: ok. 1 passed; 0 failed'";
    ensure!(is_accepted_by_ci(passed)?);
    for script in [
        "exit 0".to_owned(),
        format!("{passed}; exit 101"),
        format!("{passed}; echo 'test ping ... skipped: ping: needs a raw socket'"),
        format!("{passed}; echo '      Tests  78 passed | 1 skipped (79)'"),
        format!("{passed}; echo '  2 skipped'"),
    ] {
        ensure!(!is_accepted_by_ci(&script)?, "accepted: {script}");
    }
    Ok(())
}
