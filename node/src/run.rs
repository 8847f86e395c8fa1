//! Runs a node: opens what is stored, brings the configuration in, starts the actors and the
//! API, and takes everything down in the reverse order when it is told to stop.

mod announce;
mod banner;
mod cluster;
mod cost;
mod elsewhere;
mod hooks;
mod limits;
mod local;
mod memory;
mod names;
mod reload;
mod shown;
mod signals;
mod subscriptions;
mod telemetry;
mod threads;
mod unfinished;
mod wiring;

pub(crate) use wiring::{client, probes};

use std::{process::ExitCode, sync::Arc};

use actors::{Actors, Settings};
use api::{Access, ApiState, Certificates, Hooks};
use history::History;
use pager::Pager;
use raft::{Options, Shards};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tracing::{error, info, warn};

use crate::{
    cli::args::RunArgs,
    config::{Config, Grpc, Listen},
};
use cluster::{Member, Network, Waited};
use limits::Descriptors;
use memory::Memory;
use reload::Reloader;
pub(crate) use shown::Shown;
use telemetry::NodeMetrics;
pub(crate) use threads::runtime;

/// How long the leads of a node that stops may take to go to others.
const YIELD: std::time::Duration = std::time::Duration::from_secs(5);
/// The same for those that are left, or came, after what works for them has ended.
const YIELD_REST: std::time::Duration = std::time::Duration::from_secs(1);

/// Why a node does not run. Each message names the remedy.
#[derive(Debug, thiserror::Error)]
enum RunError {
    #[error("{0}")]
    Configuration(String),
    #[error("cannot listen on {address}: {source}; stop what listens there, or set listen.{key}")]
    Listen { key: &'static str, address: std::net::SocketAddr, source: std::io::Error },
    #[error(transparent)]
    Peers(#[from] net::ListenError),
    #[error("cannot use {path}: {source}; check that data_dir exists and is writable")]
    Key { path: std::path::PathBuf, source: std::io::Error },
    #[error(transparent)]
    Descriptors(#[from] limits::TooFew),
    #[error(transparent)]
    Open(#[from] raft::OpenError),
    #[error("the configuration could not be stored: {0}")]
    Store(#[from] raft::ProposeError),
    #[error(transparent)]
    Probes(#[from] client::tls::SetupError),
    #[error(transparent)]
    Sink(#[from] kit::sink::SinkError),
    #[error(transparent)]
    Actors(#[from] actors::StartError),
    #[error("the API ended: {0}")]
    Api(std::io::Error),
    #[error("the history cannot start: {0}")]
    History(std::io::Error),
    #[error("alerting cannot start: {0}")]
    Alerting(std::io::Error),
    #[error("signals cannot be received: {0}")]
    Signals(std::io::Error),
}

/// Runs a node until it is told to stop.
pub(crate) async fn run(args: RunArgs) -> ExitCode {
    match try_run(args).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(RunError::Configuration(problems)) => {
            banner::problems(&problems);
            ExitCode::FAILURE
        }
        Err(fault) => {
            error!("{fault}");
            ExitCode::FAILURE
        }
    }
}

async fn try_run(args: RunArgs) -> Result<(), RunError> {
    let origins = args.origins();
    let config =
        Config::load(&origins).map_err(|invalid| RunError::Configuration(invalid.to_string()))?;
    let exposed = config.listen.check_exposure(config.auth.is_some(), args.insecure);
    exposed.map_err(|refusal| RunError::Configuration(refusal.to_string()))?;
    let mut signals = signals::Signals::install().map_err(RunError::Signals)?;
    threads::make_ahead().await;
    let descriptors = limits::share_descriptors()?;
    // Before anything is opened, so that a port that is taken costs nothing.
    let listener = listen("http", config.listen.http).await?;
    let (metrics, stop) = (NodeMetrics::new(), CancellationToken::new());
    let shown = show(&config, &stop)?;
    let network = Network::open(&config, &metrics.peers, &stop).await?;
    if network.is_some() && args.accept_data_loss {
        let refusal = "--accept-data-loss is for a node that is alone: take `tls` and `peers` out of its \
            configuration for this start; of a cluster of several, replace the node (bellwether cluster replace NODE, asked of another node) and start it with an empty data_dir, so \
            that it joins as a new one";
        return Err(RunError::Configuration(refusal.to_owned()));
    }
    try_grpc(&config.listen).await?;
    let waited = match &network {
        Some(network) => {
            let doors = (listener.try_clone()?, shown.clone());
            network.settle(&config, doors, signals.stop()).await?
        }
        None => Waited::Nothing,
    };
    let joined = match waited {
        Waited::Nothing => None,
        Waited::Joined(joined) => Some(joined),
        Waited::Stopped => return Ok(()),
    };
    // After all others, whose ports somebody has chosen; and a node that waits does not answer there.
    let grpc = listen_for_grpc(&config.listen).await?;
    signals.end_while_loading().map_err(RunError::Signals)?;
    let options = options(&config, args.accept_data_loss, (network.as_ref(), joined.as_ref()));
    let shards = Shards::open(options).await?;
    // Until something works for them.
    shards.accept_leads(false);
    let facts = match &network {
        Some(network) => network.facts(),
        None => cluster::facts_alone(&config),
    };
    let others = (network.as_ref(), &shards);
    let announcement =
        network.as_ref().and_then(|network| network.announcement(&config, shards.node_id()));
    let member = Member::start(others, (facts, joined.as_ref(), announcement), &stop);
    let served = async {
        let history = wiring::history(&config, &shards).map_err(RunError::History)?;
        let doors = ((listener, grpc, shown), signals, descriptors);
        let pager = Pager::start(shards.clone(), history.clone(), config.alerts.clone())
            .map_err(RunError::Alerting)?;
        let served = serve(config, origins, (&shards, &history, &pager), doors, metrics).await;
        pager.stop().await;
        history.stop().await;
        served
    };
    let served = served.await;
    member.stop();
    shards.close().await;
    stop.cancel();
    info!("everything is stored; the node has stopped");
    served
}

/// What clients are shown; renewed until the node stops.
fn show(config: &Config, stop: &CancellationToken) -> Result<Option<Certificates>, RunError> {
    let Some(files) = &config.listen.tls else { return Ok(None) };
    let shown = Shown::load(files)
        .map_err(|why| RunError::Configuration(format!("listen.tls cannot be used: {why}")))?;
    let certificates = shown.certificates();
    tokio::spawn(stop.clone().run_until_cancelled_owned(shown.keep_fresh()));
    Ok(Some(certificates))
}

/// The listener of the API: one that waits to join uses it first, and then the member.
struct ApiListener(std::net::TcpListener);

async fn listen(key: &'static str, address: std::net::SocketAddr) -> Result<ApiListener, RunError> {
    let bound = TcpListener::bind(address).await.and_then(TcpListener::into_std);
    bound.map(ApiListener).map_err(|source| RunError::Listen { key, address, source })
}

/// Refuses an address that is taken before a cluster is founded or joined, and lets go of it again:
/// a node that waits does not answer there.
async fn try_grpc(places: &Listen) -> Result<(), RunError> {
    match places.grpc {
        Grpc::At(address) => listen("grpc", address).await.map(drop),
        Grpc::Usual => Ok(()),
    }
}

/// A node that was told nothing of gRPC runs without it where somebody else has its usual port.
async fn listen_for_grpc(places: &Listen) -> Result<Option<ApiListener>, RunError> {
    match listen("grpc", places.grpc()).await {
        Err(fault) if places.grpc == Grpc::Usual => {
            warn!("gRPC is not served: {fault}");
            Ok(None)
        }
        listener => listener.map(Some),
    }
}

impl ApiListener {
    /// The listener itself: once it is dropped, connections are refused.
    fn into_tokio(self) -> Result<TcpListener, RunError> {
        TcpListener::from_std(self.0).map_err(RunError::Api)
    }

    fn try_clone(&self) -> Result<TcpListener, RunError> {
        self.0.try_clone().and_then(TcpListener::from_std).map_err(RunError::Api)
    }
}

/// Brings the configuration in, runs until the signal, and stops what it has started.
async fn serve(
    mut config: Config,
    origins: crate::config::Origins,
    (shards, history, pager): (&Shards, &History, &Pager),
    ((listener, grpc, tls), mut signals, descriptors): (
        (ApiListener, Option<ApiListener>, Option<Certificates>),
        signals::Signals,
        Descriptors,
    ),
    metrics: NodeMetrics,
) -> Result<(), RunError> {
    let (stored, changes) = reload::store_at_start(shards, &config).await?;
    let (known, paging) = ((&config, changes), pager.clone());
    let hosts = names::hosts(&config);
    let reloaded_hosts = hosts.clone();
    let configure = Box::new(move |settings: pager::Settings| {
        reloaded_hosts.set_external_url(settings.explicit_external_url.as_ref());
        paging.configure(settings);
    });
    let reloader =
        Arc::new(Reloader::new(origins, known, (shards.clone(), configure), metrics.clone()));
    let declared = config.resources.len();
    config.forget_resources();
    signals.loaded();
    let client = wiring::client(&config, config.auth.is_some())?;
    let probes = wiring::probes(&config, Arc::clone(&client));
    // Beside those of its own shards.
    let lent = (descriptors.probes / 4).max(16);
    let sources = cost::Sources::default();
    sources.register_calls(shards);
    history.register_calls();
    let own = elsewhere::Own::of(&config);
    let settings = Settings {
        shards: shards.clone(),
        build_probe: elsewhere::build_probe(probes, own, lent, (shards, &sources)),
        places: descriptors.probes,
        sinks: wiring::sinks(&config, shards, &client).await?,
        metrics: metrics.actors.clone(),
        publish_metrics: metrics.publishing.clone(),
    };
    let actors = Arc::new(Actors::start(settings).await?);
    shards.accept_leads(true);
    let memory = Memory::watch(config.node.memory_limit);
    let (draining, stop) = (CancellationToken::new(), CancellationToken::new());
    metrics.reloaded(stored);
    let guards = (memory, descriptors);
    let tokens = [draining.clone(), stop.clone()];
    let hooks =
        hooks::hooks(&actors, &reloader, (shards, history, pager), &metrics, guards, tokens);
    let access = config.auth.as_ref().map(|auth| Access { people: auth.people.clone() });
    let mut hooks = Hooks { hosts, tls, access, cost: sources.hook(shards), ..hooks };
    if let Some(calls) = config.auth.as_ref().and_then(|auth| auth.calls_per_second) {
        hooks.limits.calls_per_second = calls;
    }
    let state = ApiState::new(shards.clone(), hooks);
    let clients = threads::ForClients::new().map_err(RunError::Api)?;
    let (listener, grpc) = {
        let _there = clients.handle().enter();
        (listener.into_tokio()?, grpc.map(ApiListener::into_tokio).transpose()?)
    };
    if let Some(address) = grpc.as_ref().and_then(|grpc| grpc.local_addr().ok()) {
        info!(%address, "gRPC is served");
    }
    let (rest, stops) = (api::serve(listener, state.clone(), stop.clone()), stop.clone());
    let own = config.auth.as_ref().and_then(|_| {
        let _there = clients.handle().enter();
        local::listen(&config.node.data_dir)
    });
    let own =
        own.map(|own| clients.handle().spawn(api::serve_local(own, state.clone(), stop.clone())));
    let mut api = clients.handle().spawn(async move {
        match grpc {
            Some(grpc) => tokio::try_join!(rest, api::serve_grpc(grpc, state, stops)).map(drop),
            None => rest.await,
        }
    });
    let announcing = tokio::spawn(announce::transitions(shards.clone(), stop.clone()));
    let finishing = unfinished::finish(shards.clone(), Arc::clone(&reloader), stop.clone());
    let finishing = tokio::spawn(finishing);
    banner::ready(&config, declared, shards);
    let early = tokio::select! {
        () = signals.wait(&reloader) => None,
        ended = &mut api => Some(ended),
    };
    info!("the node is stopping: running probes finish, then everything is stored");
    tokio::spawn(signals.insist(early.is_none()));
    draining.cancel();
    // While it still leads, and can tell the next leader what became of its messages.
    pager.stop_sending().await;
    // Each shard's actors end, and another node leads at once. No question is refused for as long as
    // probes still report: actors first, then the API.
    shards.yield_leads(YIELD).await;
    actors.stop().await;
    // What came meanwhile, or could not go: nobody probes for it here any more.
    shards.yield_leads(YIELD_REST).await;
    stop.cancel();
    let _ = announcing.await;
    let _ = finishing.await;
    if let Some(own) = own {
        let _ = own.await;
    }
    let ended = match early {
        Some(ended) => ended,
        None => api.await,
    };
    ended.unwrap_or_else(|panic| Err(std::io::Error::other(panic))).map_err(RunError::Api)
}

fn options(
    config: &Config,
    accept_data_loss: bool,
    (network, joined): (Option<&Network>, Option<&net::Joined>),
) -> Options {
    let (cluster, data_dir) = (&config.cluster, &config.node.data_dir);
    let fatal = Arc::new(|why: &str| {
        error!("{why}; exiting, because what is stored can no longer be trusted");
        // Without what is registered to run at an exit: RocksDB's own would meet threads
        // that still work on the store, and end the process by a signal.
        signal_hook::low_level::exit(1);
    });
    let alone = Options::on_disk(&cluster.name, cluster.shards, data_dir.clone(), fatal);
    Options {
        accept_data_loss,
        disk_reserve: config.node.disk_reserve,
        memory_limit: memory::limit(config.node.memory_limit),
        progress: banner::progress(data_dir),
        transport: match network {
            Some(network) => Arc::new(network.links.clone()),
            None => Arc::clone(&alone.transport),
        },
        alone: network.is_none(),
        keeps_journal: true,
        joins: joined.map(cluster::joins),
        ..alone
    }
}
