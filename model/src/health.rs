//! Decides health. One total, pure state machine, called when a log entry is applied.
//!
//! Invariant: the same state, policy, time and input give the same result on every replica.

mod flapping;
mod limits;
mod pending;
mod seen;
mod streak;

use std::{collections::BTreeMap, fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{
    Metrics, Millis, Outcome, Policy, ShardTime, grow,
    outcome::{Severity, clean},
    sighting::Sighting,
    threshold::ThresholdState,
};
use flapping::Flaps;
pub use pending::Pending;
use seen::Seen;
use streak::{Streak, Verdict};

/// The rules that a version knows. A group goes by them once all of its nodes do (SEMANTICS 3); what was decided
/// before is decided again as it was. The third decide as the second, and store checks of any kind; the fourth take in
/// what sources see, the fifth samples, and the sixth keep alerts and uptime. For the seventh see [`PUSH_RULES`].
pub const RULES: u32 = 7;
/// First rules under which a push check's `ttl` may exceed 7 days, keeps running across leader changes, and leaves
/// the last report in the reason when it expires.
pub const PUSH_RULES: u32 = 7;
/// Start of the reason of a push check whose `ttl` has expired.
pub const OVERDUE_PREFIX: &str = "no report for ";

/// The five states that everybody sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum HealthStatus {
    /// All is well.
    Healthy,
    /// Worth a look in working hours.
    Warning,
    /// Down, or about to be.
    Critical,
    /// Nothing can be said: not yet checked, silent, or the monitor's own fault.
    Unknown,
    /// Somebody works on it; nobody is paged.
    Maintenance,
}

impl HealthStatus {
    /// All of them.
    pub const ALL: [Self; 5] =
        [Self::Healthy, Self::Warning, Self::Critical, Self::Unknown, Self::Maintenance];

    /// The name in documents.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Healthy => "HEALTHY",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
            Self::Unknown => "UNKNOWN",
            Self::Maintenance => "MAINTENANCE",
        }
    }
}

impl fmt::Display for HealthStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// A text that names no health status.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected HEALTHY, WARNING, CRITICAL, UNKNOWN or MAINTENANCE")]
pub struct UnknownStatus;

impl FromStr for HealthStatus {
    type Err = UnknownStatus;

    /// Reads the name in any case; the contract's older `unhealthy` is CRITICAL.
    fn from_str(text: &str) -> Result<Self, UnknownStatus> {
        if text.eq_ignore_ascii_case("unhealthy") {
            return Ok(Self::Critical);
        }
        Self::ALL.into_iter().find(|s| s.as_str().eq_ignore_ascii_case(text)).ok_or(UnknownStatus)
    }
}

/// What happened to a resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Input {
    /// A check ended.
    Observed(Outcome, Metrics),
    /// Nothing was heard for longer than the policy allows.
    Silent(String),
    /// The monitor gave up on probing it, for its own reasons.
    Parked(String),
    /// A maintenance window of this name began, or took over from another.
    MaintenanceBegan(String),
    /// No maintenance window holds any more.
    MaintenanceEnded,
    /// The rules or the check were declared anew.
    Redeclared,
    /// A scheduled check ended; two of them lie so far apart.
    Checked(Outcome, Metrics, Millis),
    /// No maintenance window holds any more, and a fresh check is to judge.
    MaintenanceOver,
    /// It was in such trouble that nobody could write that down at the time; the next check judges it again.
    Troubled(String),
    /// The source that feeds it sees it so.
    Seen(Sighting),
    /// The source that feeds it sees it as before.
    Still,
    /// What it followed from has recovered, and it has not.
    Alone,
}

/// A change of the shown health, or of what is wrong where the status stays.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// What it was.
    pub from: HealthStatus,
    /// What it is.
    pub to: HealthStatus,
}

/// Where the decision about one resource stands. Replicated: pending periods, streaks and
/// flap counters survive every failover.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self", deny_unknown_fields)]
pub struct Health {
    /// The condition beneath maintenance windows; `Maintenance` only where a source sees that somebody works on it.
    beneath: HealthStatus,
    reason: String,
    streak: Streak,
    thresholds: BTreeMap<String, ThresholdState>,
    flaps: Flaps,
    maintenance: Option<String>,
    /// The rules that it is judged by.
    #[serde(default)]
    rules: u32,
    /// When the check began whose result counted last.
    #[serde(default)]
    counted: Option<ShardTime>,
    /// Nothing can be said of it, and that was told.
    #[serde(default)]
    mute: bool,
    /// Its maintenance is over, and the next check is to judge it.
    #[serde(default)]
    awaits_check: bool,
    /// What its source sees, where it has one.
    #[serde(default)]
    seen: Option<Box<Seen>>,
}

grow::marked!(Health, "Health");

/// What was stored behind `beneath` before there were blocks. What it consists of keeps its form; what is new stands
/// in [`Health`].
#[derive(Deserialize)]
pub(crate) struct FormerHealth {
    reason: String,
    streak: Streak,
    thresholds: BTreeMap<String, ThresholdState>,
    flaps: Flaps,
    maintenance: Option<String>,
}

impl FormerHealth {
    pub(crate) fn beneath(self, beneath: HealthStatus) -> Health {
        let Self { reason, streak, thresholds, flaps, maintenance } = self;
        Health { beneath, reason, streak, thresholds, flaps, maintenance, ..Health::default() }
    }
}

impl Default for Health {
    fn default() -> Self {
        Self {
            beneath: HealthStatus::Unknown,
            reason: "not checked yet".to_owned(),
            streak: Streak::default(),
            thresholds: BTreeMap::new(),
            flaps: Flaps::default(),
            maintenance: None,
            rules: 1,
            counted: None,
            mute: false,
            awaits_check: false,
            seen: None,
        }
    }
}

/// What is wrong, less how it is worded.
#[derive(PartialEq, Eq)]
struct Wrong {
    mute: bool,
    check: Option<Severity>,
    limits: Vec<(String, Severity)>,
    seen: Vec<(Box<str>, HealthStatus)>,
}

impl Health {
    /// Of a new resource, judged by these rules.
    #[must_use]
    pub fn by(rules: u32) -> Self {
        Self { rules, ..Self::default() }
    }

    /// Has it judged by these rules from now on.
    pub fn judge_by(&mut self, rules: u32) {
        self.rules = rules;
    }

    /// Whether silence is still to be told: of what is known, and since the second rules of what was never heard.
    #[must_use]
    pub fn can_fall_silent(&self) -> bool {
        self.beneath != HealthStatus::Unknown || self.rules >= 2 && !self.mute
    }

    /// Whether no check has come to a result yet.
    #[must_use]
    pub fn is_unchecked(&self) -> bool {
        self.beneath == HealthStatus::Unknown && !self.mute && self.streak == Streak::default()
    }

    /// Returns true if the `ttl` of a push check has expired without a report, also during a maintenance window.
    #[must_use]
    pub fn is_overdue(&self) -> bool {
        self.mute && self.beneath == HealthStatus::Unknown && self.reason.contains(OVERDUE_PREFIX)
    }

    /// Outcome and message of the last result, followed by the current reason if that adds something, such as an
    /// exceeded threshold. `None` if there has been no result since the last silence.
    #[must_use]
    pub fn last_result(&self) -> Option<String> {
        let (outcome, message) = (self.streak.last_outcome()?, self.streak.reason());
        let detail = match self.reason.as_str() {
            reason if reason.contains(message) => reason.to_owned(),
            "" => message.to_owned(),
            reason => format!("{message}; {reason}"),
        };
        Some(if detail.is_empty() { outcome.to_owned() } else { format!("{outcome}: {detail}") })
    }

    /// As it is shown while the monitor itself is in such trouble that it can decide nothing.
    #[must_use]
    pub fn overlaid(&self, reason: &str) -> Self {
        Self {
            beneath: HealthStatus::Critical,
            reason: clean(reason),
            maintenance: None,
            ..self.clone()
        }
    }

    /// Says why there is no result yet, where there is none.
    pub fn hinder(&mut self, why: &str) {
        if self.rules >= 2 && self.is_unchecked() {
            self.reason = format!("not checked yet: {why}");
        }
    }

    /// The health that everybody sees.
    #[must_use]
    pub fn status(&self) -> HealthStatus {
        if self.maintenance.is_some() { HealthStatus::Maintenance } else { self.beneath }
    }

    /// The condition beneath a maintenance window.
    #[must_use]
    pub fn beneath(&self) -> HealthStatus {
        self.beneath
    }

    /// Why it is as it is; empty where there is nothing to say.
    #[must_use]
    pub fn reason(&self) -> String {
        match &self.maintenance {
            Some(name) if self.awaits_check => {
                format!("maintenance {name} is over, the next check decides")
            }
            Some(name) => format!("maintenance {name}"),
            None => self.reason.clone(),
        }
    }

    /// Whether changes come so often that the worst of them is held.
    #[must_use]
    pub fn is_flapping(&self) -> bool {
        self.flaps.is_holding()
    }

    /// The name of the maintenance window in force.
    #[must_use]
    pub fn maintenance(&self) -> Option<&str> {
        self.maintenance.as_deref().filter(|_| !self.awaits_check)
    }

    /// Takes in one input and says what there is to tell.
    pub fn observe(&mut self, policy: &Policy, now: ShardTime, input: &Input) -> Option<Change> {
        let (from, wrong) = (self.status(), self.wrong());
        match input {
            Input::Observed(outcome, metrics) => self.observed(policy, now, outcome, metrics, true),
            Input::Checked(outcome, metrics, interval) => {
                let counts = self.is_spaced(now, metrics, *interval);
                self.observed(policy, now, outcome, metrics, counts);
            }
            Input::Silent(reason) | Input::Parked(reason) => self.silent(reason),
            Input::MaintenanceBegan(name) => self.maintain(Some(name.clone())),
            Input::MaintenanceEnded => self.maintain(None),
            Input::MaintenanceOver => self.await_check(),
            Input::Troubled(reason) => {
                (self.beneath, self.reason) = (HealthStatus::Critical, clean(reason));
            }
            Input::Redeclared => self.redeclared(policy),
            Input::Seen(sighting) => self.sighted(policy, now, sighting),
            Input::Still => self.still(policy, now),
            Input::Alone => {
                // Not every reader may know the other's name.
                let still = format!("did not recover with what it depends on: {}", self.reason);
                self.reason = clean(&still);
            }
        }
        let to = self.status();
        // A limit that is no longer declared is no problem that anybody has to look at.
        let declared = matches!(input, Input::Redeclared);
        let news = from != to
            || matches!(input, Input::Alone)
            || !declared && self.tells_more() && wrong != self.wrong();
        news.then_some(Change { from, to })
    }

    /// Whether a change of what is wrong is told where the status stays.
    fn tells_more(&self) -> bool {
        self.rules >= 2 && self.maintenance.is_none() && !self.flaps.is_holding()
    }

    fn wrong(&self) -> Wrong {
        let check = match self.streak.verdict() {
            Verdict::Failing(severity) => Some(severity),
            Verdict::Unknown | Verdict::Passing => None,
        };
        let limits =
            self.thresholds.iter().filter_map(|(name, state)| Some((name.clone(), state.level?)));
        let seen = self.seen.as_ref().map(|seen| seen.wrong()).unwrap_or_default();
        Wrong { mute: self.mute, check, limits: limits.collect(), seen }
    }

    /// Whether a check began about an interval after the last one that counted. After a restart, a takeover or a
    /// new interval two may lie much closer, and would turn a moment into an outage.
    fn is_spaced(&mut self, now: ShardTime, metrics: &Metrics, interval: Millis) -> bool {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "it is clamped"
        )]
        let took = metrics.get("duration_ms").unwrap_or_default().clamp(0.0, 86_400_000.0) as u64;
        let began = ShardTime(now.0.saturating_sub(took));
        let spaced = self.counted.is_none_or(|last| began.since(last).0 >= interval.0 / 2);
        if spaced {
            self.counted = Some(began);
        }
        spaced
    }

    fn observed(
        &mut self,
        policy: &Policy,
        now: ShardTime,
        outcome: &Outcome,
        metrics: &Metrics,
        counts: bool,
    ) {
        self.streak.record(policy, outcome, counts);
        self.mute &= self.streak.verdict() == Verdict::Unknown;
        let gone = self.measure(policy, now, metrics);
        if self.awaits_check && self.streak.verdict() != Verdict::Unknown {
            self.maintain(None);
        }
        let raw = self.raw_condition();
        self.beneath = self.flaps.settle(policy.flapping, now, raw);
        self.reason = self.explain(policy, metrics, raw, gone);
    }

    fn maintain(&mut self, window: Option<String>) {
        (self.maintenance, self.awaits_check) = (window, false);
    }

    /// What was seen while somebody worked on it says nothing of how it is now.
    fn await_check(&mut self) {
        if self.maintenance.is_none() || self.beneath == HealthStatus::Unknown {
            return self.maintain(None);
        }
        (self.streak, self.counted, self.awaits_check) = (Streak::default(), None, true);
    }

    fn silent(&mut self, reason: &str) {
        let reason = self.last_seen(reason);
        self.streak = Streak::default();
        for state in self.thresholds.values_mut() {
            state.fall_silent();
        }
        self.flaps.fall_silent();
        if self.awaits_check {
            self.maintain(None);
        }
        // Told once: how long the silence lasts is no news.
        self.mute = self.rules >= 2;
        self.counted = None;
        self.beneath = HealthStatus::Unknown;
        self.reason = clean(&reason);
    }

    fn redeclared(&mut self, policy: &Policy) {
        self.thresholds.retain(|name, _| policy.limit_of(name).is_some());
        if policy.flapping.is_none() {
            self.flaps = Flaps::default();
        }
    }

    /// The worst of the check and the thresholds, before flapping has its say.
    fn raw_condition(&self) -> HealthStatus {
        let worst_threshold = self.thresholds.values().filter_map(|state| state.level).max();
        match self.streak.verdict() {
            Verdict::Unknown => HealthStatus::Unknown,
            Verdict::Passing => severity_status(worst_threshold),
            Verdict::Failing(severity) => severity_status(worst_threshold.max(Some(severity))),
        }
    }
}

fn severity_status(severity: Option<Severity>) -> HealthStatus {
    match severity {
        None => HealthStatus::Healthy,
        Some(Severity::Warning) => HealthStatus::Warning,
        Some(Severity::Critical) => HealthStatus::Critical,
    }
}

#[cfg(test)]
pub(crate) mod tests;
