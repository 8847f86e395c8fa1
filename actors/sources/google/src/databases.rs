//! Cloud SQL instances.

use cloud::{
    Caller, Cause, Kind, Listing, Meter, Service, State, Thing, Trouble, Usage,
    json::{items, required, tags, text},
};
use serde_json::Value;

use crate::{
    provider::Google,
    session::{Api, taken},
};

/// The quota is 180 calls per minute for each user.
const SQL: Api = Api {
    service: Service { name: "sqladmin", per_second: 2.0, is_shared: true },
    base: "https://sqladmin.googleapis.com/sql/v1beta4/projects",
};

pub(crate) async fn list(google: &Google, caller: &Caller) -> Result<Listing, Trouble> {
    let (url, mut gap) = (SQL.url(&[&caller.account, "instances"], &[("maxResults", "500")]), None);
    let take = |page: &mut Value| {
        let warning =
            items(&page["warnings"]).iter().find(|warning| warning["code"] == "REGION_UNREACHABLE");
        gap = gap.take().or(warning.map(|warning| {
            Trouble::said(Cause::Passing, "REGION_UNREACHABLE", text(&warning["region"]))
                .at(SQL.service.name)
        }));
        taken(page, "items")
    };
    // A project without databases returns `{}`.
    let databases = google.session.list(caller, SQL, (&url, ""), take).await?;
    let things = databases
        .iter()
        .map(|database| thing(&caller.account, database))
        .collect::<Result<_, _>>()?;
    Ok(Listing { things, gap, ..Listing::default() })
}

fn is_stopped(database: &Value) -> bool {
    database["settings"]["activationPolicy"] == "NEVER" || database["state"] == "STOPPED"
}

fn row(database: &Value) -> State {
    let life = match text(&database["state"]) {
        "RUNNABLE" | "STOPPED" if is_stopped(database) => State::well("stopped"),
        "RUNNABLE" => State::well("running"),
        "PENDING_CREATE" => State::well("being created"),
        "PENDING_DELETE" => State::well("being deleted"),
        "MAINTENANCE" | "ONLINE_MAINTENANCE" => {
            return State::maintenance("Cloud SQL maintenance in progress");
        }
        "FAILED" | "REPAIRING" => State::critical("Cloud SQL instance has failed"),
        "SUSPENDED" => State::critical(format!(
            "Cloud SQL instance is suspended: {}",
            items(&database["suspensionReason"]).first().map_or("no reason given", text)
        )),
        other => State::strange("state", other),
    };
    let scheduled = database["scheduledMaintenance"]["startTime"].as_str();
    life.and(
        scheduled
            .map(|at| State::warning(format!("maintenance is scheduled for {at}")))
            .unwrap_or_default(),
    )
}

fn thing(project: &str, database: &Value) -> Result<Thing, Trouble> {
    let (name, engine) =
        (required(database, "name")?, text(&database["databaseVersion"]).to_lowercase());
    let mut thing =
        Thing::new(Kind::Database, Kind::Database.id(project, name), name, Ok(row(database)));
    thing.region = database["region"].as_str().map(str::to_owned);
    thing.fact("zone", text(&database["gceZone"]));
    thing.fact("size", text(&database["settings"]["tier"]));
    thing.fact("engine", &engine);
    thing.tags = Some(tags(&database["settings"]["userLabels"]));
    thing.billed_as = Some(
        format!("//sqladmin.googleapis.com/projects/{project}/instances/{name}").to_lowercase(),
    );
    let class = if engine.starts_with("postgres") { "postgres" } else { "database" };
    thing.meter = (!is_stopped(database)).then(|| Meter {
        class,
        handle: format!("{project}:{name}"),
        ..Meter::default()
    });
    thing.usage = if is_stopped(database) { Usage::Stopped } else { Usage::Used };
    Ok(thing)
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_rows;
    use model::HealthStatus::{Critical, Healthy, Maintenance, Unknown, Warning};
    use serde_json::json;

    use crate::testing::listed;

    #[tokio::test]
    async fn each_row_of_a_database_has_its_health() {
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
        assert_rows(&listing.things, rows.map(|(.., status, reason)| (status, reason)));
        assert!(listing.gap.unwrap().to_string().contains("us-east1"));
    }
}
