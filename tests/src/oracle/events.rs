//! Checks an event file for what a consumer must never see: gaps, reordering or duplicates.
//!
//! Invariant: shares no code with the product's `events verify`, so that a bug there cannot mask itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One incarnation of a resource: its subject and incarnation id.
type IncarnationKey = (String, String);

/// The fields of an event that the checks need.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParsedEvent {
    /// The CloudEvents id.
    pub id: String,
    /// The last part of the type: `declared`, `updated` or `removed`; or `action`.
    pub kind: String,
    /// The resource id.
    pub subject: String,
    /// The incarnation of the resource.
    pub incarnation: String,
    /// The timestamp, as RFC 3339 in UTC with milliseconds, so that it sorts as text.
    pub time: String,
    /// The position among the resource's events.
    pub sequence: u64,
    /// The shard.
    pub shard: u64,
    /// The position in the shard's outbox.
    pub offset: u64,
    /// The Raft term of the entry that produced the event.
    pub term: u64,
    /// The new health status.
    pub status: String,
    /// The previous health status.
    pub previous: Option<String>,
    /// The reason for the status.
    pub reason: String,
}

/// The events of one file.
#[derive(Debug, Clone, Default)]
pub struct EventFile {
    /// The events, in file order.
    pub events: Vec<ParsedEvent>,
}

impl EventFile {
    /// Reads an event file; a missing file counts as empty.
    ///
    /// # Errors
    ///
    /// Names the line that is torn or violates the contract.
    pub fn read(path: &Path) -> Result<Self> {
        let text = match std::fs::read_to_string(path) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => String::new(),
            text => text?,
        };
        Self::parse(&text)
    }

    /// Parses the content of an event file.
    ///
    /// # Errors
    ///
    /// Same as [`EventFile::read`].
    pub fn parse(text: &str) -> Result<Self> {
        ensure!(text.is_empty() || text.ends_with('\n'), "the last line is torn");
        let events = text.lines().enumerate().map(|(n, line)| {
            let value = serde_json::from_str(line).with_context(|| format!("line {}", n + 1))?;
            ParsedEvent::parse(&value).with_context(|| format!("line {}: {line}", n + 1))
        });
        Ok(Self { events: events.collect::<Result<_>>()? })
    }

    /// Merges the files of several nodes into one deduplicated history. Also returns the number of duplicates.
    ///
    /// # Errors
    ///
    /// Fails if two files have different events at the same shard and offset.
    pub fn merge(files: &[Self]) -> Result<(Self, usize)> {
        let mut by_position: BTreeMap<(u64, u64), &ParsedEvent> = BTreeMap::new();
        let mut duplicates = 0;
        for event in files.iter().flat_map(|file| &file.events) {
            if let Some(known) = by_position.insert((event.shard, event.offset), event) {
                ensure!(known == event, "two different events at one offset: {known} and {event}");
                duplicates += 1;
            }
        }
        let events = by_position.into_values().cloned().collect();
        Ok((Self { events }, duplicates))
    }

    /// The events of one resource, in order.
    #[must_use]
    pub fn of(&self, id: &str) -> Vec<&ParsedEvent> {
        self.events.iter().filter(|event| event.subject == id).collect()
    }

    /// The highest sequence number of each resource incarnation.
    #[must_use]
    pub fn last_sequences(&self) -> BTreeMap<IncarnationKey, u64> {
        self.events.iter().map(|event| (event.incarnation_key(), event.sequence)).collect()
    }

    /// Returns all violations of SEMANTICS 8 to 11. Applies to the file of a single node whose sink has existed since
    /// bootstrap.
    #[must_use]
    pub fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        let mut ids = BTreeSet::new();
        let mut offsets: BTreeMap<u64, u64> = BTreeMap::new();
        let mut incarnations: BTreeMap<IncarnationKey, &ParsedEvent> = BTreeMap::new();
        for event in &self.events {
            if !ids.insert(event.id.as_str()) {
                violations.push(format!("duplicate: {event}"));
            }
            let next = offsets.get(&event.shard).map_or(1, |last| last + 1);
            if event.offset != next {
                violations.push(format!("shard {}: expected offset {next}: {event}", event.shard));
            }
            offsets.insert(event.shard, event.offset);
            violations
                .extend(event.check_follows(incarnations.insert(event.incarnation_key(), event)));
        }
        violations
    }
}

impl ParsedEvent {
    fn parse(value: &Value) -> Result<Self> {
        let text = |name: &str| {
            value[name]
                .as_str()
                .map(str::to_owned)
                .with_context(|| format!("no string field {name}"))
        };
        let number = |name: &str| {
            let found = &value[name];
            let read = found.as_u64().or_else(|| found.as_str()?.parse().ok());
            read.with_context(|| format!("no numeric field {name}"))
        };
        ensure!(value["specversion"] == "1.0", "not a CloudEvent of version 1.0");
        ensure!(value["data"]["event_id"] == value["id"], "event_id differs from id");
        let status = &value["data"]["infrastructure_status"];
        ensure!(status["resource_id"] == value["subject"], "the subject differs from resource_id");
        ensure!(status["metrics"]["pod_count"].is_u64(), "pod_count is not a number");
        let kind = text("type")?;
        let kind = kind
            .strip_prefix("io.bellwether.infrastructure.")
            .context("unknown event type prefix")?;
        let part = usize::from(!kind.starts_with("action."));
        let kind = kind.split('.').nth(part).context("the event type is too short")?;
        Ok(Self {
            id: text("id")?,
            kind: kind.to_owned(),
            subject: text("subject")?,
            incarnation: text("incarnation")?,
            time: text("time")?,
            sequence: number("sequence")?,
            shard: number("shard")?,
            offset: number("offset")?,
            term: number("term")?,
            status: status["health_status"].as_str().context("no health_status")?.to_owned(),
            previous: status["previous_status"].as_str().map(str::to_owned),
            reason: status["reason"].as_str().context("no reason")?.to_owned(),
        })
    }

    /// The resource incarnation that the event belongs to.
    #[must_use]
    pub fn incarnation_key(&self) -> IncarnationKey {
        (self.subject.clone(), self.incarnation.clone())
    }

    /// Checks this event against its predecessor in the same incarnation, and returns any violation.
    fn check_follows(&self, before: Option<&Self>) -> Option<String> {
        let Some(before) = before else {
            let begins = self.sequence == 1 && matches!(&*self.kind, "declared" | "action");
            return (!begins)
                .then(|| format!("an incarnation does not start with its declaration: {self}"));
        };
        if self.sequence != before.sequence + 1 {
            return Some(format!("does not follow sequence {}: {self}", before.sequence));
        }
        if before.kind == "removed" {
            return Some(format!("event after removal: {self}"));
        }
        if self.time < before.time {
            return Some(format!("earlier than {}: {self}", before.time));
        }
        if self.kind == "updated" {
            if self.previous.as_deref() != Some(&before.status) {
                return Some(format!("the previous status should be {}: {self}", before.status));
            }
            // An event may leave the status unchanged if it reports a different problem, and thus a different reason.
            if self.status == before.status && self.reason == before.reason {
                return Some(format!("no change: {self}"));
            }
        }
        None
    }
}

impl std::fmt::Display for ParsedEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} {} of {}@{}: {:?} -> {} ({}), shard {} offset {}, {}",
            self.kind,
            self.sequence,
            self.subject,
            self.incarnation,
            self.previous,
            self.status,
            self.reason,
            self.shard,
            self.offset,
            self.time,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(offset: u64, sequence: u64, status: &str, previous: Option<&str>) -> ParsedEvent {
        ParsedEvent {
            id: format!("{offset}"),
            kind: if sequence == 1 { "declared" } else { "updated" }.to_owned(),
            subject: "a".to_owned(),
            incarnation: "1.0".to_owned(),
            time: format!("2026-01-01T00:00:0{offset}.000Z"),
            sequence,
            shard: 0,
            offset,
            term: 1,
            status: status.to_owned(),
            previous: previous.map(str::to_owned),
            reason: String::new(),
        }
    }

    fn file() -> Vec<ParsedEvent> {
        vec![
            event(1, 1, "UNKNOWN", None),
            event(2, 2, "HEALTHY", Some("UNKNOWN")),
            event(3, 3, "CRITICAL", Some("HEALTHY")),
        ]
    }

    #[test]
    fn semantics_8_to_11_gaps_reordering_and_duplicates_are_detected() {
        assert!(EventFile { events: file() }.violations().is_empty());
        let mut gap = file();
        gap.remove(1);
        let mut repeat = file();
        repeat.push(repeat[2].clone());
        let mut inversion = file();
        inversion.swap(1, 2);
        let mut lost_head = file();
        lost_head.remove(0);
        let mut wrong_before = file();
        wrong_before[2].previous = Some("WARNING".to_owned());
        for (name, events) in [
            ("gap", gap),
            ("repeat", repeat),
            ("inversion", inversion),
            ("missing first event", lost_head),
            ("wrong previous status", wrong_before),
        ] {
            assert!(!EventFile { events }.violations().is_empty(), "{name}");
        }
    }

    #[test]
    fn a_torn_line_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("events.jsonl");
        std::fs::write(&path, "{\"specversion\":\"1.0\"").unwrap();
        assert!(EventFile::read(&path).unwrap_err().to_string().contains("torn"));
        assert!(EventFile::read(&dir.path().join("none")).unwrap().events.is_empty());
    }
}
