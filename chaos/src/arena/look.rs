//! Collects the final state after a round, once all faults are healed.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::{Duration, Instant, SystemTime},
};

use anyhow::{Context, Result, bail, ensure};
use harness::{
    Client,
    cluster::name,
    consumer::Consumed,
    eventually,
    oracle::{EventFile, Ledger, Told},
};
use model::WallTime;
use serde_json::Value;

use super::{Arena, picture::Picture};
use crate::{
    history::{FaultNote, Row, State},
    invariants::differences,
    workload::{Clients, Notes},
};

/// Time limit, from the fault matrix, for rows to converge on the targets' state after healing.
const SETTLED: Duration = Duration::from_secs(30);
/// Time limit for the sink to write the last events.
const TOLD: Duration = Duration::from_secs(10);
/// Tolerance in ms between the node's times and the harness's. Between two commands, shard time has its own offset from
/// the wall clock.
const APART: u64 = 100;
/// Time limit for the last events to reach a topic, whose broker may have only just restarted.
const DELIVERED: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(50);

/// The contents of the event files.
#[derive(Default)]
struct Files {
    events: Vec<Told>,
    /// Shard and offset of each event, by file, if there are several files.
    places: BTreeMap<String, Vec<(u64, u64)>>,
}

impl Arena {
    /// Stops flips and writes, waits until the reported state converges or the wait times out, and records the state.
    ///
    /// # Errors
    ///
    /// Fails if a node exits, or does not respond after healing.
    pub(crate) async fn look(&mut self) -> Result<()> {
        self.calm().await?;
        self.until_it_agrees().await?;
        let settled = self.now().saturating_sub(APART);
        let (ledgers, ledger_errors) = self.ledgers().await?;
        let wall = wall_clock()? - i64::try_from(self.now())?;
        let Picture { asked, answered, rows, replicas } = self.until_it_agrees().await?;
        let (mut files, mut torn) = self.files(TOLD, |files| has_all(files, &rows)).await;
        let consumed = self.consumed(&files.events).await?;
        if let Some(Consumed { events: topic, .. }) = &consumed {
            // A deletion has no row, and its event may reach the topic before it reaches a file.
            (files, torn) = self.files(DELIVERED, |files| has_told(files, topic)).await;
        }
        let Files { events, places: files } = files;
        let repeats = consumed.as_ref().map_or(0, |consumed| consumed.repeats);
        let topic = consumed.map(|consumed| consumed.events);
        self.history.state = State {
            asked,
            answered,
            rows,
            replicas,
            events,
            files,
            torn,
            topic,
            repeats,
            ledgers,
            ledger_errors,
            settled,
            wall,
        };
        self.history.targets = self.crowd.logs(self.began);
        self.history.lags = self.lags.noted();
        self.note_clients();
        Ok(())
    }

    /// Returns the consumed events, once there are as many as in `decided` or the wait times out. The checker reports
    /// any that are missing.
    async fn consumed(&mut self, decided: &[Told]) -> Result<Option<Consumed>> {
        let Some(consumer) = &self.consumer else { return Ok(None) };
        let started = Instant::now();
        loop {
            let consumed = consumer.consumed()?;
            if consumed.events.len() >= decided.len() || started.elapsed() >= DELIVERED {
                let (repeats, at) = (consumed.repeats, self.now());
                self.history.faults.push(FaultNote {
                    at,
                    round: self.round,
                    what: format!("the topic holds {repeats} duplicate messages"),
                });
                return Ok(Some(consumed));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Stops flips and writes.
    async fn calm(&mut self) -> Result<()> {
        self.crowd.calm().await;
        match &self.clients {
            Some(clients) => clients.hush(SETTLED).await,
            None => Ok(()),
        }
    }

    /// Stops flips and writes, and waits for node `n` to converge with the others. Returns the node's error if it
    /// rejects its data, and any remaining differences.
    ///
    /// # Errors
    ///
    /// Fails if the other nodes do not respond.
    pub(crate) async fn compare(&mut self, n: usize) -> Result<(Option<String>, Vec<String>)> {
        self.calm().await?;
        let started = Instant::now();
        loop {
            if self.until_it_ends_at(n, PAUSE).await.is_ok() {
                return Ok((Some(self.last_words_of(n)), Vec::new()));
            }
            let late = started.elapsed() >= SETTLED;
            match self.differences_of(n).await {
                Err(why) if late => return Err(why),
                Ok(Err(refusal)) if late => return Ok((Some(refusal), Vec::new())),
                Ok(Ok(differences)) if late || differences.is_empty() => {
                    return Ok((None, differences));
                }
                Ok(_) | Err(_) => {}
            }
        }
    }

    /// Waits until the reported health matches the targets or the wait times out. No target may flip meanwhile.
    ///
    /// # Errors
    ///
    /// Fails if a node exits.
    pub(crate) async fn settle(&mut self) -> Result<()> {
        self.until_it_agrees().await.map(drop)
    }

    /// Returns the operations that the clients have recorded so far.
    pub(crate) fn noted(&self) -> Notes {
        self.clients.as_ref().map(Clients::noted).unwrap_or_default()
    }

    fn note_clients(&mut self) {
        let Notes { writes, reads, operations, refused } = self.noted();
        self.history.writes = writes;
        self.history.reads = reads;
        self.history.operations = operations;
        self.history.refused = refused;
    }

    /// Waits for convergence and returns the last snapshot, even after a timeout. The checkers report whether it
    /// converged.
    async fn until_it_agrees(&mut self) -> Result<Picture> {
        let truth: BTreeMap<String, bool> = self.crowd.truth().collect();
        let started = Instant::now();
        loop {
            self.sample()?;
            let late = started.elapsed() >= SETTLED;
            match self.picture().await {
                Ok(picture) if late || picture.agrees(&truth) && self.has_found(&picture.rows) => {
                    return Ok(picture);
                }
                Err(why) if late => return Err(why),
                Ok(_) | Err(_) => tokio::time::sleep(PAUSE).await,
            }
        }
    }

    /// Returns true if the discovered resources match the objects in the source's API, or there is no source.
    fn has_found(&self, rows: &[Row]) -> bool {
        self.history.objects.as_ref().is_none_or(|objects| differences(objects, rows).is_empty())
    }

    /// Returns each target's ledger, once all slots up to now have ended.
    async fn ledgers(&self) -> Result<(BTreeMap<String, Ledger>, Vec<String>)> {
        let now = WallTime(wall_clock()?);
        let moves = self.history.bounds.clock_moves;
        if moves {
            tokio::time::sleep(Duration::from_millis(2 * self.history.bounds.interval)).await;
        }
        let clients = self.clients_of_all();
        let mut ledgers = BTreeMap::new();
        let mut errors = Vec::new();
        for id in self.crowd.ids() {
            let answer = eventually("all slots up to now have ended", SETTLED, async || {
                let answer = coverage(&clients, &id).await?;
                let to = answer["to"].as_str().and_then(WallTime::parse_rfc3339);
                ensure!(moves || to.is_some_and(|to| to >= now), "{id}: the ledger ends at {to:?}");
                Ok(answer)
            })
            .await;
            match answer.and_then(|answer| Ledger::parse(&answer)) {
                Ok(ledger) => drop(ledgers.insert(id, ledger)),
                Err(why) => errors.push(format!("{id}: {why:#}")),
            }
        }
        Ok((ledgers, errors))
    }

    /// Reads the event files once `is_complete` accepts them or the wait times out.
    async fn files(
        &self,
        patience: Duration,
        is_complete: impl Fn(&Files) -> Result<()>,
    ) -> (Files, Option<String>) {
        let paths = self.event_files();
        let complete = eventually("the files have every event", patience, async || {
            let files = read(&paths)?;
            is_complete(&files).map(|()| files)
        })
        .await;
        match complete.or_else(|_| read(&paths)) {
            Ok(files) => (files, None),
            Err(torn) => (Files::default(), Some(format!("{torn:#}"))),
        }
    }

    fn event_files(&self) -> Vec<(String, PathBuf)> {
        let files = self.nodes().iter().enumerate().map(|(n, node)| (name(n), node.events_file()));
        files.chain(self.kept.iter().cloned()).collect()
    }
}

/// Checks that the files have each resource's events up to the sequence in its row.
fn has_all(files: &Files, rows: &[Row]) -> Result<()> {
    let told = EventFile { events: files.events.clone() }.last_sequences();
    for row in rows {
        let last = told.get(&(row.id.clone(), row.incarnation.clone())).copied();
        ensure!(last >= Some(row.sequence), "{} ends at {last:?}", row.id);
    }
    Ok(())
}

/// Checks that the files have every event that is in the topic.
fn has_told(files: &Files, topic: &[Told]) -> Result<()> {
    let place = |event: &Told| (event.shard, event.offset);
    let told: BTreeSet<_> = files.events.iter().map(place).collect();
    let absent = topic.iter().find(|event| !told.contains(&place(event)));
    absent.map_or(Ok(()), |event| bail!("event missing from all files: {event}"))
}

/// Returns the wall-clock time in Unix milliseconds.
fn wall_clock() -> Result<i64> {
    Ok(i64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())?)
}

/// Reads and merges the event files. A single file is not merged, so that ordering errors in it stay visible.
fn read(paths: &[(String, PathBuf)]) -> Result<Files> {
    let read = |(name, path): &(String, PathBuf)| {
        EventFile::read(path).with_context(|| format!("the file of {name}"))
    };
    let mut files = paths.iter().map(read).collect::<Result<Vec<_>>>()?;
    if files.len() == 1 {
        return Ok(Files { events: files.remove(0).events, places: BTreeMap::new() });
    }
    let places = |file: &EventFile| file.events.iter().map(|e| (e.shard, e.offset)).collect();
    let named = paths.iter().zip(&files).map(|((name, _), file)| (name.clone(), places(file)));
    Ok(Files { places: named.collect(), events: EventFile::merge(&files)?.0.events })
}

/// Returns a resource's coverage from the first node that responds.
async fn coverage(clients: &[Client], id: &str) -> Result<Value> {
    let path = format!("/api/v1/coverage?since=720h&resource_id={id}");
    let mut last = None;
    for client in clients {
        match client.get(&path).await.and_then(harness::Answer::success) {
            Ok(answer) => return Ok(answer.json()),
            Err(why) => last = Some(why),
        }
    }
    Err(last.context("no node is running")?)
}
