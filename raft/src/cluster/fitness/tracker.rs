//! Condenses samples of this node's CPU and links into its [`Strain`]. No clock, no I/O.
//!
//! Invariant: a single pause of the process is no trouble, however long it lasts.

use std::time::Duration;

use tokio::time::Instant;

use super::{Condition, Strain};
use crate::group::slowdown::Factor;

/// Two heartbeat intervals, so that sampling needs no wake-up of its own.
pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum time that one sample stands for.
const MAX_SAMPLE_SPAN: Duration = Duration::from_secs(2);
/// The slowdown in percent of a process that is stalled half of the time.
const STARVED_PERCENT: u32 = 400;
/// The slowdown in percent from which a node is not clearly better off than a starved one.
const BUSY_PERCENT: u32 = 200;
/// Duration of a CPU shortage that makes a node starved. Longer than a burst, such as a large `config apply`.
const STARVED_AFTER: Duration = Duration::from_secs(15);
/// Consecutive samples without contact that make an outage. An election takes fewer.
const OUTAGE_SAMPLES: u32 = 5;
/// Time without trouble after which a node leads shards again. Two outages within it are flapping.
pub(super) const QUIET_PERIOD: Duration = Duration::from_secs(300);
/// The same for `meta`, whose work may be what starved the node, and whose every move interrupts alerting.
pub(super) const META_QUIET_PERIOD: Duration = Duration::from_secs(3_600);

/// The state of this node at one moment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sample {
    /// The slowdown that its CPU shortage calls for.
    pub(super) cpu: Factor,
    /// True if it is in contact with a quorum.
    pub(super) has_contact: bool,
}

/// This node's recent trouble.
#[derive(Debug)]
pub(crate) struct Tracker {
    sampled: Instant,
    cpu: Timeline,
    links: Timeline,
    /// Rises while the node is short of CPU and falls otherwise, so that a brief respite does not reset it.
    shortage: Duration,
    /// Consecutive samples without contact; `None` until the first contact.
    silent: Option<u32>,
    /// The start of the latest outage.
    outage: Option<Instant>,
    /// The start of the outage before it, if there was no quiet period between them.
    previous_outage: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
struct Timeline {
    /// The last disturbance, or the start of the node.
    disturbed: Instant,
    trouble: Option<Trouble>,
}

#[derive(Debug, Clone, Copy)]
struct Trouble {
    began: Instant,
    last_seen: Instant,
}

impl Tracker {
    pub(crate) fn new(now: Instant) -> Self {
        let timeline = Timeline { disturbed: now, trouble: None };
        Self {
            sampled: now,
            cpu: timeline,
            links: timeline,
            shortage: Duration::ZERO,
            silent: None,
            outage: None,
            previous_outage: None,
        }
    }

    pub(super) fn record(&mut self, now: Instant, sample: Sample) {
        self.record_cpu(now, sample.cpu);
        if sample.has_contact {
            self.silent = Some(0);
        } else {
            self.record_silence(now);
        }
        self.sampled = now;
    }

    pub(crate) fn strain(&self, now: Instant) -> Strain {
        let had_trouble = [self.cpu, self.links]
            .iter()
            .any(|timeline| timeline.trouble_within(META_QUIET_PERIOD, now).is_some());
        // The first outage may be the start of flapping.
        let had_outage = self.outage.is_some() && now - self.links.disturbed < QUIET_PERIOD;
        Strain {
            cpu: self.cpu.condition(now),
            links: self.links.condition(now),
            declines_meta: had_trouble || had_outage,
        }
    }

    fn record_cpu(&mut self, now: Instant, cpu: Factor) {
        if cpu.percent() >= BUSY_PERCENT {
            self.cpu.disturbed = now;
        }
        let span = (now - self.sampled).min(MAX_SAMPLE_SPAN);
        if cpu.percent() < STARVED_PERCENT {
            self.shortage = self.shortage.saturating_sub(span);
            return;
        }
        self.shortage = (self.shortage + span).min(STARVED_AFTER);
        if self.shortage == STARVED_AFTER {
            let began = now.checked_sub(STARVED_AFTER).unwrap_or(now);
            self.cpu.trouble = Some(Trouble { began, last_seen: now });
        }
    }

    fn record_silence(&mut self, now: Instant) {
        let Some(before) = self.silent else {
            self.links.disturbed = now;
            return;
        };
        let silent = before.saturating_add(1);
        self.silent = Some(silent);
        if silent < OUTAGE_SAMPLES {
            return;
        }
        if silent == OUTAGE_SAMPLES {
            let is_repeated = now - self.links.disturbed < QUIET_PERIOD;
            self.previous_outage = self.outage.replace(now).filter(|_| is_repeated);
        }
        self.links.disturbed = now;
        if let Some(began) = self.previous_outage {
            self.links.trouble = Some(Trouble { began, last_seen: now });
        }
    }
}

impl Timeline {
    fn trouble_within(&self, period: Duration, now: Instant) -> Option<Trouble> {
        self.trouble.filter(|trouble| now - trouble.last_seen < period)
    }

    fn condition(&self, now: Instant) -> Condition {
        let trouble = self.trouble_within(QUIET_PERIOD, now);
        Condition {
            calm_for: now - self.disturbed,
            trouble_age: trouble.map(|trouble| now - trouble.began),
        }
    }
}
