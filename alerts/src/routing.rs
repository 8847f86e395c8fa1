//! Routes, time intervals and inhibition, in the form of Alertmanager's configuration.

use std::collections::{BTreeMap, BTreeSet};

use model::{
    Millis, WallTime,
    decode::{Fields, nearest, texts, word},
};

use crate::{
    Labels, Matchers,
    calendar::Interval,
    scalars::{positive, span},
};

/// The most entries of each list.
pub(crate) const MOST: usize = 10_000;
const MATCHERS: [&str; 3] = ["matchers", "match", "match_re"];

/// Where alerts go. Without a configuration they go nowhere.
#[derive(Debug, Clone, Default)]
pub struct Routing {
    /// The root first.
    pub(crate) routes: Vec<Route>,
    pub(crate) inhibitions: Vec<Inhibition>,
    intervals: BTreeMap<String, Vec<Interval>>,
}

/// A node of the routing tree, with what it inherits.
#[derive(Debug, Clone)]
pub struct Route {
    /// The matchers from the root down to it.
    pub path: String,
    /// Who is told.
    pub receiver: String,
    /// The labels that make a group; all if absent.
    pub group_by: Option<BTreeSet<String>>,
    /// How long a new group waits.
    pub group_wait: Millis,
    /// How often a group is looked at after that.
    pub group_interval: Millis,
    /// After how long the same is sent again.
    pub repeat_interval: Millis,
    pub(crate) mute: Vec<String>,
    pub(crate) active: Vec<String>,
    matchers: Matchers,
    continues: bool,
    children: Vec<usize>,
}

/// While a source fires, targets with the same values of `equal` are muted.
#[derive(Debug, Clone)]
pub(crate) struct Inhibition {
    pub(crate) source: Matchers,
    pub(crate) target: Matchers,
    pub(crate) equal: Vec<String>,
}

/// Reads the name of something that must be among `known`.
pub(crate) fn one_of(name: String, known: &[&str], what: &str) -> Result<String, String> {
    if known.contains(&&*name) {
        Ok(name)
    } else {
        Err(format!("there is no {what} {name:.80?}{}", nearest(&name, known)))
    }
}

impl Routing {
    /// Reads `route`, `inhibit_rules` and the time intervals of a file that has these receivers.
    pub fn decode(root: &mut Fields<'_>, receivers: &[&str]) -> Self {
        let mut routing = Self {
            inhibitions: root.each("inhibit_rules", MOST, |rule| Some(Inhibition::decode(rule))),
            ..Self::default()
        };
        for key in ["mute_time_intervals", "time_intervals"] {
            root.each(key, MOST, |named| {
                let (name, all) = (
                    named.required("name", word),
                    named.each("time_intervals", MOST, |one| Some(Interval::decode(one))),
                );
                routing
                    .intervals
                    .insert(name?, all)
                    .map(|_| named.problem("name", "another time interval has this name"))
            });
        }
        root.required("route", |_| Ok(()));
        root.within("route", |fields| {
            if fields.raw("receiver").is_none() {
                fields.problem(
                    "receiver",
                    "the root route needs a `receiver`, which gets what no other route takes",
                );
            }
            for key in MATCHERS.into_iter().chain([
                "mute_time_intervals",
                "active_time_intervals",
                "continue",
            ]) {
                let says_nothing = |value: &serde_json::Value| {
                    *value == false || value.as_array().is_some_and(Vec::is_empty)
                };
                if fields.raw(key).is_some_and(|value| !says_nothing(value)) {
                    fields.problem(
                        key,
                        "the root route takes all alerts at all times; move this into `routes`",
                    );
                }
            }
            routing.add(fields, &Route::above_all(), receivers)
        });
        routing
    }

    fn add(&mut self, fields: &mut Fields<'_>, parent: &Route, receivers: &[&str]) -> usize {
        let known: Vec<&str> = self.intervals.keys().map(String::as_str).collect();
        let mut intervals = |key| {
            fields
                .optional(key, |all| {
                    texts(all)?
                        .into_iter()
                        .map(|name| one_of(name, &known, "time interval"))
                        .collect()
                })
                .unwrap_or_default()
        };
        let (mute, active) = (intervals("mute_time_intervals"), intervals("active_time_intervals"));
        let matchers = Matchers::decode(fields, MATCHERS);
        let route = Route {
            path: if parent.path.is_empty() {
                matchers.to_string()
            } else {
                format!("{}/{matchers}", parent.path)
            },
            receiver: fields
                .optional("receiver", |name| one_of(word(name)?, receivers, "receiver"))
                .unwrap_or_else(|| parent.receiver.clone()),
            group_by: fields
                .optional("group_by", |all| group_by(texts(all)?))
                .unwrap_or_else(|| parent.group_by.clone()),
            group_wait: fields.optional("group_wait", span).unwrap_or(parent.group_wait),
            group_interval: fields
                .optional("group_interval", positive)
                .unwrap_or(parent.group_interval),
            repeat_interval: fields
                .optional("repeat_interval", positive)
                .unwrap_or(parent.repeat_interval),
            continues: fields.optional("continue", crate::truth).unwrap_or(false),
            children: Vec::new(),
            mute,
            active,
            matchers,
        };
        let place = self.routes.len();
        self.routes.push(route.clone());
        self.routes[place].children =
            fields.each("routes", MOST, |child| Some(self.add(child, &route, receivers)));
        place
    }

    /// The routes that take an alert, in the order of the tree.
    pub fn matching(&self, labels: &Labels) -> impl Iterator<Item = &Route> {
        self.places(labels).into_iter().map(|place| &self.routes[place])
    }

    pub(crate) fn places(&self, labels: &Labels) -> Vec<usize> {
        let mut found = Vec::new();
        if !self.routes.is_empty() {
            self.descend(0, labels, &mut found);
        }
        found
    }

    fn descend(&self, place: usize, labels: &Labels, found: &mut Vec<usize>) {
        let before = found.len();
        for child in self.routes[place]
            .children
            .iter()
            .filter(|child| self.routes[**child].matchers.admit(labels))
        {
            self.descend(*child, labels, found);
            if !self.routes[*child].continues {
                break;
            }
        }
        if found.len() == before {
            found.push(place);
        }
    }

    /// The time intervals because of which a route sends nothing at a moment.
    #[must_use]
    pub fn muted_by(&self, route: &Route, at: WallTime) -> Vec<String> {
        let holds = |name: &&String| {
            self.intervals.get(*name).is_some_and(|all| all.iter().any(|one| one.contains(at)))
        };
        let is_active = route.active.iter().any(|name| holds(&name));
        route
            .mute
            .iter()
            .filter(holds)
            .chain(route.active.iter().filter(|_| !is_active))
            .cloned()
            .collect()
    }
}

impl Route {
    /// What the root inherits.
    fn above_all() -> Self {
        Self {
            path: String::new(),
            receiver: String::new(),
            group_by: Some(BTreeSet::new()),
            group_wait: Millis::from_secs(30),
            group_interval: Millis::from_secs(300),
            repeat_interval: Millis::from_secs(4 * 3_600),
            mute: Vec::new(),
            active: Vec::new(),
            matchers: Matchers::default(),
            continues: false,
            children: Vec::new(),
        }
    }

    /// The labels of the group that an alert belongs to.
    #[must_use]
    pub fn group_of(&self, labels: &Labels) -> Labels {
        let counts =
            |name: &String| self.group_by.as_ref().is_none_or(|names| names.contains(name));
        labels
            .iter()
            .filter(|(name, _)| counts(name))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }
}

fn group_by(names: Vec<String>) -> Result<Option<BTreeSet<String>>, String> {
    let count = names.len();
    let names = BTreeSet::from_iter(names);
    match (names.contains("..."), count) {
        _ if names.len() < count => Err("a label is named twice".to_owned()),
        _ if names.contains("") => Err("the name of a label is empty".to_owned()),
        (true, 1) => Ok(None),
        (true, _) => Err("`...` means all labels, and stands alone".to_owned()),
        (false, _) => Ok(Some(names)),
    }
}

impl Inhibition {
    fn decode(fields: &mut Fields<'_>) -> Self {
        fields.optional("name", word);
        Self {
            source: Matchers::decode(
                fields,
                ["source_matchers", "source_match", "source_match_re"],
            ),
            target: Matchers::decode(
                fields,
                ["target_matchers", "target_match", "target_match_re"],
            ),
            equal: fields.optional("equal", texts).unwrap_or_default(),
        }
    }
}
