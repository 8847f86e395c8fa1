//! Compute Engine lists. An unreachable zone makes the listing partial and does not affect other zones.

use cloud::{
    CallError, Caller, CloudResource, ErrorClass, Kind, Listing, Service, State,
    json::{items, last_segment, required, text},
};
use futures_util::future::join_all;
use model::ResourceId;
use serde_json::Value;

use crate::{
    provider::Google,
    session::{Api, take_array},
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
) -> Result<Vec<Value>, CallError> {
    if google.zones.is_empty() {
        return aggregated(google, caller, listing, (collection, filter)).await;
    }
    let one = async |zone: &String| {
        let url = COMPUTE.url(&[&caller.account, "zones", zone, collection], &query(filter));
        google
            .session
            .list(caller, COMPUTE, (&url, KIND), |page| take_array(page, "items"))
            .await
            .map_err(|reason| reason.context(zone))
    };
    let mut lists = join_all(google.zones.iter().map(one)).await;
    if lists.iter().all(Result::is_err) {
        return lists.swap_remove(0);
    }
    Ok(lists.into_iter().filter_map(|list| listing.record(list).ok()).flatten().collect())
}

/// Lists a collection in all zones and regions.
pub(crate) async fn aggregated(
    google: &Google,
    caller: &Caller,
    listing: &mut Listing,
    (collection, filter): (&str, &str),
) -> Result<Vec<Value>, CallError> {
    let mut query = [query(filter), vec![("returnPartialSuccess", "true")]].concat();
    if collection == "subnetworks" {
        query.push(("views", "WITH_UTILIZATION"));
    }
    let url = COMPUTE.url(&[&caller.account, "aggregated", collection], &query);
    let take = |page: &mut Value| {
        listing.partial_error = listing.partial_error.take().or_else(|| unreachable(google, page));
        let locations = page.get_mut("items").and_then(Value::as_object_mut).into_iter().flatten();
        locations.flat_map(|(_, place)| take_array(place, collection)).collect()
    };
    google.session.list(caller, COMPUTE, (&url, KIND), take).await
}

fn query(filter: &str) -> Vec<(&str, &str)> {
    [("maxResults", "500"), ("filter", filter)]
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .collect()
}

fn unreachable(google: &Google, page: &Value) -> Option<CallError> {
    let locations = page["items"].as_object().into_iter().flatten();
    let warned = locations
        .filter(|(_, place)| text(&place["warning"]["code"]) == "UNREACHABLE")
        .map(|(name, _)| name.as_str());
    let is_watched = |place: &&str| {
        *place == "global"
            || [*place, region_of(place)].iter().any(|region| google.settings.has_region(region))
    };
    let place = items(&page["unreachables"])
        .iter()
        .map(text)
        .chain(warned)
        .map(last_segment)
        .find(is_watched)?;
    Some(CallError::new(
        ErrorClass::Transient,
        format!("compute: Google Cloud reports {place} as unreachable"),
    ))
}

/// Returns the region of a zone: `europe-west1` for `europe-west1-b`.
fn region_of(zone: &str) -> &str {
    zone.rsplit_once('-').map_or(zone, |(region, _)| region)
}

/// Builds a resource from the fields common to Compute Engine resources. Its id is `KIND:PROJECT:LOCATION:NAME`.
pub(crate) fn to_resource(
    kind: Kind,
    project: &str,
    object: &Value,
    state: Result<State, CallError>,
) -> Result<CloudResource, CallError> {
    let (name, zone) = (required(object, "name")?, last_segment(text(&object["zone"])));
    let mut resource = CloudResource::new(
        kind,
        kind.id(project, &format!("{}:{name}", location(object).1)),
        name,
        state,
    );
    let region =
        if zone.is_empty() { last_segment(text(&object["region"])) } else { region_of(zone) };
    resource.region = (!region.is_empty()).then(|| region.to_owned());
    resource.add_attribute("zone", zone);
    resource.billed_as = object["id"].as_str().map(str::to_owned);
    Ok(resource)
}

/// Returns the location of a resource: `zones` and its zone, `regions` and its region, or `global`.
pub(crate) fn location(object: &Value) -> (&'static str, &str) {
    let locations = [("zones", text(&object["zone"])), ("regions", text(&object["region"]))];
    locations
        .into_iter()
        .find(|(_, link)| !link.is_empty())
        .map_or(("global", "global"), |(scope, link)| (scope, last_segment(link)))
}

/// Returns the URL path of a method on a resource.
pub(crate) fn method<'a>(
    project: &'a str,
    object: &'a Value,
    collection: &'a str,
    method: &'a str,
) -> Vec<&'a str> {
    let (scope, place) = location(object);
    let mut path = vec![project, scope, place, collection, text(&object["name"]), method];
    if scope == "global" {
        path.remove(1);
    }
    path
}

/// Returns the id of the resource at a link such as `…/projects/PROJECT/zones/ZONE/instances/NAME`.
pub(crate) fn id_from_link(kind: Kind, link: &str) -> Option<ResourceId> {
    let [name, _, place, _, project] = link.rsplit('/').take(5).collect::<Vec<_>>()[..] else {
        return None;
    };
    Some(kind.id(project, &format!("{place}:{name}")))
}
