//! Applies a team's [`Scope`] to the labels of alerts.

use crate::{Labels, MAX_ALERTS, NAME, Scope, labels::value};

/// Maximum number of alerts that the rules and clients of one scope raise.
pub const MAX_ALERTS_PER_SCOPE: usize = MAX_ALERTS / 4;
/// The text that replaces the id of a resource outside a reader's scope.
pub const HIDDEN_RESOURCE: &str = "a resource outside your scope";
/// Start of the names of built-in alerts, which routes, inhibit rules and actions trust.
const RESERVED_PREFIX: &str = "Bellwether";

/// True if an alert with these labels belongs to the scope.
#[must_use]
pub fn is_within(scope: &Scope, labels: &Labels) -> bool {
    scope.includes(|name| value(labels, name))
}

/// Adds the scope's fixed labels to an alert that a scoped rule or client raises.
///
/// # Errors
///
/// Fails if the alert is still outside the scope, or has the name of a built-in alert.
pub fn confine(scope: &Scope, labels: Labels) -> Result<Labels, String> {
    if scope.is_all() {
        return Ok(labels);
    }
    check_name(value(&labels, NAME))?;
    let pairs = labels.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let confined = scope.confine(&series::Labels::of(pairs))?;
    Ok(crate::labels(confined.iter()))
}

/// Validates the name of an alert that has a scope.
pub(crate) fn check_name(name: &str) -> Result<(), String> {
    if name.starts_with(RESERVED_PREFIX) {
        return Err(format!(
            "names that start with {RESERVED_PREFIX} are reserved; choose another"
        ));
    }
    Ok(())
}

/// Replaces names and ids. `replacement` gets the text before a word, the word, and the text after it.
pub fn replace_words<T: AsRef<str>>(
    text: &mut String,
    replacement: impl Fn(&str, &str, &str) -> Option<T>,
) {
    let mut replaced = String::with_capacity(text.len());
    let mut start = 0;
    for part in text.split_inclusive(is_separator) {
        let word = word_of(part);
        let new = replacement(&text[..start], word, &text[start + word.len()..]);
        replaced.push_str(new.as_ref().map_or(word, T::as_ref));
        replaced.push_str(&part[word.len()..]);
        start += part.len();
    }
    *text = replaced;
}

/// Returns the words that [`replace_words`] visits.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(is_separator).map(word_of)
}

fn is_separator(character: char) -> bool {
    !character.is_ascii_alphanumeric() && !"._:@-".contains(character)
}

fn word_of(part: &str) -> &str {
    part.trim_end_matches(is_separator).trim_end_matches(['.', ':'])
}
