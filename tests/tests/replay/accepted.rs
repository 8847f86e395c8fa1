//! The list of accepted differences.
//!
//! Invariant: each entry has a reason, and names one release and one script.

use anyhow::{Result, ensure};

use crate::{pattern, script};

const SEPARATOR: &str = " | ";
/// The release and script, the step, the path, and the change.
const COLUMNS: usize = 4;

pub(crate) struct Accepted {
    entries: Vec<Entry>,
}

struct Entry {
    pattern: String,
    is_used: bool,
}

impl Accepted {
    /// Parses paragraphs that each have a reason, followed by indented entries.
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let mut entries = Vec::new();
        for paragraph in text.split("\n\n") {
            let mut has_reason = false;
            for line in script::lines(paragraph) {
                let Some(entry) = line.strip_prefix(script::INDENT) else {
                    has_reason = true;
                    continue;
                };
                ensure!(has_reason, "write a reason above this entry: {entry}");
                let columns: Vec<_> = columns(entry).collect();
                ensure!(
                    columns.len() == COLUMNS && !columns[0].contains('*'),
                    "expected `RELEASE SCRIPT | STEP | PATH | OLD -> NEW`: {entry}"
                );
                entries.push(Entry { pattern: entry.to_owned(), is_used: false });
            }
        }
        Ok(Self { entries })
    }

    /// Returns true if an entry matches the difference, and marks the first such entry as used.
    pub(crate) fn accept(&mut self, difference: &str) -> bool {
        let found = self.entries.iter_mut().find(|entry| entry.matches(difference));
        let Some(entry) = found else { return false };
        entry.is_used = true;
        true
    }

    /// Removes the entries of a script that did not finish, since it is unknown whether they match.
    pub(crate) fn remove_script(&mut self, name: &str) {
        self.entries.retain(|entry| entry.pattern.split(' ').nth(1) != Some(name));
    }

    pub(crate) fn unused(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().filter(|entry| !entry.is_used).map(|entry| entry.pattern.as_str())
    }
}

impl Entry {
    fn matches(&self, difference: &str) -> bool {
        let mut pairs = columns(&self.pattern).zip(columns(difference));
        pairs.all(|(pattern, text)| pattern::matches(pattern, text))
    }
}

fn columns(line: &str) -> impl Iterator<Item = &str> {
    line.splitn(COLUMNS, SEPARATOR)
}

mod tests {
    use super::*;

    const LIST: &str = "A reason.\n  0.3.0 cli | $ get * | exit | 2 -> 3\n";

    #[test]
    fn an_entry_accepts_only_its_release_script_step_path_and_values() {
        let mut accepted = Accepted::parse(LIST).unwrap();
        assert!(accepted.accept("0.3.0 cli | $ get x | exit | 2 -> 3"));
        for other in [
            "0.4.0 cli | $ get x | exit | 2 -> 3",
            "0.3.0 rest | $ get x | exit | 2 -> 3",
            "0.3.0 cli | $ add x | exit | 2 -> 3",
            "0.3.0 cli | $ get x | body | 2 -> 3",
            "0.3.0 cli | $ get x | exit | 2 -> 30",
        ] {
            assert!(!accepted.accept(other), "{other}");
        }
    }

    #[test]
    fn an_entry_is_unused_until_it_matches() {
        let mut accepted = Accepted::parse(LIST).unwrap();
        assert_eq!(accepted.unused().count(), 1);
        accepted.accept("0.3.0 cli | $ get x | exit | 2 -> 3");
        assert_eq!(accepted.unused().count(), 0);
    }

    #[test]
    fn an_entry_needs_a_reason_a_release_and_all_columns() {
        for invalid in [
            "Another reason.\n\n  0.3.0 cli | $ get | exit | 2 -> 3",
            "A reason.\n  * cli | $ get | exit | 2 -> 3",
            "A reason.\n  0.3.0 cli | *",
        ] {
            assert!(Accepted::parse(invalid).is_err(), "{invalid}");
        }
    }
}
