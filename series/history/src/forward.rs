//! Outgoing remote write. The `meta` leader sends. The queue is the journal, which every node has, and each receiver's
//! position is stored in the Raft log.
//!
//! Invariant: each sample is sent at least once, in arrival order within its series. After a failover, one message may
//! be sent again.

mod deliver;

use std::{collections::VecDeque, sync::Arc, time::Duration};

use raft::{JournalEntry, JournalPage};
use tokio::time::{Instant, sleep};
use tracing::warn;
use wire::remote_write::Message;

use crate::{
    Shared, Unavailable, feed,
    peers::{Request, Stretch},
    settings::Receiver,
};
use deliver::Courier;

const LOOK: Duration = Duration::from_millis(500);
/// A message is sent once it reaches this many samples or bytes.
const FULL: (usize, usize) = (5_000, 4 << 20);
/// Time to wait for an unreachable node that may have entries missing from this one.
const AWAY: Duration = Duration::from_secs(600);

pub(crate) async fn run(shared: Arc<Shared>, number: usize) {
    let mut told = String::new();
    loop {
        if shared.shards.leads_meta()
            && let Err(Unavailable(why)) = lead(&shared, number).await
            && why != told
        {
            warn!(
                receiver = shared.settings.remote_write[number].name,
                why, "remote write has paused"
            );
            told = why;
        }
        sleep(LOOK).await;
    }
}

/// Entries read from one group's journal that have not been sent yet.
struct Lane {
    entries: VecDeque<(u64, JournalEntry)>,
    read: u64,
}

impl Lane {
    fn sent(&self) -> u64 {
        self.entries.front().map_or(self.read, |(index, _)| index - 1)
    }
}

/// Sends while this node is the leader.
async fn lead(shared: &Arc<Shared>, number: usize) -> Result<(), Unavailable> {
    let receiver = &shared.settings.remote_write[number];
    let failed = |error: &dyn std::error::Error| Unavailable(error.to_string());
    shared.shards.meta_barrier().await.map_err(|error| failed(&error))?;
    let sent = shared.shards.forwarded(&receiver.name).map_err(|error| failed(&error))?;
    let mut lanes: Vec<Lane> =
        sent.into_iter().map(|read| Lane { entries: VecDeque::new(), read }).collect();
    let mut courier = Courier::new(shared, receiver);
    while shared.shards.leads_meta() {
        refill(shared, &mut lanes).await?;
        if lanes.iter().all(|lane| lane.entries.is_empty()) {
            sleep(LOOK).await;
            continue;
        }
        let messages;
        (messages, lanes) =
            shared.blocking(move |shared| (pack(shared, number, &mut lanes), lanes)).await?;
        let is_level = lanes
            .iter()
            .zip(shared.shards.applied_indexes())
            .all(|(lane, applied)| lane.entries.is_empty() && lane.read + 8 > applied);
        for message in &messages {
            courier.deliver(message).await?;
        }
        let upto = lanes.iter().map(Lane::sent).collect();
        shared.shards.note_forwarded(&receiver.name, upto).await.map_err(|error| failed(&error))?;
        courier.is_repeating = false;
        if is_level {
            sleep(LOOK / 5).await;
        }
    }
    Ok(())
}

async fn refill(shared: &Arc<Shared>, lanes: &mut [Lane]) -> Result<(), Unavailable> {
    for ((group, lane), applied) in
        lanes.iter_mut().enumerate().zip(shared.shards.applied_indexes())
    {
        if lane.entries.is_empty() && lane.read < applied {
            let page = match shared.journal(group, lane.read).await? {
                Stretch::Page(page) => page,
                Stretch::Hole(upto) => borrow(shared, group, (lane.read, upto)).await,
            };
            *lane = Lane { entries: page.entries.into(), read: page.upto };
        }
    }
    Ok(())
}

/// Fetches a page from a peer to fill a gap in the local journal. If no peer has it, the gap is skipped.
async fn borrow(shared: &Shared, group: usize, (after, mut upto): (u64, u64)) -> JournalPage {
    let (began, mut is_anybody_away) = (Instant::now(), true);
    while std::mem::take(&mut is_anybody_away) && began.elapsed() < AWAY {
        for node in shared.others() {
            match shared.ask_peer(node, &Request::Journal { group, after }).await {
                Ok(Stretch::Page(page)) if page.upto > after => return page,
                Ok(Stretch::Hole(end)) => upto = upto.min(end),
                Ok(Stretch::Page(_)) | Err(_) => is_anybody_away = true,
            }
        }
        sleep(LOOK).await;
    }
    warn!(
        group,
        after,
        upto,
        "no node still has these journal entries: remote write continues without their samples"
    );
    JournalPage { upto, ..JournalPage::default() }
}

/// Merges the entries of all groups in time order, because receivers reject samples much older than their newest.
fn pack(shared: &Shared, number: usize, lanes: &mut [Lane]) -> Vec<Message> {
    let (receiver, applied) =
        (&shared.settings.remote_write[number], shared.shards.applied_indexes());
    let mut messages = vec![Message::default()];
    while let Some((group, lane)) = lanes
        .iter_mut()
        .enumerate()
        .filter(|(_, lane)| !lane.entries.is_empty())
        .min_by_key(|(_, lane)| lane.entries[0].1.at)
    {
        let Some((_, entry)) = lane.entries.pop_front() else { break };
        feed::unpack(shared, &entry, |batch| add(receiver, batch, &mut messages));
        // This group's next page may be older than the other groups' entries.
        let must_refill = lane.entries.is_empty()
            && lane.read < applied[group]
            && entry.at.0 < shared.now() - 60_000;
        if must_refill || messages.len() > 1 || messages[0].entries() >= FULL.0 {
            break;
        }
    }
    messages.retain(|message| message.entries() > 0);
    messages
}

fn add(receiver: &Receiver, batch: &series::Batch, messages: &mut Vec<Message>) {
    for entry in batch.entries() {
        if messages.last().is_none_or(|message| message.size() >= FULL.1) {
            messages.push(Message::default());
        }
        let last = messages.len() - 1;
        if receiver.relabel.is_empty() {
            messages[last].push(entry.labels, entry.time, &entry.datum);
        } else if let Some(labels) = receiver.relabel.labels(entry.labels) {
            messages[last].push(labels.lend(), entry.time, &entry.datum);
        }
    }
}
