//! Random histories of health changes, label edits, reloads, silences, acknowledgements, failed attempts and failovers.
//! The notifications that receivers got are checked against the true state of the resources.

mod suppression;

use alerts::Level;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};

use super::*;

const NAMES: [&str; 4] = ["a", "b", "c", "d"];
const STEP_SECONDS: u64 = 3;
/// An outage must be notified within this time of its last change. It is well below `group_interval`.
const NOTIFY_WITHIN: Millis = Millis::from_secs(90);
/// Time for which an improved outage stays with the receivers that were paged for it.
const IMPROVEMENT_HOLD: Millis = Millis::from_secs(300);

/// The level of each alert that is open at a receiver, by destination, key and resource.
type OpenAlerts = BTreeMap<(String, String, String), Level>;

/// Ground truth about a resource, for checking the invariants.
#[derive(Default, Clone, Copy)]
struct Truth {
    changed: ShardTime,
    silenced_until: ShardTime,
    /// Last time at which the outage was critical.
    critical: Option<ShardTime>,
    /// True if it was acknowledged while critical and has stayed critical.
    is_acknowledged: bool,
}

fn random_config(random: &mut StdRng) -> Value {
    let mut pick = |all: &[&'static str]| *all.choose(random).unwrap();
    let pager = pick(&["pager", "renamed"]);
    json!({
        "route": {"group_by": [pick(&["alertname", "team", "severity", "..."])], "routes": [
            {"matchers": [pick(&["severity=critical", "team=shop", "team=~.+"])], "receiver": pager},
        ]},
        "receivers": [chat("chat"), pagerduty(pager, pick(&["one", "one", "two"])), chat("boss")],
        "escalations": [{"receiver": pager, "steps": [{"after": "2m", "notify": "boss"}]}],
        "inhibit_rules": [{"source_matchers": ["severity=critical"], "target_matchers": ["severity=warning"], "equal": ["alertname", "instance"]}],
    })
}

struct History {
    sim: Simulation,
    random: StdRng,
    truths: BTreeMap<&'static str, Truth>,
    open_alerts: OpenAlerts,
    /// Number of times that an outage was required to have been notified.
    checked: usize,
}

impl History {
    fn status(&self, name: &str) -> HealthStatus {
        self.sim.rows.get(&id(name)).map_or(HealthStatus::Healthy, |row| row.status())
    }

    fn is_recovered(&self, resource: &str) -> bool {
        let row = self.sim.rows.get(&ResourceId::new(resource).unwrap());
        row.is_none_or(|row| row.state.health.beneath() == HealthStatus::Healthy)
    }

    fn disturb(&mut self) {
        use HealthStatus::{Critical, Healthy, Unknown, Warning};
        let (name, now) = (*NAMES.choose(&mut self.random).unwrap(), self.sim.now.time);
        let is_critical = self.status(name) == Critical;
        let truth = self.truths.entry(name).or_default();
        let event = match self.random.random_range(0..150) {
            0..8 => {
                let all = [Healthy, Healthy, Warning, Warning, Critical, Critical, Unknown];
                let status = *all.choose(&mut self.random).unwrap();
                self.sim.set(name, status);
                (truth.changed, truth.is_acknowledged) = (now, false);
                format!("{name} is {status}")
            }
            8..11 => {
                let team = ["shop", "bank"].choose(&mut self.random).unwrap();
                self.sim.label(name, "team", team);
                truth.changed = now;
                format!("{name} has team={team}")
            }
            11 => {
                let config = random_config(&mut self.random);
                self.sim.reload(config.clone());
                self.truths.values_mut().for_each(|truth| truth.changed = now);
                format!("reload {} {}", config["route"], config["receivers"][1])
            }
            12 => {
                let seconds = self.random.random_range(10..400);
                self.sim.silence(name, seconds);
                truth.silenced_until = now.plus(Millis::from_secs(seconds));
                format!("{name} is silenced for {seconds} s")
            }
            13..16 => {
                self.sim.acknowledge(name);
                truth.is_acknowledged = is_critical && self.sim.incident(name).is_some();
                format!("{name} is acknowledged")
            }
            16..19 => {
                self.sim.fail_over();
                "failover".to_owned()
            }
            19 if self.random.random_bool(0.3) => {
                self.sim.rows.remove(&id(name));
                truth.is_acknowledged = false;
                format!("{name} is removed")
            }
            _ => return,
        };
        self.trace(&event);
    }

    /// Prints an event. The test runner shows the output if the history fails.
    #[expect(clippy::print_stdout, reason = "it is captured")]
    fn trace(&self, event: &str) {
        println!("{:5} s  {event}", self.sim.now.time.0 / 1_000);
    }

    /// Checks a notification, and updates the alerts that are open at its receiver.
    fn receive(&mut self, notification: &Notification) -> Result<(), String> {
        let channel = &self.sim.settings.integrations[&notification.receipt.channel].channel;
        let key = |resource: &str| {
            (channel.destination.clone(), notification.group_id.clone(), resource.to_owned())
        };
        for (_, alert) in &notification.alerts {
            let resource = alert.label("resource_id");
            let truth = self.truths[resource.trim_start_matches("host:")];
            if !alert.is_firing() && !self.is_recovered(resource) {
                return Err(format!("{resource} is resolved while it is unhealthy"));
            } else if !alert.is_firing() {
                self.open_alerts.remove(&key(resource));
            } else if truth.silenced_until > self.sim.now.time {
                return Err(format!("{resource} is listed while it is silenced"));
            } else {
                let open_level = self.open_alerts.entry(key(resource)).or_default();
                *open_level = Level::of(alert.label("severity")).max(*open_level);
            }
        }
        let of_key = self.open_alerts.range(key("")..key("~"));
        let open = of_key.filter(|(_, level)| **level >= Level::WARNING).count();
        let closes = notification.alerts.iter().all(|(_, alert)| !alert.is_firing());
        if open > 0 && (!notification.is_open || closes && channel.opens_incidents) {
            return Err(format!("{} is closed with an outage in it", channel.name));
        }
        Ok(())
    }

    /// Checks that a steady, unmuted outage has reached the receiver of its route.
    fn check(&mut self, name: &'static str) -> Result<(), String> {
        let (now, status) = (self.sim.now.time, self.status(name));
        let truth = self.truths.entry(name).or_default();
        let severity = match status {
            HealthStatus::Critical => "critical",
            HealthStatus::Warning => "warning",
            // An outage keeps its severity while the resource cannot be checked.
            HealthStatus::Unknown => {
                truth.critical = truth.critical.and(Some(now));
                return Ok(());
            }
            _ => return Ok(()),
        };
        let level = Level::of(severity);
        truth.critical = if level == Level::CRITICAL { Some(now) } else { truth.critical };
        if truth.is_acknowledged
            && self.sim.dispatcher.alerts().all(|(_, alert)| {
                alert.label("resource_id") != id(name).as_str() || alert.taken_by.is_none()
            })
        {
            return Err(format!("{name} has lost its acknowledgement"));
        }
        if now.since(truth.changed.max(truth.silenced_until)) < NOTIFY_WITHIN {
            return Ok(());
        }
        let may_be_held = level < Level::CRITICAL
            && truth
                .critical
                .is_some_and(|at| now.since(at).0 < IMPROVEMENT_HOLD.0 + NOTIFY_WITHIN.0);
        let team = self.sim.rows[&id(name)].spec.labels.get("team").map_or("", |team| team);
        let (plan, labels) =
            (&self.sim.settings.dispatch, alerts::labels([("severity", severity), ("team", team)]));
        let destination = &plan.receivers[&plan.routing.matching(&labels).next().unwrap().receiver]
            [0]
        .destination;
        let is_known = self.open_alerts.iter().any(|((at, _, resource), open_level)| {
            resource == id(name).as_str()
                && *open_level >= level
                && (at == destination || may_be_held)
        });
        self.checked += 1;
        if is_known {
            Ok(())
        } else {
            Err(format!("{name} is {status}, but its receiver was not notified"))
        }
    }

    fn step(&mut self, is_calm: bool) -> Result<(), String> {
        if !is_calm {
            self.disturb();
        }
        for notification in self.sim.step(STEP_SECONDS) {
            let lost = String::new();
            let (has_arrived, outcome) =
                match self.random.random_range(0..if is_calm { 1 } else { 20 }) {
                    17 => (false, Outcome::NotSent(lost, None)),
                    18 => (false, Outcome::Unknown(lost)),
                    19 => (true, Outcome::Unknown(lost)),
                    _ => (true, Outcome::Sent),
                };
            self.trace(&format!(
                "{} as {:.6}: {outcome:?}, arrived: {has_arrived}",
                line(&notification),
                notification.group_id
            ));
            if has_arrived {
                self.receive(&notification)?;
            }
            // The outcome is stored only by the next pass, so that a failover may lose it.
            self.sim
                .dispatcher
                .record_outcome(&notification.receipt.with_outcome(outcome), self.sim.now);
        }
        NAMES.into_iter().try_for_each(|name| self.check(name))
    }
}

/// Runs one history, and returns how often a notification was required.
fn run(seed: u64) -> Result<usize, String> {
    let mut random = StdRng::seed_from_u64(seed);
    let sim = Simulation::new(random_config(&mut random));
    let mut history = History {
        sim,
        random,
        truths: BTreeMap::new(),
        open_alerts: OpenAlerts::new(),
        checked: 0,
    };
    (0..700).try_for_each(|step| {
        history.step(false).map_err(|reason| format!("step {step}: {reason}"))
    })?;
    NAMES.into_iter().for_each(|name| history.sim.set(name, HealthStatus::Healthy));
    (0..130).try_for_each(|_| history.step(true))?;
    match history.open_alerts.first_key_value() {
        Some(((_, _, resource), _)) => Err(format!("{resource} is still firing at a receiver")),
        None => Ok(history.checked),
    }
}

#[test]
fn every_unmuted_outage_is_notified_and_nothing_is_resolved_while_it_is_unhealthy() {
    run_histories(run);
}

fn run_histories(run: fn(u64) -> Result<usize, String>) {
    let seeds = mutate::seeds(40);
    let checked: usize =
        seeds.map(|seed| run(seed).unwrap_or_else(|reason| panic!("seed {seed}: {reason}"))).sum();
    assert!(checked > 0);
}
