//! Tests of the dispatcher with a simulated clock and mock receivers.

use model::{
    WallTime,
    decode::{Fields, Problems},
    kind::{Key, Table},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};

use super::*;
use crate::{Channel, Condition, People, Routing, Wanted, labels};

const PEOPLE: &[Key] = &[People::SCHEDULES, People::ESCALATIONS, People::FALLBACKS];
const RECEIVERS: [&str; 4] = ["team", "ann", "bob", "spare"];

struct Office {
    plan: Plan,
    desk: Desk,
    book: BTreeMap<String, Arc<[u8]>>,
    now: Now,
    /// Failing receivers, with the outcome that each returns.
    broken: BTreeMap<&'static str, Outcome>,
}

impl Office {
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
        let (routing, people) = Fields::new(&config, "", &problems).unwrap().whole(|root| {
            (
                Routing::decode(&Table::of(root, Routing::KEYS), &RECEIVERS),
                People::decode(&Table::of(root, PEOPLE), &RECEIVERS),
            )
        });
        assert_eq!(problems.into_vec(), []);
        let channel = |name: &str| Channel {
            name: name.to_owned(),
            destination: name.to_owned(),
            send_resolved: true,
            at_once: 4,
            timeout: Millis(5_000),
            ..Channel::default()
        };
        let plan = Plan {
            routing,
            people,
            receivers: RECEIVERS
                .iter()
                .map(|name| ((*name).to_owned(), vec![channel(name)]))
                .collect(),
            retired: Vec::new(),
        };
        let now = Now {
            time: ShardTime(1),
            wall: WallTime::parse_rfc3339("2027-01-04T08:00:00Z").unwrap(),
        };
        Self { plan, desk: Desk::default(), book: BTreeMap::new(), now, broken: BTreeMap::new() }
    }

    fn want(&mut self, names: &[&str]) {
        let wanted = names
            .iter()
            .map(|name| Wanted { labels: labels([("alertname", *name)]), ..Wanted::default() });
        self.desk.raise("test", wanted.collect(), Millis(0), self.now);
    }

    fn store(&mut self) {
        for (key, value) in self.desk.changes().open {
            self.book.remove(&key);
            self.book.extend(value.map(|value| (key, value)));
        }
    }

    fn fail_over(&mut self) {
        let unread;
        (self.desk, unread) =
            Desk::open(&self.book.clone().into_iter().collect::<Vec<_>>(), &self.plan, self.now);
        assert!(unread.is_empty());
        self.desk.take_over(self.now.time.0, String::new(), self.now);
    }

    fn second(&mut self) -> Vec<Letter> {
        self.now = self.now.after(Millis(1_000));
        self.desk.advance(&self.plan, self.now);
        let letters = self.desk.letters(&self.plan, self.now);
        self.store();
        letters
    }

    /// Runs for `seconds` and returns the delivered notifications.
    fn pass(&mut self, seconds: u64) -> Vec<String> {
        let mut arrived = Vec::new();
        for second in 1..=seconds {
            for letter in self.second() {
                let outcome = self.broken.get(&*letter.receiver).cloned().unwrap_or(Outcome::Sent);
                let mut alerts: Vec<_> = letter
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
                let late = if letter.is_late { " late" } else { "" };
                arrived
                    .extend((outcome == Outcome::Sent).then(|| {
                        format!("{second} {} {}{late}", letter.receiver, alerts.concat())
                    }));
                self.desk.settle(&letter.receipt.with(outcome), self.now);
            }
        }
        self.store();
        arrived
    }

    fn silence(&mut self, name: &str, seconds: u64) {
        let matchers = vec![Condition {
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
        };
        self.book.insert(format!("{}{name}", pages::SILENCE), page(&silence));
        self.desk.read_silences(&self.book.clone().into_iter().collect::<Vec<_>>());
    }

    fn note(&mut self, note: &Note) {
        self.desk.take_note(String::new(), &page(note), self.now);
    }
}

#[test]
fn a_group_waits_keeps_its_clock_through_a_failover_repeats_and_resolves() {
    let mut office = Office::new(json!({}));
    office.want(&["a"]);
    assert!(office.pass(5).is_empty());
    office.fail_over();
    office.want(&["a", "b"]);
    assert_eq!(office.pass(10), ["6 team +a+b"]);
    office.fail_over();
    assert_eq!(office.pass(3_600), ["3596 team +a+b"]);
    office.want(&["b"]);
    assert_eq!(office.pass(60), ["56 team +b-a"]);
    office.want(&[]);
    assert_eq!(office.pass(1_000), ["56 team -b"]);
    assert_eq!(office.book.keys().collect::<Vec<_>>(), ["head"]);
}

#[test]
fn who_was_told_hears_of_the_end_though_it_is_silenced_and_the_end_of_a_silence_pages_at_once() {
    let mut office = Office::new(json!({}));
    office.silence("b", 200);
    office.want(&["a", "b", "c"]);
    assert_eq!(office.pass(20), ["11 team +a+c"]);
    office.silence("a", 9_000);
    office.silence("c", 9_000);
    office.want(&["b", "c"]);
    assert_eq!(office.pass(200), ["51 team -a", "180 team +b"]);
    let explained = office.desk.explain("c", &office.plan, office.now.wall);
    assert!(explained[0].reasons[0].contains("silenced by c"), "{explained:?}");
}

#[test]
fn an_inhibited_alert_and_a_muted_route_wait() {
    let night = json!([{"name": "early", "time_intervals": [{"times": [{"start_time": "00:00", "end_time": "09:05"}], "weekdays": ["friday:monday"], "location": "Europe/Berlin"}]}]);
    let mut office = Office::new(json!({
        "route": {"routes": [{"matchers": ["alertname=late"], "receiver": "ann", "mute_time_intervals": ["early"]}]},
        "time_intervals": night,
        "inhibit_rules": [{"source_matchers": ["alertname=big"], "target_matchers": ["alertname=~big|small"], "equal": ["missing"]}],
    }));
    office.want(&["big", "late"]);
    assert_eq!(office.pass(400), ["11 team +big", "300 ann +late"]);
    let mut office = Office::new(
        json!({"inhibit_rules": [{"source_matchers": ["alertname=big"], "target_matchers": ["alertname=small"]}]}),
    );
    office.want(&["big", "small"]);
    assert_eq!(office.pass(20), ["11 team +big"]);
    office.want(&["small"]);
    assert_eq!(office.pass(20), ["1 team +small-big"]);
}

#[test]
fn a_fallback_is_told_while_a_receiver_is_down_and_that_one_gets_one_summary() {
    let mut office = Office::new(json!({"fallbacks": [{"receiver": "team", "notify": "spare"}]}));
    office.broken.insert("team", Outcome::NotSent("down".to_owned(), None));
    office.want(&["a"]);
    assert_eq!(office.pass(30), ["19 spare +a"]);
    office.want(&["b"]);
    assert_eq!(office.pass(60), ["41 spare +b-a"]);
    office.want(&[]);
    assert_eq!(office.pass(2_000), ["41 spare -b"]);
    office.fail_over();
    office.broken.clear();
    assert_eq!(
        office.pass(500).iter().map(|line| line.split_once(' ').unwrap().1).collect::<Vec<_>>(),
        ["team -a-b late"]
    );
}

#[test]
fn what_nobody_takes_goes_to_who_is_on_call_and_all_hear_of_the_end() {
    let config = json!({
        "schedules": [{"name": "duty", "time_zone": "Europe/Berlin", "starts": "2026-06-29 09:00", "rotation": ["ann", "bob"]}],
        "escalations": [{"receiver": "team", "steps": [{"after": "5m", "notify": "duty"}, {"after": "15m", "notify": "spare"}]}],
    });
    let mut office = Office::new(config);
    let duty = &office.plan.people.schedules["duty"];
    assert_eq!(
        duty.on_call(office.now.wall.minus(Millis(1))),
        ("ann", office.now.wall),
        "shifts change at nine in winter, too"
    );
    office.want(&["a"]);
    assert_eq!(office.pass(200), ["11 team +a"]);
    office.fail_over();
    assert_eq!(office.pass(200), ["111 bob +a"]);
    office.note(&Note::TakeIncident(
        1,
        Acknowledgement {
            by: "bob".to_owned(),
            comment: String::new(),
            lasts: Some(Millis::from_secs(7_200)),
        },
    ));
    assert_eq!(office.pass(7_210), ["7200 bob +a", "7200 team +a"]);
    office.want(&[]);
    assert_eq!(office.pass(60), ["50 bob -a", "50 team -a"]);
    let report = office.desk.incidents()[&1].report(&[], office.now.wall);
    assert!(
        report.contains("escalated to bob after 5m")
            && report.contains("acknowledged by bob for 2h"),
        "{report}"
    );
}

#[test]
fn an_alert_whose_route_is_edited_away_is_sent_to_the_new_receiver_and_resolved_at_both() {
    let mut office = Office::new(
        json!({"route": {"routes": [{"matchers": ["alertname=a"], "receiver": "ann"}]}}),
    );
    office.want(&["a"]);
    assert_eq!(office.pass(20), ["11 ann +a"]);
    office.plan = Office::new(json!({})).plan;
    office.fail_over();
    assert_eq!(office.pass(10), ["1 team +a"]);
    office.want(&[]);
    assert_eq!(office.pass(60), ["51 ann -a", "51 team -a"]);
}

/// Alerts fire and resolve while attempts fail in every way and leaders change between any two steps.
#[test]
fn a_receiver_ends_up_believing_the_truth_and_hears_twice_only_what_may_have_been_lost() {
    for seed in 0..60 {
        let (mut office, mut random) = (
            Office::new(json!({"route": {"group_by": ["alertname"]}})),
            StdRng::seed_from_u64(seed),
        );
        let (mut believed, mut seen, mut wanted) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        for second in 0..1_300 {
            let is_calm = second >= 1_000;
            if !is_calm && random.random_bool(0.02) {
                wanted =
                    ["a", "b", "c", "d"].into_iter().filter(|_| random.random_bool(0.5)).collect();
            }
            office.want(&wanted);
            for letter in office.second() {
                let fate = if is_calm { 0 } else { random.random_range(0..5) };
                if fate < 3 {
                    assert!(seen.insert(letter.id.clone()) || letter.may_repeat, "seed {seed}");
                    for (_, alert) in &letter.alerts {
                        let name = alert.label("alertname").to_owned();
                        let is_news = if alert.is_firing() {
                            believed.insert(name)
                        } else {
                            believed.remove(&name)
                        };
                        assert!(
                            is_news || letter.may_repeat || letter.is_late,
                            "seed {seed}: {letter:?}"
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
                office.desk.settle(&letter.receipt.with(outcome[fate].clone()), office.now);
            }
            if !is_calm && random.random_bool(0.2) {
                office.fail_over();
            }
        }
        assert_eq!(Vec::from_iter(believed), wanted, "seed {seed}");
    }
}

#[test]
fn beyond_the_limit_alerts_are_counted_and_not_kept() {
    let mut office = Office::new(json!({}));
    let names: Vec<_> = (0..MOST_ALERTS + 7)
        .map(|n| labels([("alertname", "a"), ("n", &*n.to_string())]))
        .collect();
    office.desk.raise(
        "test",
        names.into_iter().map(|labels| Wanted { labels, ..Wanted::default() }).collect(),
        Millis(0),
        office.now,
    );
    assert_eq!((office.desk.alerts().count(), office.desk.turned_away()), (MOST_ALERTS, 7));
    assert!(office.desk.incidents()[&1].timeline.len() < 3);
}

#[test]
fn the_receipt_of_a_deposed_leader_says_nothing_of_its_successors_attempt() {
    let mut office = Office::new(json!({}));
    office.want(&["a"]);
    office.pass(10);
    office.now = office.now.after(Millis(1_000));
    office.desk.advance(&office.plan, office.now);
    let never_stored = office.desk.letters(&office.plan, office.now).remove(0).receipt;
    office.fail_over();
    let made = office.second().remove(0).receipt;
    office.note(&Note::Receipts(vec![never_stored.with(Outcome::NotSent(String::new(), None))]));
    office.desk.settle(&made.with(Outcome::Sent), office.now);
    assert!(office.pass(100).is_empty());
}

#[test]
fn editing_the_labels_of_a_rule_resolves_nothing_and_only_a_higher_severity_is_notified() {
    let mut office = Office::new(json!({"route": {"group_by": ["..."]}}));
    let mut edit = |origin: &'static str, severity: &str, team: &str| {
        let wanted = Wanted {
            labels: labels([("alertname", "a"), ("severity", severity), ("team", team)]),
            subject: Some(Fingerprint::of(&labels([("alertname", "a")]))),
            ..Wanted::default()
        };
        office.desk.keep_origins(|other| other == origin, Millis(20_000), office.now);
        office.desk.raise(origin, vec![wanted], Millis(0), office.now);
        let sent = office.pass(100);
        office.fail_over();
        sent
    };
    assert_eq!(edit("first", "warning", "shop"), ["11 team +a"]);
    assert!(edit("second", "warning", "bank").is_empty());
    assert_eq!(edit("third", "critical", "bank"), ["1 team +a"]);
    assert!(edit("fourth", "warning", "bank").is_empty());
    assert_eq!(edit("fifth", "P1", "bank"), ["1 team +a"]);
    office.desk.keep_origins(|_| false, Millis(0), office.now);
    assert_eq!(office.pass(100).len(), 1);
    assert!(office.desk.alerts().all(|(_, alert)| alert.is_removed));
    assert_eq!(office.desk.last_incident(), 1);
}

#[test]
fn an_alert_that_joins_an_acknowledged_group_is_escalated_from_the_first_step() {
    let steps = json!([{"receiver": "team", "steps": [{"after": "30s", "notify": "ann"}]}]);
    let mut office = Office::new(json!({"escalations": steps}));
    office.want(&["a"]);
    assert_eq!(office.pass(50), ["11 team +a", "41 ann +a"]);
    let how = Acknowledgement { by: "bob".to_owned(), comment: String::new(), lasts: None };
    office.note(&Note::TakeIncident(1, how));
    office.pass(1);
    office.want(&["a", "b"]);
    assert_eq!(office.pass(60), ["20 team +a+b", "50 ann +a+b"]);
}

#[test]
fn an_incident_at_a_pager_stays_open_while_a_silenced_alert_of_its_group_fires() {
    let mut office = Office::new(json!({}));
    office.plan.receivers.values_mut().flatten().for_each(|one| one.opens_incidents = true);
    office.want(&["a", "b"]);
    office.pass(20);
    office.silence("a", 9_000);
    office.want(&["a"]);
    assert!(office.pass(200).is_empty());
    office.want(&[]);
    assert_eq!(office.pass(60), ["31 team -a-b"]);
}

#[test]
fn a_posted_alert_outlasts_a_time_in_which_it_could_not_be_refreshed() {
    let mut office = Office::new(json!({}));
    let (annotations, link, starts_at) = (crate::Labels::new(), String::new(), office.now.wall);
    let labels = labels([("alertname", "a")]);
    office.note(&Note::Post(vec![crate::Posted {
        labels,
        annotations,
        link,
        starts_at,
        lasts: Millis(240_000),
    }]));
    assert_eq!(office.pass(230), ["11 team +a"]);
    office.fail_over();
    assert!(office.pass(100).is_empty());
    office.now = office.now.after(Millis::from_secs(3_600));
    assert_eq!(office.pass(150), ["1 team +a"], "only the repeat");
    assert_eq!(office.pass(60), ["31 team -a"]);
}

#[test]
fn notifications_are_undeliverable_while_neither_a_receiver_nor_its_fallback_takes_them() {
    let mut office = Office::new(json!({"fallbacks": [{"receiver": "team", "notify": "spare"}]}));
    office.broken.insert("team", Outcome::Refused(String::new()));
    office.broken.insert("spare", Outcome::NotSent(String::new(), None));
    office.want(&["a"]);
    office.pass(5);
    assert!(!office.desk.is_undeliverable(office.now));
    office.pass(30);
    assert!(office.desk.is_undeliverable(office.now));
    office.broken.remove("spare");
    office.pass(60);
    assert!(!office.desk.is_undeliverable(office.now));
}

#[test]
fn a_receiver_that_stays_down_does_not_keep_what_has_ended_for_ever() {
    let mut office = Office::new(json!({}));
    office.broken.insert("team", Outcome::Refused(String::new()));
    office.want(&["a", "b"]);
    office.pass(20);
    office.want(&["a"]);
    office.now = office.now.after(PATIENCE);
    office.pass(20);
    assert_eq!(office.desk.alerts().count(), 1);
}
