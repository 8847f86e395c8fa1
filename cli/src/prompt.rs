//! Confirmation prompts for irreversible actions.

use std::io::{self, IsTerminal};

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
