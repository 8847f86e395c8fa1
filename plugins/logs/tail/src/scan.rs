//! Matches the lines of one run, and collects what the run found and what it skipped.
//!
//! Invariant: memory does not depend on the number of lines.

use std::{
    borrow::Cow,
    collections::{BTreeMap, VecDeque},
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use regex::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};

use crate::redact::without_colours;

/// Only this much of a line is matched. It is also the size of the largest UDP datagram.
pub const MAX_LINE_BYTES: usize = 64 << 10;
/// The number of matching lines that are retained: enough to see whether they differ.
pub const MAX_SAMPLES: usize = 5;
/// The number of senders that are counted separately. All further ones count as the sender without a name.
pub const MAX_SENDERS: usize = 256;
/// Bounds the time and memory of a pattern. A Unicode class such as `\w` takes about 50 KB.
const MAX_COMPILED_BYTES: usize = 4 << 20;

/// Compiles a user's regular expression.
///
/// # Errors
///
/// A one-line description of the mistake.
pub fn compile(pattern: &str) -> Result<Regex, String> {
    // An entry of the journal may have several lines.
    let built = RegexBuilder::new(pattern).multi_line(true).size_limit(MAX_COMPILED_BYTES).build();
    built.map_err(|error| {
        let text = error.to_string();
        let reason = text.lines().last().unwrap_or_default().trim_start_matches("error: ");
        format!("invalid regular expression: {reason}")
    })
}

/// Converts a time to milliseconds since the Unix epoch.
#[must_use]
pub fn unix_millis(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// The patterns of a check.
#[derive(Debug, Default)]
pub struct Matcher {
    /// Lines that are a problem.
    pub alert: Option<Regex>,
    /// Lines to which no other pattern applies.
    pub ignore: Option<Regex>,
    /// Lines that end the problem. It takes precedence over `alert`.
    pub recover: Option<Regex>,
    /// Lines that must appear.
    pub expect: Option<Regex>,
    /// The number of lines to retain after a matching one.
    pub following_lines: usize,
}

#[derive(Default, PartialEq)]
struct Hits {
    alert: bool,
    recover: bool,
    expect: bool,
}

impl Matcher {
    fn hits(&self, line: &str) -> Hits {
        let line = &*without_colours(line);
        let is_match = |regex: &Option<Regex>| regex.as_ref().is_some_and(|one| one.is_match(line));
        let hits = Hits {
            alert: is_match(&self.alert),
            recover: is_match(&self.recover),
            expect: is_match(&self.expect),
        };
        if hits != Hits::default() && is_match(&self.ignore) { Hits::default() } else { hits }
    }
}

/// The work that a run may still do.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    /// The bytes to read.
    pub bytes: u64,
    /// The time at which to stop.
    pub until: Instant,
}

impl Budget {
    /// Counts bytes that were read, and returns true if the run may continue.
    pub fn spend(&mut self, bytes: usize) -> bool {
        self.bytes = self.bytes.saturating_sub(bytes as u64);
        self.bytes > 0 && Instant::now() < self.until
    }
}

/// The place and time of a line.
#[derive(Debug, Clone, Copy)]
pub struct Origin<'a> {
    /// The file, unit or device.
    pub source: &'a str,
    /// The machine that wrote the line; empty if the whole log is that of one machine.
    pub sender: &'a str,
    /// The time by which the line was written.
    pub at: u64,
}

/// A matching line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// The file, unit or device.
    pub source: String,
    /// The time by which the line was written.
    pub at: u64,
    /// The text.
    pub line: String,
    /// The next lines of the same source, such as a stack trace.
    pub following: Vec<String>,
}

/// Input that was not matched, and never will be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The explanation for users.
    pub reason: String,
    /// False if no whole line is known to be lost, as when a file is emptied on purpose.
    pub is_loss: bool,
}

/// The matching lines and recovery lines of one sender in one run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// The lines that are a problem.
    pub matches: u64,
    /// The value of `matches` at the last recovery line.
    pub recovered_after: Option<u64>,
}

/// The findings of one run.
#[derive(Debug)]
pub struct Scan<'a> {
    matcher: &'a Matcher,
    /// The lines that were read.
    pub lines: u64,
    /// The lines that are a problem.
    pub matches: u64,
    /// The tally of each [`Origin::sender`] that has a matching line or a recovery line.
    pub senders: BTreeMap<String, Tally>,
    /// The time of the last expected line.
    pub expected_at: Option<u64>,
    /// The last matching lines, oldest first, not yet redacted.
    pub samples: VecDeque<Sample>,
    /// The bytes that are left for the next run.
    pub lag_bytes: u64,
    /// True if the budget ended before the input did.
    pub is_behind: bool,
    /// The bytes that are known to be skipped.
    pub skipped_bytes: u64,
    /// The messages that a listener has dropped.
    pub dropped_messages: u64,
    /// The last gap, preferring one that is a loss.
    pub gap: Option<Gap>,
    /// The first reason that some input cannot be read at present.
    pub problem: Option<String>,
}

impl<'a> Scan<'a> {
    /// Starts a run.
    #[must_use]
    pub fn new(matcher: &'a Matcher) -> Self {
        Self {
            matcher,
            lines: 0,
            matches: 0,
            senders: BTreeMap::new(),
            expected_at: None,
            samples: VecDeque::new(),
            lag_bytes: 0,
            is_behind: false,
            skipped_bytes: 0,
            dropped_messages: 0,
            gap: None,
            problem: None,
        }
    }

    /// Matches one line or message.
    pub fn line(&mut self, line: &str, origin: Origin<'_>) {
        self.lines += 1;
        let hits = self.matcher.hits(line);
        if hits.expect {
            self.expected_at = self.expected_at.max(Some(origin.at));
        }
        if hits.recover {
            let tally = self.tally(origin.sender);
            tally.recovered_after = Some(tally.matches);
        } else if hits.alert {
            let count = repetitions(line).map_or(1, u64::from);
            self.matches += count;
            self.tally(origin.sender).matches += count;
            if self.samples.len() == MAX_SAMPLES {
                self.samples.pop_front();
            }
            self.samples.push_back(Sample {
                source: origin.source.to_owned(),
                at: origin.at,
                line: line.to_owned(),
                following: Vec::new(),
            });
        } else if let Some(last) = self.samples.back_mut()
            && last.following.len() < self.matcher.following_lines
            && last.source == origin.source
        {
            last.following.push(line.to_owned());
        }
    }

    fn tally(&mut self, sender: &str) -> &mut Tally {
        let fits = self.senders.len() < MAX_SENDERS || self.senders.contains_key(sender);
        let name = if fits { sender } else { "" };
        self.senders.entry(name.to_owned()).or_default()
    }

    /// Matches consecutive lines of a file. A byte order mark would defeat `^`.
    pub(crate) fn block(&mut self, block: &[u8], origin: Origin<'_>) {
        for line in decode(block).trim_start_matches('\u{feff}').lines() {
            self.line(line, origin);
        }
    }

    /// Returns true if the line would have an effect beyond being counted as read.
    pub(crate) fn is_relevant(&self, line: &[u8]) -> bool {
        self.matcher.hits(&decode(line)) != Hits::default()
    }

    /// Reports input that will never be matched.
    pub fn skipped(&mut self, bytes: u64, gap: Gap) {
        self.skipped_bytes = self.skipped_bytes.saturating_add(bytes);
        if gap.is_loss || self.gap.as_ref().is_none_or(|earlier| !earlier.is_loss) {
            self.gap = Some(gap);
        }
    }

    /// Reports input that cannot be read at present.
    pub fn unreadable(&mut self, reason: String) {
        self.problem.get_or_insert(reason);
    }
}

/// Returns the number of messages that a line of rsyslog's `RepeatedMsgReduction` stands for.
fn repetitions(line: &str) -> Option<u32> {
    let (_, rest) = line.strip_suffix(']')?.split_once("message repeated ")?;
    rest.split_once(" times: [")?.0.parse().ok().filter(|count| *count > 0)
}

/// Replaces invalid UTF-8, which `.` would not match. Strict validation is tried first, because it is much faster.
fn decode(bytes: &[u8]) -> Cow<'_, str> {
    str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}
