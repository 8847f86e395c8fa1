//! Judges the replies of several servers.
//!
//! Invariant: the check is CRITICAL only if no server has the expected answer. A difference between servers is a
//! warning once it has outlasted the grace period.

use std::{cmp::Reverse, collections::BTreeMap};

use client::ProbeError;
use model::{Metrics, Millis, Miss, Outcome, WallTime, attempt::Cause};

use super::replies::{Answer, Reply};
use crate::machine::count;

/// The timer of differing answers. The others are named `SERIAL SERVER`, after a serial that a server has yet to reach.
const DISAGREEMENT: &str = "disagreement";
const MAX_TIMERS: usize = 128;
/// Maximum number of servers or values in one part of a reason.
const MAX_LISTED: usize = 3;

/// The start of each current difference.
pub(super) type Timers = BTreeMap<String, WallTime>;

/// The settings of a comparison.
pub(super) struct Rules {
    pub(super) grace: Millis,
    pub(super) compare_values: bool,
    pub(super) compare_serials: bool,
}

/// A difference between servers.
struct Difference {
    timer: String,
    text: String,
}

type Answers<'a> = [(&'a str, &'a Answer)];

impl Rules {
    /// Returns the outcome, and updates the timers and metrics.
    ///
    /// # Errors
    ///
    /// No server has the expected answer, or this machine could not query one of them.
    pub(super) fn judge(
        &self,
        replies: &[Reply],
        timers: &mut Timers,
        now: WallTime,
        metrics: &mut Metrics,
    ) -> Result<Outcome, ProbeError> {
        let (mut answers, mut failures, mut misses) = (Vec::new(), Vec::new(), Vec::new());
        for Reply { server, answer } in replies {
            match answer {
                Ok(answer) => answers.push((server.as_str(), answer)),
                Err(ProbeError::Failed { reason, .. }) => {
                    failures.push(format!("{server}: {reason}"));
                }
                Err(missed) => misses.push(missed),
            }
        }
        // Another node may reach a server that this one does not.
        let errors = replies.iter().filter_map(|reply| reply.answer.as_ref().err());
        let mut attempts = errors.filter(|error| error.is_failure()).map(ProbeError::attempt);
        let unreached = attempts.find(|attempt| attempt.cause != Cause::BadResponse);
        metrics.set("servers", count(answers.len() + failures.len()));
        metrics.set("servers_failed", count(failures.len()));
        // A monitor without IPv6 can still judge the other addresses.
        let miss = misses
            .iter()
            .find(|miss| !matches!(miss, ProbeError::Missed { reason: Miss::NoRoute, .. }));
        if answers.iter().all(|(_, answer)| answer.problem.is_some()) {
            let problem = answers.first().and_then(|(_, answer)| answer.problem.clone());
            let reasons: Vec<String> = problem.into_iter().chain(failures).collect();
            // A server that could not be queried may have the answer.
            let miss = miss
                .filter(|_| answers.is_empty())
                .or(misses.first().filter(|_| reasons.is_empty()));
            return Err(match (miss, unreached) {
                (Some(miss), _) => (*miss).clone(),
                (None, Some(attempt)) => ProbeError::of(attempt, reasons.join("; ")),
                (None, None) => ProbeError::failed(reasons.join("; ")),
            });
        }
        let mut differences = self.lagging(&answers, timers, metrics);
        differences.extend(self.disagreement(&answers, metrics));
        restart(timers, &differences, now, failures.is_empty() && miss.is_none());
        let (overdue, recent): (Vec<_>, Vec<_>) =
            differences.into_iter().partition(|one| now.since(timers[&one.timer]) >= self.grace);
        failures.extend(overdue.into_iter().map(|one| one.text));
        match miss {
            _ if !failures.is_empty() => {
                metrics.facts_mut().attempt = unreached;
                Ok(Outcome::warning(failures.join("; ")))
            }
            Some(miss) => Err((*miss).clone()),
            None => {
                Ok(Outcome::Passed { message: self.note(&recent, answers.len(), misses.len()) })
            }
        }
    }

    fn note(&self, recent: &[Difference], servers: usize, unroutable: usize) -> String {
        let texts: Vec<&str> = recent.iter().map(|one| one.text.as_str()).collect();
        match (texts.is_empty(), unroutable) {
            (false, _) => {
                format!("within the grace period of {}: {}", self.grace, texts.join("; "))
            }
            (true, 0) => format!("compared {servers} of {servers} addresses"),
            (true, _) => format!(
                "compared {servers} of {} addresses; the monitor has no route to the rest",
                servers + unroutable
            ),
        }
    }

    /// Finds the servers whose serial is behind. The timer of each runs until it reaches the serial that was the
    /// newest when it started, so a server that keeps up with a busy zone never lags.
    fn lagging(
        &self,
        answers: &Answers<'_>,
        timers: &mut Timers,
        metrics: &mut Metrics,
    ) -> Vec<Difference> {
        let serials = answers.iter().filter_map(|(server, answer)| Some((*server, answer.serial?)));
        let serials: Vec<_> = serials.filter(|_| self.compare_serials).collect();
        let later = |a, b| if is_before(a, b) { b } else { a };
        let Some(newest) = serials.iter().map(|(_, serial)| *serial).reduce(later) else {
            return Vec::new();
        };
        let lag = serials.iter().map(|(_, serial)| newest.wrapping_sub(*serial)).max();
        metrics.set("serial_lag", lag.map_or(0.0, f64::from));
        let mut differences = Vec::new();
        for (server, serial) in serials {
            let awaited =
                |timer: &str| timer.strip_suffix(server)?.strip_suffix(' ')?.parse::<u32>().ok();
            timers
                .retain(|timer, _| awaited(timer).is_none_or(|awaited| is_before(serial, awaited)));
            if serial != newest {
                let awaited = timers.keys().find_map(|timer| awaited(timer)).unwrap_or(newest);
                let text = format!("{server} has serial {serial}, behind {newest}");
                differences.push(Difference { timer: format!("{awaited} {server}"), text });
            }
        }
        differences
    }

    /// Groups the servers by their answer. The smallest group is named first, because reasons are truncated.
    fn disagreement(&self, answers: &Answers<'_>, metrics: &mut Metrics) -> Option<Difference> {
        let mut groups: BTreeMap<_, (&Answer, Vec<&str>)> = BTreeMap::new();
        for (server, answer) in answers {
            let key =
                (answer.problem.is_some(), answer.values.as_ref().filter(|_| self.compare_values));
            groups.entry(key).or_insert_with(|| (answer, Vec::new())).1.push(server);
        }
        metrics.set("distinct_answers", count(groups.len()));
        let mut groups: Vec<_> = groups.into_values().collect();
        groups.sort_by_key(|(answer, servers)| (Reverse(answer.problem.is_some()), servers.len()));
        let is_shared = |value: &&String| {
            groups
                .iter()
                .all(|(other, _)| other.values.as_ref().is_some_and(|all| all.contains(*value)))
        };
        let describe = |(answer, servers): &(&Answer, Vec<&str>)| {
            let values = match &answer.values {
                None => "NXDOMAIN".to_owned(),
                Some(values) if values.is_empty() => "no record".to_owned(),
                Some(values) if values.iter().all(|value| is_shared(&value)) => {
                    "fewer records".to_owned()
                }
                Some(values) => {
                    list(values.iter().filter(|value| !is_shared(value)).map(String::as_str))
                }
            };
            format!("{values} from {}", list(servers.iter().copied()))
        };
        let text = format!(
            "answers differ: {}",
            groups.iter().map(describe).collect::<Vec<_>>().join(", but ")
        );
        (groups.len() > 1).then(|| Difference { timer: DISAGREEMENT.to_owned(), text })
    }
}

/// Starts the timers of new differences. Others end only if all servers replied, since a silent one may still differ.
fn restart(timers: &mut Timers, differences: &[Difference], now: WallTime, is_complete: bool) {
    if is_complete || timers.len() + differences.len() > MAX_TIMERS {
        timers.retain(|timer, _| differences.iter().any(|one| one.timer == *timer));
    }
    for difference in differences {
        // A start in the future would suspend the timer after the clock was set back.
        let start = timers.entry(difference.timer.clone()).or_insert(now);
        *start = now.min(*start);
    }
}

/// Compares serial numbers, which wrap around (RFC 1982, section 3.2). A distance of exactly 2^31 counts both ways.
fn is_before(serial: u32, other: u32) -> bool {
    (1..=1 << 31).contains(&other.wrapping_sub(serial))
}

fn list<'a>(mut items: impl Iterator<Item = &'a str>) -> String {
    let first: Vec<String> = items.by_ref().take(MAX_LISTED).map(abbreviate).collect();
    match items.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// Retains both ends of a long value, since keys and policies in TXT records begin alike.
fn abbreviate(text: &str) -> String {
    const END: usize = 30;
    match text.char_indices().nth_back(END - 1) {
        Some((tail, _)) if text.chars().count() > 2 * END + 1 => {
            format!("{text:.END$}…{}", &text[tail..])
        }
        _ => text.to_owned(),
    }
}
