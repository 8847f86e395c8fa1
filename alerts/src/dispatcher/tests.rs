//! Tests of the dispatcher with a simulated clock and mock receivers.

mod escalation;
mod faults;
mod follow_up;
mod inheritance;
mod link;
mod mutes;
mod upgrade;

use model::{
    WallTime,
    decode::{Fields, Problems},
    kind::{Key, Table},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};

use super::*;
use crate::{Channel, DesiredAlert, EscalationConfig, Routing, SilenceMatcher, labels};

const PEOPLE: &[Key] =
    &[EscalationConfig::SCHEDULES, EscalationConfig::ESCALATIONS, EscalationConfig::FALLBACKS];
const RECEIVERS: [&str; 4] = ["team", "ann", "bob", "spare"];

struct Harness {
    plan: DispatchConfig,
    dispatcher: Dispatcher,
    records: BTreeMap<String, Arc<[u8]>>,
    now: Now,
    /// Failing receivers, with the outcome that each returns.
    broken: BTreeMap<&'static str, Outcome>,
}

impl Harness {
    /// `group_wait` is 10 s, `group_interval` 1 minute and `repeat_interval` 1 hour. The clock starts on a Monday at
    /// 08:00 UTC.
    fn new(mut config: Value) -> Self {
        for (key, value) in [
            ("receiver", "team"),
            ("group_wait", "10s"),
            ("group_interval", "1m"),
            ("repeat_interval", "1h"),
        ] {
            config["route"][key] = json!(value);
        }
        let problems = Problems::default();
        let (routing, escalation) =
            Fields::new(&config, "", &problems).unwrap().decode_all(|root| {
                (
                    Routing::decode(&Table::of(root, Routing::KEYS), &RECEIVERS),
                    EscalationConfig::decode(&Table::of(root, PEOPLE), &RECEIVERS),
                )
            });
        assert_eq!(problems.into_vec(), []);
        let channel = |name: &str| Channel {
            name: name.to_owned(),
            destination: name.to_owned(),
            send_resolved: true,
            max_in_flight: 4,
            timeout: Millis(5_000),
            ..Channel::default()
        };
        let plan = DispatchConfig {
            routing,
            escalation,
            receivers: RECEIVERS
                .iter()
                .map(|name| ((*name).to_owned(), vec![channel(name)]))
                .collect(),
            ..DispatchConfig::default()
        };
        let now = Now {
            time: ShardTime(1),
            wall: WallTime::parse_rfc3339("2027-01-04T08:00:00Z").unwrap(),
        };
        Self {
            plan,
            dispatcher: Dispatcher::default(),
            records: BTreeMap::new(),
            now,
            broken: BTreeMap::new(),
        }
    }

    fn raise(&mut self, names: &[&str]) {
        let desired = names.iter().map(|name| DesiredAlert {
            labels: labels([("alertname", *name)]),
            ..DesiredAlert::default()
        });
        self.dispatcher.raise("test", desired.collect(), Millis(0), self.now);
    }

    fn store(&mut self) {
        for (key, value) in self.dispatcher.take_changes().live {
            self.records.remove(&key);
            self.records.extend(value.map(|value| (key, value)));
        }
    }

    fn fail_over(&mut self) {
        let unread;
        (self.dispatcher, unread) = Dispatcher::load(
            &self.records.clone().into_iter().collect::<Vec<_>>(),
            &self.plan,
            self.now,
        );
        assert!(unread.is_empty());
        self.dispatcher.take_over(self.now.time.0, String::new(), self.now);
    }

    fn tick(&mut self) -> Vec<Notification> {
        self.now = self.now.after(Millis(1_000));
        self.dispatcher.advance(&self.plan, self.now);
        let notifications = self.dispatcher.due_notifications(&self.plan, self.now);
        self.store();
        notifications
    }

    /// Runs for `seconds` and returns the delivered notifications.
    fn run_for(&mut self, seconds: u64) -> Vec<String> {
        let mut arrived = Vec::new();
        for second in 1..=seconds {
            for notification in self.tick() {
                let outcome =
                    self.broken.get(&*notification.receiver).cloned().unwrap_or(Outcome::Sent);
                let mut alerts: Vec<_> = notification
                    .alerts
                    .iter()
                    .map(|(_, alert)| {
                        format!(
                            "{}{}",
                            if alert.is_firing() { '+' } else { '-' },
                            alert.label("alertname")
                        )
                    })
                    .collect();
                alerts.sort();
                let late = if notification.is_late { " late" } else { "" };
                arrived.extend((outcome == Outcome::Sent).then(|| {
                    format!("{second} {} {}{late}", notification.receiver, alerts.concat())
                }));
                self.dispatcher
                    .record_outcome(&notification.receipt.with_outcome(outcome), self.now);
            }
        }
        self.store();
        arrived
    }

    fn silence(&mut self, name: &str, seconds: u64) {
        let matchers = vec![SilenceMatcher {
            name: "alertname".to_owned(),
            value: name.to_owned(),
            is_regex: false,
            is_equal: true,
        }];
        let (now, text) = (self.now.wall, name.to_owned());
        let silence = Silence {
            id: text.clone(),
            matchers,
            starts_at: now,
            ends_at: now.plus(Millis::from_secs(seconds)),
            updated_at: now,
            created_by: text.clone(),
            comment: text,
            machine: None,
        };
        self.records.insert(format!("{}{name}", records::SILENCE), encode_record(&silence));
        self.dispatcher.read_silences(&self.records.clone().into_iter().collect::<Vec<_>>());
    }

    fn submit(&mut self, leader_request: &LeaderRequest) {
        self.dispatcher.apply_request(String::new(), leader_request.clone(), self.now);
    }
}

#[test]
fn group_waits_keeps_its_timer_across_a_failover_repeats_and_resolves() {
    let mut harness = Harness::new(json!({}));
    harness.raise(&["a"]);
    assert!(harness.run_for(5).is_empty());
    harness.fail_over();
    harness.raise(&["a", "b"]);
    assert_eq!(harness.run_for(10), ["6 team +a+b"]);
    harness.fail_over();
    assert_eq!(harness.run_for(3_600), ["3596 team +a+b"]);
    harness.raise(&["b"]);
    assert_eq!(harness.run_for(60), ["56 team +b-a"]);
    harness.raise(&[]);
    assert_eq!(harness.run_for(1_000), ["56 team -b"]);
    assert_eq!(harness.records.keys().collect::<Vec<_>>(), ["head"]);
}

#[test]
fn resolved_is_sent_despite_a_silence_and_an_expiring_silence_pages_immediately() {
    let mut harness = Harness::new(json!({}));
    harness.silence("b", 200);
    harness.raise(&["a", "b", "c"]);
    assert_eq!(harness.run_for(20), ["11 team +a+c"]);
    harness.silence("a", 9_000);
    harness.silence("c", 9_000);
    harness.raise(&["b", "c"]);
    assert_eq!(harness.run_for(200), ["51 team -a", "180 team +b"]);
    let explained = harness.dispatcher.explain("c", &harness.plan, harness.now.wall);
    assert!(explained[0].reasons[0].contains("silenced by c"), "{explained:?}");
}

#[test]
fn an_inhibited_alert_and_a_muted_route_wait() {
    let night = json!([{"name": "early", "time_intervals": [{"times": [{"start_time": "00:00", "end_time": "09:05"}], "weekdays": ["friday:monday"], "location": "Europe/Berlin"}]}]);
    let mut harness = Harness::new(json!({
        "route": {"routes": [{"matchers": ["alertname=late"], "receiver": "ann", "mute_time_intervals": ["early"]}]},
        "time_intervals": night,
        "inhibit_rules": [{"source_matchers": ["alertname=big"], "target_matchers": ["alertname=~big|small"], "equal": ["missing"]}],
    }));
    harness.raise(&["big", "late"]);
    assert_eq!(harness.run_for(400), ["11 team +big", "300 ann +late"]);
    let mut harness = Harness::new(
        json!({"inhibit_rules": [{"source_matchers": ["alertname=big"], "target_matchers": ["alertname=small"]}]}),
    );
    harness.raise(&["big", "small"]);
    assert_eq!(harness.run_for(20), ["11 team +big"]);
    harness.raise(&["small"]);
    assert_eq!(harness.run_for(20), ["1 team +small-big"]);
}

#[test]
fn fallback_is_notified_while_a_receiver_is_down_and_the_receiver_gets_one_summary() {
    let mut harness = Harness::new(json!({"fallbacks": [{"receiver": "team", "notify": "spare"}]}));
    harness.broken.insert("team", Outcome::NotSent("down".to_owned(), None));
    harness.raise(&["a"]);
    assert_eq!(harness.run_for(30), ["19 spare +a"]);
    harness.raise(&["b"]);
    assert_eq!(harness.run_for(60), ["41 spare +b-a"]);
    harness.raise(&[]);
    assert_eq!(harness.run_for(2_000), ["41 spare -b"]);
    harness.fail_over();
    harness.broken.clear();
    assert_eq!(
        harness.run_for(500).iter().map(|line| line.split_once(' ').unwrap().1).collect::<Vec<_>>(),
        ["team -a-b late"]
    );
}

#[test]
fn unacknowledged_alert_escalates_to_the_on_call_receiver_and_all_get_resolved() {
    let config = json!({
        "schedules": [{"name": "duty", "time_zone": "Europe/Berlin", "starts": "2026-06-29 09:00", "rotation": ["ann", "bob"]}],
        "escalations": [{"receiver": "team", "steps": [{"after": "5m", "notify": "duty"}, {"after": "15m", "notify": "spare"}]}],
    });
    let mut harness = Harness::new(config);
    let duty = &harness.plan.escalation.schedules["duty"];
    assert_eq!(
        duty.on_call(harness.now.wall.minus(Millis(1))),
        ("ann", harness.now.wall),
        "shifts change at nine in winter, too"
    );
    harness.raise(&["a"]);
    assert_eq!(harness.run_for(200), ["11 team +a"]);
    harness.fail_over();
    assert_eq!(harness.run_for(200), ["111 bob +a"]);
    harness.submit(&LeaderRequest::TakeIncident(
        1,
        Acknowledgement {
            by: "bob".to_owned(),
            comment: String::new(),
            lasts: Some(Millis::from_secs(7_200)),
        },
    ));
    assert_eq!(harness.run_for(7_210), ["7200 bob +a", "7200 team +a"]);
    harness.raise(&[]);
    assert_eq!(harness.run_for(60), ["50 bob -a", "50 team -a"]);
    let incident = &harness.dispatcher.incidents()[&1];
    let report = incident.report(&[], &crate::Findings::default(), harness.now.wall);
    assert!(
        report.contains("escalated to bob after 5m")
            && report.contains("acknowledged by bob for 2h"),
        "{report}"
    );
}

#[test]
fn an_alert_whose_route_is_edited_away_is_sent_to_the_new_receiver_and_resolved_at_both() {
    let mut harness = Harness::new(
        json!({"route": {"routes": [{"matchers": ["alertname=a"], "receiver": "ann"}]}}),
    );
    harness.raise(&["a"]);
    assert_eq!(harness.run_for(20), ["11 ann +a"]);
    harness.plan = Harness::new(json!({})).plan;
    harness.fail_over();
    assert_eq!(harness.run_for(10), ["1 team +a"]);
    harness.raise(&[]);
    assert_eq!(harness.run_for(60), ["51 ann -a", "51 team -a"]);
}

/// Alerts fire and resolve while attempts fail in every way and leaders change between any two steps.
#[test]
fn receiver_converges_on_the_true_state_and_gets_duplicates_only_after_unknown_outcomes() {
    for seed in 0..60 {
        let (mut harness, mut random) = (
            Harness::new(json!({"route": {"group_by": ["alertname"]}})),
            StdRng::seed_from_u64(seed),
        );
        let (mut firing_at_receiver, mut seen, mut desired) =
            (BTreeSet::new(), BTreeSet::new(), Vec::new());
        for second in 0..1_300 {
            let is_calm = second >= 1_000;
            if !is_calm && random.random_bool(0.02) {
                desired =
                    ["a", "b", "c", "d"].into_iter().filter(|_| random.random_bool(0.5)).collect();
            }
            harness.raise(&desired);
            for notification in harness.tick() {
                let outcome_index = if is_calm { 0 } else { random.random_range(0..5) };
                if outcome_index < 3 {
                    assert!(
                        seen.insert(notification.id.clone()) || notification.may_repeat,
                        "seed {seed}"
                    );
                    for (_, alert) in &notification.alerts {
                        let name = alert.label("alertname").to_owned();
                        let is_news = if alert.is_firing() {
                            firing_at_receiver.insert(name)
                        } else {
                            firing_at_receiver.remove(&name)
                        };
                        assert!(
                            is_news || notification.may_repeat || notification.is_late,
                            "seed {seed}: {notification:?}"
                        );
                    }
                }
                let outcome = [
                    Outcome::Sent,
                    Outcome::Sent,
                    Outcome::Unknown(String::new()),
                    Outcome::Unknown(String::new()),
                    Outcome::NotSent(String::new(), None),
                ];
                harness.dispatcher.record_outcome(
                    &notification.receipt.with_outcome(outcome[outcome_index].clone()),
                    harness.now,
                );
            }
            if !is_calm && random.random_bool(0.2) {
                harness.fail_over();
            }
        }
        assert_eq!(Vec::from_iter(firing_at_receiver), desired, "seed {seed}");
    }
}

#[test]
fn alerts_beyond_the_limit_are_counted_and_dropped() {
    let mut harness = Harness::new(json!({}));
    let names: Vec<_> =
        (0..MAX_ALERTS + 7).map(|n| labels([("alertname", "a"), ("n", &*n.to_string())])).collect();
    harness.dispatcher.raise(
        "test",
        names
            .into_iter()
            .map(|labels| DesiredAlert { labels, ..DesiredAlert::default() })
            .collect(),
        Millis(0),
        harness.now,
    );
    assert_eq!(
        (harness.dispatcher.alerts().count(), harness.dispatcher.dropped_alerts()),
        (MAX_ALERTS, 7)
    );
    assert!(harness.dispatcher.incidents()[&1].timeline.len() < 3);
}

#[test]
fn receipt_of_a_deposed_leader_does_not_affect_its_successors_attempt() {
    let mut harness = Harness::new(json!({}));
    harness.raise(&["a"]);
    harness.run_for(10);
    harness.now = harness.now.after(Millis(1_000));
    harness.dispatcher.advance(&harness.plan, harness.now);
    let never_stored =
        harness.dispatcher.due_notifications(&harness.plan, harness.now).remove(0).receipt;
    harness.fail_over();
    let made = harness.tick().remove(0).receipt;
    harness.submit(&LeaderRequest::Receipts(vec![
        never_stored.with_outcome(Outcome::NotSent(String::new(), None)),
    ]));
    harness.dispatcher.record_outcome(&made.with_outcome(Outcome::Sent), harness.now);
    assert!(harness.run_for(100).is_empty());
}

#[test]
fn editing_the_labels_of_a_rule_resolves_nothing_and_only_a_higher_severity_is_notified() {
    let mut harness = Harness::new(json!({"route": {"group_by": ["..."]}}));
    let mut edit = |origin: &'static str, severity: &str, team: &str| {
        let desired = DesiredAlert {
            labels: labels([("alertname", "a"), ("severity", severity), ("team", team)]),
            subject: Some(Fingerprint::of(&labels([("alertname", "a")]))),
            ..DesiredAlert::default()
        };
        harness.dispatcher.retain_origins(|other| other == origin, Millis(20_000), harness.now);
        harness.dispatcher.raise(origin, vec![desired], Millis(0), harness.now);
        let sent = harness.run_for(100);
        harness.fail_over();
        sent
    };
    assert_eq!(edit("first", "warning", "shop"), ["11 team +a"]);
    assert!(edit("second", "warning", "bank").is_empty());
    assert_eq!(edit("third", "critical", "bank"), ["1 team +a"]);
    assert!(edit("fourth", "warning", "bank").is_empty());
    assert_eq!(edit("fifth", "P1", "bank"), ["1 team +a"]);
    harness.dispatcher.retain_origins(|_| false, Millis(0), harness.now);
    assert_eq!(harness.run_for(100).len(), 1);
    assert!(harness.dispatcher.alerts().all(|(_, alert)| alert.is_removed));
    assert_eq!(harness.dispatcher.last_incident(), 1);
}

#[test]
fn an_incident_at_a_pager_stays_open_while_a_silenced_alert_of_its_group_fires() {
    let mut harness = Harness::new(json!({}));
    harness.plan.receivers.values_mut().flatten().for_each(|one| one.opens_incidents = true);
    harness.raise(&["a", "b"]);
    harness.run_for(20);
    harness.silence("a", 9_000);
    harness.raise(&["a"]);
    assert!(harness.run_for(200).is_empty());
    harness.raise(&[]);
    assert_eq!(harness.run_for(60), ["31 team -a-b"]);
}

#[test]
fn a_posted_alert_outlasts_a_time_in_which_it_could_not_be_refreshed() {
    let mut harness = Harness::new(json!({}));
    let (annotations, link, starts_at) = (crate::Labels::new(), String::new(), harness.now.wall);
    let labels = labels([("alertname", "a")]);
    harness.submit(&LeaderRequest::Post(vec![crate::PostedAlert {
        labels,
        annotations,
        link,
        starts_at,
        lasts: Millis(240_000),
        scope: crate::Scope::ALL,
    }]));
    assert_eq!(harness.run_for(230), ["11 team +a"]);
    harness.fail_over();
    assert!(harness.run_for(100).is_empty());
    harness.now = harness.now.after(Millis::from_secs(3_600));
    assert_eq!(harness.run_for(150), ["1 team +a"], "only the repeat");
    assert_eq!(harness.run_for(60), ["31 team -a"]);
}

#[test]
fn notifications_are_undeliverable_while_a_receiver_and_its_fallback_fail() {
    let mut harness = Harness::new(json!({"fallbacks": [{"receiver": "team", "notify": "spare"}]}));
    harness.broken.insert("team", Outcome::Refused(String::new()));
    harness.broken.insert("spare", Outcome::NotSent(String::new(), None));
    harness.raise(&["a"]);
    harness.run_for(5);
    assert!(!harness.dispatcher.is_undeliverable(harness.now));
    harness.run_for(30);
    assert!(harness.dispatcher.is_undeliverable(harness.now));
    harness.broken.remove("spare");
    harness.run_for(60);
    assert!(!harness.dispatcher.is_undeliverable(harness.now));
}

#[test]
fn resolved_alerts_expire_even_if_a_receiver_stays_down() {
    let mut harness = Harness::new(json!({}));
    harness.broken.insert("team", Outcome::Refused(String::new()));
    harness.raise(&["a", "b"]);
    harness.run_for(20);
    harness.raise(&["a"]);
    harness.now = harness.now.after(DELIVERY_TIMEOUT);
    harness.run_for(20);
    assert_eq!(harness.dispatcher.alerts().count(), 1);
}
