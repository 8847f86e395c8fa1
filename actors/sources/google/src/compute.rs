//! Compute Engine lists. An unreachable zone makes the listing partial and does not affect other zones.

use cloud::{
    Caller, Cause, Kind, Listing, Service, State, Thing, Trouble,
    json::{items, last, required, text},
};
use futures_util::future::join_all;
use model::ResourceId;
use serde_json::Value;

use crate::{
    provider::Google,
    session::{Api, taken},
};

pub(crate) const COMPUTE: Api = Api {
    service: Service { name: "compute", per_second: 10.0, is_shared: false },
    base: "https://compute.googleapis.com/compute/v1/projects",
};
/// Prefix of the `kind` field in every response.
pub(crate) const KIND: &str = "compute#";

/// Lists a collection, such as `instances`, in the configured zones or in all.
pub(crate) async fn zonal(
    google: &Google,
    caller: &Caller,
    listing: &mut Listing,
    (collection, filter): (&str, &str),
) -> Result<Vec<Value>, Trouble> {
    if google.zones.is_empty() {
        return aggregated(google, caller, listing, (collection, filter)).await;
    }
    let one = async |zone: &String| {
        let url = COMPUTE.url(&[&caller.account, "zones", zone, collection], &query(filter));
        google
            .session
            .list(caller, COMPUTE, (&url, KIND), |page| taken(page, "items"))
            .await
            .map_err(|why| why.at(zone))
    };
    let mut lists = join_all(google.zones.iter().map(one)).await;
    if lists.iter().all(Result::is_err) {
        return lists.swap_remove(0);
    }
    Ok(lists.into_iter().filter_map(|list| listing.part(list).ok()).flatten().collect())
}

/// Lists a collection in all zones and regions.
pub(crate) async fn aggregated(
    google: &Google,
    caller: &Caller,
    listing: &mut Listing,
    (collection, filter): (&str, &str),
) -> Result<Vec<Value>, Trouble> {
    let query = [query(filter), vec![("returnPartialSuccess", "true")]].concat();
    let url = COMPUTE.url(&[&caller.account, "aggregated", collection], &query);
    let take = |page: &mut Value| {
        listing.gap = listing.gap.take().or_else(|| unreachable(google, page));
        let places = page.get_mut("items").and_then(Value::as_object_mut).into_iter().flatten();
        places.flat_map(|(_, place)| taken(place, collection)).collect()
    };
    google.session.list(caller, COMPUTE, (&url, KIND), take).await
}

fn query(filter: &str) -> Vec<(&str, &str)> {
    [("maxResults", "500"), ("filter", filter)]
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .collect()
}

fn unreachable(google: &Google, page: &Value) -> Option<Trouble> {
    let places = page["items"].as_object().into_iter().flatten();
    let warned = places
        .filter(|(_, place)| text(&place["warning"]["code"]) == "UNREACHABLE")
        .map(|(name, _)| name.as_str());
    let is_watched = |place: &&str| {
        *place == "global"
            || [*place, region_of(place)].iter().any(|region| google.settings.has_region(region))
    };
    let place =
        items(&page["unreachables"]).iter().map(text).chain(warned).map(last).find(is_watched)?;
    Some(Trouble::new(Cause::Passing, format!("compute: Google Cloud reports {place} as unreachable")))
}

/// Returns the region of a zone: `europe-west1` for `europe-west1-b`.
fn region_of(zone: &str) -> &str {
    zone.rsplit_once('-').map_or(zone, |(region, _)| region)
}

/// Builds a resource from the fields common to Compute Engine resources. Its id is `KIND:PROJECT:LOCATION:NAME`.
pub(crate) fn thing(
    kind: Kind,
    project: &str,
    object: &Value,
    state: Result<State, Trouble>,
) -> Result<Thing, Trouble> {
    let (name, zone) = (required(object, "name")?, last(text(&object["zone"])));
    let mut thing =
        Thing::new(kind, kind.id(project, &format!("{}:{name}", place(object).1)), name, state);
    let region = if zone.is_empty() { last(text(&object["region"])) } else { region_of(zone) };
    thing.region = (!region.is_empty()).then(|| region.to_owned());
    thing.fact("zone", zone);
    thing.billed_as = object["id"].as_str().map(str::to_owned);
    Ok(thing)
}

/// Returns the location of a resource: `zones` and its zone, `regions` and its region, or `global`.
pub(crate) fn place(object: &Value) -> (&'static str, &str) {
    let places = [("zones", text(&object["zone"])), ("regions", text(&object["region"]))];
    places
        .into_iter()
        .find(|(_, link)| !link.is_empty())
        .map_or(("global", "global"), |(sort, link)| (sort, last(link)))
}

/// Returns the URL path of a method on a resource.
pub(crate) fn method<'a>(
    project: &'a str,
    object: &'a Value,
    collection: &'a str,
    method: &'a str,
) -> Vec<&'a str> {
    let (sort, place) = place(object);
    let mut path = vec![project, sort, place, collection, text(&object["name"]), method];
    if sort == "global" {
        path.remove(1);
    }
    path
}

/// Returns the id of the resource at a link such as `…/projects/PROJECT/zones/ZONE/instances/NAME`.
pub(crate) fn linked(kind: Kind, link: &str) -> Option<ResourceId> {
    let [name, _, place, _, project] = link.rsplit('/').take(5).collect::<Vec<_>>()[..] else {
        return None;
    };
    Some(kind.id(project, &format!("{place}:{name}")))
}
