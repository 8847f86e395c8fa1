//! Fail points and seeded bugs, selected at run time by the chaos harness.
//!
//! Compiled only with the feature `chaos`; `bellwether version` then ends in `+chaos`. `FAILPOINTS` lists points and
//! their actions, such as `before-append=1%abort;bug-skip-fsync=1%return`. An action is `[P%][N+][M*]KIND[(VALUE)]`:
//! with probability P, after N passes, at most M times. Kinds: `return` (the point's own effect, with VALUE), `abort`
//! (like `kill -9`), `panic`, `sleep(MILLISECONDS)` (blocks the thread), `off`. `seed=NUMBER` makes probabilities
//! reproducible.
//!
//! | point | location or effect |
//! |---|---|
//! | `before-append` | before an entry is appended to the log |
//! | `before-sync` | a batch is written but not synced: `sleep` simulates a slow disk |
//! | `after-sync-before-ack` | a batch is durable but not acknowledged |
//! | `after-apply-before-reply` | an entry is applied but its caller has no reply |
//! | `sink-before-write` | before the file sink writes lines |
//! | `sink-after-write-before-ack` | lines are synced but not acknowledged to the publisher |
//! | `sink-fails` | `return`: the file sink's write fails with EIO |
//! | `pulsar-damages` | `return`: a message is sent corrupted; the broker rejects it and accepts later ones |
//! | `probe-panics` | at the start of a probe; use with `panic` |
//! | `probe-hangs` | `return`: a probe never ends, so the pool's deadline must cancel it |
//! | `actor-panics` | a resource actor is about to run a slot; use with `panic` |
//! | `mailbox-flood` | `return(N)`: the message of each due slot is repeated N times |
//! | `report-repeats` | `return`: a report is proposed twice, as after an unknown outcome |
//! | `snapshot-after` | `return(N)`: a group builds a snapshot after N entries and purges most of them |
//! | `corrupt-record` | `return`: a bit of a stored value is flipped when it is read |
//!
//! | bug, for `return` | effect | triggering fault | caught by |
//! |---|---|---|---|
//! | `bug-ack-before-fsync` | writes are acknowledged before the fsync | power cut; EIO from fsync; kill -9 with `before-sync=sleep(20)` | A |
//! | `bug-skip-fsync` | with `1%return`, one fsync in a hundred is skipped | kill -9, power cut; an acknowledged write without a preceding fdatasync | A |
//! | `bug-publish-before-commit` | events reach the sink before their entry is durable; replies are delayed by VALUE ms, such as `return(100)` | kill -9 with `before-sync=sleep(20)`, power cut on a slow disk | E: the file has events that the shard does not, and the sink is `broken` |
//! | `bug-cursor-ahead` | the cursor passes events that the sink has not acknowledged | `sink-fails`, EIO or a full disk at the event file; crash at `sink-before-write`; `pulsar-damages` | E: a gap; T |
//! | `bug-resume-after-last` | publishing resumes after the topic's last offset, ignoring gaps before it | `pulsar-damages`, and kills | T: an event is not in the topic |
//! | `bug-no-tail-read` | publishing resumes at the cursor without reading the topic | a broker that restarts empty | T: an event is not in the topic |
//! | `bug-restart-slots` | slots missed during a restart are not in the ledger | kill -9 for longer than an interval | coverage totals |
//! | `bug-slot-twice` | apply accepts a second result for a slot | `report-repeats` | coverage totals; one failure counts twice |
//! | `bug-lose-for-timer` | a restart resets a pending `for:` | a graceful stop while it is pending (after a kill, log replay restores it) | a transition is late by the time before the stop |
//! | `bug-bad-checksum` | checksums of records and RocksDB blocks are not verified | `corrupt-record`; a flipped bit in an SST | D: served, or rejected only by chance |
//! | `bug-fault-is-critical` | a failure of the monitor is reported as a failure of the target | no file descriptors, DNS down, `probe-panics`, `probe-hangs` | U |
//! | `bug-skip-slot` | a new leader skips the first slot | graceful stops | P: a slot is missed although nothing failed |
//! | `bug-blind-is-gone` | the resources of a failing source are removed | an unresponsive API server | F: the resource existed all the time |
//!
//! The simulation in this crate's tests catches the bugs that break consensus:
//!
//! | bug | effect |
//! |---|---|
//! | `bug-ignore-term` | apply accepts a result from an ended term |
//! | `bug-deposed-reads` | a leader serves linearizable reads without confirming its leadership |
//! | `bug-no-barrier` | actors start before the term is open |
//! | `bug-forget-committed` | a restart loses the commit index |
//! | `bug-shorten-before-written` | entries are purged before the applied state is durable |
//! | `bug-transfer-behind` | leadership is transferred to a lagging or dead node |
//! | `bug-reuse-node-id` | a node gets the id of another node with the same name |

use std::{
    collections::HashMap,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, SystemTime},
};

use xxhash_rust::xxh3::xxh3_64_with_seed;

const NAMES: [&str; 35] = [
    "before-append",
    "before-sync",
    "after-sync-before-ack",
    "after-apply-before-reply",
    "sink-before-write",
    "sink-after-write-before-ack",
    "sink-fails",
    "pulsar-damages",
    "probe-panics",
    "probe-hangs",
    "actor-panics",
    "mailbox-flood",
    "report-repeats",
    "snapshot-after",
    "corrupt-record",
    "bug-ack-before-fsync",
    "bug-skip-fsync",
    "bug-publish-before-commit",
    "bug-cursor-ahead",
    "bug-resume-after-last",
    "bug-no-tail-read",
    "bug-restart-slots",
    "bug-slot-twice",
    "bug-lose-for-timer",
    "bug-bad-checksum",
    "bug-fault-is-critical",
    "bug-skip-slot",
    "bug-blind-is-gone",
    "bug-ignore-term",
    "bug-deposed-reads",
    "bug-no-barrier",
    "bug-forget-committed",
    "bug-shorten-before-written",
    "bug-transfer-behind",
    "bug-reuse-node-id",
];

static PLAN: OnceLock<Plan> = OnceLock::new();

#[derive(Debug, Default)]
struct Plan {
    seed: u64,
    points: HashMap<String, Point>,
}

#[derive(Debug)]
struct Point {
    percent: f64,
    after: u64,
    max_hits: u64,
    kind: Kind,
    value: u64,
    passed: AtomicU64,
    struck: AtomicU64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Off,
    Return,
    Abort,
    Panic,
    Sleep,
}

/// Arms the fail points listed in `text`; see the module documentation for the syntax.
///
/// # Errors
/// Fails on invalid syntax or an unknown fail point.
pub fn arm(text: &str) -> Result<(), String> {
    let plan = Plan::parse(text)?;
    PLAN.set(plan).map_err(|_| "fail points are armed already".to_owned())
}

/// Evaluates a fail point: aborts, panics or sleeps as configured. Returns the value of a `return` action.
pub fn strike(name: &'static str) -> Option<u64> {
    let plan = PLAN.get()?;
    let point = plan.points.get(name)?;
    if !point.is_hit(xxh3_64_with_seed(name.as_bytes(), plan.seed)) {
        return None;
    }
    if point.struck.load(Relaxed) == 1 || point.kind != Kind::Return {
        tracing::warn!(point = name, kind = ?point.kind, "fail point triggered");
    }
    match point.kind {
        Kind::Off => None,
        Kind::Return => Some(point.value),
        Kind::Abort => std::process::abort(),
        Kind::Panic => panic!("fail point {name}"),
        Kind::Sleep => {
            std::thread::sleep(Duration::from_millis(point.value));
            None
        }
    }
}

/// `bug-lose-for-timer`: clears the pending timers of a loaded resource's thresholds.
pub(crate) fn maybe_without_pending(mut resource: model::Resource) -> model::Resource {
    if strike("bug-lose-for-timer").is_some() {
        let health = &mut resource.state.health;
        let mut value = serde_json::to_value(&*health).expect("health is plain data");
        for (_, threshold) in value["thresholds"].as_object_mut().into_iter().flatten() {
            threshold["warning_since"] = serde_json::Value::Null;
            threshold["critical_since"] = serde_json::Value::Null;
        }
        *health = serde_json::from_value(value).expect("the value was serialised from a `Health`");
    }
    resource
}

impl Plan {
    fn parse(text: &str) -> Result<Self, String> {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut plan =
            Self { seed: now.as_secs() ^ u64::from(now.subsec_nanos()), ..Self::default() };
        for part in text.split(';').map(str::trim).filter(|part| !part.is_empty()) {
            let (name, action) =
                part.split_once('=').ok_or_else(|| format!("{part}: expected NAME=ACTION"))?;
            if name == "seed" {
                plan.seed = action.parse().map_err(|_| format!("{part}: expected a number"))?;
            } else if NAMES.contains(&name) {
                let point = Point::parse(action).ok_or_else(|| {
                    format!("{part}: invalid action, expected [P%][N+][M*]KIND[(VALUE)]")
                })?;
                plan.points.insert(name.to_owned(), point);
            } else {
                return Err(format!(
                    "{name}: unknown fail point; valid names are {}",
                    NAMES.join(", ")
                ));
            }
        }
        Ok(plan)
    }
}

impl Point {
    fn parse(action: &str) -> Option<Self> {
        let (percent, action) = action.split_once('%').unwrap_or(("100", action));
        let (after, action) = action.split_once('+').unwrap_or(("0", action));
        let (max, action) = action.split_once('*').unwrap_or(("18446744073709551615", action));
        let (kind, value) = match action.split_once('(') {
            Some((kind, rest)) => (kind, rest.strip_suffix(')')?),
            None => (action, "0"),
        };
        let kind = match kind {
            "off" => Kind::Off,
            "return" => Kind::Return,
            "abort" => Kind::Abort,
            "panic" => Kind::Panic,
            "sleep" => Kind::Sleep,
            _ => return None,
        };
        Some(Self {
            percent: percent.parse().ok()?,
            after: after.parse().ok()?,
            max_hits: max.parse().ok()?,
            kind,
            value: value.parse().ok()?,
            passed: AtomicU64::new(0),
            struck: AtomicU64::new(0),
        })
    }

    /// Decides whether this pass triggers. The result is deterministic for a given seed.
    fn is_hit(&self, seed: u64) -> bool {
        let pass = self.passed.fetch_add(1, Relaxed);
        let drawn = xxh3_64_with_seed(&pass.to_le_bytes(), seed) % 1_000_000;
        let drawn = f64::from(u32::try_from(drawn).unwrap_or(0)) / 10_000.0;
        pass >= self.after
            && drawn < self.percent
            && self.struck.fetch_add(1, Relaxed) < self.max_hits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn struck(action: &str, passes: usize) -> Vec<bool> {
        let point = Point::parse(action).unwrap();
        (0..passes).map(|_| point.is_hit(7)).collect()
    }

    #[test]
    fn a_fail_point_triggers_as_configured() {
        assert_eq!(struck("return", 2), [true, true]);
        assert_eq!(struck("1+abort", 3), [false, true, true]);
        assert_eq!(struck("1+1*return(5)", 4), [false, true, false, false]);
        let hits = struck("1%return", 100_000).into_iter().filter(|hit| *hit).count();
        assert!((800..1_200).contains(&hits), "{hits}");
        assert_eq!(struck("50%panic", 64), struck("50%panic", 64));
    }

    #[test]
    fn unknown_fail_points_and_actions_are_rejected() {
        let plan = Plan::parse("seed=3; bug-skip-fsync=1%return;before-sync=sleep(20)").unwrap();
        assert_eq!((plan.seed, plan.points.len()), (3, 2));
        assert_eq!(plan.points["before-sync"].value, 20);
        for bad in ["bug-skip-fsink=return", "before-sync", "before-sync=nap", "seed=x"] {
            assert!(Plan::parse(bad).is_err(), "{bad}");
        }
    }
}
