//! Converts what all types of monitor share: names, groups, tags, notifications and timing.

use std::{collections::BTreeSet, iter};

use config::guess::usual_type;
use model::{Kinds, Millis};
use serde_json::{Map, Value, json};
use url::Url;

use super::{
    checks, columns,
    credentials::{display_name, hide_lone_user, redacted},
    notifications::{LABEL_PREFIX, RoutingLabels},
    row::{Row, clip},
    tables::Installation,
};
use crate::draft::Draft;

/// The limits of a resource.
const MAX_NAME_BYTES: usize = 200;
const MAX_DESCRIPTION_BYTES: usize = 2_000;
const MAX_FAILURES: u64 = 1_000;
const MAX_LABELS: usize = 64;
/// Ends a cycle of groups.
const MAX_GROUP_DEPTH: usize = 16;
/// The default of Uptime Kuma's form.
const INTERVAL_SECONDS: u64 = 60;
/// Labels that have a meaning here, which a tag of the same name did not have.
const RESERVED_LABELS: &str = "alertname cluster_id group health_status import instance namespace public_name region \
                               resource_id resource_type severity";

/// A monitor, with everything that its conversion refers to.
pub(super) struct Monitor<'a> {
    pub(super) row: &'a Row,
    pub(super) kuma: &'a Installation,
    pub(super) kinds: Kinds,
    /// The groups that contain it, from the innermost.
    groups: Vec<&'a Row>,
    all_routing_labels: &'a RoutingLabels,
}

impl<'a> Monitor<'a> {
    pub(super) fn new(
        row: &'a Row,
        kuma: &'a Installation,
        all_routing_labels: &'a RoutingLabels,
        kinds: Kinds,
    ) -> Self {
        let parent = |child: &&'a Row| kuma.referenced("monitor", child, "parent");
        let groups = iter::successors(parent(&row), parent).take(MAX_GROUP_DEPTH + 1).collect();
        Self { row, kuma, kinds, groups, all_routing_labels }
    }

    pub(super) fn name(&self) -> String {
        name(self.row)
    }

    pub(super) fn with_groups(&self) -> impl Iterator<Item = &'a Row> {
        iter::once(self.row).chain(self.groups.iter().copied())
    }

    pub(super) fn is_paused(&self) -> bool {
        self.with_groups().any(|row| row.is_off("active"))
    }

    pub(super) fn interval_seconds(&self) -> u64 {
        self.row.positive("interval").unwrap_or(INTERVAL_SECONDS)
    }

    pub(super) fn describe_group(&self) -> String {
        let mode = if self.row.is_on("upside_down") { "upside-down " } else { "" };
        format!(
            "the status and tags of the {mode}group `{}`; its monitors get the label `group` and its notifications",
            self.name()
        )
    }

    /// Returns the labels that select its receivers. A group is down while a member is, so its receivers count, too.
    pub(super) fn routing_labels(&self) -> Map<String, Value> {
        let ids: BTreeSet<u64> = self.notification_ids().collect();
        let labels = ids.iter().filter_map(|id| self.all_routing_labels.get(id));
        // Validation reports the one that exceeds the limit.
        labels.take(MAX_LABELS + 1).map(|label| (label.clone(), "true".into())).collect()
    }

    fn notification_ids(&self) -> impl Iterator<Item = u64> {
        let links =
            |row| self.kuma.children("monitor_notification", row).into_iter().take(MAX_LABELS + 1);
        self.with_groups().flat_map(links).filter_map(|link| link.integer("notification_id"))
    }

    pub(super) fn convert(&self) -> Draft {
        let mut draft = Draft::new(self.name());
        if self.is_paused() {
            draft.blockers.push("it is paused in Uptime Kuma".to_owned());
        }
        checks::convert(&mut draft, self);
        if draft.kind.is_empty() {
            return draft;
        }
        draft.resource["type"] = usual_type(draft.kind).as_str().into();
        hide_lone_user(&mut draft);
        self.texts(&mut draft);
        self.labels(&mut draft);
        self.timing(&mut draft);
        self.retries(&mut draft);
        self.domain_expiry(&mut draft);
        if self.row.is_on("maintenance") {
            draft.notes.push("it was in maintenance, and now alerts".to_owned());
        }
        columns::validate(&mut draft, self.row);
        draft
    }

    fn texts(&self, draft: &mut Draft) {
        let description = redacted(&self.row.trimmed("description"));
        if !description.is_empty() {
            draft.resource["description"] = clip(&description, MAX_DESCRIPTION_BYTES).into();
        }
        if description.len() > MAX_DESCRIPTION_BYTES
            || self.row.trimmed("name").len() > MAX_NAME_BYTES
        {
            draft.notes.push("its name or description is truncated".to_owned());
        }
    }

    fn labels(&self, draft: &mut Draft) {
        let mut labels = self.routing_labels();
        if self.notification_ids().any(|id| !self.all_routing_labels.contains_key(&id)) {
            draft.lost.push("a notification that is missing from the file".to_owned());
        }
        if self.groups.len() > MAX_GROUP_DEPTH {
            draft
                .lost
                .push(format!("its groups, which are nested more than {MAX_GROUP_DEPTH} deep"));
        } else if !self.groups.is_empty() {
            let path: Vec<String> = self.groups.iter().rev().map(|group| name(group)).collect();
            labels.insert("group".to_owned(), path.join(" / ").into());
        }
        for link in self.kuma.children("monitor_tag", self.row) {
            // A backup has the name in the link.
            let mut key = name(self.kuma.referenced("tag", link, "tag_id").unwrap_or(link));
            if key.starts_with(LABEL_PREFIX) || RESERVED_LABELS.split(' ').any(|label| label == key)
            {
                draft.notes.push(format!("the tag `{key}` is the label `tag_{key}`"));
                key.insert_str(0, "tag_");
            }
            let value = redacted(link.text("value").as_deref().unwrap_or("true"));
            if let Some(Value::String(earlier)) = labels.get_mut(&key) {
                earlier.extend([",", value.as_str()]);
            } else {
                labels.insert(key, value.into());
            }
        }
        if !labels.is_empty() {
            draft.resource["labels"] = labels.into();
        }
    }

    fn timing(&self, draft: &mut Draft) {
        let interval = Millis::from_secs(self.interval_seconds());
        let seconds = self.row.number("timeout").filter(|seconds| *seconds > 0.0);
        // Versions before 1.23 have no such column, and wait for 80 % of the interval.
        let timeout = Millis(seconds.map_or(interval.0 / 5 * 4, |seconds| (seconds * 1e3) as u64));
        match draft.kind {
            "push" => {}
            // The column keeps the default for HTTP, which Uptime Kuma does not apply to these.
            "tcp" if self.row.is("type", "port") => {
                draft.timing(interval, interval.min(Millis::from_secs(5)));
            }
            "icmp" if !self.row.has("ping_count") => {
                draft.timing(interval, interval.min(Millis::from_secs(10)));
            }
            _ => draft.timing(interval, timeout),
        }
    }

    /// Checks have no separate retry interval, so `failures` is the most that alerts no later than Uptime Kuma.
    fn retries(&self, draft: &mut Draft) {
        let interval = self.interval_seconds();
        let retries = self.row.integer("maxretries").unwrap_or(0);
        let retry_interval = self.row.positive("retry_interval").unwrap_or(interval);
        let failures = (1 + retries * retry_interval / interval).min(MAX_FAILURES);
        draft.resource["failures"] = failures.into();
        // Retries are how Uptime Kuma gives a job time to finish.
        let grace = retries * retry_interval % interval;
        if draft.kind == "push" && grace > 0 {
            draft.check["grace"] = Millis::from_secs(grace).to_string().into();
        }
        if failures != retries + 1 {
            draft.notes.push(format!(
                "`failures` is {failures}, to alert no later than with Retries of {retries}, {retry_interval} s apart"
            ));
        }
        if let Some(count) = self.row.positive("resend_interval") {
            let period = Millis((count * interval).saturating_mul(1_000));
            draft.notes.push(format!("notifications repeat every 4h instead of {period}"));
        }
    }

    /// The option is on by default, even for private names. Only the domains whose expiry Uptime Kuma found have one.
    fn domain_expiry(&self, draft: &mut Draft) {
        let target = draft.address().or(draft.check["name"].as_str()).unwrap_or_default();
        let target = target.split_once("://").map_or(target, |(_, rest)| rest);
        let url = Url::parse(&format!("http://{}", clip(target, MAX_DESCRIPTION_BYTES))).ok();
        let Some(host) = url.as_ref().and_then(Url::domain) else { return };
        if !self.row.is_on("domain_expiry_notification") || !host.contains('.') {
            return;
        }
        let mut suffixes = iter::successors(Some(host), |name| Some(name.split_once('.')?.1));
        let is_known = |name: &&str| {
            self.kuma.find("domain_expiry", name).pop().is_some_and(|row| row.has("expiry"))
        };
        let Some(name) = suffixes.find(is_known) else {
            draft.notes.push(
                "its domain's expiry is not checked, because the file has no date for it"
                    .to_owned(),
            );
            return;
        };
        // Monitors share this resource only if their receivers are the same.
        draft.domain = Some(json!({
            "type": "ENDPOINT", "interval": "1h", "timeout": "30s", "labels": self.routing_labels(),
            "check": {"domain": {"name": name, "min_days": self.kuma.domain_days}},
        }));
    }
}

fn name(row: &Row) -> String {
    display_name(&row.text("name").unwrap_or_default(), MAX_NAME_BYTES)
}
