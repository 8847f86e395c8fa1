//! Cloud SQL instances.

use cloud::{
    CallError, Caller, CloudResource, ErrorClass, Kind, Listing, MetricTarget, Service, State,
    Usage,
    findings::BACKUPS,
    firewall::{Exposure, Interface, Rule, address_range},
    json::{items, required, tags, text},
};
use serde_json::Value;

use crate::{
    provider::Google,
    session::{Api, take_array},
};

/// The quota is 180 calls per minute for each user.
const SQL: Api = Api {
    service: Service { name: "sqladmin", per_second: 2.0, is_shared: true },
    base: "https://sqladmin.googleapis.com/sql/v1beta4/projects",
};

pub(crate) async fn list(google: &Google, caller: &Caller) -> Result<Listing, CallError> {
    let (url, mut partial_error) =
        (SQL.url(&[&caller.account, "instances"], &[("maxResults", "500")]), None);
    let take = |page: &mut Value| {
        let warning =
            items(&page["warnings"]).iter().find(|warning| warning["code"] == "REGION_UNREACHABLE");
        partial_error = partial_error.take().or(warning.map(|warning| {
            CallError::from_api(
                ErrorClass::Transient,
                "REGION_UNREACHABLE",
                text(&warning["region"]),
            )
            .context(SQL.service.name)
        }));
        take_array(page, "items")
    };
    // A project without databases returns `{}`.
    let databases = google.session.list(caller, SQL, (&url, ""), take).await?;
    let resources = databases
        .iter()
        .map(|database| to_resource(&caller.account, database))
        .collect::<Result<_, _>>()?;
    Ok(Listing { resources, partial_error, ..Listing::default() })
}

fn is_stopped(database: &Value) -> bool {
    database["settings"]["activationPolicy"] == "NEVER" || database["state"] == "STOPPED"
}

fn database_health(database: &Value) -> State {
    let life = match text(&database["state"]) {
        "RUNNABLE" | "STOPPED" if is_stopped(database) => State::healthy("stopped"),
        "RUNNABLE" => State::healthy("running"),
        "PENDING_CREATE" => State::healthy("being created"),
        "PENDING_DELETE" => State::healthy("being deleted"),
        "MAINTENANCE" | "ONLINE_MAINTENANCE" => {
            return State::maintenance("Cloud SQL maintenance in progress");
        }
        "FAILED" | "REPAIRING" => State::critical("state", "Cloud SQL instance has failed"),
        "SUSPENDED" => State::critical(
            "state",
            format!(
                "Cloud SQL instance is suspended: {}",
                items(&database["suspensionReason"]).first().map_or("no reason given", text)
            ),
        ),
        other => State::unrecognized("state", other),
    };
    let scheduled = database["scheduledMaintenance"]["startTime"].as_str();
    life.and(
        scheduled
            .map(|at| {
                State::warning(
                    "scheduled_maintenance",
                    format!("maintenance is scheduled for {at}"),
                )
            })
            .unwrap_or_default(),
    )
}

fn to_resource(project: &str, database: &Value) -> Result<CloudResource, CallError> {
    let (name, engine) =
        (required(database, "name")?, text(&database["databaseVersion"]).to_lowercase());
    let mut resource = CloudResource::new(
        Kind::Database,
        Kind::Database.id(project, name),
        name,
        Ok(database_health(database)),
    );
    resource.region = database["region"].as_str().map(str::to_owned);
    resource.add_attribute("zone", text(&database["gceZone"]));
    resource.add_attribute("size", text(&database["settings"]["tier"]));
    resource.add_attribute("engine", &engine);
    resource.tags = Some(tags(&database["settings"]["userLabels"]));
    resource.billed_as = Some(
        format!("//sqladmin.googleapis.com/projects/{project}/instances/{name}").to_lowercase(),
    );
    let class = if engine.starts_with("postgres") { "postgres" } else { "database" };
    resource.metric_target = (!is_stopped(database)).then(|| MetricTarget {
        class,
        handle: format!("{project}:{name}"),
        ..MetricTarget::default()
    });
    resource.usage = if is_stopped(database) { Usage::Stopped } else { Usage::Used };
    // A replica is restored from the backups of its primary, and an external primary is only a reference.
    if database["masterInstanceName"].is_null()
        && database["instanceType"] != "ON_PREMISES_INSTANCE"
    {
        let backups = &database["settings"]["backupConfiguration"];
        let has_backups = backups["enabled"] == true || backups["backupTier"] == "ENHANCED";
        resource.posture.require(
            BACKUPS,
            backups.is_object().then_some(has_backups),
            "automated backups are disabled",
        );
    }
    resource.posture.exposures.push(exposure(&database["settings"], &engine));
    Ok(resource)
}

fn exposure(settings: &Value, engine: &str) -> Exposure {
    let network = &settings["ipConfiguration"];
    if network["ipv4Enabled"] == false || settings["connectorEnforcement"] == "REQUIRED" {
        return Ok(Vec::new());
    }
    // Cloud SQL always uses the engine's default port.
    let port = match engine.split('_').next() {
        Some("postgres") => 5432,
        Some("sqlserver") => 1433,
        _ => 3306,
    };
    let sources = items(&network["authorizedNetworks"])
        .iter()
        .map(|entry| address_range(text(&entry["value"])));
    let rule = Rule::allow("an authorized network".to_owned(), sources.collect::<Result<_, _>>()?);
    Interface { port: Some(port), ..Interface::default() }.open_ports(&[vec![rule]])
}

#[cfg(test)]
mod tests {
    use cloud::{
        Scope,
        findings::{BACKUPS, DATABASE_PORT},
        testing::{assert_states, assert_verdicts},
    };
    use model::HealthStatus::{Critical, Healthy, Maintenance, Unknown, Warning};
    use serde_json::json;

    use crate::testing::{MockGoogle, listed};

    #[tokio::test]
    async fn authorized_networks_and_backups_are_assessed() {
        let rows = [
            (true, "0.0.0.0/0", false, None),
            (true, "203.0.113.1", true, None),
            (false, "0.0.0.0/0", false, Some("a")),
        ];
        let databases = rows.map(|(is_public, range, has_backups, primary)| {
            json!({"name": "db", "databaseVersion": "POSTGRES_17", "masterInstanceName": primary, "settings": {
                "backupConfiguration": {"enabled": has_backups},
                "ipConfiguration": {"ipv4Enabled": is_public, "authorizedNetworks": [{"value": range}]}}})
        });
        let mock =
            MockGoogle::with(&[("/instances".to_owned(), json!({"items": databases}))]).await;
        let scope = Scope::new("shop", "all", "databases");
        assert_verdicts(&mock.google, &scope, DATABASE_PORT, &["on TCP 5432", "pass", "pass"])
            .await;
        assert_verdicts(&mock.google, &scope, BACKUPS, &["disabled", "pass", "none"]).await;
    }

    #[tokio::test]
    async fn cloud_sql_states_map_to_health() {
        let rows = [
            ("RUNNABLE", "ALWAYS", None, Healthy, "running"),
            ("RUNNABLE", "NEVER", None, Healthy, "stopped"),
            ("FAILED", "ALWAYS", None, Critical, "failed"),
            ("SUSPENDED", "ALWAYS", None, Critical, "BILLING_ISSUE"),
            ("RUNNABLE", "ALWAYS", Some("2099-01-01T00:00:00Z"), Warning, "scheduled for 2099"),
            ("MAINTENANCE", "ALWAYS", Some("2020-01-01T00:00:00Z"), Maintenance, "maintenance"),
            ("MOULTING", "ALWAYS", None, Unknown, "\"MOULTING\""),
        ];
        let databases = rows.map(|(state, policy, at, ..)| {
            json!({"kind": "sql#instance", "name": "db", "state": state, "settings": {"activationPolicy": policy},
                "suspensionReason": ["BILLING_ISSUE"], "scheduledMaintenance": {"startTime": at}})
        });
        let page = json!({"items": databases, "warnings": [{"code": "REGION_UNREACHABLE", "region": "us-east1"}]});
        let listing = listed("databases", &[("/shop/instances".to_owned(), page)]).await;
        assert_states(&listing.resources, rows.map(|(.., status, reason)| (status, reason)));
        assert!(listing.partial_error.unwrap().to_string().contains("us-east1"));
    }
}
