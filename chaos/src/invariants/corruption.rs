//! **D**: corruption is detected and identified, and never served.
//!
//! Either the node serves exactly what it had acknowledged (the corruption hit no live data), or it fails with an error
//! that locates the corruption.

use crate::history::{Damage, History};

/// Keywords by which an error identifies a corrupt record, key or file.
const KEYWORDS: [&str; 6] =
    ["key", "record", "checksum", "corrupt", "damaged", "has lost acknowledged entries"];

pub(super) fn violations(history: &History) -> Vec<String> {
    history.damages.iter().filter_map(violation).collect()
}

fn violation(damage: &Damage) -> Option<String> {
    let Damage { round, what, .. } = damage;
    match &damage.refused {
        None if damage.differences.is_empty() => None,
        None => Some(format!(
            "round {round}: {what}: corrupt data was served: {}",
            damage.differences.join("; ")
        )),
        // Detection by any other check was a coincidence.
        Some(message) if damage.found_by.as_ref().is_some_and(|by| !message.contains(by)) => {
            Some(format!("round {round}: {what}: detected only by chance: {message}"))
        }
        Some(message) if identifies_corruption(message, &damage.file) => None,
        Some(message) => Some(format!(
            "round {round}: {what}: the error does not identify the corruption: {message}"
        )),
    }
}

fn identifies_corruption(message: &str, file: &str) -> bool {
    let message = message.to_lowercase();
    message.contains(&file.to_lowercase()) || KEYWORDS.iter().any(|name| message.contains(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    fn damage(rejected: Option<&str>, differences: &[&str]) -> Damage {
        Damage {
            round: 1,
            what: "000007.sst: bit 5 of byte 90 flipped".to_owned(),
            file: "000007.sst".to_owned(),
            found_by: None,
            refused: rejected.map(str::to_owned),
            differences: differences.iter().map(|&d| d.to_owned()).collect(),
        }
    }

    #[test]
    fn served_corruption_and_unspecific_errors_are_detected() {
        for (damage, count) in [
            (damage(None, &[]), 0),
            (damage(Some("Corruption: block checksum mismatch in 000007.sst"), &[]), 0),
            (damage(None, &["http:0 is HEALTHY, was CRITICAL"]), 1),
            (damage(Some("cannot start"), &[]), 1),
        ] {
            let mut history = valid_history();
            history.damages.push(damage.clone());
            assert_eq!(violations(&history).len(), count, "{damage:?}");
        }
    }

    #[test]
    fn corruption_must_be_caught_by_the_expected_check() {
        for (words, count) in [("checksum of key 1", 0), ("record of the wrong shape", 1)] {
            let mut history = valid_history();
            let found_by = Some("checksum".to_owned());
            history.damages.push(Damage { found_by, ..damage(Some(words), &[]) });
            assert_eq!(violations(&history).len(), count, "{words}");
        }
    }
}
