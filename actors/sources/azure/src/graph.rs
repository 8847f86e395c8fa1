//! Resource Graph, and what all of its rows have.
//!
//! Invariant: a query is for one subscription. Of several, those without a right are left out without a word.

use cloud::{
    Caller, Cause, Kind, Listing, Pages, Service, State, Thing, Trouble,
    json::{items, required, tags, text},
};
use model::ResourceId;
use serde_json::{Value, json};

use crate::session::{Session, managed};

/// Its quota is 15 queries in 5 seconds for each identity.
const GRAPH: Service = Service { name: "resource graph", per_second: 2.5, is_shared: true };

/// The rows of these types in a table. If some are missing, the listing has a gap.
pub(crate) async fn rows(
    session: &Session,
    caller: &Caller,
    listing: &mut Listing,
    table: &str,
    types: &[&str],
) -> Result<Vec<Value>, Trouble> {
    // Without `id` there would be no second page.
    let columns = if table == "resources" {
        "id, name, type, location, zones, tags, sku, properties"
    } else {
        "id, name, type, location, tags, properties"
    };
    let query = format!(
        "{table} | where type in~ ('{}') | project {columns} | order by id asc",
        types.join("', '")
    );
    let url =
        managed("/providers/Microsoft.ResourceGraph/resources", &[("api-version", "2024-04-01")]);
    let (mut pages, mut all) = (Pages::default(), Vec::new());
    loop {
        let mut asked = json!({"subscriptions": [caller.account], "query": query, "options": {"resultFormat": "objectArray", "$top": 1_000}});
        pages.token().into_iter().for_each(|token| asked["options"]["$skipToken"] = token.into());
        let mut page = session.call(caller, GRAPH, &url, Some(&asked)).await?;
        all.append(
            page["data"].as_array_mut().ok_or_else(|| Trouble::garbled("it has no `data`"))?,
        );
        if !pages.go_on(page["$skipToken"].as_str(), all.len())? {
            listing.gap = listing.gap.take().or_else(|| missing(&page, all.len()));
            return Ok(all);
        }
    }
}

fn missing(last: &Value, read: usize) -> Option<Trouble> {
    let total = last["totalRecords"]
        .as_u64()
        .and_then(|total| usize::try_from(total).ok())
        .unwrap_or_default();
    let is_cut = last["resultTruncated"] == "true" || last["resultTruncated"] == true;
    (is_cut || read < total).then(|| {
        Trouble::new(
            Cause::Passing,
            format!("resource graph: the list is cut off after {read} of {total} rows"),
        )
    })
}

/// The type of a row, as the constants of this crate have it.
pub(crate) fn type_of(row: &Value) -> String {
    text(&row["type"]).to_lowercase()
}

/// Our id for one of Azure: `KIND:SUBSCRIPTION:GROUP:NAME`, with the names of its parents. Azure ignores case, and
/// spells one id in several ways. `sort` tells types apart that could have the same name.
pub(crate) fn id(kind: Kind, sort: Option<&str>, azure: &str) -> Option<ResourceId> {
    let azure = azure.to_lowercase();
    let ["", "subscriptions", subscription, "resourcegroups", group, "providers", _, ref rest @ ..] =
        azure.split('/').collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let names: Vec<&str> =
        std::iter::once(group).chain(sort).chain(rest.iter().skip(1).step_by(2).copied()).collect();
    Some(kind.id(subscription, &names.join(":")))
}

/// What all resources have.
pub(crate) fn thing(
    kind: Kind,
    sort: Option<&str>,
    row: &Value,
    state: Result<State, Trouble>,
) -> Result<Thing, Trouble> {
    let azure = required(row, "id")?;
    let id =
        id(kind, sort, azure).unwrap_or_else(|| ResourceId::from_natural(&azure.to_lowercase()));
    let mut thing = Thing::new(kind, id, required(row, "name")?, state);
    thing.region =
        row["location"].as_str().map(|location| location.to_lowercase().replace(' ', ""));
    let zones: Vec<&str> = items(&row["zones"]).iter().map(text).collect();
    thing.fact("zone", &zones.join("-"));
    thing.fact("resource_group", azure.to_lowercase().split('/').nth(4).unwrap_or_default());
    (thing.tags, thing.billed_as) = (Some(tags(&row["tags"])), Some(azure.to_lowercase()));
    Ok(thing)
}
