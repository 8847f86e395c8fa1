//! Response times and pages of the incidents that started in one month.

use std::{
    cmp::{Ordering, Reverse},
    collections::BTreeMap,
};

use jiff::{
    Timestamp,
    civil::{Date, DateTime},
    tz::TimeZone,
};
use model::{Millis, WallTime};

use super::Incident;

/// The offset of every time zone is a multiple of this many milliseconds.
const QUARTER_HOUR: i64 = 15 * 60 * 1_000;
const DAY: i64 = 96 * QUARTER_HOUR;
/// Beyond this many entries, a page is counted at the same time of an earlier day. That adds at most 96 entries.
const MAX_EXACT_PAGES: usize = 100;
/// Local hours that are not night.
const DAYTIME: std::ops::Range<i8> = 7..22;
/// Number of causes listed per team.
const MAX_NOISIEST: usize = 5;

/// Collects the statistics of one month.
#[derive(Debug)]
pub struct Statistics {
    month: Date,
    zone: TimeZone,
    by: String,
    teams: BTreeMap<Option<String>, Tally>,
    /// False if incidents of the month may have been deleted.
    pub is_complete: bool,
}

#[derive(Debug, Default)]
struct Tally {
    until_acknowledged: Vec<Millis>,
    until_resolved: Vec<Millis>,
    pages_at_night: u64,
    causes: BTreeMap<String, CauseStatistics>,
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
    fn known_pages(&self) -> Vec<(WallTime, u64)> {
        if !self.pages.is_empty() {
            return self.pages.clone();
        }
        let sent = self.timeline.iter().filter(|entry| crate::legacy_text::is_page(&entry.text));
        sent.map(|entry| (entry.at, entry.times)).collect()
    }
}

impl Statistics {
    /// Starts the statistics of the month that contains `day`, per value of the label `by`.
    #[must_use]
    pub fn new(day: Date, zone: TimeZone, by: String) -> Self {
        Self { month: day.first_of_month(), zone, by, teams: BTreeMap::new(), is_complete: true }
    }

    /// Returns whether a time is before, in or after the month.
    #[must_use]
    pub fn compare(&self, at: WallTime) -> Ordering {
        local(&self.zone, at).date().first_of_month().cmp(&self.month)
    }

    /// Counts an incident with all its pages, if it started in the month.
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
    }

    /// Returns the result, ordered by team.
    #[must_use]
    pub fn into_teams(self) -> Vec<TeamStatistics> {
        let summarize = |(team, tally): (Option<String>, Tally)| {
            let mut causes: Vec<_> = tally.causes.into_values().collect();
            causes.sort_by_key(|one| Reverse((one.pages, one.incidents)));
            TeamStatistics {
                team,
                incidents: causes.iter().map(|one| one.incidents).sum(),
                acknowledged: tally.until_acknowledged.len() as u64,
                time_to_acknowledge: median(tally.until_acknowledged),
                time_to_resolve: median(tally.until_resolved),
                pages: causes.iter().map(|one| one.pages).sum(),
                pages_at_night: tally.pages_at_night,
                noisiest: causes.into_iter().take(MAX_NOISIEST).collect(),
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
    fn months_and_nights_follow_the_time_zone() {
        // Kolkata is 5:30 ahead of UTC.
        let zone = TimeZone::get("Asia/Kolkata").unwrap();
        let mut statistics =
            Statistics::new(jiff::civil::date(2027, 2, 9), zone, "team".to_owned());
        for (started, seconds) in [
            ("2027-01-31T18:29:00Z", 1),
            ("2027-01-31T18:30:00Z", 10),
            ("2027-02-02T01:29:00Z", 20),
            ("2027-02-02T01:30:00Z", 40),
            ("2027-02-02T16:30:00Z", 900),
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
    fn the_pages_of_a_long_incident_are_all_counted_in_bounded_space() {
        let mut incident = Incident::default();
        (0..2_000).for_each(|quarter| incident.record_page(WallTime(quarter * QUARTER_HOUR)));
        assert_eq!(incident.pages.len(), MAX_EXACT_PAGES);
        assert_eq!(incident.pages.iter().map(|(_, count)| count).sum::<u64>(), 2_000);
    }
}
