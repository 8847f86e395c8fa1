//! Converts the monitors, notifications and status pages of Uptime Kuma 1 and 2.

mod backup;
mod checks;
mod columns;
mod credentials;
mod database;
mod docker;
mod http;
mod json_query;
mod monitor;
mod notifications;
mod providers;
mod row;
mod status_pages;
mod tables;

use std::collections::{BTreeMap, HashMap};

use model::Kinds;
use serde_json::Value;

use crate::draft::{Conversion, quoted};
use monitor::Monitor;
use row::Row;
use status_pages::Members;
use tables::Installation;
pub use tables::TABLES;

/// Converts the JSON backup that Uptime Kuma 1 exports.
///
/// # Errors
/// The file is no such backup, has no monitors, or exceeds a limit.
pub fn convert_backup(bytes: &[u8], kinds: Kinds) -> Result<Conversion, String> {
    let (tables, other_keys) = backup::tables(bytes)?;
    let mut conversion = convert_database(&tables, kinds)?;
    conversion.lost.extend(other_keys.iter().map(|key| format!("`{key}`")));
    conversion.lost.push(
        "status pages, maintenance and settings, which a JSON backup does not have; import kuma.db instead".to_owned(),
    );
    Ok(conversion)
}

/// Converts a database, given as a map from the names in [`TABLES`] to lists of rows. Early versions have fewer tables.
///
/// # Errors
/// The database has no monitors, or exceeds a limit.
pub fn convert_database(tables: &Value, kinds: Kinds) -> Result<Conversion, String> {
    let kuma = Installation::load(tables)?;
    let mut conversion = Conversion::default();
    let routing_labels = notifications::convert(&kuma, &mut conversion);
    let mut sockets = docker::Sockets::default();
    let mut members: HashMap<u64, Members> = HashMap::new();
    // Every monitor has the defaults of all other types, so one line for each type replaces one for each monitor.
    let mut unused: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for row in kuma.rows("monitor") {
        let monitor = Monitor::new(row, &kuma, &routing_labels, kinds);
        if row.is("type", "group") {
            conversion.lost.push(monitor.describe_group());
            continue;
        }
        let index = (!sockets.add(&monitor)).then(|| {
            let mut draft = monitor.convert();
            unused.entry(row.trimmed("type")).or_default().append(&mut draft.unused);
            conversion.drafts.push(draft);
            conversion.drafts.len() - 1
        });
        for id in monitor.with_groups().filter_map(Row::id) {
            members.entry(id).or_default().push(index);
        }
    }
    for (name, columns) in unused.iter().filter(|(_, columns)| !columns.is_empty()) {
        conversion.lost.push(format!(
            "settings that `{name}` monitors have but the import does not use, often the defaults of other types: {}",
            quoted(columns)
        ));
    }
    conversion.sources = sockets.into_sources();
    conversion.pages = status_pages::convert(&kuma, &members);
    conversion.lost.extend(kuma.rows("maintenance").iter().map(describe_maintenance));
    conversion.lost.push("past results and uptime, users, API keys and badge URLs".to_owned());
    Ok(conversion)
}

/// Maintenance windows cannot be declared in a file, so the report has what is needed to add them.
fn describe_maintenance(row: &Row) -> String {
    const DETAILS: [(&str, &str); 6] = [
        ("strategy", "strategy"),
        ("start_date", "from"),
        ("end_date", "until"),
        ("cron", "schedule"),
        ("duration", "seconds"),
        ("timezone", "time zone"),
    ];
    let title = row.text("title").unwrap_or_default();
    if row.is_off("active") {
        return format!("the paused maintenance `{title}`");
    }
    let details: Vec<String> = DETAILS
        .iter()
        .filter_map(|(column, name)| Some(format!("{name}: {}", row.text(column)?)))
        .collect();
    format!(
        "the maintenance `{title}` ({}); its monitors alert until you add a maintenance window",
        details.join(", ")
    )
}
