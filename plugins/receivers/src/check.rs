//! Detects unusable settings when the configuration is loaded, instead of at the first outage.
//!
//! Invariants:
//! - every problem is only a warning, because a file may appear later and the other receivers must keep working;
//! - no warning quotes a file's content, which may be a secret.

use std::path::Path;

use model::kind::Table;

use crate::{Integration, read, url};

/// Validates a setting's text. The error says what was expected.
pub(crate) type Validator = fn(&str) -> Result<(), String>;

/// Maximum size in bytes of a secret or certificate file.
const MAX_FILE_BYTES: u64 = 4 * 1_024 * 1_024;

/// Warns at `key` if a file is missing, unreadable or empty, or if `check` rejects its content.
pub fn check_file(
    table: &Table<'_>,
    key: &str,
    file: &Path,
    check: impl Fn(&str) -> Result<(), String>,
) {
    let named = |reason: &str| format!("{}: {reason}", file.display());
    let outcome = match file.metadata() {
        // Reading a pipe or a device could block startup, or consume the secret.
        Ok(found) if !found.is_file() && !found.is_dir() => Ok(()),
        Ok(found) if found.len() > MAX_FILE_BYTES => Err(named("the file is larger than 4 MiB")),
        _ => read(file).and_then(|text| {
            if text.is_empty() {
                return Err(named("the file is empty"));
            }
            check(&text).map_err(|reason| named(&reason))
        }),
    };
    if let Err(reason) = outcome {
        table.warn(key, format!("{reason}; fix the file or its path, or sending will fail"));
    }
}

/// Warns about empty settings, for example from an unset variable, and about invalid combinations.
pub(crate) fn combinations(table: &Table<'_>, integration: &Integration) {
    let Integration { kind, settings, own_keys, .. } = integration;
    let is_set = |key: &str| settings.get(key).is_some_and(|setting| !setting.is_empty());
    let mut overridden: Vec<&&str> = Vec::new();
    for either in kind.required {
        let chosen: Vec<_> =
            either.iter().filter(|key| own_keys.contains(key) && is_set(key)).collect();
        if let [first, second] = chosen[..] {
            table.warn(
                second,
                format!("only one of `{first}` and `{second}` is used; remove the other"),
            );
        }
        if !either.iter().any(|key| is_set(key))
            && let Some(key) = either.iter().find(|key| settings.contains_key(*key))
        {
            table.warn(key, format!("`{key}` is empty; set it, or sending will fail"));
        }
        // The receiver's own choice wins over an alternative from `global`.
        overridden.extend(either.iter().filter(|key| !chosen.is_empty() && !chosen.contains(key)));
    }
    for (key, partners) in kind.dependencies {
        if is_set(key) && !overridden.contains(&key) && !partners.split('|').any(is_set) {
            let partner = partners.split('|').next().unwrap_or_default();
            table.warn(key, format!("`{key}` does not work without `{partner}`; set it"));
        }
    }
    if kind.key == "twilio_configs"
        && table.value::<String>("mode") == "call"
        && !table.value::<String>("from").starts_with('+')
    {
        table.warn("mode", "a call needs a phone number in `from`; set it, or sending will fail");
    }
}

/// Validates an HTTP or HTTPS URL.
///
/// # Errors
///
/// Fails if the text is not such a URL.
pub fn check_url(text: &str) -> Result<(), String> {
    // The parser would drop the line breaks and join the lines.
    one_line(text)?;
    url(&text.into()).map(drop)
}

pub(crate) fn one_line(text: &str) -> Result<(), String> {
    expect(!text.contains(['\r', '\n']), "a single line")
}

pub(crate) fn expect(holds: bool, what: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(format!("expected {what}")) }
}
