//! Azure SQL databases, and PostgreSQL and MySQL flexible servers.

use cloud::{
    CallError, CloudResource, Kind, State, Usage,
    findings::{BACKUPS, Verdict},
    firewall::Interface,
    json::text,
};
use serde_json::Value;

use crate::{
    graph::{self, type_of},
    metrics::metric_target,
};

pub(crate) const SQL: &str = "microsoft.sql/servers/databases";
/// Metric class of Hyperscale databases and data warehouses. They have no `storage_percent`, and Azure Monitor rejects
/// a query for a metric that does not exist.
pub(crate) const SQL_WITHOUT_STORAGE: &str = "microsoft.sql/servers/databases#without-storage";
pub(crate) const POSTGRES: &str = "microsoft.dbforpostgresql/flexibleservers";
pub(crate) const MYSQL: &str = "microsoft.dbformysql/flexibleservers";
pub(crate) const TYPES: [&str; 3] = [SQL, POSTGRES, MYSQL];

/// Converts a database; `None` for the `master` system database of each SQL server.
pub(crate) fn to_resource(database: &Value) -> Result<Option<CloudResource>, CallError> {
    let properties = &database["properties"];
    let (class, engine, state) = match type_of(database).as_str() {
        SQL if database["name"] == "master" => return Ok(None),
        SQL if ["Hyperscale", "DataWarehouse"].contains(&text(&database["sku"]["tier"])) => {
            (SQL_WITHOUT_STORAGE, "sql", text(&properties["status"]))
        }
        SQL => (SQL, "sql", text(&properties["status"])),
        POSTGRES => (POSTGRES, "postgres", text(&properties["state"])),
        _ => (MYSQL, "mysql", text(&properties["state"])),
    };
    let mut resource =
        graph::to_resource(Kind::Database, Some(engine), database, Ok(state_health(state)))?;
    resource.add_attribute("engine", engine);
    resource.add_attribute("size", text(&database["sku"]["name"]));
    resource.add_attribute("zone", text(&properties["availabilityZone"]));
    resource.usage =
        if ["Paused", "Stopped"].contains(&state) { Usage::Stopped } else { Usage::Used };
    resource.metric_target =
        (resource.usage == Usage::Used).then(|| metric_target(class, database, &resource));
    // Automated backups of these services cannot be disabled.
    resource.posture.verdicts.push((BACKUPS, Verdict::Pass));
    let id = text(&database["id"]);
    let (server, port) = match engine {
        // The id of a SQL database is that of its server, followed by `/databases/NAME`.
        "sql" => (id.rsplitn(3, '/').last().unwrap_or(id), 1433),
        "postgres" => (id, 5432),
        _ => (id, 3306),
    };
    let endpoint =
        Interface { handle: server.to_owned(), port: Some(port), ..Interface::default() };
    resource.posture.interfaces.push(endpoint);
    Ok(Some(resource))
}

/// Maps the states of all three engines to health.
fn state_health(state: &str) -> State {
    match state {
        "Online"
        | "Ready"
        | "Paused"
        | "Pausing"
        | "Resuming"
        | "Stopped"
        | "Stopping"
        | "Starting"
        | "Creating"
        | "Provisioning"
        | "Copying"
        | "Restoring"
        | "Scaling"
        | "Updating"
        | "Dropping"
        | "Standby"
        | "AutoClosed"
        | "OnlineChangingDwPerformanceTiers" => State::healthy(state.to_lowercase()),
        "Restarting" => State::maintenance("database is restarting"),
        "UpgradingMajorVersion" | "OfflineChangingDwPerformanceTiers" => {
            State::maintenance("database is being upgraded")
        }
        "Recovering" => State::warning("state", "database is recovering"),
        "Offline" | "OfflineSecondary" | "Suspect" | "EmergencyMode" | "RecoveryPending"
        | "Inaccessible" | "Disabled" | "Shutdown" => {
            State::critical("state", format!("database status is {state}"))
        }
        other => State::unrecognized("state", other),
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Critical, Healthy, Maintenance, Unknown};
    use serde_json::json;

    use super::*;
    use crate::testing::{listed, row};

    #[tokio::test]
    async fn database_states_map_to_health() {
        let rows = [
            (SQL, "status", "Online", Healthy),
            (SQL, "status", "Paused", Healthy),
            (SQL, "status", "Suspect", Critical),
            (POSTGRES, "state", "Ready", Healthy),
            (POSTGRES, "state", "Inaccessible", Critical),
            (POSTGRES, "state", "UpgradingMajorVersion", Maintenance),
            (MYSQL, "state", "Stopped", Healthy),
            (MYSQL, "state", "Brewing", Unknown),
        ];
        let mut all = rows
            .map(|(resource_type, key, state, _)| row(resource_type, "db", json!({key: state})))
            .to_vec();
        all.push(row(SQL, "master", json!({"status": "Online"})));
        assert_states(
            &listed("resources", &all, &[]).await.resources,
            rows.map(|(.., status)| (status, "")),
        );
    }
}
