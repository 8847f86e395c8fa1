//! The teams of incidents, and the changes that people make to incidents.

use std::{collections::BTreeMap, sync::Arc};

use model::Millis;
use series::Scope;

use crate::{
    DesiredAlert, DispatchConfig, Dispatcher, Fingerprint, Incident, LeaderRequest, Note, Now,
    TeamLabels, labels,
};

fn scope(text: &str) -> Scope {
    text.parse().unwrap()
}

fn desired(pairs: &[(&str, &str)]) -> DesiredAlert {
    DesiredAlert { labels: labels(pairs.iter().copied()), ..DesiredAlert::default() }
}

/// Returns the incident of the alert.
fn raise(dispatcher: &mut Dispatcher, desired: DesiredAlert) -> u64 {
    let id = dispatcher.raise_one("test", desired, Now::default()).unwrap();
    dispatcher.alert(id).unwrap().incident
}

#[test]
fn incidents_are_split_by_team_and_by_the_labels_of_that_teams_selectors() {
    let mut dispatcher = Dispatcher::default();
    let mut team_labels = TeamLabels::default();
    team_labels.add(&scope("team=shop,env=prod"));
    dispatcher.set_team_labels(team_labels);
    let all = [("shop", "prod"), ("bank", "prod"), ("shop", "test"), ("bank", "test")];
    let ids = all.map(|(team, env)| {
        raise(&mut dispatcher, desired(&[("alertname", "Slow"), ("team", team), ("env", env)]))
    });
    assert_eq!(ids, [1, 2, 3, 2]);
}

#[test]
fn a_forged_resource_id_shares_no_incident_whichever_alert_fires_first() {
    let real = desired(&[("resource_id", "db"), ("site", "a")]);
    let forged =
        DesiredAlert { scope: scope("site=b"), ..desired(&[("resource_id", "db"), ("site", "b")]) };
    for order in [[real.clone(), forged.clone()], [forged, real]] {
        let mut dispatcher = Dispatcher::default();
        assert_eq!(order.map(|one| raise(&mut dispatcher, one)), [1, 2]);
    }
}

#[test]
fn an_unlisted_alert_counts_for_the_scope_of_an_incident() {
    let mut dispatcher = Dispatcher::default();
    for pod in 0..21 {
        let env = if pod < 20 { "prod" } else { "test" };
        raise(
            &mut dispatcher,
            desired(&[("team", "shop"), ("env", env), ("pod", pod.to_string().as_str())]),
        );
    }
    let incident = &dispatcher.incidents()[&1];
    assert!(incident.is_within(&scope("team=shop")));
    assert!(!incident.is_within(&scope("env=prod")));
    let mut of_version_0_3 = Incident { shared: BTreeMap::new(), ..incident.clone() };
    assert!(!of_version_0_3.is_within(&scope("env=prod")));
    of_version_0_3.alerts.pop();
    assert!(of_version_0_3.is_within(&scope("env=prod")));
}

#[test]
fn an_alert_that_is_given_to_another_team_leaves_a_shared_incident() {
    let mut dispatcher = Dispatcher::default();
    let mut raise_for = |pod: &str, team: &str| {
        let subject = Some(Fingerprint::of(&labels([("pod", pod)])));
        raise(&mut dispatcher, DesiredAlert { subject, ..desired(&[("pod", pod), ("team", team)]) })
    };
    assert_eq!([raise_for("a", "shop"), raise_for("b", "shop"), raise_for("b", "bank")], [1, 1, 2]);
    assert!(dispatcher.incidents()[&1].is_within(&scope("team=shop")));
    assert_eq!(dispatcher.incidents()[&1].firing, 1);
}

#[test]
fn a_manual_incident_survives_a_failover_that_repeats_its_requests_until_it_is_closed() {
    let (config, now, by) = (DispatchConfig::default(), Now::default(), "ann".to_owned());
    let open = LeaderRequest::Open {
        id: "a".to_owned(),
        title: "Checkout fails".to_owned(),
        labels: labels([("team", "shop")]),
        scope: Scope::ALL,
        by: by.clone(),
    };
    let text = "rolled back".to_owned();
    let note = Note { id: "b".to_owned(), at: now.wall, by: by.clone(), text, is_follow_up: false };
    let requests = [open, LeaderRequest::AddNote(1, note)];
    let mut dispatcher = Dispatcher::default();
    for request in requests.clone() {
        dispatcher.apply_request(String::new(), request, now);
    }
    let live = dispatcher.take_changes().live.into_iter();
    let records: Vec<(String, Arc<[u8]>)> =
        live.filter_map(|(key, value)| Some((key, value?))).collect();

    let mut dispatcher = Dispatcher::load(&records, &config, now).0;
    let later = now.after(Millis::from_secs(86_400));
    for request in requests {
        dispatcher.apply_request(String::new(), request, later);
    }
    dispatcher.advance(&config, later);
    let incident = &dispatcher.incidents()[&1];
    assert_eq!(
        (dispatcher.last_incident(), incident.state(), incident.notes.len()),
        (1, "open", 1)
    );

    let close = LeaderRequest::Close { incident: 1, by, comment: String::new() };
    dispatcher.apply_request(String::new(), close, later);
    assert_eq!(dispatcher.incidents()[&1].state(), "resolved");
}
