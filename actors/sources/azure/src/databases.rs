//! Azure SQL databases, and PostgreSQL and MySQL flexible servers.

use cloud::{Kind, State, Thing, Trouble, Usage, json::text};
use serde_json::Value;

use crate::{
    graph::{self, type_of},
    metrics::meter,
};

pub(crate) const SQL: &str = "microsoft.sql/servers/databases";
pub(crate) const POSTGRES: &str = "microsoft.dbforpostgresql/flexibleservers";
pub(crate) const MYSQL: &str = "microsoft.dbformysql/flexibleservers";
pub(crate) const TYPES: [&str; 3] = [SQL, POSTGRES, MYSQL];

/// Converts a database; `None` for the `master` system database of each SQL server.
pub(crate) fn thing(database: &Value) -> Result<Option<Thing>, Trouble> {
    let properties = &database["properties"];
    let (class, engine, state) = match type_of(database).as_str() {
        SQL if database["name"] == "master" => return Ok(None),
        SQL => (SQL, "sql", text(&properties["status"])),
        POSTGRES => (POSTGRES, "postgres", text(&properties["state"])),
        _ => (MYSQL, "mysql", text(&properties["state"])),
    };
    let mut thing = graph::thing(Kind::Database, Some(engine), database, Ok(row(state)))?;
    thing.fact("engine", engine);
    thing.fact("size", text(&database["sku"]["name"]));
    thing.fact("zone", text(&properties["availabilityZone"]));
    thing.usage = if ["Paused", "Stopped"].contains(&state) { Usage::Stopped } else { Usage::Used };
    thing.meter = (thing.usage == Usage::Used).then(|| meter(class, database, &thing));
    Ok(Some(thing))
}

/// Maps the states of all three engines to health.
fn row(state: &str) -> State {
    match state {
        "Online" | "Ready" | "Paused" | "Pausing" | "Resuming" | "Stopped" | "Stopping"
        | "Starting" | "Creating" | "Provisioning" | "Copying" | "Restoring" | "Scaling"
        | "Updating" | "Dropping" | "Standby" | "AutoClosed" => State::well(state.to_lowercase()),
        "Restarting" => State::maintenance("database is restarting"),
        "Recovering" => State::warning("database is recovering"),
        "Offline" | "OfflineSecondary" | "Suspect" | "EmergencyMode" | "RecoveryPending"
        | "Inaccessible" | "Disabled" | "Shutdown" => State::critical(format!("database status is {state}")),
        other => State::strange("state", other),
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_rows;
    use model::HealthStatus::{Critical, Healthy, Unknown};
    use serde_json::json;

    use super::*;
    use crate::testing::{listed, row};

    #[tokio::test]
    async fn each_row_of_a_database_has_its_health() {
        let rows = [
            (SQL, "status", "Online", Healthy),
            (SQL, "status", "Paused", Healthy),
            (SQL, "status", "Suspect", Critical),
            (POSTGRES, "state", "Ready", Healthy),
            (POSTGRES, "state", "Inaccessible", Critical),
            (MYSQL, "state", "Stopped", Healthy),
            (MYSQL, "state", "Brewing", Unknown),
        ];
        let mut all =
            rows.map(|(sort, key, state, _)| row(sort, "db", json!({key: state}))).to_vec();
        all.push(row(SQL, "master", json!({"status": "Online"})));
        assert_rows(
            &listed("resources", &all, &[]).await.things,
            rows.map(|(.., status)| (status, "")),
        );
    }
}
