//! The verification report: a count of all problems, and the locations of the first ones.

use std::{collections::BTreeMap, path::PathBuf};

use model::WallTime;
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    parse::{Line, StreamId},
    streams::Totals,
};
use crate::text::{grouped, printable};

/// The maximum number of problems shown.
const MAX_SHOWN_PROBLEMS: usize = 20;

/// A line of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LineRef {
    /// The index of the file on the command line.
    pub(super) file: usize,
    /// The line number, starting at 1.
    pub(super) line: u64,
}

/// The problems found.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// The total number of problems.
    pub(super) count: u64,
    /// The first problems, with their locations.
    pub(super) first: Vec<(LineRef, String)>,
}

/// The statistics and problems of the verified files.
#[derive(Debug, Default)]
pub(super) struct Report {
    /// The files.
    pub(super) files: Vec<PathBuf>,
    /// The number of distinct events.
    pub(super) events: u64,
    /// The counts of duplicate and lost events.
    pub(super) totals: Totals,
    /// The number of shards.
    pub(super) shards: usize,
    /// The number of resources.
    pub(super) resources: usize,
    /// The time of the earliest event.
    pub(super) first: Option<WallTime>,
    /// The time of the latest event.
    pub(super) last: Option<WallTime>,
    /// The last offset of each shard, and its location.
    pub(super) ends: BTreeMap<StreamId, (u64, LineRef)>,
    /// True if there were too many events to check all ids for uniqueness.
    pub(super) ids_evicted: bool,
    /// The problems.
    pub(super) findings: Findings,
}

#[derive(Serialize)]
struct ProblemJson<'a> {
    file: String,
    line: u64,
    detail: &'a str,
}

impl Findings {
    /// Records a problem.
    pub(super) fn report(&mut self, line_ref: LineRef, detail: impl FnOnce() -> String) {
        self.count += 1;
        if self.first.len() < MAX_SHOWN_PROBLEMS {
            self.first.push((line_ref, detail()));
        }
    }

    /// Appends the problems from another pass over the same events.
    pub(super) fn extend(&mut self, others: Self) {
        self.count += others.count;
        let remaining = MAX_SHOWN_PROBLEMS - self.first.len();
        self.first.extend(others.first.into_iter().take(remaining));
    }

    /// Returns true if there are no problems.
    pub(super) fn is_clean(&self) -> bool {
        self.count == 0
    }
}

impl Report {
    /// Updates the last offset of the line's shard.
    pub(super) fn record_end(&mut self, line: &Line) {
        let (last, line_ref) = (line.last_offset(), line.at());
        let end = self.ends.entry(line.stream()).or_insert((last, line_ref));
        if last > end.0 {
            *end = (last, line_ref);
        }
    }

    /// Extends the time range to include an event.
    pub(super) fn record_time(&mut self, time: WallTime) {
        self.first = Some(self.first.map_or(time, |first| first.min(time)));
        self.last = Some(self.last.map_or(time, |last| last.max(time)));
    }

    /// Formats the report as JSON.
    pub(super) fn to_json(&self) -> Value {
        // A file name may not be valid UTF-8.
        let name = |file: usize| self.files[file].display().to_string();
        let files: Vec<String> = (0..self.files.len()).map(name).collect();
        let problems: Vec<ProblemJson<'_>> = self
            .findings
            .first
            .iter()
            .map(|(line_ref, detail)| ProblemJson {
                file: name(line_ref.file),
                line: line_ref.line,
                detail,
            })
            .collect();
        json!({
            "files": files, "events": self.events,
            "repeats": self.totals.repeats, "sent_again": self.totals.resent, "gaps": self.totals.gaps,
            "lost_events": self.totals.lost, "deleted_events": self.totals.deleted, "shards": self.shards, "resources": self.resources,
            "first": self.first, "last": self.last,
            "problems": self.findings.count, "first_problems": problems,
        })
    }

    /// Returns the locations of the first problems.
    pub(super) fn names(&self) -> Vec<String> {
        self.findings.first.iter().map(|(line_ref, _)| self.location(*line_ref)).collect()
    }

    /// Formats the report as text.
    pub(super) fn to_text(&self) -> String {
        let mut text: String = self
            .findings
            .first
            .iter()
            .map(|(line_ref, detail)| {
                format!("{}: {}\n", self.location(*line_ref), printable(detail))
            })
            .collect();
        let more = self.findings.count - self.findings.first.len() as u64;
        if more > 0 {
            text.push_str(&format!("and {} more\n", grouped(more)));
        }
        text.push_str(&self.summary());
        text
    }

    fn location(&self, line_ref: LineRef) -> String {
        format!("{}:{}", self.files[line_ref.file].display(), line_ref.line)
    }

    fn summary(&self) -> String {
        let span = match (self.first, self.last) {
            (Some(first), Some(last)) => format!(", {first} to {last}"),
            _ => String::new(),
        };
        let repeats = match self.totals.repeats {
            0 => String::new(),
            n => format!(", {} repeated in another file", grouped(n)),
        };
        let again = match self.totals.resent {
            0 => String::new(),
            n => format!(", {} sent again", grouped(n)),
        };
        let deleted = match self.totals.deleted {
            0 => String::new(),
            n => format!(", {} between them in deleted files", grouped(n)),
        };
        let gaps = gaps(self.totals);
        let ids = match self.ids_evicted {
            true => "; ids were compared among recent events only",
            false => "",
        };
        let verdict = match self.findings.count {
            0 if self.totals.gaps > 0 => "in order, and complete but for the gaps".to_owned(),
            0 => "complete and in order".to_owned(),
            1 => "1 problem".to_owned(),
            n => format!("{} problems", grouped(n)),
        };
        format!(
            "{} events of {} resources in {} shards{repeats}{again}{deleted}{gaps}{span}{ids}: {verdict}\n",
            grouped(self.events),
            grouped(self.resources as u64),
            self.shards
        )
    }
}

fn gaps(totals: Totals) -> String {
    let lost = match totals.lost {
        1 => "1 event".to_owned(),
        n => format!("{} events", grouped(n)),
    };
    match totals.gaps {
        0 => String::new(),
        1 => format!(", 1 gap that stands for {lost}"),
        n => format!(", {} gaps that stand for {lost}", grouped(n)),
    }
}
