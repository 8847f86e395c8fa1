//! Tests from resource health to notifications, with a simulated clock, resources and store.

mod blindness;
mod coincidences;
mod contacts;
mod default_routes;
mod endings;
mod examples;
mod flapping;
mod implicit_routes;
mod inhibition;
mod machines;
mod owners;
mod paired_checks;
mod parent_checks;
mod restored;
mod scopes;
mod teams;
mod unconfirmed;
mod undelivered;

use std::{collections::BTreeMap, path::Path, sync::Arc};

use alerts::{
    Acknowledgement, DispatchConfig, Dispatcher, EscalationConfig, LeaderRequest, Notification,
    Now, Outcome, Silence, SilenceMatcher, records,
};
use model::{
    CheckSpec, Generation, Health, HealthStatus, Incarnation, Metrics, Millis, Owner, Resource,
    ResourceId, ResourceSpec, ResourceType, Revision, Sequence, ShardId, ShardTime, Term, WallTime,
    check::RunsOn,
    decode::{Fields, Problems},
    health::{Input, RULES},
    machine::Machines,
    observation::{Fault, SourceObservation},
    resource::{Identity, ResourceState},
    schedule::Epoch,
    slots::Ledger,
};
use serde_json::{Value, json};

use super::{HealthAlerts, ResourceView};
use crate::{Alertmanager, Settings};

fn chat(name: &str) -> Value {
    json!({"name": name, "webhook_configs": [{"url": format!("http://127.0.0.1/{name}")}]})
}

fn pagerduty(name: &str, key: &str) -> Value {
    json!({"name": name, "pagerduty_configs": [{"routing_key": key}]})
}

/// `group_wait` is 10 s and `group_interval` 5 minutes. The first receiver is the default.
fn settings(mut config: Value) -> Settings {
    config["route"]["receiver"] = config["receivers"][0]["name"].clone();
    config["route"]["group_wait"] = json!("10s");
    let problems = Problems::default();
    let (file, escalation) = Fields::new(&config, "", &problems).unwrap().decode_all(|root| {
        let file = Alertmanager::decode(root, Path::new("routes.yml"));
        let escalation = EscalationConfig::decode(
            &model::kind::Table::of(root, &crate::KEYS),
            &file.receivers.keys().map(String::as_str).collect::<Vec<_>>(),
        );
        (file, escalation)
    });
    assert_eq!(problems.into_vec(), []);
    let channels = file
        .receivers
        .iter()
        .map(|(name, all)| (name.clone(), all.iter().map(|one| one.channel.clone()).collect()));
    Settings {
        dispatch: DispatchConfig {
            receivers: channels.collect(),
            routing: file.routing,
            escalation,
            ..DispatchConfig::default()
        },
        integrations: file
            .receivers
            .into_values()
            .flatten()
            .map(|one| (one.channel.name.clone(), one))
            .collect(),
        monitoring_labels: alerts::labels([("team", "monitoring")]),
        ..Settings::default()
    }
}

fn id(name: &str) -> ResourceId {
    ResourceId::new(format!("host:{name}")).unwrap()
}

struct Simulation {
    settings: Settings,
    dispatcher: Dispatcher,
    health: HealthAlerts,
    rows: BTreeMap<ResourceId, Arc<Resource>>,
    store: BTreeMap<String, Arc<[u8]>>,
    bytes_written: usize,
    own_outage: Option<std::ops::Range<ShardTime>>,
    machines: Arc<Machines>,
    now: Now,
}

impl Simulation {
    fn new(config: Value) -> Self {
        let now = Now {
            time: ShardTime(1),
            wall: WallTime::parse_rfc3339("2027-01-04T08:00:00Z").unwrap(),
        };
        let (dispatcher, health, rows, store) = Default::default();
        Self {
            settings: settings(config),
            dispatcher,
            health,
            rows,
            store,
            bytes_written: 0,
            own_outage: None,
            machines: Arc::default(),
            now,
        }
    }

    /// Modifies a resource, declaring it first if it is new.
    fn edit(&mut self, name: &str, change: impl FnOnce(&mut Resource)) {
        let now = self.now;
        let row = self.rows.entry(id(name)).or_insert_with(|| Arc::new(declared(name, now)));
        let (row, before) = (Arc::make_mut(row), now.wall);
        let status = row.status();
        change(row);
        if row.status() != status {
            row.state.health_since = before;
        }
    }

    fn input(&mut self, name: &str, input: &Input) {
        let now = self.now;
        self.edit(name, |row| {
            row.observe(now.time, now.wall, input);
        });
    }

    /// UNKNOWN simulates a failing source, and MAINTENANCE a source that reports unannounced maintenance.
    fn set(&mut self, name: &str, status: HealthStatus) {
        let error = Fault::new("state", "as the test says").then(Millis(0), status);
        let input = match status {
            HealthStatus::Unknown => Input::Silent("no result".to_owned()),
            HealthStatus::Healthy => Input::Seen(SourceObservation::healthy("")),
            _ => Input::Seen(SourceObservation::healthy("").with(error)),
        };
        self.input(name, &input);
    }

    fn label(&mut self, name: &str, key: &str, value: &str) {
        self.edit(name, |row| {
            let mut spec = (*row.spec).clone();
            spec.labels.insert(key, value.into());
            row.spec = Arc::new(spec);
        });
    }

    fn suppress(&mut self, name: &str, cause: &str) {
        self.edit(name, |row| row.state.suppressed_by = Some((id(cause), Revision(1))));
    }

    fn silence(&mut self, name: &str, seconds: u64) {
        let matcher = SilenceMatcher {
            name: "resource_id".to_owned(),
            value: id(name).to_string(),
            is_regex: false,
            is_equal: true,
        };
        let silence = Silence {
            id: name.to_owned(),
            matchers: vec![matcher],
            starts_at: self.now.wall,
            ends_at: self.now.wall.plus(Millis::from_secs(seconds)),
            updated_at: self.now.wall,
            created_by: "ann".to_owned(),
            comment: String::new(),
            machine: None,
        };
        self.store.insert(
            format!("{}{name}", records::SILENCE),
            serde_json::to_vec(&silence).unwrap().into(),
        );
        self.dispatcher.read_silences(&Vec::from_iter(self.store.clone()));
    }

    /// Returns the open incident of a resource.
    fn incident(&self, name: &str) -> Option<&alerts::Incident> {
        self.dispatcher
            .incidents()
            .values()
            .find(|one| one.cause == id(name).as_str() && one.ended.is_none())
    }

    fn acknowledge(&mut self, name: &str) {
        let how = Acknowledgement { by: "ann".to_owned(), comment: String::new(), lasts: None };
        let leader_request =
            LeaderRequest::TakeIncident(self.incident(name).map_or(0, |one| one.id), how);
        self.dispatcher.apply_request(String::new(), leader_request, self.now);
        self.save();
    }

    fn reload(&mut self, config: Value) {
        let mut next = settings(config);
        next.retain_removed_channels(&self.settings);
        (self.settings, self.health) = (next, HealthAlerts::default());
        self.dispatcher.reconfigure(&self.settings.dispatch, self.now);
        self.dispatcher.retry(true);
    }

    /// Simulates a failover, which loses all unstored state.
    fn fail_over(&mut self) {
        let (dispatcher, unread) = Dispatcher::load(
            &Vec::from_iter(self.store.clone()),
            &self.settings.dispatch,
            self.now,
        );
        assert!(unread.is_empty());
        (self.dispatcher, self.health) = (dispatcher, HealthAlerts::default());
        self.dispatcher.take_over(self.now.time.0, "secret".to_owned(), self.now);
    }

    fn save(&mut self) {
        for (key, value) in self.dispatcher.take_changes().live {
            self.bytes_written += value.as_ref().map_or(0, |value| value.len());
            self.store.remove(&key);
            self.store.extend(value.map(|value| (key, value)));
        }
    }

    /// Advances the clock by `seconds` and runs one pass of the leader.
    fn step(&mut self, seconds: u64) -> Vec<Notification> {
        self.now = self.now.after(Millis::from_secs(seconds));
        let unhealthy = self.rows.values().filter(|row| row.status() != HealthStatus::Healthy);
        let resource_view = ResourceView {
            unhealthy: vec![(ShardId(0), unhealthy.cloned().collect())],
            is_complete: true,
            lookup: &|id| self.rows.get(id).cloned(),
            is_upgraded: true,
            own_outage: self.own_outage.clone(),
            machines: Arc::clone(&self.machines),
        };
        self.health.raise(&mut self.dispatcher, &resource_view, &self.settings, self.now);
        self.dispatcher.advance(&self.settings.dispatch, self.now);
        let notifications = self.dispatcher.due_notifications(&self.settings.dispatch, self.now);
        self.save();
        notifications
    }

    /// Runs for `seconds` and returns the notifications, all of which are delivered.
    fn run(&mut self, seconds: u64) -> Vec<Notification> {
        let mut all = Vec::new();
        for _ in 0..seconds {
            for notification in self.step(1) {
                self.dispatcher.record_outcome(
                    &notification.receipt.clone().with_outcome(Outcome::Sent),
                    self.now,
                );
                all.push(notification);
            }
            self.save();
        }
        all
    }

    /// Like `run`, but returns sorted lines.
    fn lines(&mut self, seconds: u64) -> Vec<String> {
        let mut lines: Vec<_> = self.run(seconds).iter().map(line).collect();
        lines.sort();
        lines
    }
}

/// Formats a notification as a line such as `chat +db:critical -web`.
fn line(notification: &Notification) -> String {
    let one = |(_, alert): &(_, alerts::Alert)| {
        let name = alert.label("resource_id").trim_start_matches("host:");
        if alert.is_firing() {
            format!("+{name}:{}", alert.label("severity"))
        } else {
            format!("-{name}")
        }
    };
    let mut alerts: Vec<_> = notification.alerts.iter().map(one).collect();
    alerts.sort();
    format!("{} {}", notification.receiver, alerts.join(" "))
}

fn declared(name: &str, now: Now) -> Resource {
    let spec = ResourceSpec::fed(id(name), ResourceType::Host, name, "feed");
    let incarnation = Incarnation::default();
    Resource {
        identity: Identity {
            owner: Owner::Api,
            incarnation,
            generation: Generation(1),
            config_version: 0,
        },
        state: ResourceState {
            health: Health::with_rules(RULES),
            metrics: Metrics::default(),
            last_updated: now.wall,
            heard: now.time,
            pushed_at: None,
            health_since: now.wall,
            sequence: Sequence(0),
            changed: (Revision(0), 0),
            ledger: Ledger::new(Epoch::new(0, now.time, spec.interval, &spec.id)),
            suppressed_by: None,
            term: Term(1),
            missed: None,
            diagnosis: None,
            job: None,
            faults: None,
            restored_from: None,
            identifiers: None,
        },
        spec: Arc::new(spec),
    }
}

/// Returns an edit that sets the check of a resource.
fn check(kind: &'static str, document: Value, runs_on: RunsOn) -> impl FnOnce(&mut Resource) {
    move |row| {
        row.spec = Arc::new(ResourceSpec {
            check: CheckSpec::new(kind, &document, runs_on),
            ..(*row.spec).clone()
        });
    }
}
