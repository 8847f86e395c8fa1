//! Confirmation prompts for irreversible actions.

use std::io::{self, IsTerminal};

use super::{error::CliError, output::tell};

/// Prints the consequence and returns true if the user confirms.
///
/// # Errors
///
/// Standard input is not a terminal, or cannot be read.
pub(super) fn is_meant(consequence: &str) -> Result<bool, CliError> {
    if !io::stdin().is_terminal() {
        let text =
            format!("{consequence}; cannot prompt without a terminal: use --yes to confirm");
        return Err(CliError::Failed(text));
    }
    let mut answer = String::new();
    tell(&format!("{consequence}. Continue? [y/N] "))
        .and_then(|()| io::stdin().read_line(&mut answer))
        .map_err(|error| CliError::Failed(format!("cannot read the confirmation: {error}")))?;
    Ok(matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}
