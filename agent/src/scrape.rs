//! Fetches the pages of the assigned exporters into the outbox, with or without a connection.
//!
//! Invariant: a scrape uses only the addresses, files and secrets that the agent's file allows, also after a redirect.

use std::{
    cell::RefCell, collections::HashMap, io::Read, path::PathBuf, sync::Arc, time::Duration,
};

use client::secrets::{Secret, SecretValue};
use endpoint::{
    Failure, Files, HttpAccess,
    scrape::{
        AgentJob, AgentScrape, AgentTarget, Fetched, NO_PROXY_ON_AGENTS, Page, PageRequest,
        until_next_slot,
    },
};
use flate2::{Compression, bufread::GzEncoder};
use link::protocol::{MAX_MESSAGE_BYTES, Record};
use model::{decode::Problems, kind::Table};
use parking_lot::Mutex;
use serde_json::Value;
use tasks::stalls::Stalls;
use tokio::{
    sync::Semaphore,
    task::{JoinHandle, spawn_blocking},
    time::{Instant, sleep, timeout},
};
use tracing::info;

use crate::{
    allow::Access,
    assignments::Assignments,
    check::{Context, about_agent},
    series::OutboxStore,
};

/// The limit for a compressed page. In base64, it must stay below half of a message.
const MAX_PAGE_BYTES: usize = MAX_MESSAGE_BYTES / 4;
/// Half of a node's limit, because agents run on smaller machines.
const MAX_BODY_READS: usize = 8;

/// The running scrapes.
pub(crate) struct Scraper {
    assignments: Arc<Assignments>,
    store: OutboxStore,
    body_reads: Arc<Semaphore>,
    running: Mutex<HashMap<u64, Running>>,
}

struct Running {
    target: AgentTarget,
    client: Arc<JobClient>,
    task: JoinHandle<()>,
}

/// The connections and permissions that the targets of a job share.
struct JobClient {
    http: Value,
    /// Each scrape reports an error.
    access: Result<HttpAccess, String>,
    files: Access,
    stalls: Stalls,
    body_reads: Arc<Semaphore>,
}

impl Scraper {
    pub(crate) fn new(assignments: Arc<Assignments>, store: OutboxStore) -> Self {
        let body_reads = Arc::new(Semaphore::new(MAX_BODY_READS));
        Self { assignments, store, body_reads, running: Mutex::default() }
    }

    /// Scrapes exactly these targets. An unchanged one is not interrupted.
    pub(crate) fn replace(&self, jobs: &[AgentJob]) {
        let mut running = self.running.lock();
        let mut previous = std::mem::take(&mut *running);
        let count = previous.len();
        for job in jobs {
            let known = previous.values().find(|old| old.client.http == job.http);
            let client =
                known.map_or_else(|| self.client(&job.http), |old| Arc::clone(&old.client));
            for target in &job.targets {
                let old = previous.remove(&target.id);
                let same = old.filter(|old| old.target == *target && old.client.http == job.http);
                running.insert(target.id, same.unwrap_or_else(|| self.start(&client, target)));
            }
        }
        if running.len() != count {
            info!("scrape targets assigned: {}", running.len());
        }
    }

    /// Starts all scrapes again, with the settings that are now in effect.
    pub(crate) fn restart(&self, jobs: &[AgentJob]) {
        self.running.lock().clear();
        self.replace(jobs);
    }

    pub(crate) async fn fetch_once(
        &self,
        http: &Value,
        request: &PageRequest,
    ) -> Result<Page, String> {
        let fetched = self.client(http).fetch(request).await;
        fetched.map(|fetched| fetched.page).map_err(|failure| about_agent(&failure.to_string()))
    }

    fn client(&self, http: &Value) -> Arc<JobClient> {
        let context = self.assignments.context();
        let paths = RefCell::default();
        Arc::new(JobClient {
            http: http.clone(),
            access: decode(http, &context, &paths),
            files: context.allow.files(paths.into_inner()),
            stalls: context.stalls.clone(),
            body_reads: Arc::clone(&self.body_reads),
        })
    }

    fn start(&self, client: &Arc<JobClient>, target: &AgentTarget) -> Running {
        let state = (Arc::clone(client), target.clone(), self.store.clone());
        let task = tasks::supervised("agent-scrape", state, |(client, target, store)| {
            scrape_loop(client, target, store)
        });
        Running { target: target.clone(), client: Arc::clone(client), task: tokio::spawn(task) }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Decodes a job's keys with the agent's secrets and address policy. Adds the files that it names to `paths`.
fn decode(
    http: &Value,
    context: &Context,
    paths: &RefCell<Vec<PathBuf>>,
) -> Result<HttpAccess, String> {
    let path = |_: &Table<'_>, _: &str, written: &str| {
        paths.borrow_mut().push(written.into());
        PathBuf::from(written)
    };
    let used = RefCell::new(Vec::new());
    let secret = |table: &Table<'_>, key: &str, name: &str| {
        let found = context.secrets.iter().find(|(known, _)| known == name);
        let Some((name, Secret { value: SecretValue::File(file), origins })) = found else {
            table.reject(format!(
                "the agent has no secret `{name}`; add it to `secrets` in its file"
            ));
            return None;
        };
        used.borrow_mut().push((table.at(key), name, origins));
        Some(file.clone())
    };
    let problems = Problems::default();
    let access = Table::new(endpoint::keys::ALL, http, "", &problems)
        .map(|table| endpoint::decode(&table, &Files { path: &path, secret: &secret }));
    if let Some(problem) = problems.into_vec().into_iter().next() {
        return Err(problem.detail);
    }
    let mut access = access.filter(|access| !access.has_proxy()).ok_or(NO_PROXY_ON_AGENTS)?;
    access.restrict(&context.actions.context.client);
    for (pointer, name, origins) in used.into_inner() {
        access.bind(&pointer, name, origins);
    }
    Ok(access)
}

async fn scrape_loop(client: Arc<JobClient>, target: AgentTarget, store: OutboxStore) {
    loop {
        let now = store.clock.now();
        let wait = until_next_slot(now.unwrap_or_default(), target.interval, target.id);
        // The extra time prevents scraping the same slot twice.
        sleep(wait.as_duration() + Duration::from_millis(2)).await;
        // The time may be unknown, or have jumped while the machine was suspended.
        let Some(at) = now.map(|now| now.plus(wait)) else { continue };
        if store.clock.now().is_none_or(|now| now.0.abs_diff(at.0) > target.interval.0) {
            continue;
        }
        let began = Instant::now();
        let fetched = Box::pin(client.fetch(&target.request)).await;
        let duration =
            fetched.as_ref().map_or_else(|_| began.elapsed(), |fetched| fetched.duration);
        let attempt = fetched.as_ref().err().and_then(Failure::attempt);
        let page = fetched.map(|fetched| fetched.page);
        let page = page.map_err(|failure| about_agent(&failure.to_string()));
        let scrape = AgentScrape { target: target.id, at, duration, page, attempt };
        store.outbox.push(Record::Scrape(scrape));
    }
}

impl JobClient {
    async fn fetch(&self, request: &PageRequest) -> Result<Fetched, Failure> {
        let access = self.access.as_ref().map_err(|reason| Failure::Final(reason.clone()))?;
        let verified = timeout(request.timeout.as_duration(), self.files.verify()).await;
        let hung = |_| Err("a path that the job names does not respond".to_owned());
        verified.unwrap_or_else(hung).map_err(Failure::Final)?;
        let stalled = self.stalls.start_timer();
        let fetched = request.send(access, &self.body_reads, || stalled.elapsed()).await?;
        let compressed = spawn_blocking(move || compress(fetched)).await;
        compressed.unwrap_or_else(|panic| Err(panic.to_string())).map_err(Failure::Final)
    }
}

fn compress(mut fetched: Fetched) -> Result<Fetched, String> {
    let page = &mut fetched.page;
    if !page.is_gzip {
        let plain = std::mem::take(&mut page.bytes);
        let mut encoder = GzEncoder::new(&plain[..], Compression::default());
        encoder.read_to_end(&mut page.bytes).map_err(|error| error.to_string())?;
        page.is_gzip = true;
    }
    if page.bytes.len() > MAX_PAGE_BYTES {
        let limit = model::size::format(MAX_PAGE_BYTES as u64);
        return Err(format!(
            "the compressed response exceeds an agent's limit of {limit}; turn off some of the exporter's metrics"
        ));
    }
    Ok(fetched)
}
