//! Declares and decodes the `actions` section.

use std::collections::BTreeSet;

use config::{Context, NAME};
use kit::action::{ActionKind, Effect};
use model::{
    HealthStatus, Millis, ResourceId,
    cron::{Calendar, MAX_SCHEDULE, decode_schedule, decode_time_zone},
    hexadecimal,
    kind::{CustomType, Key, Table, ValueType},
    selector::Selector,
};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    Action, MAX_TARGETS, Mode, Trigger,
    action::{Runner, Selection},
    recommendation::{self, Bounds},
};

const MAX_ACTIONS: usize = 100;
const DEFAULT_VERIFY: Millis = Millis::from_secs(300);
const SECOND: Millis = Millis::from_secs(1);
const DAY: Millis = Millis::from_secs(86_400);

/// The sign is required, because `1` could mean 1 % or all.
const PERCENT: ValueType = ValueType::Custom(&CustomType {
    read: |value| percent(value).map(|_| value.clone()),
    schema: || json!({"title": "percentage", "type": "string", "pattern": "^(100|[1-9][0-9]?) ?%$"}),
});

const AGENT_KEYS: &[Key] = &[
    Key::new("action", NAME, "Name of an entry of `actions` in the agent's own file.").required(),
    Key::new("name", ValueType::Text(100), "The agent. Default: the one that monitors the target."),
];

const KEYS: &[Key] = &[
    Key::new("name", NAME, "Unique name of the action.").required(),
    Key::new("description", ValueType::Body(500), "Text for the people who run or approve it."),
    Key::new("selector", ValueType::Text(2_048), "Labels of the resources that it may change."),
    Key::new("resources", ValueType::List(MAX_TARGETS, &ValueType::Text(512)), "Ids of the resources that it may change."),
    Key::new("type", ValueType::Text(40), "Limits it to one type of resource, such as `WORKLOAD`."),
    Key::new("when", ValueType::OneOf("severity", &["critical", "warning"]), "Runs when a resource's health alert fires with at least this severity."),
    Key::new("alert", ValueType::Text(2_048), "Runs when an alert with this name, or these matchers, fires."),
    Key::new("schedule", ValueType::Text(MAX_SCHEDULE), "Runs on this cron schedule."),
    Key::new("during", ValueType::Text(MAX_SCHEDULE), "Runs automatically only in the minutes that match this cron expression, such as `* 0-5 * * *`."),
    Key::new("time_zone", ValueType::Text(64), "Time zone of `schedule` and `during`. Default: UTC."),
    Key::new("mode", ValueType::OneOf("mode", Mode::NAMES), "Only record the plan, wait for another person's approval, or act at once.").defaults_to("dry_run"),
    Key::new("cooldown", ValueType::Duration(Millis(0), DAY.times(7)), "Minimum time between two calls on one target.").defaults_to("30m"),
    Key::new("max_per_hour", ValueType::Integer(1, 1_000), "Maximum number of calls in any hour.").defaults_to("3"),
    Key::new("max_share", PERCENT, "Maximum share of the selected resources that it changes in any hour, rounded up.").defaults_to("50%"),
    Key::new("max_unhealthy", PERCENT, "Nothing runs automatically while a larger share of the selected resources, or of all, is CRITICAL or UNKNOWN. Applies from five such resources.").defaults_to("50%"),
    Key::new("timeout", ValueType::Duration(SECOND, SECOND.times(600)), "Timeout of the call.").defaults_to("30s"),
    Key::new("verify", ValueType::Duration(Millis(0), DAY), "Time in which the target must recover; `0s` skips this. Default: `5m` for webhooks and for operations that repair, such as a restart."),
    Key::new("approval_timeout", ValueType::Duration(SECOND, DAY), "Time within which a run must be approved and started.").defaults_to("15m"),
    recommendation::KEY,
    Key::new("node", NAME, "The node that makes the call. Default: the one to which the target's check or source is pinned, or else the leader."),
    Key::new("agent", ValueType::Object(AGENT_KEYS), "Runs an action that an agent lists."),
];

/// Returns the keys of an action in a build with these kinds.
#[must_use]
pub fn keys(kinds: &[ActionKind]) -> Vec<Key> {
    KEYS.iter().copied().chain(kinds.iter().map(|kind| kind.key)).collect()
}

/// Returns the key of the section. `item` is an object with [`keys`].
#[must_use]
pub fn section(item: &'static ValueType) -> Key {
    let about =
        "Operations that people, alerts and schedules can trigger. Must be the same on all nodes.";
    Key::new("actions", ValueType::List(MAX_ACTIONS, item), about)
}

/// Decodes the section, and reports every problem.
#[must_use]
pub fn decode(root: &Table<'_>, context: &Context<'_>, kinds: &[ActionKind]) -> Vec<Action> {
    let mut names = BTreeSet::new();
    root.each("actions", |table| {
        let name: String = table.get("name")?;
        if !names.insert(name.clone()) {
            table.problem("name", format!("an action named `{name}` already exists"));
        }
        let [schedule, during] = calendars(table);
        let trigger = trigger(table, schedule);
        let runner = runner(table, context, kinds)?;
        let repairs =
            matches!(&runner, Runner::Node { operation, .. } if operation.effect == Effect::Repair);
        let written: Vec<_> =
            keys(kinds).iter().filter_map(|key| Some((key.name, table.raw(key.name)?))).collect();
        Some(Action {
            name,
            description: table.value("description"),
            selection: selection(table, &runner),
            trigger,
            during,
            mode: table.value("mode"),
            cooldown: table.value("cooldown"),
            max_per_hour: table.value("max_per_hour"),
            max_share_percent: table.parse("max_share", percent)?,
            max_unhealthy_percent: table.parse("max_unhealthy", percent)?,
            timeout: table.value("timeout"),
            verify: table.get("verify").unwrap_or(if repairs { DEFAULT_VERIFY } else { Millis(0) }),
            approval_timeout: table.value("approval_timeout"),
            bounds: Bounds::decode(table, &runner),
            runner,
            digest: hexadecimal(&Sha256::digest(json!(written).to_string())),
        })
    })
}

fn runner(table: &Table<'_>, context: &Context<'_>, kinds: &[ActionKind]) -> Option<Runner> {
    let Some(agent) = table.table("agent") else {
        let operation = Box::new(context.operation(table, kinds)?);
        return Some(Runner::Node { name: table.get("node"), operation });
    };
    let others = kinds.iter().map(|kind| kind.key.name).chain(["node"]);
    for key in others.filter(|key| table.raw(key).is_some()) {
        table.problem(key, "cannot be combined with `agent`, whose own file defines the operation");
    }
    Some(Runner::Agent { name: agent.get("name"), action: agent.get("action")? })
}

fn selection(table: &Table<'_>, runner: &Runner) -> Option<Selection> {
    let is_set = |key: &&str| table.raw(key).is_some();
    let has_selection = ["selector", "resources"].iter().any(is_set);
    let needs_target = match runner {
        Runner::Node { operation, .. } => operation.effect != Effect::Create,
        Runner::Agent { name, .. } => has_selection || name.is_none(),
    };
    if !needs_target {
        for key in
            ["selector", "resources", "type", "when", "recommendation"].into_iter().filter(is_set)
        {
            table.problem(key, "does not apply, because this action has no target");
        }
        return None;
    }
    if !has_selection {
        table.reject("set `selector` or `resources` to the resources that this action may change");
    }
    let selector = table.parse("selector", |value| {
        let selector = Some(parsed::<Selector>(value)?).filter(|selector| !selector.is_empty());
        selector.ok_or_else(|| "is empty; name a label, such as `team=shop`".to_owned())
    });
    Some(Selection {
        selector: selector.unwrap_or_default(),
        ids: is_set(&"resources")
            .then(|| table.list("resources", |_, id| parsed::<ResourceId>(id))),
        resource_type: table.parse("type", parsed),
    })
}

fn calendars(table: &Table<'_>) -> [Option<Calendar>; 2] {
    let zone = table.parse("time_zone", decode_time_zone);
    if zone.is_some() && table.raw("during").is_none() {
        table.require("schedule");
    }
    ["schedule", "during"]
        .map(|key| Some(Calendar::new(&table.parse(key, decode_schedule)?, zone.as_deref())))
}

fn trigger(table: &Table<'_>, schedule: Option<Calendar>) -> Trigger {
    let health = table.get::<String>("when").map(|severity| {
        Trigger::Health(if severity == "warning" {
            HealthStatus::Warning
        } else {
            HealthStatus::Critical
        })
    });
    let schedule = schedule.map(Trigger::Schedule);
    let mut all = [health, table.parse("alert", alert), schedule].into_iter().flatten();
    let first = all.next();
    if all.next().is_some() {
        table.reject("set only one of `when`, `alert` and `schedule`");
    }
    first.unwrap_or(Trigger::Manual)
}

fn alert(value: &Value) -> Result<Trigger, String> {
    let text = value.as_str().unwrap_or_default();
    let is_name = !text.contains(['=', '~', '{']);
    let matchers: alerts::Matchers =
        if is_name { format!("alertname={value}").parse() } else { text.parse() }?;
    if matchers.matches(&alerts::Labels::new()) {
        return Err(
            "matches alerts without any label; name the alert, such as `QueueTooLong`".to_owned()
        );
    }
    Ok(Trigger::Alert(matchers))
}

fn parsed<T: std::str::FromStr<Err: std::fmt::Display>>(value: &Value) -> Result<T, String> {
    value.as_str().unwrap_or_default().parse().map_err(|error: T::Err| error.to_string())
}

fn percent(value: &Value) -> Result<usize, String> {
    let number = value.as_str().and_then(|text| text.strip_suffix('%')?.trim_end().parse().ok());
    let number = number.filter(|number| (1..=100).contains(number));
    number.ok_or_else(|| "expected a whole percentage from `1%` to `100%`".to_owned())
}
