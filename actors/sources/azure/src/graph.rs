//! Resource Graph queries, and the fields common to all rows.
//!
//! Invariant: each query covers one subscription. With several, Azure silently omits those that the identity cannot
//! access.

use cloud::{
    Caller, Cause, Kind, Listing, Pages, Service, State, Thing, Trouble,
    json::{items, required, tags, text},
};
use model::ResourceId;
use serde_json::{Value, json};

use crate::session::{Session, managed};

/// The quota is 15 queries per 5 seconds for each identity.
const GRAPH: Service = Service { name: "resource graph", per_second: 2.5, is_shared: true };

/// Queries a table for rows of the given types. If rows are missing, the listing is marked as partial.
pub(crate) async fn rows(
    session: &Session,
    caller: &Caller,
    listing: &mut Listing,
    table: &str,
    types: &[&str],
) -> Result<Vec<Value>, Trouble> {
    // Pagination requires the `id` column.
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
            page["data"].as_array_mut().ok_or_else(|| Trouble::garbled("`data` is missing"))?,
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
            format!("resource graph: the result is truncated after {read} of {total} rows"),
        )
    })
}

/// Returns the type of a row in lower case, as in this crate's constants.
pub(crate) fn type_of(row: &Value) -> String {
    text(&row["type"]).to_lowercase()
}

/// Converts an Azure resource id to `KIND:SUBSCRIPTION:GROUP:NAME`, including the names of parent resources. Azure ids
/// are case-insensitive and are returned in varying case. `sort` distinguishes types that could have the same name.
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

/// Builds a resource from the fields common to all rows.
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
