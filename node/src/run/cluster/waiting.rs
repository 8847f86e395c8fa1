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

use api::{Certificates, Founded, Hosts, WaitingHooks, serve_waiting, serve_waiting_locally};
use futures_util::future::{FutureExt, join_all, pending, ready};
use net::{DialError, Host, Joined, Outcome, Standing, ask_standing, ask_to_join};
use tokio::{net::TcpListener, sync::oneshot, time::sleep};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::{Network, RunError, join::request};
use crate::{
    config::Config,
    run::{local, names},
};

/// The delay between rounds of requests.
const AGAIN: Duration = Duration::from_secs(1);

/// The outcome of waiting.
pub(in crate::run) enum Waited {
    /// No join is needed: the directory belongs to a member, or this node bootstraps the cluster.
    Nothing,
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
    founding: AtomicBool,
    /// The latest responses of the peers, for the status message.
    said: Mutex<String>,
    founded: Mutex<Option<oneshot::Sender<()>>>,
}

/// Clears the bootstrap flag on drop unless the bootstrap succeeded, because the client may disconnect before the peers
/// respond.
struct Attempt<'a> {
    founding: &'a AtomicBool,
    done: bool,
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if !self.done {
            self.founding.store(false, Ordering::SeqCst);
        }
    }
}

pub(super) async fn wait(
    network: &Network,
    config: &Config,
    (http, tls): (TcpListener, Option<Certificates>),
    stop: impl Future<Output = ()>,
) -> Result<Waited, RunError> {
    let (founded, told) = oneshot::channel();
    let waiting = Arc::new(Waiting {
        name: config.node.name.clone(),
        cluster: config.cluster.name.clone(),
        shards: config.cluster.shards,
        seeds: network.seeds.clone(),
        founding: AtomicBool::new(false),
        said: Mutex::new("no peer has responded yet".to_owned()),
        founded: Mutex::new(Some(founded)),
    });
    network.links.lend(waiting.host());
    let (guarded, ended) = (config.auth.is_some(), CancellationToken::new());
    let hooks = waiting.hooks(network, names::hosts(config));
    let hooks = WaitingHooks { tls, guarded, ..hooks };
    let own = guarded.then(|| local::listen(&config.node.data_dir)).flatten();
    let own = own.map(|own| tokio::spawn(serve_waiting_locally(own, hooks.clone(), ended.clone())));
    let api = tokio::spawn(serve_waiting(http, hooks, ended.clone()));
    waiting.greet(config);
    let waited = tokio::select! {
        // A successful join takes precedence over bootstrapping.
        biased;
        joined = waiting.join(network, config) => joined.map(Waited::Joined),
        _ = told => Ok(Waited::Nothing),
        () = stop => Ok(Waited::Stopped),
        never = waiting.found_unasked(&network.credentials, config) => match never {},
    };
    ended.cancel();
    // Wait for requests in flight. A listener error no longer matters.
    let _ = api.await;
    if let Some(own) = own {
        let _ = own.await;
    }
    waited
}

impl Waiting {
    fn greet(&self, config: &Config) {
        let (server, admin) = if config.auth.is_some() {
            let own = local::path(&config.node.data_dir);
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
        let refusal = || "it is not a member of a cluster yet".to_owned();
        Host {
            name: self.name.clone(),
            answer: Arc::new(move |_, _, _| ready(Err(refusal())).boxed()),
            admit: Arc::new(move |_, _, _| Err(refusal())),
            bar: Arc::new(|_| None),
            reached: Arc::new(|_| {}),
            join: Arc::new(|_, _| ready(Outcome::Waiting).boxed()),
            standing: Arc::new(move || Standing::Waiting {
                founding: waiting.founding.load(Ordering::SeqCst),
            }),
        }
    }

    fn hooks(self: &Arc<Self>, network: &Network, hosts: Hosts) -> WaitingHooks {
        let (telling, founding) = (Arc::clone(self), Arc::clone(self));
        let credentials = network.credentials.clone();
        WaitingHooks {
            hosts,
            tls: None,
            guarded: false,
            reason: Arc::new(move || telling.reason()),
            found: Arc::new(move |alone| {
                let (waiting, credentials) = (Arc::clone(&founding), credentials.clone());
                async move { waiting.found(waiting.nobody_else(&credentials, alone)).await }.boxed()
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
            self.said.lock().unwrap_or_else(PoisonError::into_inner)
        )
    }

    /// Bootstraps the cluster, unless a peer belongs to one or is bootstrapping. The flag is set before the peers are
    /// queried, so two concurrent attempts see each other and both fail.
    async fn found(
        &self,
        asking: impl Future<Output = Result<Vec<String>, String>>,
    ) -> Result<Founded, String> {
        if self.founding.swap(true, Ordering::SeqCst) {
            return Err("this node is already creating the cluster".to_owned());
        }
        let mut attempt = Attempt { founding: &self.founding, done: false };
        let silent_peers = asking.await?;
        let founded = self.founded.lock().unwrap_or_else(PoisonError::into_inner).take();
        let told = founded.and_then(|founded| founded.send(()).ok());
        told.ok_or_else(|| "this node is already joining a cluster".to_owned())?;
        attempt.done = true;
        let (name, node) = (self.cluster.clone(), self.name.clone());
        Ok(Founded { name, node, shards: self.shards, silent_peers })
    }

    /// Bootstraps the cluster if this node is `cluster.founder`. All peers must respond first: an unreachable one may
    /// belong to a cluster that this node lost with its disk. Never returns.
    async fn found_unasked(&self, credentials: &net::Credentials, config: &Config) -> Infallible {
        let founder = config.cluster.founder.as_ref();
        let is_founder = founder.is_some_and(|founder| founder.eq_ignore_ascii_case(&self.name));
        if !is_founder {
            return pending().await;
        }
        let mut told = String::new();
        loop {
            match self.found(self.nobody_else(credentials, false)).await {
                Ok(_) => return pending().await,
                Err(why) if why != told => {
                    info!("this node is cluster.founder, but cannot create the cluster yet: {why}");
                    told = why;
                }
                Err(_) => {}
            }
            sleep(AGAIN).await;
        }
    }

    /// Checks that no peer belongs to a cluster, and returns the errors of unreachable peers. Unreachable peers are an
    /// error unless `alone` is set.
    async fn nobody_else(
        &self,
        credentials: &net::Credentials,
        alone: bool,
    ) -> Result<Vec<String>, String> {
        let asked = self
            .seeds
            .iter()
            .map(|seed| async move { (seed.clone(), ask_standing(credentials, seed).await) });
        let mut silent = Vec::new();
        for (seed, answer) in join_all(asked).await {
            match answer {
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
                Err(error) => silent.push(error.to_string()),
            }
        }
        if silent.is_empty() || alone {
            return Ok(silent);
        }
        Err(format!(
            "{} of {} peers are unreachable and may belong to a cluster: {}; start them, or create the cluster \
             without them: bellwether cluster init --alone",
            silent.len(),
            self.seeds.len(),
            silent.join("; ")
        ))
    }

    /// Sends the join request to each peer in turn, until one admits this node.
    async fn join(&self, network: &Network, config: &Config) -> Result<Joined, RunError> {
        let request = request(network, config)?;
        let mut told = String::new();
        loop {
            let mut said = Vec::new();
            for seed in &self.seeds {
                match ask_to_join(&network.credentials, seed, request.clone()).await {
                    Ok(Outcome::Joined(joined)) => return fitting(joined, config),
                    answered => said.extend(words(seed, answered)),
                }
            }
            let said = said.join("; ");
            if said != told {
                warn!("the cluster has not admitted this node yet: {said}");
                told.clone_from(&said);
            }
            *self.said.lock().unwrap_or_else(PoisonError::into_inner) = said;
            sleep(AGAIN).await;
        }
    }
}

/// Formats a peer's response for the status message.
fn words(seed: &str, answered: Result<Outcome, DialError>) -> Option<String> {
    match answered {
        Ok(Outcome::Joined(_)) => None,
        Ok(Outcome::Waiting) => Some(format!("{seed} is waiting, too")),
        Ok(Outcome::Later(why)) => Some(format!("{seed}: {why}")),
        Ok(Outcome::Refused(why)) => Some(format!("{seed} rejected the request: {why}")),
        Err(error) => Some(error.to_string()),
    }
}

/// The number of shards is fixed, so a mismatch means that this node is configured for another cluster.
fn fitting(joined: Joined, config: &Config) -> Result<Joined, RunError> {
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
    async fn who_leaves_before_the_peers_have_answered_keeps_nobody_from_founding() {
        let (founded, told) = oneshot::channel();
        let waiting = Waiting {
            name: "n1".to_owned(),
            cluster: "home".to_owned(),
            shards: 16,
            seeds: Vec::new(),
            founding: AtomicBool::new(false),
            said: Mutex::default(),
            founded: Mutex::new(Some(founded)),
        };
        assert!(waiting.found(pending()).now_or_never().is_none());
        assert!(waiting.found(ready(Ok(Vec::new()))).await.is_ok());
        assert_eq!((told.await, waiting.founding.into_inner()), (Ok(()), true));
    }
}
