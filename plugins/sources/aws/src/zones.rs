//! Paginated EC2 lists. An outage of one Availability Zone fails the list for the whole region, so the zones are then
//! listed individually.

use aws_sdk_ec2::types::Filter;
use cloud::{CallError, Caller, ErrorClass, Listing, Paginator, Service};
use futures_util::future::join_all;

use crate::session::Session;

/// AWS refills the token bucket of each action at 20 calls per second.
pub(crate) const EC2: Service = Service { name: "ec2", per_second: 10.0, is_shared: false };

/// Parameters of a page request: the next token and an optional zone filter.
pub(crate) type Page = (Option<String>, Option<Vec<Filter>>);

/// Lists all items. If some zones fail, the listing is marked as partial.
pub(crate) async fn list<T, F>(
    session: &Session,
    caller: &Caller,
    listing: &mut Listing,
    page: impl Fn(Page) -> F,
) -> Result<Vec<T>, CallError>
where
    F: Future<Output = Result<(Vec<T>, Option<String>), CallError>>,
{
    // Once the listing is partial, a region-wide call would only fail again.
    let whole = match &listing.partial_error {
        Some(gap) => Err(gap.clone()),
        None => all(&page, None).await,
    };
    let error = match whole {
        Err(error) if error.cause == ErrorClass::Transient => error,
        whole => return whole,
    };
    let request =
        |config: &_| aws_sdk_ec2::Client::new(config).describe_availability_zones().send();
    let Ok(zones) = session.call(caller, (EC2, "DescribeAvailabilityZones"), request).await else {
        return Err(error);
    };
    let zones: Vec<&str> =
        zones.availability_zones().iter().filter_map(|zone| zone.zone_name()).take(50).collect();
    let lists = join_all(zones.iter().map(|zone| all(&page, Some(zone)))).await;
    if lists.iter().all(Result::is_err) {
        return Err(error);
    }
    let lists = lists
        .into_iter()
        .zip(zones)
        .map(|(list, zone)| list.map_err(|reason| reason.context(zone)));
    Ok(lists.filter_map(|list| listing.record(list).ok()).flatten().collect())
}

/// Lists all items in one zone, or in the whole region.
pub(crate) async fn all<T, F>(
    page: &impl Fn(Page) -> F,
    zone: Option<&str>,
) -> Result<Vec<T>, CallError>
where
    F: Future<Output = Result<(Vec<T>, Option<String>), CallError>>,
{
    let filter =
        zone.map(|zone| vec![Filter::builder().name("availability-zone").values(zone).build()]);
    let (mut paginator, mut items) = (Paginator::default(), Vec::new());
    loop {
        let (found, token) = page((paginator.token(), filter.clone())).await?;
        items.extend(found);
        if !paginator.advance(token.as_deref(), items.len())? {
            return Ok(items);
        }
    }
}

/// Returns the `Name` tag of a resource, or else its id.
pub(crate) fn display_name<'a>(tags: &'a [(String, String)], id: &'a str) -> &'a str {
    let name = tags.iter().find(|(key, value)| key == "Name" && !value.is_empty());
    name.map_or(id, |(_, value)| value)
}

/// Converts tags, for which each SDK crate has its own type.
pub(crate) fn pairs<'a>(
    tags: impl Iterator<Item = (Option<&'a str>, Option<&'a str>)>,
) -> Vec<(String, String)> {
    tags.filter_map(|(key, value)| Some((key?.to_owned(), value.unwrap_or_default().to_owned())))
        .collect()
}

/// Unwraps a field that is needed to identify a resource.
pub(crate) fn required(id: Option<&str>) -> Result<&str, CallError> {
    id.filter(|id| !id.is_empty())
        .ok_or_else(|| CallError::invalid_response("a resource has no id"))
}
