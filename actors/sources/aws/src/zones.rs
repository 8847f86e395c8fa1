//! Lists of EC2. One zone that is down fails the list of its whole region, so the others are then asked one by one.

use aws_sdk_ec2::types::{Filter, Tag};
use cloud::{Caller, Cause, Listing, Pages, Service, Trouble};
use futures_util::future::join_all;

use crate::session::Session;

/// AWS refills 20 calls a second for each action.
pub(crate) const EC2: Service = Service { name: "ec2", per_second: 10.0, is_shared: false };

/// What a page asks for: its token, and a zone or none.
pub(crate) type Page = (Option<String>, Option<Vec<Filter>>);

/// All items of a list. Zones that do not answer are a gap of the listing.
pub(crate) async fn list<T, F>(
    session: &Session,
    caller: &Caller,
    listing: &mut Listing,
    page: impl Fn(Page) -> F,
) -> Result<Vec<T>, Trouble>
where
    F: Future<Output = Result<(Vec<T>, Option<String>), Trouble>>,
{
    // After a gap the list of the whole region would only fail again.
    let whole = match &listing.gap {
        Some(gap) => Err(gap.clone()),
        None => all(&page, None).await,
    };
    let trouble = match whole {
        Err(trouble) if trouble.cause == Cause::Passing => trouble,
        whole => return whole,
    };
    let ask = |config: &_| aws_sdk_ec2::Client::new(config).describe_availability_zones().send();
    let Ok(zones) = session.call(caller, (EC2, "DescribeAvailabilityZones"), ask).await else {
        return Err(trouble);
    };
    let zones: Vec<&str> =
        zones.availability_zones().iter().filter_map(|zone| zone.zone_name()).take(50).collect();
    let lists = join_all(zones.iter().map(|zone| all(&page, Some(zone)))).await;
    if lists.iter().all(Result::is_err) {
        return Err(trouble);
    }
    let lists = lists.into_iter().zip(zones).map(|(list, zone)| list.map_err(|why| why.at(zone)));
    Ok(lists.filter_map(|list| listing.part(list).ok()).flatten().collect())
}

/// All items of a list in one zone, or in all.
pub(crate) async fn all<T, F>(
    page: &impl Fn(Page) -> F,
    zone: Option<&str>,
) -> Result<Vec<T>, Trouble>
where
    F: Future<Output = Result<(Vec<T>, Option<String>), Trouble>>,
{
    let filter =
        zone.map(|zone| vec![Filter::builder().name("availability-zone").values(zone).build()]);
    let (mut pages, mut items) = (Pages::default(), Vec::new());
    loop {
        let (found, token) = page((pages.token(), filter.clone())).await?;
        items.extend(found);
        if !pages.go_on(token.as_deref(), items.len())? {
            return Ok(items);
        }
    }
}

/// The tags of a resource, and its name: the tag `Name`, or its id.
pub(crate) fn named(tags: &[Tag], id: &str) -> (Vec<(String, String)>, String) {
    let name = tags
        .iter()
        .find(|tag| tag.key() == Some("Name"))
        .and_then(Tag::value)
        .filter(|name| !name.is_empty());
    (pairs(tags.iter().map(|tag| (tag.key(), tag.value()))), name.unwrap_or(id).to_owned())
}

/// Tags, of which each SDK has a type of its own.
pub(crate) fn pairs<'a>(
    tags: impl Iterator<Item = (Option<&'a str>, Option<&'a str>)>,
) -> Vec<(String, String)> {
    tags.filter_map(|(key, value)| Some((key?.to_owned(), value.unwrap_or_default().to_owned())))
        .collect()
}

/// What a resource cannot be told from others without.
pub(crate) fn required(id: Option<&str>) -> Result<&str, Trouble> {
    id.filter(|id| !id.is_empty()).ok_or_else(|| Trouble::garbled("a resource has no id"))
}
