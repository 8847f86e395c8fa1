//! Prompts: confirmations of irreversible actions, and secrets.

use std::{
    io::{self, IsTerminal},
    process::Command,
};

use crate::{error::CliError, output::write_stderr};

/// Prints the consequence and returns true if the user confirms.
///
/// # Errors
///
/// Standard input is not a terminal, or cannot be read.
pub(crate) fn confirm(consequence: &str) -> Result<bool, CliError> {
    if !io::stdin().is_terminal() {
        let text = format!("{consequence}; cannot prompt without a terminal: use --yes to confirm");
        return Err(CliError::Failed(text));
    }
    let mut response = String::new();
    write_stderr(&format!("{consequence}. Continue? [y/N] "))
        .and_then(|()| io::stdin().read_line(&mut response))
        .map_err(|error| CliError::Failed(format!("cannot read the confirmation: {error}")))?;
    Ok(matches!(response.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}

/// Reads a line from the terminal on standard input, without showing what is typed.
///
/// # Errors
///
/// The echo cannot be turned off, or the terminal cannot be read.
pub(crate) fn hidden(question: &str) -> io::Result<String> {
    stty("-echo")?;
    let mut line = String::new();
    let read = write_stderr(question).and_then(|()| io::stdin().read_line(&mut line));
    stty("echo")?;
    write_stderr("\n")?;
    read.map(|_| line)
}

fn stty(setting: &str) -> io::Result<()> {
    match Command::new("stty").arg(setting).status() {
        Ok(status) if status.success() => Ok(()),
        _ => {
            Err(io::Error::other(format!("`stty {setting}` failed; use a pipe or a file instead")))
        }
    }
}
