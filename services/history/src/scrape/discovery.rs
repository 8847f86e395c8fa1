//! Service discovery: static lists, files, DNS, HTTP, Kubernetes, Consul, EC2 and our own resources.
//!
//! Invariant: a failed refresh never removes a target.

pub(crate) mod consul;
mod dns;
pub(crate) mod known;
pub(crate) mod kubernetes;
mod request;
pub(crate) mod resources;
#[cfg(test)]
mod tests;

use std::{fmt, path::Path, sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, join_all};
use model::Millis;
use reqwest::{Method, RequestBuilder, header::ACCEPT};
use serde_json::Value;
use series::Labels;
use tokio::time::Instant;
use tracing::warn;

use super::{Job, target::ADDRESS};
use crate::{
    Endpoint, Shared, endpoint,
    failover::{Outbound, Route, SendError},
};
use kubernetes::Kubernetes;
use request::Reference;
pub(crate) use request::{DiscoveryRequest, Failover, LabelPairs, Owner};

const FILE: &str = "__meta_filepath";
/// Maximum size of a targets file.
const MAX_FILE_BYTES: u64 = 16 << 20;
const MAX_RESPONSE_BYTES: usize = 32 << 20;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time between two refreshes of a job.
pub(crate) const MAX_PAUSE: Duration = Duration::from_secs(30);

/// Lists targets through a cloud's SDK, which this crate does not link. Each target is a list of labels.
pub type ListTargets =
    Arc<dyn Fn() -> BoxFuture<'static, Result<Vec<Vec<(String, String)>>, String>> + Send + Sync>;

#[derive(Debug, Clone)]
pub(crate) enum Discovery {
    Static(Vec<Labels>),
    /// A glob pattern, and the parser for its files.
    Files(String, Parse),
    /// A name with SRV records.
    Services(String),
    /// A name, the port for its addresses, and true for IPv6 instead of IPv4.
    Addresses(String, u16, bool),
    Http(Box<Endpoint>),
    Kubernetes(Box<Kubernetes>),
    Consul(Box<consul::Consul>),
    Cloud(Cloud),
    Resources(resources::Resources),
    /// A discovery with its own refresh interval. The others are refreshed with their job.
    Every(Duration, Box<Discovery>),
}

type Parse = fn(&[u8]) -> Result<Value, String>;

#[derive(Clone)]
pub(crate) struct Cloud(pub(crate) ListTargets);

impl fmt::Debug for Cloud {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Cloud")
    }
}

/// The state of each of a job's discoveries.
#[derive(Debug, Default)]
pub(crate) struct Discovered(Vec<State>);

#[derive(Debug, Default)]
struct State {
    targets: Vec<Labels>,
    error: Option<String>,
    /// This node's part of `error`, to log each reason once.
    own_reason: Option<String>,
    /// Time of the next refresh, for [`Discovery::Every`].
    due: Option<Instant>,
    route: Route,
}

impl Discovered {
    /// Refreshes the discoveries that are due. One that fails is logged, and retains its previous targets.
    pub(crate) async fn refresh(
        &mut self,
        job: &str,
        discoveries: &[Discovery],
        failover: Option<Failover<'_>>,
    ) {
        self.0.resize_with(discoveries.len(), State::default);
        let mut pending = Vec::new();
        for (index, (state, discovery)) in self.0.iter_mut().zip(discoveries).enumerate() {
            if let (Discovery::Resources(selected), Some(failover)) = (discovery, failover) {
                state.targets = selected.find(&failover.shared.shards);
                continue;
            }
            let movable = failover.and_then(|Failover { shared, owner }| {
                let reference = Reference { owner, name: job.to_owned(), index };
                let request = DiscoveryRequest { reference, discovery: discovery.clone() };
                request.server().map(|_| (shared, request))
            });
            pending.push(state.refresh(job, discovery, movable));
        }
        join_all(pending).await;
        if let Some(failover) = failover {
            Box::pin(self.share(job, failover)).await;
        }
    }

    /// Gives a failing discovery without targets those of another node, and offers this node's to the others.
    async fn share(&mut self, job: &str, Failover { shared, owner }: Failover<'_>) {
        let mut pending = Vec::new();
        for (index, state) in self.0.iter_mut().enumerate() {
            if state.error.is_some() && state.targets.is_empty() {
                let reference = Reference { owner, name: job.to_owned(), index };
                pending.push(async move {
                    state.targets = known::from_peers(shared, reference).await;
                });
            }
        }
        join_all(pending).await;
        let lists = self.0.iter().map(|state| state.targets.clone()).collect();
        shared.targets.discovered.insert(owner, job, lists);
    }

    /// Returns the state for a job's next version. A discovery of the same server retains its targets until it
    /// succeeds, so that saving the job during an outage of that server removes none.
    pub(super) fn carry_over(self, old: &Job, new: &Job) -> Self {
        if old.scope != new.scope {
            return Self::default();
        }
        let versions = old.discoveries.iter().zip(&new.discoveries);
        let states = self.0.into_iter().zip(versions).map(|(state, (old, new))| {
            let is_same = old.source().is_some_and(|source| new.source() == Some(source));
            let targets = if is_same { state.targets } else { Vec::new() };
            State { targets, ..State::default() }
        });
        Self(states.collect())
    }

    pub(crate) fn targets(&self) -> impl Iterator<Item = &Labels> {
        self.0.iter().flat_map(|state| &state.targets)
    }

    pub(super) fn error(&self) -> Option<&str> {
        self.0.iter().find_map(|state| state.error.as_deref())
    }

    /// Returns the time until the next refresh of a job with this scrape interval.
    pub(crate) fn pause(&self, interval: Millis) -> Duration {
        let due = self.0.iter().filter_map(|state| Some(state.due? - Instant::now()));
        due.fold(interval.as_duration(), Duration::min).clamp(Duration::from_secs(1), MAX_PAUSE)
    }
}

impl State {
    async fn refresh(
        &mut self,
        job: &str,
        discovery: &Discovery,
        movable: Option<(&Arc<Shared>, DiscoveryRequest)>,
    ) {
        if self.due.is_some_and(|due| due > Instant::now()) {
            return;
        }
        let refreshed = match movable {
            Some((shared, request)) => self.route.send(shared, &request).await.map(|found| {
                self.targets = found.into_iter().map(|labels| labels.0).collect();
            }),
            None => discovery.refresh(&mut self.targets).await.map_err(SendError::from),
        };
        let error = refreshed.as_ref().err().map(ToString::to_string);
        let own_reason = refreshed.err().map(|error| error.own_reason);
        let is_new = own_reason != self.own_reason;
        if let Some(reason) = error.as_ref().filter(|_| is_new) {
            warn!(job, reason, "service discovery failed; keeping the previous targets");
        }
        let max = if error.is_some() { MAX_PAUSE } else { Duration::MAX };
        let (interval, _) = discovery.split_interval();
        self.due = interval.map(|interval| Instant::now() + interval.min(max));
        self.error = error;
        self.own_reason = own_reason;
    }
}

impl Discovery {
    /// Unwraps [`Self::Every`].
    fn split_interval(&self) -> (Option<Duration>, &Self) {
        match self {
            Self::Every(interval, inner) => (Some(*interval), inner),
            other => (None, other),
        }
    }

    /// Identifies where the targets come from, if reading that can fail.
    fn source(&self) -> Option<&str> {
        match self.split_interval().1 {
            Self::Files(name, _) | Self::Services(name) | Self::Addresses(name, ..) => Some(name),
            Self::Http(server) => Some(server.url.as_str()),
            Self::Kubernetes(cluster) => Some(cluster.server.url.as_str()),
            Self::Consul(catalog) => Some(catalog.server.url.as_str()),
            Self::Cloud(_) => Some("the EC2 API"),
            Self::Static(_) | Self::Resources(_) | Self::Every(..) => None,
        }
    }

    /// Refreshes `targets` as far as possible, and returns any error.
    async fn refresh(&self, targets: &mut Vec<Labels>) -> Result<(), String> {
        let (interval, discovery) = self.split_interval();
        *targets = match discovery {
            Self::Static(targets) => Ok(targets.clone()),
            Self::Services(name) => {
                dns::find(name, None).await.map_err(|error| format!("{name}: {error}"))
            }
            Self::Addresses(name, port, is_v6) => dns::find(name, Some((*port, *is_v6)))
                .await
                .map_err(|error| format!("{name}: {error}")),
            Self::Http(server) => http(server, interval.unwrap_or(MAX_PAUSE)).await,
            Self::Kubernetes(cluster) => cluster.find().await,
            Self::Consul(catalog) => Box::pin(catalog.find()).await,
            Self::Cloud(Cloud(list)) => list().await.map(|all| {
                all.iter()
                    .map(|pairs| Labels::of(pairs.iter().map(|(name, value)| (&**name, &**value))))
                    .collect()
            }),
            Self::Files(pattern, parse) => {
                let (pattern, parse, known) = (pattern.clone(), *parse, targets.clone());
                let read = tokio::task::spawn_blocking(move || files(&pattern, parse, &known));
                let outcome;
                (*targets, outcome) = read.await.map_err(|error| error.to_string())?;
                return outcome;
            }
            Self::Resources(_) => Err("only a scrape job can select resources".to_owned()),
            Self::Every(..) => Err("a discovery has two refresh intervals".to_owned()),
        }?;
        Ok(())
    }

    /// Parses a target group: `{targets: […], labels: {…}}`.
    pub(crate) fn group(group: &Value) -> Result<Vec<Labels>, String> {
        let keys = group.as_object().ok_or("expected `targets` and `labels`")?;
        if let Some(other) = keys.keys().find(|key| *key != "targets" && *key != "labels") {
            return Err(format!("unknown key `{other:.60}`; allowed are targets, labels"));
        }
        let labels = crate::settings::labels(&group["labels"])?;
        Ok(Self::labeled(&model::decode::texts(&group["targets"])?, &labels))
    }

    /// One target for each address, all with the same labels.
    pub(crate) fn labeled(addresses: &[String], labels: &Labels) -> Vec<Labels> {
        addresses.iter().map(|address| labels.with(ADDRESS, address.trim())).collect()
    }
}

/// Parses a list of target groups, and adds a label that names their origin.
fn groups(list: &Value, (name, origin): (&str, &str)) -> Result<Vec<Labels>, String> {
    let groups = list.as_array().ok_or("expected a list of groups with `targets` and `labels`")?;
    let all = groups.iter().map(Discovery::group).collect::<Result<Vec<_>, _>>()?.concat();
    Ok(all.iter().map(|labels| labels.with(name, origin)).collect())
}

async fn get_json(server: &Endpoint, request: RequestBuilder) -> Result<Value, String> {
    let request = request.header(ACCEPT, "application/json").timeout(REQUEST_TIMEOUT);
    let response = server.send(request).await?;
    serde_json::from_slice(&endpoint::body(response, MAX_RESPONSE_BYTES).await?)
        .map_err(|error| format!("the response is not JSON: {error}"))
}

async fn http(server: &Endpoint, interval: Duration) -> Result<Vec<Labels>, String> {
    let request = server.request(Method::GET, server.url.clone()).await?;
    let request = request.header("X-Prometheus-Refresh-Interval-Seconds", interval.as_secs());
    let mut origin = server.url.clone();
    let _ = origin.set_password(None);
    groups(&get_json(server, request).await?, ("__meta_url", origin.as_str()))
}

/// Reads target files. A file that cannot be read retains its targets from `known`.
fn files(pattern: &str, parse: Parse, known: &[Labels]) -> (Vec<Labels>, Result<(), String>) {
    let read = |path: &Path| -> Result<Vec<Labels>, String> {
        let size = path.metadata().map_err(|error| error.to_string())?.len();
        let bytes = if size > MAX_FILE_BYTES {
            Err("it is longer than 16 MiB".to_owned())
        } else {
            std::fs::read(path).map_err(|error| error.to_string())
        };
        // An empty file is probably being written. `[]` means that there are no targets.
        groups(&parse(&bytes?)?, (FILE, &path.to_string_lossy()))
    };
    let paths = match glob::glob(pattern) {
        Ok(paths) => paths,
        Err(error) => return (Vec::new(), Err(format!("{pattern}: {error}"))),
    };
    let (mut all, mut outcome) = (Vec::new(), Ok(()));
    for path in paths.flatten() {
        all.extend(read(&path).unwrap_or_else(|reason| {
            outcome = Err(format!("{}: {reason}", path.display()));
            known
                .iter()
                .filter(|labels| labels.get(FILE) == path.to_string_lossy())
                .cloned()
                .collect()
        }));
    }
    (all, outcome)
}
