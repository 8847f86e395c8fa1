//! Tests of timelines as teams read them, and across versions.

use serde_json::json;

use super::*;
use crate::{
    Alert, DesiredAlert, DispatchConfig, Dispatcher, NAME, Now, Related, Scope, Suppression, labels,
};

fn team(name: &str) -> Scope {
    format!("team={name}").parse().unwrap()
}

/// Returns the incident as the team `shop` reads it when no resource and no receiver exists any more.
fn read_by_shop(incident: &Incident) -> Incident {
    let scope = team("shop");
    let reader = Reader::new(&scope, &|_| None);
    Dispatcher::default().redact_incident(incident.clone(), reader, &DispatchConfig::default())
}

fn texts(incident: &Incident) -> Vec<&str> {
    incident.timeline.iter().map(|entry| entry.text.as_str()).collect()
}

fn incident_with(events: impl IntoIterator<Item = TimelineEvent>) -> Incident {
    let mut incident = Incident::default();
    for event in events {
        incident.add_to_timeline(WallTime(0), event);
    }
    incident
}

fn desired(summary: &str, severity: &str) -> DesiredAlert {
    DesiredAlert {
        labels: labels([(NAME, "Down"), ("severity", severity)]),
        annotations: labels([("summary", summary)]),
        ..DesiredAlert::default()
    }
}

#[test]
fn a_delivery_error_is_shown_only_to_the_owner_of_the_receiver_whatever_its_name() {
    let failed = |name: &str, scope: Scope| TimelineEvent::NotSent {
        to: NamedReceiver::new(name, &scope),
        error: Quote::new("HTTP 500"),
    };
    let incident = incident_with([
        failed("front desk/slack[0]", team("shop")),
        failed("night/ops/slack[1]", Scope::ALL),
        failed("bank: on call/slack[0]", team("bank")),
    ]);
    assert_eq!(texts(&incident)[2], "not sent to bank: on call via slack: HTTP 500");
    assert_eq!(
        texts(&read_by_shop(&incident)),
        [
            "not sent to front desk via slack: HTTP 500",
            "not sent to night/ops via slack 2",
            "not sent to a receiver of another team",
        ]
    );
}

#[test]
fn an_unreachable_user_and_a_removal_are_not_shown_as_a_page_and_a_recovery() {
    let to = NamedReceiver::new("user:bob", &Scope::ALL);
    let after = Millis::from_secs(300);
    let skipped = TimelineEvent::Escalated { to: to.clone(), after, is_unreachable: true };
    assert_eq!(
        skipped.render(Reader::UNRESTRICTED),
        "not escalated to user:bob after 5m: the user cannot be paged"
    );
    let receiver = "user:bob".to_owned();
    let removed = TimelineEvent::Sent { to, receiver, is_firing: false, is_removed: true };
    assert_eq!(removed.render(Reader::UNRESTRICTED), "sent to user:bob: removed");
}

#[test]
fn a_deleted_receiver_of_another_team_is_not_listed_as_notified() {
    let mut incident = incident_with([TimelineEvent::Sent {
        to: NamedReceiver::new("tellers/email[0]", &team("bank")),
        receiver: "tellers".to_owned(),
        is_firing: true,
        is_removed: false,
    }]);
    incident.notified = ["tellers".to_owned(), "ops".to_owned()].into();
    assert_eq!(Vec::from_iter(read_by_shop(&incident).notified), ["ops"]);
}

#[test]
fn a_resource_of_another_team_stays_hidden_after_it_is_deleted() {
    let mut dispatcher = Dispatcher::default();
    dispatcher.raise_one("rule/a", desired("db:vault and db:cart at 10:30", ""), Now::default());
    dispatcher.record_mentions(&|id| {
        let team = match id {
            "db:vault" => "bank",
            "db:cart" => "shop",
            _ => return None,
        };
        serde_json::from_value(json!({"team": team})).ok()
    });
    // The incident is written again after both were deleted.
    dispatcher.record_mentions(&|_| None);

    let stored = serde_json::to_vec(&dispatcher.incidents()[&1]).unwrap();
    let seen = read_by_shop(&serde_json::from_slice(&stored).unwrap());
    assert_eq!(seen.title, "a resource outside your scope and db:cart at 10:30");
    assert_eq!(texts(&seen), [format!("fired: {}", seen.title)]);
}

#[test]
fn only_the_real_count_of_affected_resources_is_removed_from_a_summary() {
    let mut alert = desired("queue (7 more affected jobs) is stuck [+2]", "");
    alert.related = Some(Related { impact_note: " [+2]".to_owned(), ..Related::default() });
    let mut dispatcher = Dispatcher::default();
    dispatcher.raise_one("health/0", alert, Now::default());
    let incident = &dispatcher.incidents()[&1];
    assert_eq!(incident.title, "queue (7 more affected jobs) is stuck [+2]");
    assert_eq!(read_by_shop(incident).title, "queue (7 more affected jobs) is stuck");
}

#[test]
fn a_team_does_not_read_the_counts_and_causes_that_stopped_an_action() {
    let rejected = |obstacle| TimelineEvent::Action {
        text: Quote::new("rejected: "),
        obstacle: Some(obstacle),
    };
    let incident = incident_with([
        rejected(Obstacle::MassFailure("9 of 17".to_owned())),
        rejected(Obstacle::ShareExceeded("1 of 17".to_owned())),
        rejected(Obstacle::Muted("silenced by bo".to_owned())),
        rejected(Obstacle::CausedBy("vault".to_owned())),
    ]);
    assert_eq!(texts(&incident)[0], "rejected: mass failure: 9 of 17");
    assert_eq!(
        texts(&read_by_shop(&incident)),
        [
            "rejected: mass failure: too many resources are unhealthy",
            "rejected: it would exceed `max_share`",
            "rejected: the alert is muted",
            "rejected: the target's problem is caused by a resource outside your scope",
        ]
    );
}

#[test]
fn entries_of_older_and_newer_versions_are_decoded_and_reveal_nothing() {
    let mut stored = serde_json::to_value(incident_with([
        TimelineEvent::Unmuted,
        TimelineEvent::AlertMoved,
        TimelineEvent::FaultEnded { text: Quote::new("/data is full"), how: Ending::NoData },
    ]))
    .unwrap();
    stored["timeline"][0]["text"] = json!("muted: silenced by bo (merger; silence 7)");
    stored["timeline"][0].as_object_mut().unwrap().remove("event");
    stored["timeline"][1]["text"] = json!("merged into the incident of bank");
    stored["timeline"][1]["event"] = json!({"merged": {"into": 7}});

    let incident: Incident = serde_json::from_value(stored.clone()).unwrap();
    assert_eq!(serde_json::to_value(&incident).unwrap(), stored);
    assert_eq!(
        texts(&read_by_shop(&incident)),
        [
            "muted: silenced",
            "an event that only a newer node can show",
            "fault ended without data: /data is full",
        ]
    );
}

#[test]
fn a_suppression_of_a_newer_version_falls_back_to_its_text() {
    let stored = json!({"excuse": "its machine is down", "suppression": {"machine": "m1"}});
    let alert: Alert = serde_json::from_value(stored).unwrap();
    assert_eq!(alert.suppression(), Some(Suppression::Other("its machine is down".to_owned())));
}

#[test]
fn a_reopened_incident_has_the_title_of_its_new_fault() {
    let mut dispatcher = Dispatcher::default();
    let now = Now::default();
    dispatcher.raise("rule/a", vec![desired("RAID is degraded", "critical")], Millis(0), now);
    dispatcher.raise("rule/a", Vec::new(), Millis(0), now);
    assert_eq!(dispatcher.incidents()[&1].state(), "resolved");

    dispatcher.raise("rule/a", vec![desired("/data is full", "critical")], Millis(0), now);
    assert_eq!(dispatcher.incidents()[&1].title, "/data is full");
}
