//! The escalations of teams, users in schedules, and edits of rotations.

use model::HealthStatus::{Critical, Healthy, Warning};

use super::*;
use crate::{Contact, UserChange, account::Account, schedule_history::Histories};

const ANN: &str = "user:ann (team=shop)";
const WEEK: Millis = Millis::from_secs(7 * 86_400);

fn simulate(settings: Settings) -> Simulation {
    Simulation { settings, ..Simulation::new(json!({"receivers": [chat("unused")]})) }
}

fn scoped(name: &str, team: &str) -> Value {
    let mut receiver = chat(name);
    receiver["scope"] = json!(format!("team={team}"));
    receiver
}

/// Ann is a member of `shop`, and Eve of `bank`. Both have a contact method. `wk` covers only Saturdays.
fn configured(escalation: &Value, rotation: &[&str]) -> Settings {
    let push =
        json!({"name": "push", "ntfy_configs": [{"url": "http://127.0.0.1/", "topic": "ops"}]});
    let mut schedules = [
        json!({"name": "duty", "scope": "team=shop", "starts": "2027-01-04", "rotation": rotation}),
    ];
    if escalation["steps"][0]["notify"] == "wk" {
        schedules[0]["name"] = json!("wk");
        schedules[0]["time_intervals"] = json!([{"weekdays": ["saturday"]}]);
    }
    // A receiver that nothing names would get all of the team's alerts.
    let named = json!([escalation, rotation]).to_string();
    let own = ["boss", "chat"].into_iter().filter(|name| named.contains(name));
    let mut receivers = vec![json!({"name": "null"}), push];
    receivers.extend(own.map(|name| scoped(name, "shop")));
    let section = json!({
        "route": {"receiver": "null"},
        "receivers": receivers,
        "schedules": schedules,
    });
    let (mut settings, problems) = Settings::with_shop(&section, Some(escalation));
    assert!(problems.is_empty(), "{problems:?}");
    for (user, team) in [("ann", "shop"), ("eve", "bank")] {
        let contact =
            Contact { name: "app".to_owned(), via: "push".to_owned(), to: user.to_owned() };
        settings.contacts.insert(user.to_owned(), vec![contact]);
        settings.teams.insert(team.to_owned(), format!("team={team}").parse().unwrap());
        let account = Account { teams: [(team.to_owned(), true)].into(), ..Account::default() };
        settings.accounts.insert(user.to_owned(), account);
    }
    settings
}

fn shop(escalation: &Value, rotation: &[&str]) -> Simulation {
    let mut settings = configured(escalation, rotation);
    settings.add_people();
    let mut sim = simulate(settings);
    sim.label("db", "team", "shop");
    sim.set("db", Healthy);
    sim
}

#[test]
fn a_change_of_a_user_names_the_lost_pages_and_tells_a_team_only_about_its_members() {
    let (team, no_member) = ("team=shop", "the team has no such member");
    for (change, reader, reason) in [
        (UserChange::Delete, "", "there is no such user"),
        (UserChange::Delete, team, no_member),
        (UserChange::Disable, team, "the user is disabled"),
        (UserChange::Leave("shop".to_owned()), "", "the user is not a member of the team"),
        (UserChange::Leave("shop".to_owned()), team, no_member),
        (
            UserChange::DeleteContact("app".to_owned()),
            team,
            "the user has no working contact method",
        ),
    ] {
        let mut before =
            configured(&json!({"steps": [{"notify": "duty"}]}), &["user:ann", "user:eve"]);
        let mut after = before.clone();
        change.apply("ann", &mut after.accounts, &mut after.contacts);
        before.add_people();
        after.add_people();
        let lost = |after: &Settings, reader: &str| {
            after.pages_lost_since(&before, &reader.parse::<alerts::Scope>().unwrap(), sixth_week())
        };
        let expected = ["the team shop", "the schedule duty"].map(|subject| {
            format!(
                "after this change, {subject} can page no one (user:ann cannot be paged: {reason})"
            )
        });
        assert_eq!(lost(&after, reader), expected);
        assert!(lost(&after, "team=bank").is_empty() && lost(&before, reader).is_empty());
    }
}

#[test]
fn the_removal_of_the_receiver_behind_a_contact_method_is_a_loss() {
    let steps = json!([{"notify": "user:ann"}, {"after": "1h", "notify": "boss"}]);
    let mut before = configured(&json!({"steps": steps}), &["boss"]);
    let mut after = before.clone();
    after.carriers.remove("push");
    before.add_people();
    after.add_people();
    let lost = after.pages_lost_since(&before, &alerts::Scope::ALL, sixth_week());
    assert_eq!(lost.len(), 1, "{lost:?}");
    assert!(lost[0].contains("the team shop has steps that page no one (user:ann"), "{lost:?}");
}

#[test]
fn a_later_step_of_the_team_covers_the_hours_outside_a_schedule_if_it_can_page() {
    let week = sixth_week()..sixth_week().plus(WEEK);
    for (later, gap) in [("user:ann", None), ("user:eve", Some(week.start))] {
        let steps = json!([{"notify": "wk"}, {"after": "10m", "notify": later}]);
        let sim = shop(&json!({"steps": steps}), &["boss"]);
        assert_eq!(sim.settings.dispatch.first_unattended("wk", &week), gap, "{later}");
    }
}

#[test]
fn a_teams_steps_run_in_order_and_repeat_and_warnings_take_their_own() {
    let escalation = json!({
        "steps": [{"notify": "duty"}, {"after": "1m", "notify": "boss"}],
        "repeat": 1,
        "warnings": {"steps": [{"notify": "chat"}]},
    });
    let mut sim = shop(&escalation, &["user:ann"]);
    sim.label("disk", "team", "shop");
    sim.set("disk", Warning);
    sim.set("of-no-team", Critical);
    assert_eq!(sim.lines(90), ["chat +disk:warning"]);

    sim.set("db", Critical);
    for quiet in [560, 1_500] {
        assert_eq!(sim.lines(30), [format!("{ANN} +db:critical")]);
        assert_eq!(sim.lines(60), ["boss +db:critical"]);
        sim.fail_over();
        assert!(sim.lines(quiet).is_empty());
    }
}

#[test]
fn a_shift_of_a_user_who_may_not_read_the_alert_escalates_at_once() {
    let steps = json!([{"notify": "duty"}, {"after": "1h", "notify": "boss"}, {"after": "2h", "notify": "chat"}]);
    let mut sim = shop(&json!({"steps": steps}), &["user:eve", "user:ann"]);
    sim.set("db", Critical);
    assert_eq!(sim.lines(5), ["boss +db:critical"]);

    let dispatch = &sim.settings.dispatch;
    let scope: alerts::Scope = "team=shop".parse().unwrap();
    let first = dispatch.team_on_call(("shop", &scope), &scope, sim.now.wall).steps.remove(0);
    assert!(first.now.unwrap_err().starts_with("user:eve cannot be paged"));
    let monday = WallTime::parse_rfc3339("2027-01-11T00:00:00Z").unwrap();
    assert_eq!(first.next, Some(("user:ann".to_owned(), monday)));
    assert_eq!(dispatch.duties_of("ann", sim.now.wall).shifts, [("duty".to_owned(), Some(monday))]);
}

#[test]
fn an_explanation_names_each_user_who_cannot_be_paged_and_promises_them_no_page() {
    for first in ["user:ann", "user:eve"] {
        let steps = json!([{"notify": first}, {"after": "1h", "notify": "user:gone"}]);
        let mut sim = shop(&json!({"steps": steps}), &["user:ann"]);
        sim.set("db", Critical);
        sim.lines(5);
        // A reader restores the stored state, as a new leader does.
        sim.fail_over();

        let explained = sim.dispatcher.explain("host:db", &sim.settings.dispatch, sim.now.wall);
        let reasons = explained[0].reasons.join("\n");
        assert!(reasons.contains("sends it to the escalation of the team shop"), "{reasons}");
        assert!(reasons.contains("user:gone cannot be paged"), "{reasons}");
        assert_eq!(reasons.contains("user:eve cannot be paged"), first == "user:eve", "{reasons}");
        assert!(!reasons.contains("unless it is acknowledged"), "{reasons}");
        assert!(first == "user:ann" || !reasons.contains("the group is new"), "{reasons}");
    }
}

#[test]
fn steps_whose_users_cannot_be_paged_end_at_the_default_receiver_or_are_reported() {
    for steps in [
        json!([{"notify": "user:eve"}]),
        json!([{"notify": "duty"}, {"after": "1h", "notify": "user:gone"}]),
    ] {
        let escalation = json!({"steps": steps, "warnings": {"steps": []}});
        for (default_receiver, sent, undelivered) in
            [(None, vec![], 1), (Some("push"), vec!["push +db:critical"], 0)]
        {
            let mut sim = shop(&escalation, &["user:eve"]);
            if let Some(name) = default_receiver {
                sim.settings.dispatch.routing.set_default_receiver(name);
            }
            // The team has decided that this one pages no one.
            sim.label("disk", "team", "shop");
            sim.set("disk", Warning);
            sim.set("db", Critical);
            assert_eq!(sim.lines(90), sent, "{steps}");
            let found = sim.dispatcher.undelivered(&sim.settings.dispatch, sim.now);
            assert_eq!(found.len(), undelivered, "{steps}");
        }
    }
}

#[test]
fn an_invalid_step_is_rejected_and_another_teams_receiver_looks_missing() {
    let section = json!({"receivers": [scoped("chat", "shop"), scoped("eve", "bank")]});
    for (steps, expected) in [
        (json!([{"notify": "eve"}]), "there is no receiver or schedule \"eve\""),
        (json!([{"notify": "user:"}]), "there is no receiver or schedule \"user:\""),
        (json!([{"after": "1m", "notify": "chat"}]), "the first step is notified at once"),
    ] {
        let (_, problems) = Settings::with_shop(&section, Some(&json!({"steps": steps})));
        assert!(problems.len() == 1 && problems[0].starts_with(expected), "{problems:?}");
    }
}

/// A time in Bob's second shift, if four people rotate.
fn sixth_week() -> WallTime {
    WallTime::parse_rfc3339("2027-02-10T00:00:00Z").unwrap()
}

/// Activates a rotation after those in `histories`, which take the way through the store's encoding.
fn edited(histories: &mut Histories, receivers: &[&str], mut schedule: Value) -> Settings {
    schedule["name"] = json!("duty");
    schedule["starts"] = json!("2027-01-04");
    let receivers: Vec<Value> = receivers.iter().copied().map(chat).collect();
    let mut settings =
        Settings::of_section(&json!({"receivers": receivers, "schedules": [schedule]}));
    settings.resume_schedules(histories, sixth_week());
    *histories = serde_json::from_value(json!(settings.histories)).unwrap();
    assert_eq!(settings.histories.as_ref(), Some(&*histories));
    settings
}

#[test]
fn an_edit_leaves_past_shifts_alone_and_the_current_one_unless_it_cannot_or_must_not() {
    let everyone = ["ann", "bob", "cyrus", "dee"];
    let without_bob = ["ann", "cyrus", "dee"];
    for (receivers, edits_apply, current) in [
        (&everyone[..], "next-shift", "bob"),
        (&everyone[..], "now", "dee"),
        (&without_bob[..], "next-shift", "dee"),
    ] {
        let mut histories = Histories::new();
        edited(&mut histories, &everyone, json!({"rotation": everyone}));
        // The second time, the history has the edit already.
        for _ in 0..2 {
            let schedule = json!({"rotation": without_bob, "edits_apply": edits_apply});
            let settings = edited(&mut histories, receivers, schedule);
            let times = [sixth_week().minus(WEEK), sixth_week(), sixth_week().plus(WEEK)];
            let on_call = times.map(|at| settings.dispatch.escalation.receiver("duty", at));
            assert_eq!(on_call, ["ann", current, "ann"], "{edits_apply}");
        }
    }
}

#[test]
fn a_leaver_and_a_stand_in_get_no_route_and_a_receiver_that_was_in_no_schedule_keeps_its_own() {
    let receivers = ["ann", "chat", "leaver", "stand-in"];
    let cover = json!([{"from": "2027-01-05", "to": "2027-01-06", "receiver": "stand-in"}]);
    let mut histories = Histories::new();
    edited(&mut histories, &receivers, json!({"rotation": ["leaver", "ann"], "overrides": cover}));
    let settings = edited(&mut histories, &receivers, json!({"rotation": ["ann"]}));
    let paged = settings.dispatch.first_receivers(&alerts::Labels::new(), sixth_week());
    assert_eq!(Vec::from_iter(paged), ["ann", "chat"]);
}
