//! Routes, time intervals and inhibit rules, in Alertmanager's configuration format.

mod default_receiver;
mod possible;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use model::{
    Millis, WallTime,
    decode::{nearest, texts, word},
    kind::{Key, SCALAR, SCALARS, Table, ValueType},
};

use crate::{
    HEALTH_ALERT_NAME, Labels, Matchers, NAME, Scope,
    calendar::{INTERVAL, Interval},
    incident::SCOPE_LABELS,
    inheritance::{Routable, belongs_to, seen_by_routes, team_of_heir},
    is_within,
    scalars::{BOOLEAN, DURATION, LABELS, POSITIVE_DURATION},
};
pub(crate) use possible::Share;

/// Maximum number of entries in each list.
pub(crate) const MAX_ENTRIES: usize = 10_000;
const MATCHERS: [&str; 3] = ["matchers", "match", "match_re"];

/// Short, so that a default route also reports a recovery promptly.
const DEFAULT_ROUTE_INTERVAL: Millis = Millis::from_secs(5);
const DEFAULT_ROUTE_REPEAT: Millis = Millis::from_secs(4 * 3_600);

const ROUTE: &[Key] = &[
    Key::new("receiver", SCALAR, "Receiver or schedule to notify. Required in the root route."),
    Key::new(
        "matchers",
        SCALARS,
        "Label matchers that an alert must satisfy, such as `severity=critical`.",
    ),
    Key::new("match", LABELS, "Older form of `matchers`: labels with exact values."),
    Key::new("match_re", LABELS, "Older form of `matchers`: labels with regular expressions."),
    Key::new("continue", BOOLEAN, "Also try the following sibling routes after this one matches.")
        .defaults_to("false"),
    Key::new(
        "group_by",
        SCALARS,
        "Labels that group alerts into one notification. `...` means all labels.",
    ),
    Key::new(
        "labels",
        LABELS,
        "Values for the template function `routeLabels`. They are templates.",
    ),
    Key::new("group_wait", DURATION, "Delay before the first notification of a new group.")
        .defaults_to("30s"),
    Key::new(
        "group_interval",
        POSITIVE_DURATION,
        "Time between notifications about changes in a group.",
    )
    .defaults_to("5m"),
    Key::new(
        "repeat_interval",
        POSITIVE_DURATION,
        "Time before an unchanged notification is repeated.",
    )
    .defaults_to("4h"),
    Key::new(
        "mute_time_intervals",
        SCALARS,
        "Names of time intervals in which the route is muted.",
    ),
    Key::new(
        "active_time_intervals",
        SCALARS,
        "Names of time intervals outside of which the route is muted.",
    ),
    Key::new(
        "routes",
        ValueType::List(MAX_ENTRIES, &ValueType::Recursive),
        "Child routes, with the same keys. They inherit the receiver, grouping, timing and labels.",
    ),
];

const INHIBIT_RULE: &[Key] = &[
    Key::new("name", SCALAR, "Name of the rule. It has no effect."),
    Key::new("source_matchers", SCALARS, "Matchers for the alerts that inhibit others."),
    Key::new("source_match", LABELS, "Older form of `source_matchers`: labels with exact values."),
    Key::new(
        "source_match_re",
        LABELS,
        "Older form of `source_matchers`: labels with regular expressions.",
    ),
    Key::new("target_matchers", SCALARS, "Matchers for the alerts that are inhibited."),
    Key::new("target_match", LABELS, "Older form of `target_matchers`: labels with exact values."),
    Key::new(
        "target_match_re",
        LABELS,
        "Older form of `target_matchers`: labels with regular expressions.",
    ),
    Key::new("equal", SCALARS, "Labels that must have the same value in source and target."),
];

const NAMED_INTERVALS: ValueType = ValueType::List(
    MAX_ENTRIES,
    &ValueType::Object(&[
        Key::new("name", SCALAR, "Name that routes refer to.").required(),
        Key::new(
            "time_intervals",
            ValueType::List(MAX_ENTRIES, &ValueType::Object(INTERVAL)),
            "Periods. A time is in a period if it meets all of its conditions.",
        ),
    ]),
);

/// Routing tree, inhibit rules and time intervals. The default routes nothing.
#[derive(Debug, Clone, Default)]
pub struct Routing {
    /// The routes of the tree, starting with its root, and then the default routes.
    pub(crate) routes: Vec<Route>,
    pub(crate) inhibit_rules: Vec<InhibitRule>,
    intervals: BTreeMap<String, Vec<Interval>>,
    /// True if outages that begin together share a notification for every kind of receiver.
    pub(crate) merges_outages: bool,
    /// The scope of each receiver and schedule that has one.
    scopes: BTreeMap<String, Scope>,
    /// See [`Self::declare_teams`].
    teams: Vec<Scope>,
    /// The index of the route that [`Self::set_default_receiver`] has added.
    last_resort: Option<usize>,
}

/// A node of the routing tree, including inherited settings.
#[derive(Debug, Clone)]
pub struct Route {
    /// The matchers from the root down to it.
    pub path: String,
    /// Name of the receiver.
    pub receiver: String,
    /// Labels to group by; `None` means all labels.
    pub group_by: Option<BTreeSet<String>>,
    /// Delay before the first notification of a new group.
    pub group_wait: Millis,
    /// Time between later flushes of a group.
    pub group_interval: Millis,
    /// Time after which an unchanged notification is repeated.
    pub repeat_interval: Millis,
    /// The sources of the templates in `labels`.
    pub(crate) labels: Labels,
    pub(crate) mute: Vec<String>,
    pub(crate) active: Vec<String>,
    /// See [`Routing::add_default`].
    pub(crate) is_default: bool,
    pub(crate) matchers: Matchers,
    continues: bool,
    children: Vec<usize>,
}

/// While a source fires, targets with the same values of `equal` are muted.
#[derive(Debug, Clone)]
pub(crate) struct InhibitRule {
    pub(crate) source: Matchers,
    pub(crate) target: Matchers,
    pub(crate) equal: Vec<String>,
}

/// Validates that `name` is in `known`.
pub(crate) fn one_of(name: String, known: &[&str], what: &str) -> Result<String, String> {
    if known.contains(&&*name) {
        Ok(name)
    } else {
        Err(format!("there is no {what} {name:.80?}{}", nearest(&name, known)))
    }
}

impl Routing {
    /// The keys that [`Self::decode`] reads.
    pub const KEYS: &[Key] = &[
        Key::new(
            "route",
            ValueType::Object(ROUTE),
            "Root of the routing tree. It matches all alerts. Optional under `alerts`: each incident is then sent to the receivers at once.",
        ),
        Key::new(
            "inhibit_rules",
            ValueType::List(MAX_ENTRIES, &ValueType::Object(INHIBIT_RULE)),
            "Rules that mute alerts while other alerts fire.",
        ),
        Key::new("time_intervals", NAMED_INTERVALS, "Named time intervals for muting routes."),
        Key::new("mute_time_intervals", NAMED_INTERVALS, "Older name of `time_intervals`."),
    ];

    /// Decodes `route`, `inhibit_rules` and the time intervals of a file that has these receivers.
    pub fn decode(root: &Table<'_>, receivers: &[&str]) -> Self {
        let mut routing = Self {
            inhibit_rules: root.each("inhibit_rules", |rule| Some(InhibitRule::decode(rule))),
            ..Self::default()
        };
        for key in ["mute_time_intervals", "time_intervals"] {
            root.each(key, |named| {
                let (name, all) = (
                    named.get("name"),
                    named.each("time_intervals", |one| Some(Interval::decode(one))),
                );
                routing
                    .intervals
                    .insert(name?, all)
                    .map(|_| named.problem("name", "another time interval has this name"))
            });
        }
        if let Some(table) = root.table("route") {
            if table.raw("receiver").is_none() {
                table.problem(
                    "receiver",
                    "the root route needs a `receiver`, which gets the alerts that no other route matches",
                );
            }
            for key in MATCHERS.into_iter().chain([
                "mute_time_intervals",
                "active_time_intervals",
                "continue",
            ]) {
                let is_unset = |value: &serde_json::Value| {
                    *value == false || value.as_array().is_some_and(Vec::is_empty)
                };
                if table.raw(key).is_some_and(|value| !is_unset(value)) {
                    table.problem(
                        key,
                        "the root route must match all alerts at all times; move this into `routes`",
                    );
                }
            }
            routing.add(&table, &Route::defaults(&table), receivers);
        }
        routing
    }

    fn add(&mut self, table: &Table<'_>, parent: &Route, receivers: &[&str]) -> usize {
        let known: Vec<&str> = self.intervals.keys().map(String::as_str).collect();
        let intervals = |key| {
            table
                .parse(key, |all| {
                    texts(all)?
                        .into_iter()
                        .map(|name| one_of(name, &known, "time interval"))
                        .collect()
                })
                .unwrap_or_default()
        };
        let (mute, active) = (intervals("mute_time_intervals"), intervals("active_time_intervals"));
        let matchers = Matchers::decode(table, MATCHERS);
        let mut labels = parent.labels.clone();
        labels.extend(table.value::<Labels>("labels"));
        let route = Route {
            path: if parent.path.is_empty() {
                matchers.to_string()
            } else {
                format!("{}/{matchers}", parent.path)
            },
            receiver: table
                .parse("receiver", |name| one_of(word(name)?, receivers, "receiver"))
                .unwrap_or_else(|| parent.receiver.clone()),
            group_by: table
                .parse("group_by", |all| group_by(texts(all)?))
                .unwrap_or_else(|| parent.group_by.clone()),
            group_wait: table.written("group_wait").unwrap_or(parent.group_wait),
            group_interval: table.written("group_interval").unwrap_or(parent.group_interval),
            repeat_interval: table.written("repeat_interval").unwrap_or(parent.repeat_interval),
            is_default: false,
            continues: table.value("continue"),
            children: Vec::new(),
            labels,
            mute,
            active,
            matchers,
        };
        let index = self.routes.len();
        self.routes.push(route.clone());
        self.routes[index].children =
            table.each("routes", |child| Some(self.add(child, &route, receivers)));
        index
    }

    /// Adds a route outside the tree, which sends each matching incident immediately and in its own notification.
    pub fn add_default(&mut self, receiver: &str, matchers: Matchers) {
        let group_by = [NAME, "resource_id"].into_iter().chain(SCOPE_LABELS);
        self.routes.push(Route {
            path: matchers.to_string(),
            receiver: receiver.to_owned(),
            group_by: Some(group_by.map(str::to_owned).collect()),
            group_wait: Millis(0),
            group_interval: DEFAULT_ROUTE_INTERVAL,
            repeat_interval: DEFAULT_ROUTE_REPEAT,
            labels: Labels::new(),
            mute: Vec::new(),
            active: Vec::new(),
            is_default: true,
            matchers,
            continues: true,
            children: Vec::new(),
        });
    }

    /// Removes the routes outside the tree that send all alerts to one of these receivers.
    pub(crate) fn remove_catch_all_routes(&mut self, receivers: &BTreeSet<&str>) {
        let unconditional = Matchers::default().to_string();
        self.routes.retain(|route| {
            let is_catch_all = route.is_default && route.path == unconditional;
            !(is_catch_all && receivers.contains(route.receiver.as_str()))
        });
    }

    /// Limits every route to a receiver or schedule to the alerts in its scope.
    pub fn set_scope(&mut self, target: &str, scope: &Scope) {
        if !scope.is_all() {
            self.scopes.insert(target.to_owned(), scope.clone());
        }
    }

    pub(crate) fn scope_of(&self, target: &str) -> &Scope {
        static ALL: Scope = Scope::ALL;
        self.scopes.get(target).unwrap_or(&ALL)
    }

    /// Returns the receiver of the root route, if there is one.
    #[must_use]
    pub fn root_receiver(&self) -> Option<&str> {
        self.routes.first().filter(|root| !root.is_default).map(|root| root.receiver.as_str())
    }

    /// Returns the distinct names and templates in the `labels` of all routes.
    #[must_use]
    pub fn label_templates(&self) -> BTreeSet<(&String, &String)> {
        self.routes.iter().flat_map(|route| &route.labels).collect()
    }

    /// Returns the `labels` of the route with this index.
    pub(crate) fn route_labels(&self, index: Option<usize>) -> Labels {
        let route = index.and_then(|index| self.routes.get(index));
        route.map(|route| route.labels.clone()).unwrap_or_default()
    }

    /// True if the configuration has a `route`.
    #[must_use]
    pub fn has_tree(&self) -> bool {
        self.routes.first().is_some_and(|root| !root.is_default)
    }

    /// Lets routes match the inherited labels that put an alert into one of these scopes, of which the first counts.
    pub fn declare_teams(&mut self, scopes: impl IntoIterator<Item = Scope>) {
        self.teams = scopes.into_iter().collect();
    }

    /// Returns the scope of the declared team to which an object with this scope belongs.
    pub(crate) fn team_of(&self, scope: &Scope) -> Option<&Scope> {
        let same = self.teams.iter().find(|team| *team == scope);
        same.or_else(|| self.teams.iter().find(|team| team.contains(scope)))
    }

    /// Returns the labels by which routes match and group an alert.
    #[must_use]
    pub fn labels_of<'a>(&self, alert: &'a impl Routable) -> Cow<'a, Labels> {
        seen_by_routes(team_of_heir(&self.teams, alert), alert)
    }

    /// Returns the routes that match an alert, in tree order.
    pub fn matching(&self, alert: &impl Routable) -> impl Iterator<Item = &Route> {
        self.matching_indexes(alert).into_iter().map(|index| &self.routes[index])
    }

    pub(crate) fn matching_indexes(&self, alert: &impl Routable) -> Vec<usize> {
        let routed = self.labels_of(alert);
        let labels: &Labels = &routed;
        let mut found = Vec::new();
        if self.has_tree() {
            self.descend(0, labels, &mut found);
        }
        let defaults = self.default_routes();
        found.extend(defaults.filter(|index| self.routes[*index].matchers.matches(labels)));
        // Not a matcher of the route, so that a change of scope sends nothing to its siblings or its parent.
        found.retain(|index| self.serves(*index, labels, alert));
        if found.is_empty() {
            found.extend(self.last_resort.filter(|_| !self.is_left_out(alert)));
        }
        found
    }

    /// Returns the indexes of the routes outside the tree, without that of the default receiver.
    fn default_routes(&self) -> impl Iterator<Item = usize> {
        let all = self.routes.partition_point(|route| !route.is_default)..self.routes.len();
        all.filter(move |index| Some(*index) != self.last_resort)
    }

    /// True if an alert, which routes see with `labels`, is in the scope of a route's receiver.
    fn serves(&self, index: usize, labels: &Labels, alert: &impl Routable) -> bool {
        let scope = self.scope_of(&self.routes[index].receiver);
        is_within(scope, labels)
            || team_of_heir(&self.teams, alert).is_some() && belongs_to(scope, alert)
    }

    fn descend(&self, index: usize, labels: &Labels, found: &mut Vec<usize>) {
        let before = found.len();
        for child in self.routes[index]
            .children
            .iter()
            .filter(|child| self.routes[**child].matchers.matches(labels))
        {
            self.descend(*child, labels, found);
            if !self.routes[*child].continues {
                break;
            }
        }
        if found.len() == before {
            found.push(index);
        }
    }

    /// Returns the time intervals that mute a route at a given time.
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
    /// Returns the defaults that the root route inherits.
    fn defaults(root: &Table<'_>) -> Self {
        Self {
            path: String::new(),
            receiver: String::new(),
            group_by: Some(BTreeSet::new()),
            group_wait: root.default("group_wait").unwrap_or_default(),
            group_interval: root.default("group_interval").unwrap_or_default(),
            repeat_interval: root.default("repeat_interval").unwrap_or_default(),
            labels: Labels::new(),
            mute: Vec::new(),
            active: Vec::new(),
            matchers: Matchers::default(),
            is_default: false,
            continues: false,
            children: Vec::new(),
        }
    }

    /// Returns the group labels of an alert.
    #[must_use]
    pub fn group_labels(&self, labels: &Labels) -> Labels {
        // Outages are separated by batches instead of labels, which bounds the notifications of a mass failure.
        if self.is_default && labels.get(NAME).is_some_and(|name| name == HEALTH_ALERT_NAME) {
            return crate::labels([(NAME, HEALTH_ALERT_NAME)]);
        }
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
        (true, _) => Err("`...` means all labels, and cannot be combined with others".to_owned()),
        (false, _) => Ok(Some(names)),
    }
}

impl InhibitRule {
    fn decode(table: &Table<'_>) -> Self {
        Self {
            source: Matchers::decode(table, ["source_matchers", "source_match", "source_match_re"]),
            target: Matchers::decode(table, ["target_matchers", "target_match", "target_match_re"]),
            equal: table.value("equal"),
        }
    }
}
