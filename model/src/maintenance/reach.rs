//! The things that a window covers beyond the resources that it selects.
//!
//! Invariant: a machine gives no rights. A window covers no view outside its author's scope, and none through such a
//! view.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Maintenance, is_reserved};
use crate::{
    ResourceId,
    decode::{Fields, boolean},
    machine::{Machine, Machines, View},
    schema_evolution,
    selector::Selector,
};

/// The deviations from what a window covers by default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Reach {
    /// `machine: false`: it does not cover the other views of its resources' machines.
    pub skips_views: bool,
    /// `rules: false`: it does not mute the alerts of rules that have the `resource_id` of one of its resources.
    pub skips_rules: bool,
    /// `scrape_targets: true`: it mutes the alerts about the scrape targets of its machines.
    pub covers_targets: bool,
}

schema_evolution::extensible!(Reach, "Reach");

impl Reach {
    /// Decodes the keys of the window with this name.
    pub(super) fn decode(name: &str, fields: &mut Fields<'_>) -> Self {
        let machine = fields.optional("machine", boolean);
        Self {
            // A pause shows `machine: false`, and must not need newer nodes when it is written back.
            skips_views: machine == Some(false) && !is_reserved(name),
            skips_rules: fields.optional("rules", boolean) == Some(false),
            covers_targets: fields.optional("scrape_targets", boolean) == Some(true),
        }
    }

    /// Returns true if no key differs from its default.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the keys that differ from their defaults, each with its value.
    #[must_use]
    pub fn written_keys(self) -> Vec<(&'static str, bool)> {
        let mut keys = Vec::new();
        keys.extend(self.skips_views.then_some(("machine", false)));
        keys.extend(self.skips_rules.then_some(("rules", false)));
        keys.extend(self.covers_targets.then_some(("scrape_targets", true)));
        keys
    }
}

impl Maintenance {
    /// Returns true if the window covers the other views of its resources' machines. A pause concerns one check, and
    /// a `MaintenanceWindow` object must not reach beyond its namespace.
    #[must_use]
    pub fn covers_machines(&self) -> bool {
        !self.reach.skips_views && !is_reserved(&self.name)
    }

    /// Returns the resources that the window covers only through their machines. `within` is its author's scope.
    #[must_use]
    pub fn other_views(&self, within: &Selector, machines: &Machines) -> BTreeSet<ResourceId> {
        let candidates: Vec<&Machine> = match self.selector {
            Some(_) => machines.iter().filter(|machine| machine.views.len() > 1).collect(),
            None => self.resource_ids.iter().filter_map(|id| machines.of(id)).collect(),
        };
        let covered = candidates.into_iter().filter(|one| self.covers_machine(within, one));
        let is_other = |view: &&View| {
            within.matches(&view.labels) && !self.covers(within, &view.id, view.all_labels())
        };
        let others = covered.flat_map(|machine| &machine.views).filter(is_other);
        others.map(|view| view.id.clone()).collect()
    }

    /// Returns true if the window covers all views of the machine that are within its author's scope.
    #[must_use]
    pub fn covers_machine(&self, within: &Selector, machine: &Machine) -> bool {
        let is_selected = |view: &View| self.covers(within, &view.id, view.all_labels());
        self.covers_machines() && machine.views.iter().any(is_selected)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        WallTime,
        decode::Problems,
        machine::{Match, Role},
    };

    fn window(name: &str, mut body: Value) -> Maintenance {
        body["ends_at"] = json!("2026-01-01T00:00:00Z");
        let problems = Problems::default();
        let fields = Fields::new(&body, "", &problems).unwrap();
        Maintenance::decode(name, fields, WallTime(0), &problems).unwrap().0
    }

    /// Each view has the label `team`, and the label `kind` with the start of its id.
    fn machine(name: &str, views: &[(&str, &str)]) -> Machine {
        let view = |&(kind, team): &(&str, &str)| View {
            id: format!("{kind}:{name}").parse().unwrap(),
            role: Role::Other,
            matched_by: Match::Declared,
            owner: String::new(),
            labels: [("kind", Box::from(kind)), ("team", Box::from(team))].into_iter().collect(),
            own_labels: None,
            scrape_target: None,
        };
        Machine { name: name.to_owned(), views: views.iter().map(view).collect() }
    }

    fn other_views(window: &Maintenance, within: &str) -> Vec<String> {
        let machines = Machines::new(vec![
            machine("web1", &[("host", "shop"), ("agent", "shop"), ("ping", "network")]),
            machine("db1", &[("host", "data"), ("agent", "data")]),
        ]);
        let views = window.other_views(&within.parse().unwrap(), &machines);
        views.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_window_covers_the_other_views_by_id_and_by_selector() {
        let by_id = window("w", json!({"resource_ids": ["host:web1", "host:gone"]}));
        assert_eq!(other_views(&by_id, ""), ["agent:web1", "ping:web1"]);
        let by_selector = window("w", json!({"selector": "kind=agent"}));
        assert_eq!(other_views(&by_selector, ""), ["host:db1", "host:web1", "ping:web1"]);
    }

    #[test]
    fn a_window_neither_leaves_its_scope_nor_enters_it_through_a_machine() {
        let own = window("w", json!({"resource_ids": ["host:web1"]}));
        assert_eq!(other_views(&own, "team=shop"), ["agent:web1"]);
        assert!(other_views(&own, "team=network").is_empty());
    }

    #[test]
    fn a_pause_a_kubernetes_object_and_an_opt_out_cover_no_other_view() {
        for (name, machine) in
            [("paused:host:web1", true), ("bellwether.dev:source:a@b:c", true), ("w", false)]
        {
            let window = window(name, json!({"resource_ids": ["host:web1"], "machine": machine}));
            assert!(other_views(&window, "").is_empty(), "{name}");
        }
    }

    #[test]
    fn the_default_reach_keeps_the_bytes_of_version_0_4_0() {
        let plain = window("w", json!({"resource_ids": ["a"], "machine": true, "reason": "r"}));
        let Maintenance { name, selector, resource_ids, starts_at, ends_at, reason, .. } = &plain;
        let fields = (name, selector, resource_ids, starts_at, ends_at, reason);
        // The window is nested in commands, so something follows it.
        let released = postcard::to_vec(&(fields, 7u8)).unwrap();
        assert_eq!(postcard::to_vec(&(&plain, 7u8)).unwrap(), released);
        let (read, next): (Maintenance, u8) = postcard::from_bytes(&released).unwrap();
        assert_eq!((read, next), (plain, 7));
    }

    #[test]
    fn another_reach_survives_its_encoding() {
        let keys = json!({"selector": "a=b", "machine": false, "scrape_targets": true});
        let written = window("w", keys);
        assert_eq!(written.reach.written_keys(), [("machine", false), ("scrape_targets", true)]);
        let bytes = postcard::to_vec(&(&written, 7u8)).unwrap();
        let (read, next): (Maintenance, u8) = postcard::from_bytes(&bytes).unwrap();
        assert_eq!((read, next), (written, 7));
    }
}
