//! Counts the findings, for series and for the daily summaries of the cluster and of each team.
//!
//! Invariant: a day retains each rule's counts from the moment with the most violations, and its largest lasting gap.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::Range,
};

use api_types::findings::{Counts, State};
use changes::{Teams, derive_id};
use model::{
    Labels, Millis, ResourceId, WallTime,
    selector::{Requirement, Selector},
};
use series::{DAY, NAME, label_name};
use store::{Change, Collection, Limits, Prefix};

use crate::{Findings, Item, rule};

const METRIC: &str = "bellwether_findings";
/// Counted apart even before a token or user selects by it.
const TEAM_LABEL: &str = "team";
/// A yearly audit and a month to finish it, as for changes and uptime.
const RETENTION_DAYS: i64 = 400;
/// A new resource or a restarted source is not assessed for a few minutes, which is no gap in a day.
pub(crate) const MIN_GAP: Millis = Millis::from_secs(900);
/// A summary has up to 1 KB, so all days of all teams take at most 100 MB.
pub(crate) const MAX_TEAMS: usize = 250;

/// The counts of each rule in the order of [`State::ALL`], by the day's number and a digest of the selector.
static DAYS: Collection<BTreeMap<String, [u64; 4]>> =
    Collection::postcard(Prefix::FindingDay, Limits::NONE);

type RuleCounts = BTreeMap<&'static str, Counts>;

/// The time since which a team, by its selector, has had results of a rule that are not assessed.
pub(crate) type Gaps = BTreeMap<(String, &'static str), WallTime>;

/// The summary of one day.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Day {
    /// Midnight in UTC.
    pub start: WallTime,
    /// The counts of the rules that had results.
    pub rules: BTreeMap<String, Counts>,
}

/// Findings that exactly the same teams see.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    /// The labels by which teams select.
    labels: Vec<(String, Box<str>)>,
    /// The source whose missing results they stand for.
    gap_of: Option<ResourceId>,
    /// The selector that decides instead of `labels`.
    importer: Option<String>,
}

#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) series: HashMap<series::Labels, u64>,
    pub(crate) changes: Vec<Change>,
    pub(crate) gaps: Gaps,
    pub(crate) teams: usize,
}

impl Findings {
    /// Returns the days of a period on which a scope had results. Blocks the thread.
    #[must_use]
    pub fn days(&self, period: Range<WallTime>, scope: &Selector) -> Vec<Day> {
        let today = self.shards.now().0 / DAY;
        let first = (period.start.0 / DAY).max(today - RETENTION_DAYS);
        let mut days = Vec::new();
        for day in (first..=today).take_while(|day| day * DAY < period.end.0) {
            let mut rules = self.stored_day(day, scope);
            if day == today {
                let mut current = RuleCounts::new();
                self.scan(scope, &mut |item| count(&mut current, &item));
                retain_worst(&mut rules, current);
            }
            if !rules.is_empty() {
                days.push(Day { start: WallTime(day * DAY), rules });
            }
        }
        days
    }

    pub(crate) fn summarize(&self, now: WallTime, known_gaps: &Gaps) -> Summary {
        let mut teams: Vec<Selector> = Teams::read(&self.shards).0.into_values().collect();
        let keys: BTreeSet<_> = teams.iter().flat_map(Selector::keys).chain([TEAM_LABEL]).collect();
        let mut groups = BTreeMap::<Group, RuleCounts>::new();
        self.scan_at(now, &mut |item| {
            let label = |&key: &&str| Some((key.to_owned(), item.labels.get(key)?.clone()));
            let is_shared = item.is_gap && item.resource_id.as_str().starts_with("source:");
            let group = Group {
                labels: keys.iter().filter_map(label).collect(),
                importer: item.importer.map(Selector::to_string),
                gap_of: is_shared.then(|| item.resource_id.clone()),
            };
            count(groups.entry(group).or_default(), &item);
        });
        let labels: Vec<Labels> =
            groups.keys().map(|group| group.labels.iter().cloned().collect()).collect();
        for name in labels.iter().filter_map(|labels| labels.get(TEAM_LABEL)) {
            let team: Selector =
                Requirement::In(TEAM_LABEL.to_owned(), [name.to_string()].into()).into();
            if teams.len() <= MAX_TEAMS && !teams.contains(&team) {
                teams.push(team);
            }
        }
        let mut changes = Vec::new();
        let mut gaps = Gaps::new();
        let has_gaps = groups.keys().any(|group| group.gap_of.is_some());
        for team in teams.iter().take(MAX_TEAMS) {
            let sources = if has_gaps { self.sources_within(team) } else { BTreeSet::new() };
            let visible = groups.iter().zip(&labels).filter(|((group, _), labels)| {
                let importer =
                    group.importer.as_ref().and_then(|text| text.parse::<Selector>().ok());
                importer.map_or_else(|| team.matches(labels), |own| own.implies(team))
                    || group.gap_of.as_ref().is_some_and(|id| sources.contains(id.as_str()))
            });
            let mut current = RuleCounts::new();
            for (&rule, &counts) in visible.flat_map(|((_, rules), _)| rules) {
                *current.entry(rule).or_default() += counts;
            }
            for (&rule, counts) in current.iter_mut().filter(|(_, counts)| counts.not_assessed > 0)
            {
                let key = (team.to_string(), rule);
                let since = known_gaps.get(&key).copied().unwrap_or(now);
                gaps.insert(key, since);
                if now.since(since) < MIN_GAP {
                    counts.not_assessed = 0;
                }
            }
            current.retain(|_, counts| *counts != Counts::default());
            changes.extend(self.update_day(now.0 / DAY, team, current));
        }
        Summary { series: to_series(&groups), changes, gaps, teams: teams.len() }
    }

    pub(crate) fn expired_days(&self, today: i64) -> Vec<Change> {
        DAYS.delete_before(&self.shards, &format!("{:07}", today - RETENTION_DAYS))
    }

    fn stored_day(&self, day: i64, team: &Selector) -> BTreeMap<String, Counts> {
        let stored = DAYS.get(&self.shards, &day_name(day, team)).unwrap_or_default();
        let decode = |(rule, [fail, not_assessed, excepted, pass]): (String, [u64; 4])| {
            (rule, Counts { pass, fail, excepted, not_assessed })
        };
        stored.into_iter().map(decode).collect()
    }

    fn update_day(&self, day: i64, team: &Selector, current: RuleCounts) -> Option<Change> {
        let before = self.stored_day(day, team);
        let mut after = before.clone();
        retain_worst(&mut after, current);
        if after == before {
            return None;
        }
        let encoded = after
            .into_iter()
            .map(|(rule, mut counts)| (rule, State::ALL.map(|state| *counts.of(state))));
        Some(DAYS.put(&day_name(day, team), &encoded.collect()))
    }
}

fn day_name(day: i64, team: &Selector) -> String {
    format!("{day:07}/{}", derive_id(&[&team.to_string()]))
}

fn count(counts: &mut RuleCounts, item: &Item<'_>) {
    *counts.entry(&item.rule.id).or_default().of(item.state) += 1;
}

fn retain_worst(day: &mut BTreeMap<String, Counts>, current: RuleCounts) {
    for (rule, counts) in current {
        let worst = day.entry(rule.to_owned()).or_default();
        let not_assessed = worst.not_assessed.max(counts.not_assessed);
        if (counts.fail, counts.excepted, counts.pass) > (worst.fail, worst.excepted, worst.pass) {
            *worst = counts;
        }
        worst.not_assessed = not_assessed;
    }
}

fn to_series(groups: &BTreeMap<Group, RuleCounts>) -> HashMap<series::Labels, u64> {
    let mut all = HashMap::new();
    for (group, rules) in groups {
        let mut labels = series::Labels::of([(NAME, METRIC)]);
        for (key, value) in &group.labels {
            labels = labels.with(&label_name(key), value);
        }
        for (rule, mut counts) in rules.iter().filter_map(|(id, counts)| Some((rule(id)?, *counts)))
        {
            let labels = labels.with("rule", &rule.id).with("severity", rule.severity.as_str());
            for state in State::ALL {
                *all.entry(labels.with("state", state.as_str())).or_default() += *counts.of(state);
            }
        }
    }
    all
}
