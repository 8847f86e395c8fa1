//! Reads systemd's journal with `journalctl`, which avoids linking libsystemd.
//!
//! Invariant: empty output counts as "no entries" only if the journal is visible and the units exist.

mod output;

use std::{
    collections::BTreeSet,
    io::{self, ErrorKind},
    process::Command,
};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use tail::{Budget, Gap, MAX_LINE_BYTES, Origin, Scan};

use self::output::Output;
use crate::{Allow, allow::rejection, declared::LogCheck};

/// In place of a unit, the kernel's messages.
pub(crate) const KERNEL: &str = "kernel";
/// In place of a unit, all entries, including those without one.
pub(crate) const ALL_UNITS: &str = "*";
/// An entry that is further ahead was written under a wrong clock. No run takes this long by default.
const MAX_AHEAD_MS: u64 = 60_000;
/// A backlog that lasts longer is skipped, so that current entries are read within the default window.
const MAX_BEHIND_MS: u64 = 600_000;
/// `info`, which `journalctl` shows for an entry without a priority, such as an audit record.
const DEFAULT_PRIORITY: u32 = 6;
/// Part of the hint that `journalctl` prints for a user outside its groups. It may still exit with 0.
const HIDDEN_HINT: &str = "not seeing messages from";

/// The last entry that was read or passed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Position {
    cursor: Option<String>,
    /// Its time in microseconds, for when there is no usable cursor.
    micros: u64,
    behind_since: Option<u64>,
    /// The units that are known to exist.
    units: BTreeSet<String>,
}

impl Position {
    pub(crate) fn at(millis: u64) -> Self {
        Self { micros: millis * 1_000, ..Self::default() }
    }

    fn move_to(&mut self, entry: Entry) {
        self.micros = entry.micros();
        self.cursor = Some(entry.cursor);
    }
}

#[derive(Deserialize)]
struct Entry {
    #[serde(rename = "__CURSOR")]
    cursor: String,
    #[serde(rename = "__REALTIME_TIMESTAMP")]
    time: String,
    #[serde(rename = "MESSAGE", default)]
    message: Value,
    #[serde(rename = "SYSLOG_IDENTIFIER", default)]
    program: Value,
    #[serde(rename = "_HOSTNAME", default)]
    host: Value,
    #[serde(rename = "PRIORITY", default)]
    priority: Value,
    #[serde(rename = "N_DROPPED", default)]
    dropped: Value,
}

impl Entry {
    fn micros(&self) -> u64 {
        self.time.parse().unwrap_or(0)
    }
}

/// The journal during one run.
pub(crate) struct Journal<'a> {
    pub(crate) units: &'a [String],
    pub(crate) check: &'a LogCheck,
    pub(crate) allow: &'a Allow,
    pub(crate) budget: Budget,
    pub(crate) now: u64,
}

impl Journal<'_> {
    /// Matches the entries after `position`, and advances it.
    pub(crate) fn read(
        mut self,
        position: &mut Position,
        scan: &mut Scan<'_>,
    ) -> Result<(), String> {
        if let Some(unit) = self.units.iter().find(|unit| !is_allowed(&self.allow.journal, unit)) {
            // Entries from before the permission must not alert once it is given.
            *position = Position::at(self.now);
            return Err(rejection(&format!("journal: [{unit:?}]")));
        }
        self.catch_up(position, scan).map_err(|error| match error.to_string() {
            text if text.contains(HIDDEN_HINT) => {
                "cannot read the journal; add the node's user to the group systemd-journal".into()
            }
            _ if error.kind() == ErrorKind::NotFound => "journalctl is not installed".into(),
            text => format!("cannot read the journal: {text}"),
        })
    }

    fn catch_up(&mut self, position: &mut Position, scan: &mut Scan<'_>) -> io::Result<()> {
        let newest = self.one_entry(None)?.ok_or_else(|| io::Error::other("it has no entries"))?;
        for unit in self.units.iter().filter(|_| !self.check.allow_missing) {
            if position.units.contains(unit) || self.exists(unit)? {
                position.units.insert(unit.clone());
            } else {
                scan.unreadable(format!(
                    "there is no unit {unit}, and no entry of it in the journal"
                ));
            }
        }
        if position.behind_since.is_some_and(|since| self.now > since + MAX_BEHIND_MS) {
            let reason = "skipped a backlog of the journal, which grew too fast".to_owned();
            scan.skipped(0, Gap { reason, is_loss: true });
            *position = Position::at(self.now);
        }
        if self.is_future(position.micros) {
            let reason = "the clock has gone back, so journal entries may be missing".to_owned();
            scan.skipped(0, Gap { reason, is_loss: true });
            *position = Position::at(self.now);
        }
        if position.cursor.as_ref() == Some(&newest.cursor) {
            position.behind_since = None;
            return Ok(());
        }
        if let Some(cursor) = &position.cursor
            && self
                .one_entry(Some(format!("--cursor={cursor}")))?
                .is_none_or(|at| at.cursor != *cursor)
        {
            let reason = "the journal no longer has the last entry read, so others may be missing";
            scan.skipped(0, Gap { reason: reason.to_owned(), is_loss: true });
            position.cursor = None;
        }
        let start = position.cursor.clone();
        scan.is_behind = match self.match_entries(position, scan) {
            Err(error) if error.kind() == ErrorKind::TimedOut => true,
            other => !other?,
        };
        position.behind_since = scan.is_behind.then(|| position.behind_since.unwrap_or(self.now));
        // The last entry of a quiet unit would be deleted one day, which looks like a gap.
        if !scan.is_behind && position.cursor == start && !self.is_future(newest.micros()) {
            position.move_to(newest);
        }
        Ok(())
    }

    /// Returns false if the budget ended first.
    fn match_entries(&mut self, position: &mut Position, scan: &mut Scan<'_>) -> io::Result<bool> {
        let mut command = self.command();
        // Without `--all`, a long message is null.
        command.args([
            "--all",
            "--output-fields=MESSAGE,SYSLOG_IDENTIFIER,_HOSTNAME,PRIORITY,N_DROPPED",
        ]);
        let since = position.micros + 1;
        // With a filter, `--after-cursor` skips an entry if the cursor is that of another unit.
        command.arg(match &position.cursor {
            Some(cursor) => format!("--cursor={cursor}"),
            None => format!("--since=@{}.{:06}", since / 1_000_000, since % 1_000_000),
        });
        command.args(self.units.iter().filter_map(|unit| filter(unit)));
        let mut output = Output::of(command, self.budget.until)?;
        while let Some(line) = output.line()? {
            match serde_json::from_slice::<Entry>(&line) {
                Ok(entry) if position.cursor.as_ref() == Some(&entry.cursor) => {}
                // Its cursor would hide all entries until that time.
                Ok(entry) if self.is_future(entry.micros()) => {
                    let reason = "journal entries from the future are not read".to_owned();
                    scan.skipped(0, Gap { reason, is_loss: false });
                }
                Ok(entry) => {
                    self.deliver(&entry, scan);
                    position.move_to(entry);
                }
                Err(_) => {
                    let reason =
                        "skipped a journal entry that is damaged or exceeds 1 MiB".to_owned();
                    scan.skipped(line.len() as u64, Gap { reason, is_loss: true });
                }
            }
            if !self.budget.spend(line.len()) {
                return Ok(false);
            }
        }
        finish(output).map(|()| true)
    }

    fn deliver(&self, entry: &Entry, scan: &mut Scan<'_>) {
        let number = |field: &Value| field.as_str()?.parse::<u32>().ok();
        if let Some(count) = number(&entry.dropped) {
            scan.dropped_messages += u64::from(count);
            let reason =
                format!("journald dropped {count} messages; raise the unit's LogRateLimitBurst");
            return scan.skipped(0, Gap { reason, is_loss: true });
        }
        // `--priority` would also hide the notices of dropped messages.
        let priority = number(&entry.priority).unwrap_or(DEFAULT_PRIORITY);
        if self.check.max_priority().is_some_and(|max| priority as usize > max) {
            return;
        }
        let message = text(&entry.message);
        let (start, rest) = message.split_at(message.floor_char_boundary(MAX_LINE_BYTES));
        scan.skipped_bytes += rest.len() as u64;
        let source = entry.program.as_str().unwrap_or("the journal");
        // Only a journal in another place can have the entries of several machines.
        let sender = self.allow.journal_directory.as_ref().and(entry.host.as_str()).unwrap_or("");
        scan.line(start, Origin { source, sender, at: entry.micros() / 1_000 });
    }

    fn is_future(&self, micros: u64) -> bool {
        micros / 1_000 > self.now + MAX_AHEAD_MS
    }

    /// A mistyped unit has no entries, but neither has one that has long been quiet.
    fn exists(&self, unit: &str) -> io::Result<bool> {
        if unit == KERNEL || self.one_entry(filter(unit))?.is_some() {
            return Ok(true);
        }
        let mut command = Command::new("systemctl");
        command.args(["cat", "--", unit]);
        let first_line =
            Output::of(command, self.budget.until).and_then(|mut output| output.line());
        Ok(first_line.is_ok_and(|line| line.is_some()))
    }

    /// Returns the entry at a cursor, or else the last one that passes a filter, without its message.
    fn one_entry(&self, argument: Option<String>) -> io::Result<Option<Entry>> {
        let mut command = self.command();
        command.args(["--lines=1", "--output-fields=PRIORITY"]).args(argument);
        let mut output = Output::of(command, self.budget.until)?;
        let line = output.line()?;
        finish(output)?;
        Ok(line.map(|line| serde_json::from_slice(&line)).transpose()?)
    }

    fn command(&self) -> Command {
        let mut command = Command::new("journalctl");
        command.arg("--output=json");
        if let Some(directory) = &self.allow.journal_directory {
            command.arg("--directory").arg(directory);
        }
        command
    }
}

fn finish(output: Output) -> io::Result<()> {
    match output.finish() {
        Ok(warnings) if warnings.contains(HIDDEN_HINT) => Err(io::Error::other(warnings)),
        // A wildcard has matched no unit.
        Err(error) if error.to_string().contains("filter for units: No data available") => Ok(()),
        other => other.map(drop),
    }
}

fn filter(unit: &str) -> Option<String> {
    match unit {
        ALL_UNITS => None,
        // `--dmesg` would omit the last entries before a reboot.
        KERNEL => Some("_TRANSPORT=kernel".to_owned()),
        _ => Some(format!("--unit={unit}")),
    }
}

/// As for `journalctl`, a plain name means a service.
fn is_allowed(allowed: &[String], unit: &str) -> bool {
    let full_name = |unit: &str| match unit.contains(['.', '*']) || unit == KERNEL {
        true => unit.to_owned(),
        false => format!("{unit}.service"),
    };
    let mut patterns = allowed.iter().flat_map(|one| glob::Pattern::new(&full_name(one)));
    patterns.any(|pattern| pattern.matches(&full_name(unit)))
}

/// Decodes a field: a string, an array of bytes if it is not printable, or an array of those if it is repeated.
fn text(field: &Value) -> String {
    match field {
        Value::String(text) => text.clone(),
        Value::Array(items) => match Vec::<u8>::deserialize(field) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(_) => items.iter().map(text).collect::<Vec<_>>().join("\n"),
        },
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_in_a_check_cannot_exceed_the_allowed_units() {
        let allowed = ["shop".to_owned(), "web-*.service".to_owned()];
        for unit in ["shop", "shop.service", "web-1", "web-a*.service"] {
            assert!(is_allowed(&allowed, unit), "{unit}");
        }
        for unit in ["*", "shop*", "web-*", "shop.timer", "kernel"] {
            assert!(!is_allowed(&allowed, unit), "{unit}");
        }
    }
}
