//! Reads single resources and paginated lists (SEMANTICS 15).

use std::{collections::BTreeMap, ops::Bound, sync::Arc};

use model::{
    Millis, Resource, ResourceId, Revision, ShardId, WallTime, rollup::ClusterHealth,
    selector::Selector,
};

use super::{Consistency, ListQuery, Page, Read, ReadFreshness, Row};
use crate::{
    base::error::ReadError,
    group::Group,
    groups::Groups,
    state::{Filter, State},
};

#[cfg(test)]
mod tests;

/// Maximum number of rows that one page scans per shard.
const MAX_SCANNED_ROWS: usize = 10_000;

impl Groups {
    /// One resource by its id.
    pub(crate) async fn get(
        &self,
        id: &ResourceId,
        consistency: Consistency,
    ) -> Result<Read<Option<Row>>, ReadError> {
        let group = self.group(self.shard_of(id));
        prepare(group, consistency).await?;
        let read_freshness = self.served(consistency, &[group]);
        let stale_since = group.stall().map(|stall| stall.since);
        let state = group.replica.state.read();
        let row = state.resources.get(id).map(|resource| row(&state, group.shard, resource));
        drop(state);
        let row = row.map(|row| {
            let resource =
                self.disk_full_overlay(&row.resource).unwrap_or_else(|| Arc::clone(&row.resource));
            Row { resource, stale_since, ..row }
        });
        let revision = group.replica.revision();
        Ok(Read { value: row, revision, served: read_freshness, missing: Vec::new() })
    }

    /// Returns all resources of a shard from the local replica.
    pub(crate) fn resources(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.group(shard).replica.state.read().resources.values().cloned().collect()
    }

    /// Returns the resources of a shard whose ids equal `id` if letter case is ignored.
    pub(crate) fn local_ignoring_case(&self, shard: ShardId, id: &str) -> Vec<Arc<Resource>> {
        let state = self.group(shard).replica.state.read();
        let is_in_use = |prefix: &String| {
            let from = (Bound::Included(prefix.as_str()), Bound::Unbounded);
            let next = state.resources.range::<str, _>(from).next();
            next.is_some_and(|(id, _)| id.as_str().starts_with(prefix.as_str()))
        };
        // Following only the spellings that exist avoids a scan of the shard for each new resource.
        let mut prefixes = vec![String::new()];
        for character in id.chars() {
            let mut cases = vec![character.to_ascii_lowercase(), character.to_ascii_uppercase()];
            cases.dedup();
            let longer = prefixes
                .iter()
                .flat_map(|prefix| cases.iter().map(move |case| format!("{prefix}{case}")));
            prefixes = longer.filter(is_in_use).collect();
        }
        prefixes.iter().filter_map(|id| state.resources.get(id.as_str()).cloned()).collect()
    }

    /// Like `resources`, with the disk-full status overlaid as in lists.
    pub(crate) fn local_resources_with_overlay(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        let all = self.resources(shard);
        if !self.disk_usage().is_some_and(|space| space.full) {
            return all;
        }
        all.into_iter()
            .map(|resource| self.disk_full_overlay(&resource).unwrap_or(resource))
            .collect()
    }

    /// Returns a shard's direct dependents of a resource, from the local replica.
    pub(crate) fn local_dependents(&self, shard: ShardId, id: &ResourceId) -> Vec<Arc<Resource>> {
        let state = self.group(shard).replica.state.read();
        let children = state.index.children_of(id);
        children.iter().filter_map(|id| state.resources.get(id).cloned()).collect()
    }

    /// A page of the resources that match, ordered by id, gathered from all shards.
    pub(crate) async fn list(&self, query: &ListQuery) -> Result<Read<Page>, ReadError> {
        let (groups, missing) =
            available_groups(self.shard_groups(), query.consistency, query.partial).await?;
        // Taken before the rows, so that a watch may repeat rows but never misses one.
        let cursor = self.cursor();
        let mut gathered = Gathered::default();
        for group in &groups {
            let stale_since = group.stall().map(|stall| stall.since);
            let overlaid = self.disk_full_overlays(group);
            let state = group.replica.state.read();
            gathered.add((&state, group.shard, stale_since), query, MAX_SCANNED_ROWS, overlaid);
        }
        let revision = groups.iter().map(|g| g.replica.revision()).max().unwrap_or(Revision(0));
        let (rows, next) = gathered.finish(query.limit);
        let value = Page { rows, next, cursor };
        Ok(Read { value, revision, served: self.served(query.consistency, &groups), missing })
    }

    /// Returns the health of a cluster, rolled up from its parts. `None` if it has no parts.
    pub(crate) async fn cluster_health(
        &self,
        cluster_id: &str,
        within: &Selector,
        consistency: Consistency,
        partial: bool,
    ) -> Result<Read<Option<ClusterHealth>>, ReadError> {
        let (groups, missing) = available_groups(self.shard_groups(), consistency, partial).await?;
        let filter = Filter {
            cluster_id: [cluster_id.to_owned()].into(),
            labels: within.clone(),
            ..Filter::default()
        };
        let parts: Vec<Arc<Resource>> = groups
            .iter()
            .flat_map(|group| {
                let state = group.replica.state.read();
                matching(&state, &filter, [None, None], usize::MAX, usize::MAX).0
            })
            .collect();
        let value = ClusterHealth::of(cluster_id, parts.iter().map(AsRef::as_ref));
        let revision = groups.iter().map(|g| g.replica.revision()).max().unwrap_or(Revision(0));
        Ok(Read { value, revision, served: self.served(consistency, &groups), missing })
    }

    /// Returns the maximum staleness over all shards: the time without quorum contact, or without progress because the
    /// disk is full.
    pub(crate) fn age(&self) -> Millis {
        let all = self.shard_groups().iter().collect::<Vec<_>>();
        let ReadFreshness { age, stale_since, .. } = self.served(Consistency::Stale, &all);
        age.max(stale_since.map(|since| self.now().since(since)).unwrap_or_default())
    }

    /// Returns the freshness of the local replicas of all shards.
    pub(crate) fn freshness(&self) -> ReadFreshness {
        let groups: Vec<&Group> = self.shard_groups().iter().collect();
        self.served(Consistency::Stale, &groups)
    }

    /// Returns the freshness of a read from these groups: that of the most stale one.
    pub(super) fn served(&self, consistency: Consistency, groups: &[&Group]) -> ReadFreshness {
        let ages = groups.iter().map(|group| age_of(group, consistency, self.now()));
        let stalled =
            groups.iter().filter(|group| group.holds_resources()).filter_map(|group| group.stall());
        let stale_since = stalled.map(|stall| stall.since).min();
        ReadFreshness { consistency, age: ages.max().unwrap_or_default(), stale_since }
    }
}

/// Splits groups into those that are readable and the shards that are not.
pub(super) async fn available_groups(
    groups: &[Group],
    consistency: Consistency,
    partial: bool,
) -> Result<(Vec<&Group>, Vec<ShardId>), ReadError> {
    let checks = groups.iter().map(|group| async move {
        prepare(group, consistency).await.map(|_| group).map_err(|_| group.shard)
    });
    let (mut groups, mut missing) = (Vec::new(), Vec::new());
    for result in futures_util::future::join_all(checks).await {
        match result {
            Ok(group) => groups.push(group),
            Err(shard) => missing.push(shard),
        }
    }
    if missing.is_empty() || partial {
        Ok((groups, missing))
    } else {
        Err(ReadError::Unavailable(missing))
    }
}

/// Waits until a group can be read with the requested consistency.
pub(super) async fn prepare(group: &Group, consistency: Consistency) -> Result<(), ReadError> {
    match consistency {
        Consistency::Linearizable => group.barrier().await,
        // Fail instead of returning an empty result for a shard without a local replica.
        Consistency::Stale if !group.has_replica() => {
            Err(ReadError::Unavailable(vec![group.shard]))
        }
        Consistency::Stale => Ok(()),
    }
}

/// Returns a read's maximum age. A replica that has not caught up since the start counts from its last entry.
fn age_of(group: &Group, consistency: Consistency, now: WallTime) -> Millis {
    match (consistency, group.age()) {
        (Consistency::Linearizable, _) => Millis(0),
        (Consistency::Stale, Some(age)) => Millis::of(age),
        (Consistency::Stale, None) => now.since(group.replica.state.read().head.wall),
    }
}

pub(super) fn row(state: &State, shard: ShardId, resource: &Arc<Resource>) -> Row {
    Row::of(Arc::clone(resource), shard, state)
}

/// Rows from all shards, ordered by id, and how far the shards were scanned.
#[derive(Default)]
struct Gathered {
    rows: BTreeMap<ResourceId, Row>,
    /// The lowest id at which a shard's scan stopped early.
    examined_upto: Option<ResourceId>,
}

impl Gathered {
    /// Adds a shard's matches. Rows in `overlaid` replace the stored ones.
    fn add(
        &mut self,
        (state, shard, stale_since): (&State, ShardId, Option<WallTime>),
        query: &ListQuery,
        max: usize,
        overlaid: Vec<Arc<Resource>>,
    ) {
        // Once the page is full, only lower ids can enter it. Otherwise each shard would cost a whole page.
        let before = self.rows.keys().next_back().filter(|_| self.rows.len() > query.limit);
        let (found, stopped) =
            matching(state, &query.filter, [query.after.as_ref(), before], query.limit, max);
        let here = |id: &ResourceId| query.after.as_ref().is_none_or(|after| id > after);
        let overlaid: BTreeMap<_, _> = overlaid.into_iter().map(|r| (r.id().clone(), r)).collect();
        let stored = found.into_iter().filter(|resource| !overlaid.contains_key(resource.id()));
        let displayed =
            overlaid.values().filter(|r| here(r.id()) && query.filter.matches(r)).cloned();
        for resource in stored.chain(displayed) {
            let row = Row { stale_since, ..row(state, shard, &resource) };
            self.rows.insert(resource.id().clone(), row);
            // One extra row shows that there is another page; further rows are dropped to save memory.
            if self.rows.len() > query.limit.saturating_add(1) {
                self.rows.pop_last();
            }
        }
        if let Some(stopped) = stopped {
            let least = self.examined_upto.take();
            self.examined_upto = Some(least.map_or(stopped.clone(), |least| least.min(stopped)));
        }
    }

    fn finish(self, limit: usize) -> (Vec<Row>, Option<ResourceId>) {
        let Self { rows, examined_upto } = self;
        let complete = |id: &ResourceId| examined_upto.as_ref().is_none_or(|upto| id <= upto);
        let all = rows.len();
        let page: Vec<Row> =
            rows.into_values().filter(|row| complete(row.resource.id())).take(limit).collect();
        let next = if page.len() < all || page.len() == limit && examined_upto.is_some() {
            page.last().map(|row| row.resource.id().clone()).or(examined_upto)
        } else {
            examined_upto
        };
        (page, next)
    }
}

/// Returns up to `limit` matches among `max` rows between two ids, and the id at which the scan stopped early.
fn matching(
    state: &State,
    filter: &Filter,
    between: [Option<&ResourceId>; 2],
    limit: usize,
    max: usize,
) -> (Vec<Arc<Resource>>, Option<ResourceId>) {
    let bounds: (_, _) = between.map(|id| id.map_or(Bound::Unbounded, Bound::Excluded)).into();
    match state.index.candidates(filter) {
        Some(sets) => {
            let ranges = sets.into_iter().map(|set| set.range(bounds).peekable());
            let mut ranges: Vec<_> = ranges.collect();
            // Merge the sets in id order.
            let ids = std::iter::from_fn(|| {
                let heads = ranges.iter_mut().filter_map(|range| Some((*range.peek()?, range)));
                heads.min_by_key(|(id, _)| *id)?.1.next()
            });
            scan_rows(ids.filter_map(|id| state.resources.get(id)), filter, limit, max)
        }
        None => {
            let rows = state.resources.range::<ResourceId, _>(bounds);
            scan_rows(rows.map(|(_, resource)| resource), filter, limit, max)
        }
    }
}

fn scan_rows<'a>(
    candidates: impl Iterator<Item = &'a Arc<Resource>>,
    filter: &Filter,
    limit: usize,
    max: usize,
) -> (Vec<Arc<Resource>>, Option<ResourceId>) {
    let mut found = Vec::new();
    let mut candidates = candidates.enumerate().peekable();
    while let Some((number, resource)) = candidates.next() {
        if filter.matches(resource) {
            found.push(Arc::clone(resource));
        }
        let enough = found.len() >= limit || number + 1 >= max;
        if enough && candidates.peek().is_some() {
            return (found, Some(resource.id().clone()));
        }
        if enough {
            break;
        }
    }
    (found, None)
}
