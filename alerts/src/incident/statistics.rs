//! Response times and pages of the incidents that started in one period.

use std::{
    cmp::{Ordering, Reverse},
    collections::BTreeMap,
    ops::Range,
};

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use model::{Millis, WallTime};

use super::{AlertSource, Incident};

/// The offset of every time zone is a multiple of this many milliseconds.
const QUARTER_HOUR: i64 = 15 * 60 * 1_000;
const DAY: i64 = 96 * QUARTER_HOUR;
/// Beyond this many entries, a page is counted at the same time of an earlier day. That adds at most 96 entries.
const MAX_EXACT_PAGES: usize = 100;
/// Local hours that are not night.
const DAYTIME: Range<i8> = 7..22;
/// Number of causes listed per team.
const MAX_NOISIEST: usize = 5;
/// Number of faults and rules listed per team.
const MAX_NOISIEST_SOURCES: usize = 10;

/// Collects the statistics of one period.
#[derive(Debug)]
pub struct Statistics {
    period: Range<WallTime>,
    zone: TimeZone,
    by: String,
    teams: BTreeMap<Option<String>, Tally>,
    /// False if incidents of the period may have been deleted.
    pub is_complete: bool,
}

#[derive(Debug, Default)]
struct Tally {
    until_acknowledged: Vec<Millis>,
    until_resolved: Vec<Millis>,
    pages_at_night: u64,
    causes: BTreeMap<String, CauseStatistics>,
    sources: BTreeMap<AlertSource, SourceStatistics>,
}

/// The statistics of the incidents that share a label value.
#[derive(Debug, PartialEq, Eq)]
pub struct TeamStatistics {
    /// The value; `None` for incidents without the label, or with several values.
    pub team: Option<String>,
    /// Number of incidents.
    pub incidents: u64,
    /// Number of incidents that were acknowledged.
    pub acknowledged: u64,
    /// Median time from the start to the first acknowledgement.
    pub time_to_acknowledge: Option<Millis>,
    /// Median duration of the incidents that have ended.
    pub time_to_resolve: Option<Millis>,
    /// Number of delivered firing notifications.
    pub pages: u64,
    /// Number of those from 22:00 to 07:00.
    pub pages_at_night: u64,
    /// The causes with the most pages.
    pub noisiest: Vec<CauseStatistics>,
    /// The faults and rules with the most pages.
    pub noisiest_sources: Vec<SourceStatistics>,
}

/// The incidents and pages of one fault or rule.
#[derive(Debug, PartialEq, Eq)]
pub struct SourceStatistics {
    /// The fault or rule.
    pub source: AlertSource,
    /// Number of incidents in which it took part.
    pub incidents: u64,
    /// Number of delivered firing notifications that were about it.
    pub pages: u64,
}

/// The incidents and pages of one cause.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CauseStatistics {
    /// See [`Incident::cause`].
    pub cause: String,
    /// Number of incidents.
    pub incidents: u64,
    /// Number of delivered firing notifications.
    pub pages: u64,
}

impl Incident {
    /// Counts a firing notification that has reached a receiver.
    pub(crate) fn record_page(&mut self, at: WallTime) {
        let quarter = WallTime(at.0 - at.0.rem_euclid(QUARTER_HOUR));
        let is_full = self.pages.len() >= MAX_EXACT_PAGES;
        let same =
            self.pages.iter_mut().rev().find(|(start, _)| {
                *start == quarter || is_full && (quarter.0 - start.0) % DAY == 0
            });
        match same {
            Some((_, count)) => *count += 1,
            None => self.pages.push((quarter, 1)),
        }
    }

    /// Returns `pages`. For an incident of version 0.3.0, returns those that its timeline still has.
    pub(super) fn known_pages(&self) -> Vec<(WallTime, u64)> {
        if !self.pages.is_empty() {
            return self.pages.clone();
        }
        let sent = self.timeline.iter().filter(|entry| crate::legacy_text::is_page(&entry.text));
        sent.map(|entry| (entry.at, entry.times)).collect()
    }
}

impl Statistics {
    /// Starts the statistics of a period, per value of the label `by`. `zone` is that of the nights.
    #[must_use]
    pub fn new(period: Range<WallTime>, zone: TimeZone, by: String) -> Self {
        Self { period, zone, by, teams: BTreeMap::new(), is_complete: true }
    }

    /// Returns whether a time is before, in or after the period.
    #[must_use]
    pub fn compare(&self, at: WallTime) -> Ordering {
        if self.period.contains(&at) {
            Ordering::Equal
        } else if at < self.period.start {
            Ordering::Less
        } else {
            Ordering::Greater
        }
    }

    /// Counts an incident with all its pages, if it started in the period.
    pub fn add(&mut self, incident: &Incident) {
        if self.compare(incident.started).is_ne() {
            return;
        }
        let team = incident.label(&self.by).filter(|team| !team.is_empty());
        let tally = self.teams.entry(team.map(str::to_owned)).or_default();
        tally.until_acknowledged.extend(incident.taken_at.map(|at| at.since(incident.started)));
        tally.until_resolved.extend(incident.ended.map(|end| end.wall.since(incident.started)));
        let cause = tally.causes.entry(incident.cause.clone()).or_default();
        cause.cause.clone_from(&incident.cause);
        cause.incidents += 1;
        for (at, count) in incident.known_pages() {
            cause.pages += count;
            if !DAYTIME.contains(&local(&self.zone, at).hour()) {
                tally.pages_at_night += count;
            }
        }
        if incident.is_manual() {
            return;
        }
        for (source, pages) in incident.known_sources().iter() {
            let empty = || SourceStatistics { source: source.clone(), incidents: 0, pages: 0 };
            let total = tally.sources.entry(source.clone()).or_insert_with(empty);
            total.incidents += 1;
            total.pages += pages;
        }
    }

    /// Returns the result, ordered by team.
    #[must_use]
    pub fn into_teams(self) -> Vec<TeamStatistics> {
        let summarize = |(team, tally): (Option<String>, Tally)| {
            let mut causes: Vec<_> = tally.causes.into_values().collect();
            causes.sort_by_key(|one| Reverse((one.pages, one.incidents)));
            let mut sources: Vec<_> = tally.sources.into_values().collect();
            sources.sort_by_key(|one| Reverse((one.pages, one.incidents)));
            sources.truncate(MAX_NOISIEST_SOURCES);
            TeamStatistics {
                team,
                incidents: causes.iter().map(|one| one.incidents).sum(),
                acknowledged: tally.until_acknowledged.len() as u64,
                time_to_acknowledge: median(tally.until_acknowledged),
                time_to_resolve: median(tally.until_resolved),
                pages: causes.iter().map(|one| one.pages).sum(),
                pages_at_night: tally.pages_at_night,
                noisiest: causes.into_iter().take(MAX_NOISIEST).collect(),
                noisiest_sources: sources,
            }
        };
        self.teams.into_iter().map(summarize).collect()
    }
}

fn local(zone: &TimeZone, at: WallTime) -> DateTime {
    zone.to_datetime(Timestamp::from_millisecond(at.0).unwrap_or_default())
}

fn median(mut all: Vec<Millis>) -> Option<Millis> {
    all.sort_unstable();
    let lower = all.get(all.len().checked_sub(1)? / 2)?;
    let upper = all.get(all.len() / 2)?;
    Some(Millis(lower.0.midpoint(upper.0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(text: &str) -> WallTime {
        WallTime::parse_rfc3339(text).unwrap()
    }

    #[test]
    fn only_the_period_counts_and_nights_follow_the_time_zone() {
        // Kolkata is 5:30 ahead of UTC.
        let zone = TimeZone::get("Asia/Kolkata").unwrap();
        let period = time("2027-01-31T18:30:00Z")..time("2027-02-03T00:00:00Z");
        let mut statistics = Statistics::new(period, zone, "team".to_owned());
        for (started, seconds) in [
            ("2027-01-31T18:29:00Z", 1),
            ("2027-01-31T18:30:00Z", 10),
            ("2027-02-02T01:29:00Z", 20),
            ("2027-02-02T01:30:00Z", 40),
            ("2027-02-02T16:30:00Z", 900),
            ("2027-02-03T00:00:00Z", 1),
        ] {
            let started = time(started);
            let taken_at = Some(started.plus(Millis::from_secs(seconds)));
            let mut incident = Incident { started, taken_at, ..Incident::default() };
            incident.record_page(started);
            statistics.add(&incident);
        }
        let team = statistics.into_teams().remove(0);
        assert_eq!((team.incidents, team.pages, team.pages_at_night), (4, 4, 3));
        assert_eq!(team.time_to_acknowledge, Some(Millis::from_secs(30)));
        assert_eq!(team.time_to_resolve, None);
    }

    #[test]
    fn a_rule_adds_up_its_pages_over_all_resources() {
        let rule = AlertSource::Rule { group: "shop".to_owned(), name: "Slow".to_owned() };
        let other = AlertSource::Alert("Backup".to_owned());
        let mut statistics =
            Statistics::new(WallTime(0)..WallTime(DAY), TimeZone::UTC, "team".to_owned());
        for (cause, source, pages) in [("db:a", &rule, 2), ("db:b", &rule, 2), ("db:a", &other, 3)]
        {
            let sources = vec![(source.clone(), pages)];
            statistics.add(&Incident { cause: cause.to_owned(), sources, ..Incident::default() });
        }
        assert_eq!(
            statistics.into_teams().remove(0).noisiest_sources,
            [
                SourceStatistics { source: rule, incidents: 2, pages: 4 },
                SourceStatistics { source: other, incidents: 1, pages: 3 },
            ]
        );
    }

    #[test]
    fn the_pages_of_a_long_incident_are_all_counted_in_bounded_space() {
        let mut incident = Incident::default();
        (0..2_000).for_each(|quarter| incident.record_page(WallTime(quarter * QUARTER_HOUR)));
        assert_eq!(incident.pages.len(), MAX_EXACT_PAGES);
        assert_eq!(incident.pages.iter().map(|(_, count)| count).sum::<u64>(), 2_000);
    }
}
