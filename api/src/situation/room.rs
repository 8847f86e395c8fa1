//! Computes the situation on demand and caches it per scope.

use std::{collections::HashMap, sync::Arc, time::Duration};

use alerts::Desk;
use axum::body::Bytes;
use model::{Millis, NodeId, Resource, event::Event};
use raft::{NodeStanding, Shards};
use tokio::{
    sync::{Mutex, Semaphore},
    time::Instant,
};

use super::{
    causes::{self, Paging},
    map,
    slow::{Rhythm, Slow},
    view::{Facts, Node, SituationView, Transition},
};
use crate::{
    access::Reach,
    error::{ApiError, Kind},
    recent,
    state::ApiState,
};

/// Interval of the stream, and minimum lifetime of a snapshot.
pub(super) const BEAT: Duration = Duration::from_secs(1);
/// Maximum lifetime of a snapshot that was slow to compute.
const LONGEST: Duration = Duration::from_secs(4);
const COVERAGE: Millis = Millis::from_secs(300);
const CHANGES: usize = 8;

const fn rhythm(every: u64, grace: u64, first: u64) -> Rhythm {
    let (every, grace) = (Duration::from_millis(every), Duration::from_millis(grace));
    Rhythm { every, grace, first: Duration::from_millis(first) }
}

/// Alerts get the longest wait, because problems would be missing without them.
const OF_ALERTS: Rhythm = rhythm(500, 5_000, 1_500);
const OF_NODES: Rhythm = rhythm(3_000, 30_000, 200);
const OF_COVERAGE: Rhythm = rhythm(20_000, 60_000, 200);
const OF_CHANGES: Rhythm = rhythm(500, 30_000, 200);

/// The situation cache, with one entry per selector in use.
pub(crate) struct Rooms {
    rooms: parking_lot::Mutex<HashMap<String, Arc<Room>>>,
    /// Limits computation to one CPU, however many selectors there are.
    easel: Arc<Semaphore>,
    desk: Slow<Arc<Desk>>,
    answering: Slow<Vec<NodeId>>,
}

#[derive(Default)]
struct Room {
    picture: Mutex<Option<Arc<Picture>>>,
    coverage: Slow<f64>,
    changes: Slow<Vec<Transition>>,
}

/// A snapshot of the situation.
#[derive(Debug)]
pub(crate) struct Picture {
    facts: Facts,
    /// The facts as JSON.
    pub(crate) text: Bytes,
    taken: Instant,
    /// Staleness of the node's data when the snapshot was taken.
    age: Millis,
    pub(super) good_until: Instant,
}

impl Picture {
    pub(super) fn age(&self) -> Millis {
        Millis(self.age.0.saturating_add(Millis::of(self.taken.elapsed()).0))
    }

    pub(crate) fn shown(&self, api: &ApiState) -> SituationView {
        let at = api.shards().now().to_string();
        SituationView { at, age_ms: self.age().0, facts: self.facts.clone() }
    }
}

impl Default for Rooms {
    fn default() -> Self {
        let (rooms, desk, answering) = Default::default();
        Self { rooms, easel: Arc::new(Semaphore::new(1)), desk, answering }
    }
}

impl Rooms {
    fn of(&self, reach: &Reach) -> Arc<Room> {
        let (mut rooms, key) = (self.rooms.lock(), reach.selector().to_string());
        if let Some(room) = rooms.get(&key) {
            return Arc::clone(room);
        }
        rooms.retain(|_, room| !room.is_left());
        Arc::clone(rooms.entry(key).or_default())
    }
}

impl Room {
    fn is_left(&self) -> bool {
        let is_old = |picture: &Arc<Picture>| picture.taken.elapsed() > Duration::from_secs(60);
        self.picture.try_lock().is_ok_and(|picture| picture.as_ref().is_some_and(is_old))
    }
}

/// Returns the snapshot for the caller's scope, recomputing it if it has expired.
pub(super) async fn picture(api: &ApiState) -> Result<Arc<Picture>, ApiError> {
    let room = api.rooms().of(api.caller().reach());
    let good =
        |last: &Option<Arc<Picture>>| last.clone().filter(|last| Instant::now() < last.good_until);
    if let Some(picture) = room.picture.try_lock().ok().and_then(|last| good(&last)) {
        return Ok(picture);
    }
    let api = api.clone();
    // Run in a separate task, so that a caller that disconnects or waits for a slow client does not block the others.
    let drawing = tokio::spawn(async move {
        let mut last = room.picture.lock().await;
        if let Some(picture) = good(&last) {
            return Some(picture);
        }
        Some(Arc::clone(last.insert(Arc::new(draw(&api, &room).await?))))
    });
    let failed = || ApiError::new(Kind::Internal, "cannot compute the situation");
    drawing.await.ok().flatten().ok_or_else(failed)
}

async fn draw(api: &ApiState, room: &Room) -> Option<Picture> {
    let rooms = api.rooms();
    let began = Instant::now();
    let (desk, answering, coverage, changes) = tokio::join!(
        rooms.desk.get(OF_ALERTS, desk(api.clone())),
        rooms.answering.get(OF_NODES, answering(api.shards().clone())),
        room.coverage.get(OF_COVERAGE, coverage(api.clone())),
        room.changes.get(OF_CHANGES, changes(api.clone())),
    );
    let (turn, api) = (Arc::clone(&rooms.easel).acquire_owned().await.ok()?, api.clone());
    let drawing = tokio::task::spawn_blocking(move || {
        let (shards, reach, _turn) = (api.shards(), api.caller().reach(), turn);
        let (taken, age) = (Instant::now(), shards.age());
        let all = shards.shard_ids().flat_map(|shard| shards.shown_here(shard));
        let rows: Vec<Arc<Resource>> = all.filter(|row| reach.includes(&row.spec.labels)).collect();
        let (counts, cells) = map::of(&rows);
        let found = causes::of(&rows, &Paging::of(desk.as_deref(), reach.is_all()));
        let facts = Facts {
            cluster: shards.cluster().name.clone(),
            counts,
            problems: found.problems,
            unowned: found.unowned,
            worst: found.worst.into(),
            alerts_known: desk.is_some() || api.hooks().pager.is_none(),
            causes: found.first,
            cells,
            changes: changes.unwrap_or_default(),
            coverage,
            nodes: if reach.is_all() { nodes(shards, answering.as_deref()) } else { Vec::new() },
        };
        let text = serde_json::to_vec(&facts).expect("the facts are plain data").into();
        let good_until = began + (taken.elapsed() * 10).clamp(BEAT, LONGEST);
        Picture { facts, text, taken, age, good_until: good_until.max(Instant::now() + BEAT / 2) }
    });
    drawing.await.ok()
}

async fn desk(api: ApiState) -> Option<Arc<Desk>> {
    Some(api.hooks().pager.as_ref()?.desk().await.ok()?.0)
}

async fn answering(shards: Shards) -> Option<Vec<NodeId>> {
    Some(shards.survey().await.reports.into_keys().collect())
}

async fn coverage(api: ApiState) -> Option<f64> {
    let read = api.shards().coverage_within(COVERAGE, api.caller().reach().selector()).await;
    // If coverage accounting lags by more than the period, nothing is known about the period.
    let report = read.ok()?.value.filter(|report| report.from < report.to)?;
    let ratio = report.coverage.uptime_ratio();
    // Round, so that insignificant changes do not cause the whole situation to be sent again.
    Some((ratio * 1e4).floor() / 1e4)
}

async fn changes(api: ApiState) -> Option<Vec<Transition>> {
    let shown = |event: Event| Transition {
        at: event.time.to_string(),
        resource_id: event.resource_id.to_string(),
        health_status: event.status.into(),
        reason: event.reason,
    };
    Some(recent::transitions(&api, CHANGES).await.ok()?.into_iter().map(shown).collect())
}

fn nodes(shards: &Shards, answering: Option<&[NodeId]>) -> Vec<Node> {
    let all = shards.nodes().into_iter().filter(|(_, node)| node.standing != NodeStanding::Removed);
    all.map(|(id, node)| Node {
        name: node.facts.name,
        api: node.facts.api,
        answers: answering.map(|all| all.contains(&id)),
    })
    .collect()
}
