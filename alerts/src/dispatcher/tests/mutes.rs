//! Windows, pauses and silences, and the agreement of explanations with dispatch.

use model::{
    Resource, ResourceId, ResourceSpec, ResourceType,
    machine::{Machine, Match, Role, View},
    maintenance::Maintenance,
};

use super::*;
use crate::{Labels, MuteKind, Reader, Scope, Suppression, Window, Windows};

const GRACE: Millis = Millis::from_secs(30);
/// Longer than the grace period, and than `group_wait` and `group_interval` together.
const SETTLING_SECONDS: u64 = 100;

/// A dispatcher with windows and machines. Every resource exists, and belongs to `team=shop` unless it is a `ping`.
struct Estate {
    harness: Harness,
    windows: Vec<Window>,
    machines: Arc<Machines>,
}

fn resource_labels(id: &str) -> model::Labels {
    let team = if id.starts_with("ping:") { "network" } else { "shop" };
    [("team", Box::from(team))].into_iter().collect()
}

fn lookup(id: &ResourceId) -> Option<Arc<Resource>> {
    let mut spec = ResourceSpec::fed(id.clone(), ResourceType::Host, "", "feed");
    spec.labels = resource_labels(id.as_str());
    Some(Arc::new(Resource::detached(Arc::new(spec))))
}

/// Returns the machine `web1`. The view `exporter:web1` has a scrape target.
fn web1(ids: &[&str]) -> Machine {
    let view = |id: &&str| View {
        id: id.parse().unwrap(),
        role: Role::Other,
        matched_by: Match::Declared,
        owner: String::new(),
        labels: resource_labels(id),
        own_labels: None,
        scrape_target: (*id == "exporter:web1")
            .then(|| ("node".to_owned(), "web1:9100".to_owned())),
    };
    Machine { name: "web1".to_owned(), views: ids.iter().map(view).collect() }
}

fn rule(name: &str, more: &[(&str, &str)]) -> DesiredAlert {
    let all: Labels = labels([("alertname", name)].into_iter().chain(more.iter().copied()));
    DesiredAlert { labels: all, ..DesiredAlert::default() }
}

fn shop() -> Scope {
    "team=shop".parse().unwrap()
}

impl Estate {
    fn new(mut config: Value) -> Self {
        config["route"]["group_by"] = json!(["alertname"]);
        let machine = web1(&["host:web1", "exporter:web1", "ping:web1"]);
        let machines = Arc::new(Machines::new(vec![machine]));
        Self { harness: Harness::new(config), windows: Vec::new(), machines }
    }

    /// Adds a window that lasts for a day.
    fn add_window(&mut self, name: &str, mut body: Value, scope: Scope) {
        let now = self.harness.now.wall;
        body["ends_at"] = json!(now.plus(Millis::from_secs(86_400)));
        let problems = Problems::default();
        let fields = Fields::new(&body, "", &problems).unwrap();
        let (maintenance, recurrence) = Maintenance::decode(name, fields, now, &problems).unwrap();
        self.windows.push(Window { maintenance, recurrence, scope });
    }

    fn raise(&mut self, desired: Vec<DesiredAlert>) {
        self.harness.dispatcher.raise("rule/test", desired, Millis(0), self.harness.now);
    }

    /// Runs for `seconds`, and returns the sorted notifications, such as `+a`.
    fn run_for(&mut self, seconds: u64) -> Vec<String> {
        let machines = &self.machines;
        let windows =
            Windows::new(self.windows.clone(), Arc::clone(machines), self.harness.now.wall);
        let mut sent = Vec::new();
        for _ in 0..seconds {
            let Harness { dispatcher, now, .. } = &mut self.harness;
            dispatcher.follow_machines(|| Arc::clone(machines));
            dispatcher.follow_windows(&windows, &lookup, &|_| GRACE, *now);
            let lines = self.harness.run_for(1);
            sent.extend(lines.iter().map(|line| line.rsplit(' ').next().unwrap().to_owned()));
        }
        sent.sort();
        sent
    }

    fn explain(&self, name: &str, scope: &Scope) -> Explanation {
        let Harness { dispatcher, plan, now, .. } = &self.harness;
        dispatcher.explain_within(Reader::new(scope, &|_| None), name, plan, now.wall).remove(0)
    }

    fn silence_web1(&mut self, scope: &Scope) -> Silence {
        let now = self.harness.now.wall;
        let mut silence = Silence {
            id: "web1".to_owned(),
            matchers: Vec::new(),
            starts_at: now,
            ends_at: now.plus(Millis::from_secs(86_400)),
            updated_at: now,
            created_by: "ann".to_owned(),
            comment: String::new(),
            machine: None,
        };
        silence.narrow_to(self.machines.iter().next().unwrap(), scope).unwrap();
        silence.confine(scope);
        self.harness.records.insert(format!("{}web1", records::SILENCE), encode_record(&silence));
        self.harness.fail_over();
        silence
    }
}

/// Returns an alert for each way of being about the machine `web1`, and two about other things.
fn around_web1() -> Vec<DesiredAlert> {
    let team = ("team", "shop");
    vec![
        rule("host", &[("resource_id", "host:web1"), team]),
        rule("view", &[("resource_id", "exporter:web1"), team]),
        rule("ping", &[("resource_id", "ping:web1"), ("team", "network")]),
        rule("target", &[("instance", "web1:9100"), ("job", "node"), team]),
        rule("job", &[("instance", "web1:9100"), ("job", "other"), team]),
        rule("site", &[("instance", "web1:9100"), ("agent", "elsewhere"), team]),
    ]
}

#[test]
fn the_reach_of_a_window_decides_which_alerts_it_mutes() {
    for (name, mut body, scope, sent) in [
        ("work", json!({}), Scope::ALL, &["+job", "+site", "+target"][..]),
        ("work", json!({"scrape_targets": true}), Scope::ALL, &["+job", "+site"]),
        ("work", json!({"scrape_targets": true}), shop(), &["+job", "+ping", "+site"]),
        (
            "work",
            json!({"machine": false}),
            shop(),
            &["+job", "+ping", "+site", "+target", "+view"],
        ),
        (
            "paused:host:web1",
            json!({}),
            Scope::ALL,
            &["+job", "+ping", "+site", "+target", "+view"],
        ),
        (
            "work",
            json!({"rules": false}),
            Scope::ALL,
            &["+host", "+job", "+ping", "+site", "+target", "+view"],
        ),
    ] {
        let mut estate = Estate::new(json!({}));
        body["resource_ids"] = json!(["host:web1"]);
        estate.add_window(name, body.clone(), scope);
        estate.raise(around_web1());
        assert_eq!(estate.run_for(20), sent, "{name}: {body}");
    }
}

#[test]
fn a_window_of_a_team_mutes_only_its_own_alerts() {
    let mut estate = Estate::new(json!({}));
    estate.add_window("work", json!({"resource_ids": ["host:web1"]}), shop());
    let id = ("resource_id", "host:web1");
    let of_shop = [id, ("team", "shop"), ("env", "prod")];
    estate.raise(vec![
        DesiredAlert { scope: shop(), ..rule("own", &of_shop) },
        rule("shared", &of_shop),
        rule("admin", &[id]),
        rule("platform", &[id, ("team", "platform")]),
        DesiredAlert { scope: "env=prod".parse().unwrap(), ..rule("overlapping", &of_shop) },
    ]);
    assert_eq!(estate.run_for(20), ["+admin", "+overlapping", "+platform"]);
}

#[test]
fn a_selector_mutes_neither_alerts_about_the_monitor_nor_requests_for_approval() {
    let mut estate = Estate::new(json!({}));
    estate.add_window("all", json!({"selector": "team", "scrape_targets": true}), Scope::ALL);
    let about = [("resource_id", "host:web1"), ("instance", "web1:9100")];
    let names = ["BellwetherActionNeedsApproval", "BellwetherDiskFull", "Slow"];
    estate.raise(names.iter().map(|name| rule(name, &about)).collect());
    assert_eq!(estate.run_for(20), ["+BellwetherActionNeedsApproval", "+BellwetherDiskFull"]);
}

#[test]
fn after_a_window_and_its_grace_only_what_still_fires_or_was_sent_is_notified() {
    let about = |name: &&str| rule(name, &[("resource_id", "host:web1")]);
    let all = |names: &[&str]| -> Vec<DesiredAlert> { names.iter().map(about).collect() };
    let mut estate = Estate::new(json!({}));
    estate.raise(all(&["earlier"]));
    assert_eq!(estate.run_for(20), ["+earlier"]);

    estate.add_window("work", json!({"resource_ids": ["host:web1"]}), Scope::ALL);
    estate.raise(all(&["brief", "lagging", "lasting"]));
    assert_eq!(estate.run_for(SETTLING_SECONDS), ["-earlier"]);
    estate.harness.fail_over();
    estate.raise(all(&["lagging", "lasting"]));
    assert!(estate.run_for(SETTLING_SECONDS).is_empty());

    estate.windows.clear();
    assert!(estate.run_for(10).is_empty());
    estate.harness.fail_over();
    assert!(estate.run_for(10).is_empty());
    estate.raise(all(&["lasting"]));
    assert_eq!(estate.run_for(15), ["+lasting"]);
    assert!(estate.run_for(SETTLING_SECONDS).is_empty());
}

#[test]
fn an_alert_in_maintenance_is_not_forwarded_and_inhibits_no_other_resource() {
    let inhibit =
        json!([{"source_matchers": ["alertname=big"], "target_matchers": ["alertname=small"]}]);
    let mut estate = Estate::new(json!({"inhibit_rules": inhibit}));
    estate.add_window("work", json!({"resource_ids": ["host:web1"]}), Scope::ALL);
    estate.raise(vec![rule("big", &[("resource_id", "host:web1")]), rule("small", &[])]);
    let forwarded = |estate: &Estate| -> Vec<String> {
        let dispatcher = &estate.harness.dispatcher;
        let all = dispatcher.alerts().filter(|(id, alert)| dispatcher.is_forwarded(*id, alert));
        all.map(|(_, alert)| alert.label("alertname").to_owned()).collect()
    };
    assert!(forwarded(&estate).is_empty(), "no pass has judged them yet");
    assert_eq!(estate.run_for(20), ["+small"]);
    assert_eq!(forwarded(&estate), ["small"]);
}

#[test]
fn an_explanation_has_the_end_of_a_window_and_its_name_only_for_its_owners() {
    let mut estate = Estate::new(json!({}));
    estate.add_window("merger", json!({"resource_ids": ["host:web1"]}), Scope::ALL);
    estate.raise(around_web1());
    estate.run_for(1);
    let end = estate.windows[0].maintenance.ends_at;
    let for_admin = estate.explain("host", &Scope::ALL);
    let muted = for_admin.muted.unwrap();
    assert_eq!((muted.kind, muted.until), (MuteKind::Maintenance, Some(end)));
    let expected = "not notified: the resource is in maintenance; the window merger lasts until";
    assert_eq!(for_admin.reasons[0], format!("{expected} {}", end.readable()));
    assert!(!format!("{:?}", estate.explain("host", &shop())).contains("merger"));

    estate.add_window("paused:host:web1", json!({"resource_ids": ["host:web1"]}), Scope::ALL);
    estate.run_for(1);
    let muted = estate.explain("host", &shop()).muted.unwrap();
    assert_eq!((muted.kind, muted.until), (MuteKind::Pause, None));
}

#[test]
fn the_silence_of_a_machine_follows_its_views_within_its_authors_scope() {
    let mut estate = Estate::new(json!({}));
    let mut silence = estate.silence_web1(&shop());
    let plain = silence.compile().unwrap().to_string();
    assert_eq!(plain, r#"{resource_id=~"host:web1|exporter:web1",team="shop"}"#);
    let later = rule("later", &[("resource_id", "agent:web1"), ("team", "shop")]);

    estate.raise(around_web1());
    assert_eq!(estate.run_for(20), ["+job", "+ping", "+site"]);

    estate.machines = Arc::new(Machines::new(vec![web1(&["host:web1", "agent:web1"])]));
    estate.raise([around_web1(), vec![later]].concat());
    assert_eq!(estate.run_for(20), ["+target", "+view"], "the exporter has been separated");
    silence.follow_machine(&estate.machines, &Scope::ALL);
    assert_eq!(silence.matchers[0].value, "host:web1|agent:web1");
}

#[test]
fn the_silence_of_a_machine_outlasts_its_first_view_and_its_name_but_keeps_its_owner() {
    let named = |name: &str, ids: &[&str]| Machine { name: name.to_owned(), ..web1(ids) };
    let mut of_bank = web1(&["host:vault"]);
    of_bank.views[0].owner = "bank".to_owned();
    let silence = Estate::new(json!({})).silence_web1(&Scope::ALL);
    for (machines, expected) in [
        (vec![web1(&["host:new", "ping:web1"])], vec!["host:new", "ping:web1"]),
        (vec![named("apart", &["host:web1"]), web1(&["ping:web1"])], vec!["ping:web1"]),
        (vec![named("www", &["host:web1"]), of_bank.clone()], vec!["host:web1"]),
        (vec![of_bank], vec![]),
    ] {
        let machines = Machines::new(machines);
        let views = silence.machine.as_ref().unwrap().views(&machines);
        assert_eq!(Vec::from_iter(views.iter().map(|view| view.id.as_str())), expected);
    }
}

#[test]
fn silence_is_deleted_by_confirmed_time_and_not_by_a_wrong_clock() {
    let mut harness = Harness::new(json!({}));
    harness.silence("a", 3_600);
    harness.dispatcher.confirm_time(harness.now.wall);
    harness.now = harness.now.after(Millis::from_secs(30 * 86_400));
    harness.tick();
    assert_eq!(harness.dispatcher.silences.len(), 1);
    harness.dispatcher.confirm_time(harness.now.wall);
    harness.now = harness.now.after(CLEANUP_INTERVAL);
    harness.tick();
    assert!(harness.dispatcher.silences.is_empty());
}

/// Gives an alert random reasons to be muted, and returns it as its rule raises it.
fn randomize(estate: &mut Estate, name: &str, random: &mut StdRng) -> DesiredAlert {
    let id = format!("host:{name}");
    estate.harness.silence(name, if random.random_bool(0.15) { 86_400 } else { 0 });
    for window in [format!("work-{name}"), format!("paused:{id}")] {
        if random.random_bool(0.1) {
            let body = json!({"resource_ids": [id], "rules": random.random_bool(0.7)});
            estate.add_window(&window, body, Scope::ALL);
        }
    }
    DesiredAlert {
        suppression: random.random_bool(0.1).then(|| Suppression::CausedBy("host:db".to_owned())),
        covered: random.random_bool(0.1).then(|| ["team".to_owned()].into()),
        ..rule(name, &[("resource_id", id.as_str())])
    }
}

#[test]
fn the_explanation_says_muted_exactly_when_nothing_is_sent() {
    const NAMES: [&str; 6] = ["a", "b", "small", "tiny", "night", "both"];
    let config = json!({
        "route": {"routes": [
            {"matchers": ["alertname=~night|both"], "receiver": "ann", "mute_time_intervals": ["early"], "continue": true},
            {"matchers": ["alertname=both"]},
        ]},
        "time_intervals": [{"name": "early", "time_intervals": [{"times": [{"start_time": "00:00", "end_time": "10:00"}]}]}],
        "inhibit_rules": [{"source_matchers": ["alertname=big"], "target_matchers": ["alertname=~small|tiny"]}],
    });
    let mut kinds = BTreeSet::new();
    for seed in 0..20 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut estate = Estate::new(config.clone());
        for round in 0..4 {
            estate.windows.clear();
            let mut desired =
                Vec::from(NAMES.map(|name| randomize(&mut estate, name, &mut random)));
            desired.extend(random.random_bool(0.4).then(|| rule("big", &[])));
            estate.raise(desired);
            let incidents: Vec<u64> =
                estate.harness.dispatcher.incidents().keys().copied().collect();
            for incident in incidents {
                let by = "ann".to_owned();
                estate.harness.submit(&if random.random_bool(0.2) {
                    let how = Acknowledgement { by, comment: String::new(), lasts: None };
                    LeaderRequest::TakeIncident(incident, how)
                } else {
                    LeaderRequest::Release(incident, by)
                });
            }
            estate.run_for(SETTLING_SECONDS);
            if random.random_bool(0.5) {
                estate.harness.fail_over();
            }
            // The time interval ends in the second round. A route that it has muted then sends its first notification.
            estate.harness.now = estate.harness.now.after(Millis::from_secs(3_600));
            estate.run_for(20);
            estate.harness.now.time = estate.harness.now.time.plus(Millis::from_secs(3_600));

            let repeated = estate.run_for(5);
            for name in NAMES {
                let muted = estate.explain(name, &Scope::ALL).muted;
                let is_sent = repeated.contains(&format!("+{name}"));
                assert_eq!(
                    muted.is_none(),
                    is_sent,
                    "seed {seed}, round {round}: {name} {muted:?}"
                );
                kinds.extend(muted.map(|muted| muted.kind.as_str()));
            }
        }
    }
    assert_eq!(kinds.len(), MuteKind::ALL.len() - 1, "all but `other`: {kinds:?}");
}
