//! The state of a node with peers and an empty data directory. It sends join requests until a peer admits it, or until
//! it is instructed to bootstrap the cluster.

use std::{
    convert::Infallible,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use api::{Certificates, Hosts, WaitingHooks, serve_waiting, serve_waiting_locally};
use api_types::cluster::BootstrappedCluster;
use futures_util::future::{FutureExt, join_all, pending, ready};
use net::{DialError, Host, Joined, Outcome, Standing, query_membership, request_join};
use tokio::{net::TcpListener, sync::oneshot, time::sleep};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::{Network, RunError, join::request};
use crate::{
    config::Config,
    run::{admin_socket, names},
};

/// The delay between rounds of requests.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The outcome of waiting.
pub(in crate::run) enum WaitOutcome {
    /// No join is needed: the directory belongs to a member, or this node bootstraps the cluster.
    NotNeeded,
    /// The cluster admitted this node.
    Joined(Joined),
    /// The node received a stop signal.
    Stopped,
}

/// The shared state while waiting.
struct Waiting {
    name: String,
    cluster: String,
    shards: u32,
    seeds: Vec<String>,
    bootstrapping: AtomicBool,
    /// The latest responses of the peers, for the status message.
    last_responses: Mutex<String>,
    bootstrapped: Mutex<Option<oneshot::Sender<()>>>,
}

/// Clears the bootstrap flag on drop unless the bootstrap succeeded, because the client may disconnect before the peers
/// respond.
struct BootstrapGuard<'a> {
    bootstrapping: &'a AtomicBool,
    done: bool,
}

impl Drop for BootstrapGuard<'_> {
    fn drop(&mut self) {
        if !self.done {
            self.bootstrapping.store(false, Ordering::SeqCst);
        }
    }
}

pub(super) async fn wait(
    network: &Network,
    config: &Config,
    (http, tls): (TcpListener, Option<Certificates>),
    stop: impl Future<Output = ()>,
) -> Result<WaitOutcome, RunError> {
    let (bootstrapped, notified) = oneshot::channel();
    let waiting = Arc::new(Waiting {
        name: config.node.name.clone(),
        cluster: config.cluster.name.clone(),
        shards: config.cluster.shards,
        seeds: network.seeds.clone(),
        bootstrapping: AtomicBool::new(false),
        last_responses: Mutex::new("no peer has responded yet".to_owned()),
        bootstrapped: Mutex::new(Some(bootstrapped)),
    });
    network.links.register_host(waiting.host());
    let (requires_auth, ended) = (config.auth.is_some(), CancellationToken::new());
    let hooks = waiting.hooks(network, names::hosts(config));
    let hooks = WaitingHooks { tls, requires_auth, ..hooks };
    let own = requires_auth.then(|| admin_socket::listen(&config.node.data_dir)).flatten();
    let own = own.map(|own| tokio::spawn(serve_waiting_locally(own, hooks.clone(), ended.clone())));
    let api = tokio::spawn(serve_waiting(http, hooks, ended.clone()));
    waiting.log_waiting(config);
    let wait_outcome = tokio::select! {
        // A successful join takes precedence over bootstrapping.
        biased;
        joined = waiting.join(network, config) => joined.map(WaitOutcome::Joined),
        _ = notified => Ok(WaitOutcome::NotNeeded),
        () = stop => Ok(WaitOutcome::Stopped),
        never = waiting.auto_bootstrap(&network.credentials, config) => match never {},
    };
    ended.cancel();
    // Wait for requests in flight. A listener error no longer matters.
    let _ = api.await;
    if let Some(own) = own {
        let _ = own.await;
    }
    wait_outcome
}

impl Waiting {
    fn log_waiting(&self, config: &Config) {
        let (server, admin) = if config.auth.is_some() {
            let own = admin_socket::path(&config.node.data_dir);
            (format!("unix:{}", own.display()), " --admin NAME")
        } else {
            (format!("{}://{}", config.listen.scheme(), config.listen.http), "")
        };
        info!(
            peers = self.seeds.join(", "),
            "waiting to join cluster {:?}; to create the cluster with this node as its first member: bellwether \
             --server {server} cluster init{admin}",
            self.cluster,
        );
    }

    /// Returns the peer handlers of a waiting node, which only report that it is waiting.
    fn host(self: &Arc<Self>) -> Host {
        let waiting = Arc::clone(self);
        let rejection = || "it is not a member of a cluster yet".to_owned();
        Host {
            name: self.name.clone(),
            handle_call: Arc::new(move |_, _, _| ready(Err(rejection())).boxed()),
            admit: Arc::new(move |_, _, _| Err(rejection())),
            ban_reason: Arc::new(|_| None),
            is_removed: Arc::new(|_| false),
            on_reachable: Arc::new(|_| {}),
            join: Arc::new(|_, _| ready(Outcome::Waiting).boxed()),
            standing: Arc::new(move || Standing::Waiting {
                founding: waiting.bootstrapping.load(Ordering::SeqCst),
            }),
        }
    }

    fn hooks(self: &Arc<Self>, network: &Network, hosts: Hosts) -> WaitingHooks {
        let (reporting, founding) = (Arc::clone(self), Arc::clone(self));
        let credentials = network.credentials.clone();
        WaitingHooks {
            hosts,
            tls: None,
            requires_auth: false,
            reason: Arc::new(move || reporting.reason()),
            bootstrap: Arc::new(move |alone| {
                let (waiting, credentials) = (Arc::clone(&founding), credentials.clone());
                async move {
                    waiting.bootstrap(waiting.check_no_cluster_exists(&credentials, alone)).await
                }
                .boxed()
            }),
        }
    }

    fn reason(&self) -> String {
        format!(
            "node {} is waiting to join cluster {:?} through {}: {}; if the cluster does not exist yet, create \
             it on one of its nodes: bellwether cluster init",
            self.name,
            self.cluster,
            self.seeds.join(", "),
            self.last_responses.lock().unwrap_or_else(PoisonError::into_inner)
        )
    }

    /// Bootstraps the cluster, unless a peer belongs to one or is bootstrapping. The flag is set before the peers are
    /// queried, so two concurrent attempts see each other and both fail.
    async fn bootstrap(
        &self,
        peer_check: impl Future<Output = Result<Vec<String>, String>>,
    ) -> Result<BootstrappedCluster, String> {
        if self.bootstrapping.swap(true, Ordering::SeqCst) {
            return Err("this node is already creating the cluster".to_owned());
        }
        let mut bootstrap_guard =
            BootstrapGuard { bootstrapping: &self.bootstrapping, done: false };
        let silent_peers = peer_check.await?;
        let bootstrapped = self.bootstrapped.lock().unwrap_or_else(PoisonError::into_inner).take();
        let notified = bootstrapped.and_then(|bootstrapped| bootstrapped.send(()).ok());
        notified.ok_or_else(|| "this node is already joining a cluster".to_owned())?;
        bootstrap_guard.done = true;
        let (name, node) = (self.cluster.clone(), self.name.clone());
        Ok(BootstrappedCluster { name, node, shards: self.shards, silent_peers })
    }

    /// Bootstraps the cluster if this node is `cluster.founder`. All peers must respond first: an unreachable one may
    /// belong to a cluster that this node lost with its disk. Never returns.
    async fn auto_bootstrap(&self, credentials: &net::Credentials, config: &Config) -> Infallible {
        let founder = config.cluster.founder.as_ref();
        let is_founder = founder.is_some_and(|founder| founder.eq_ignore_ascii_case(&self.name));
        let mut notified = String::new();
        while is_founder
            && let Err(reason) =
                self.bootstrap(self.check_no_cluster_exists(credentials, false)).await
        {
            if reason != notified {
                info!("this node is cluster.founder, but cannot create the cluster yet: {reason}");
                notified = reason;
            }
            sleep(RETRY_DELAY).await;
        }
        pending().await
    }

    /// Checks that no peer belongs to a cluster, and returns the errors of unreachable peers. Unreachable peers are an
    /// error unless `alone` is set.
    async fn check_no_cluster_exists(
        &self,
        credentials: &net::Credentials,
        alone: bool,
    ) -> Result<Vec<String>, String> {
        let requests = self
            .seeds
            .iter()
            .map(|seed| async move { (seed.clone(), query_membership(credentials, seed).await) });
        let mut unreachable_peers = Vec::new();
        for (seed, response) in join_all(requests).await {
            match response {
                Ok((_, Standing::Waiting { founding: false })) => {}
                // The peer list includes this node itself.
                Ok((name, Standing::Waiting { .. })) if name.eq_ignore_ascii_case(&self.name) => {}
                Ok((name, Standing::Waiting { founding: true })) => {
                    return Err(format!(
                        "{name} at {seed} is currently creating a cluster; if that fails, retry"
                    ));
                }
                Ok((name, Standing::Member(there))) => {
                    return Err(format!(
                        "{name} at {seed} is already a member of cluster {:?} ({}); this node will join it automatically",
                        there.cluster.name, there.cluster.id
                    ));
                }
                Err(error) => unreachable_peers.push(error.to_string()),
            }
        }
        if unreachable_peers.is_empty() || alone {
            return Ok(unreachable_peers);
        }
        Err(format!(
            "{} of {} peers are unreachable and may belong to a cluster: {}; start them, or create the cluster \
             without them: bellwether cluster init --alone",
            unreachable_peers.len(),
            self.seeds.len(),
            unreachable_peers.join("; ")
        ))
    }

    /// Sends the join request to each peer in turn, until one admits this node.
    async fn join(&self, network: &Network, config: &Config) -> Result<Joined, RunError> {
        let request = request(network, config)?;
        let mut notified = String::new();
        loop {
            let mut responses = Vec::new();
            for seed in &self.seeds {
                match request_join(&network.credentials, seed, request.clone()).await {
                    Ok(Outcome::Joined(joined)) => return check_shard_count(joined, config),
                    outcome => responses.extend(describe_response(seed, outcome)),
                }
            }
            let responses = responses.join("; ");
            if responses != notified {
                warn!("the cluster has not admitted this node yet: {responses}");
                notified.clone_from(&responses);
            }
            *self.last_responses.lock().unwrap_or_else(PoisonError::into_inner) = responses;
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Formats a peer's response for the status message.
fn describe_response(seed: &str, outcome: Result<Outcome, DialError>) -> Option<String> {
    match outcome {
        Ok(Outcome::Joined(_)) => None,
        Ok(Outcome::Waiting) => Some(format!("{seed} is waiting, too")),
        Ok(Outcome::RetryLater(why)) => Some(format!("{seed}: {why}")),
        Ok(Outcome::Rejected(why)) => Some(format!("{seed} rejected the request: {why}")),
        Err(error) => Some(error.to_string()),
    }
}

/// The number of shards is fixed, so a mismatch means that this node is configured for another cluster.
fn check_shard_count(joined: Joined, config: &Config) -> Result<Joined, RunError> {
    let (there, here) = (joined.shards, config.cluster.shards);
    if there == here {
        return Ok(joined);
    }
    Err(RunError::Configuration(format!(
        "cluster {:?} has {there} shards, but the configuration has {here}; set cluster.shards to {there}",
        joined.cluster.name
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn cancelled_bootstrap_does_not_block_a_later_one() {
        let (bootstrapped, notified) = oneshot::channel();
        let waiting = Waiting {
            name: "n1".to_owned(),
            cluster: "home".to_owned(),
            shards: 16,
            seeds: Vec::new(),
            bootstrapping: AtomicBool::new(false),
            last_responses: Mutex::default(),
            bootstrapped: Mutex::new(Some(bootstrapped)),
        };
        assert!(waiting.bootstrap(pending()).now_or_never().is_none());
        assert!(waiting.bootstrap(ready(Ok(Vec::new()))).await.is_ok());
        assert_eq!((notified.await, waiting.bootstrapping.into_inner()), (Ok(()), true));
    }
}
