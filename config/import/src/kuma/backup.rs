//! Rearranges a JSON backup into the tables of the database, so that one conversion serves both.

use serde_json::{Value, json};

use super::row::Row;
use crate::input::{Settings, items, parse};

const KEYS: [&str; 4] = ["version", "monitorList", "notificationList", "proxyList"];
const EXPECTED: &str = "expected kuma.db, or a JSON backup of Uptime Kuma with a `monitorList`";

/// Scripts write backups without ids. The highest numbers are used, to which no `parent` refers.
fn add_missing_ids(monitors: &mut [Value]) {
    for (monitor, id) in monitors.iter_mut().rev().zip((0..=u32::MAX).rev()) {
        if monitor.is_object() && monitor["id"].is_null() {
            monitor["id"] = id.into();
        }
    }
}

/// Returns the tables, and the top-level keys that are in none of them.
pub(super) fn tables(bytes: &[u8]) -> Result<(Value, Vec<String>), String> {
    // The YAML parser also reads what editors save, such as UTF-16. Its errors could quote a password.
    let backup: Value = serde_json::from_slice(bytes)
        .or_else(|error| parse(bytes).map_err(|_| format!("{EXPECTED}: {error}")))?;
    let mut monitors = backup["monitorList"].as_array().ok_or(EXPECTED)?.clone();
    add_missing_ids(&mut monitors);
    let mut tags = Vec::new();
    let mut assignments = Vec::new();
    for monitor in &monitors {
        let id = Row::new(monitor).and_then(|row| row.id());
        for tag in items(&monitor["tags"]) {
            tags.push(json!({"monitor_id": id, "name": tag["name"], "value": tag["value"]}));
        }
        let assigned: Vec<Value> = match Row::new(&monitor["notificationIDList"]) {
            Some(switches) => switches.columns_in_use().map(Value::from).collect(),
            // Clients of the API write a list.
            None => items(&monitor["notificationIDList"]).to_vec(),
        };
        assignments
            .extend(assigned.iter().map(|one| json!({"monitor_id": id, "notification_id": one})));
    }
    let tables = json!({
        "monitor": monitors,
        "monitor_tag": tags,
        "notification": backup["notificationList"],
        "monitor_notification": assignments,
        "proxy": backup["proxyList"],
    });
    let mut other_keys = Settings(backup).rest(1);
    other_keys.retain(|key| !KEYS.contains(&key.as_str()));
    Ok((tables, other_keys))
}
