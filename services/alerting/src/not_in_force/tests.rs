use alerts::{Dispatcher, Now, Outcome, labels};
use model::Millis;
use serde_json::json;

use super::*;
use crate::Settings;

fn object(namespace: &str, name: &str) -> NotInForce {
    let owned = Owned::Object {
        cluster_id: "prod".to_owned(),
        namespace: namespace.to_owned(),
        labels: labels([("team", namespace)]),
    };
    NotInForce::new(NotInForceKind::CustomResource, name, "it is invalid", owned)
}

/// `all` gets every alert, and each team's receiver those of its scope.
fn settings() -> Settings {
    let receiver = |name: &str, scope: Option<&str>| {
        let webhook = json!({"url": format!("http://127.0.0.1/{name}")});
        json!({"name": name, "scope": scope, "webhook_configs": [webhook]})
    };
    let receivers = [
        receiver("all", None),
        receiver("shop", Some("team=shop")),
        receiver("bank", Some("team=bank")),
    ];
    Settings::of_section(&json!({"receivers": receivers}))
}

#[derive(Default)]
struct Leader {
    dispatcher: Dispatcher,
    now: Now,
}

impl Leader {
    /// Polls this list for some time. Returns sorted lines such as `shop firing rules`.
    fn run(&mut self, list: &NotInForceList, seconds: u64) -> Vec<String> {
        let settings = settings();
        let mut lines = Vec::new();
        for _ in 0..seconds {
            self.now = self.now.after(Millis::from_secs(1));
            alert::raise(&mut self.dispatcher, list, &settings, self.now);
            self.dispatcher.advance(&settings.dispatch, self.now);
            for sent in self.dispatcher.due_notifications(&settings.dispatch, self.now) {
                for (_, alert) in &sent.alerts {
                    let object = alert.label("object");
                    lines.push(format!("{} {} {object}", sent.receiver, alert.state()));
                }
                self.dispatcher.record_outcome(&sent.receipt.with_outcome(Outcome::Sent), self.now);
            }
        }
        lines.sort();
        lines
    }
}

#[test]
fn an_entry_reaches_its_owner_and_the_monitoring_team_once_each() {
    let mut leader = Leader::default();
    let list = vec![object("shop", "rules")].into();
    assert!(leader.run(&list, 55).is_empty());
    assert_eq!(leader.run(&list, 100), ["all firing rules", "shop firing rules"]);
    let corrected = NotInForceList::default();
    assert_eq!(leader.run(&corrected, 60), ["all resolved rules", "shop resolved rules"]);
}

#[test]
fn a_node_that_does_not_respond_is_no_correction() {
    let mut leader = Leader::default();
    let list = vec![object("shop", "rules")].into();
    leader.run(&list, 100);
    let partial = NotInForceList { is_partial: true, ..NotInForceList::default() };
    assert!(leader.run(&partial, 200).is_empty());
    assert!(leader.run(&list, 200).is_empty());
}

#[test]
fn an_entry_with_an_alert_of_its_own_is_not_paged_again() {
    let failing = NotInForce { kind: NotInForceKind::Rule, ..object("shop", "Slow") };
    assert!(Leader::default().run(&vec![failing].into(), 100).is_empty());
}

#[test]
fn one_owner_cannot_push_out_another_and_nodes_do_not_repeat_an_entry() {
    let flood: Vec<_> = (0..2_000).map(|number| object("bank", &format!("a{number}"))).collect();
    let of_shop = || NotInForceList::from(vec![object("shop", "z")]);
    let merged = NotInForceList::merge([flood.into(), of_shop(), of_shop()]);
    assert!(merged.is_truncated);
    assert_eq!(merged.entries.len(), MAX_ENTRIES_PER_OWNER + 1);
    assert_eq!(merged.entries[MAX_ENTRIES_PER_OWNER].name, "z");
}

#[test]
fn a_team_owns_only_its_own_entries() {
    let settings = settings();
    let shop: Scope = "team=shop".parse().unwrap();
    let is_of_shop = |owned: Owned| settings.is_owned_by(&owned, &shop);
    assert!(is_of_shop(object("shop", "a").owned));
    assert!(is_of_shop(Owned::Scoped(shop.clone())));
    assert!(is_of_shop(Owned::Series(labels([("team", "shop")]))));
    assert!(!is_of_shop(object("bank", "a").owned));
    assert!(!is_of_shop(Owned::Scoped(Scope::ALL)));
}

#[test]
fn a_kind_of_a_newer_node_is_still_listed() {
    let entry = json!({"kind": "later", "name": "a", "reason": "b", "has_previous": false, "owned": {"scoped": ""}});
    let list: NotInForceList = serde_json::from_value(json!({"entries": [entry]})).unwrap();
    assert_eq!(list.entries[0].kind, NotInForceKind::Other);
}
