//! Scrapes every target that this node can reach into its local samples, while it cannot commit.

use std::{collections::HashMap, sync::Arc, time::Duration};

use endpoint::scrape::{Fetched, Page, PageRequest};
use futures_util::future::BoxFuture;
use model::{attempt::Side, outcome::sanitize};
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until};

use super::{
    Place, Plan, ScrapeRequest, Target,
    cache::Cache,
    fetch::{Arrival, Attempt, read},
};
use crate::{
    History, Shared,
    failover::{Failure, Route},
    local::{Contact, Instance, LocalSamples},
};

/// Discoveries continue without a commit.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
/// Spreads the first scrapes. Later ones keep their offset.
const START_SPACING: Duration = Duration::from_millis(2);
/// An agent leaves a node without a quorum again and again, to look for one that has it.
const AGENT_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Has an agent fetch a page. Returns `None` unless the agent is connected to this node and responds.
pub(super) type FetchThroughAgent = Box<
    dyn Fn(String, Value, PageRequest) -> BoxFuture<'static, Option<Result<Page, String>>>
        + Send
        + Sync,
>;

impl History {
    /// Sets the way to the targets of agents while this node cannot commit, when their uploads wait.
    pub fn fetch_through_agents_with(&self, fetch: FetchThroughAgent) {
        self.0.targets.agents.fetch.get_or_init(|| fetch);
    }
}

pub(crate) async fn run(shared: Arc<Shared>) {
    shared.while_local(|samples| scrape_all(&shared, samples)).await;
}

async fn scrape_all(shared: &Arc<Shared>, samples: Arc<LocalSamples>) {
    let mut running: HashMap<(String, Target), (Plan, _)> = HashMap::new();
    loop {
        let mut previous = std::mem::take(&mut running);
        for (position, (key, known)) in (0..).zip(shared.targets.all.lock().iter()) {
            let start = || {
                let request = ScrapeRequest { target: key.1.clone(), plan: known.plan.clone() };
                let scraping = scrape(Arc::clone(shared), Arc::clone(&samples), request, position);
                (known.plan.clone(), shared.threads.spawn_owned(Box::pin(scraping)))
            };
            let unchanged = previous.remove(key).filter(|(plan, _)| *plan == known.plan);
            running.insert(key.clone(), unchanged.unwrap_or_else(start));
        }
        for ((_, target), _) in previous {
            samples.set_contact(Instance::of(&target.labels), Contact::Missed);
        }
        sleep(REFRESH_INTERVAL).await;
    }
}

async fn scrape(
    shared: Arc<Shared>,
    samples: Arc<LocalSamples>,
    request: ScrapeRequest,
    position: u32,
) {
    let (mut cache, route) = (Cache::default(), Route::default());
    sleep(START_SPACING * position).await;
    loop {
        let next = Instant::now() + request.plan.interval.as_duration();
        let contact = match fetch(&shared, &request, &route).await {
            Some(attempt) => record(&shared, &samples, request.clone(), attempt, &mut cache).await,
            None => Contact::Missed,
        };
        samples.set_contact(Instance::of(&request.target.labels), contact);
        sleep_until(next).await;
    }
}

/// Returns `None` if this node cannot scrape the target now.
async fn fetch(shared: &Arc<Shared>, request: &ScrapeRequest, route: &Route) -> Option<Attempt> {
    let until = Instant::now() + request.plan.interval.as_duration();
    loop {
        let (time, began) = (shared.now(), Instant::now());
        let fetched = match &request.plan.place {
            Place::Agent(agent) => fetch_through(agent, shared, request).await,
            Place::Node(name) if !shared.is_named(name) => return None,
            Place::Nowhere => return None,
            Place::Leader | Place::Node(_) => {
                Some(route.send(shared, request).await.map_err(|error| error.failure))
            }
        };
        if let Some(fetched) = fetched {
            let is_missed = fetched.as_ref().is_err_and(Failure::is_own);
            let seconds = began.elapsed().as_secs_f64();
            return (!is_missed).then_some(Attempt {
                time,
                seconds,
                fetched,
                arrival: Arrival::Direct,
            });
        }
        if Instant::now() + AGENT_RETRY_INTERVAL >= until {
            return None;
        }
        sleep(AGENT_RETRY_INTERVAL).await;
    }
}

async fn fetch_through(
    agent: &str,
    shared: &Shared,
    request: &ScrapeRequest,
) -> Option<Result<Fetched, Failure>> {
    let (fetch, began) = (shared.targets.agents.fetch.get()?, Instant::now());
    let page =
        fetch(agent.to_owned(), request.plan.job.written_access.clone(), request.page()).await?;
    let fetched = page.map(|page| Fetched { page, duration: began.elapsed(), permit: None });
    Some(fetched.map_err(|reason| Failure::Final(sanitize(&reason))))
}

async fn record(
    shared: &Arc<Shared>,
    samples: &LocalSamples,
    request: ScrapeRequest,
    attempt: Attempt,
    cache: &mut Cache,
) -> Contact {
    let failed = attempt.fetched.as_ref().err().and_then(Failure::attempt);
    let is_unreachable = failed.is_some_and(|attempt| attempt.side() == Side::Either);
    let Ok((scraped, _permit)) = read(shared, request, attempt, cache).await else {
        return Contact::Missed;
    };
    let is_complete = samples.append(&scraped.batch);
    cache.advance();
    match (is_complete, is_unreachable) {
        (false, _) => Contact::Missed,
        (true, true) => Contact::Unreachable,
        (true, false) => Contact::Responded,
    }
}
