//! Runs a node: opens the store, loads the configuration, and starts the actors and the API. On a stop signal, shuts
//! them down in reverse order.

mod address_exceptions;
mod admin_socket;
mod auth_switch;
mod banner;
mod cluster;
mod custom_resources;
mod diagnosis_store;
mod exposure;
mod health_log;
mod hooks;
mod limits;
mod memory;
mod names;
mod problems;
mod quick_start;
mod reload;
mod removed;
mod server_cert;
mod signals;
mod span_export;
mod subscriptions;
mod telemetry;
mod threads;
mod wiring;

pub(crate) use wiring::{client, probes};

use std::{process::ExitCode, sync::Arc};

use actions::Actions;
use actors::{Actors, Settings};
use analyzer::Analyzer;
use api::{ApiState, Certificates, Hooks};
use configuration::Active;
use findings::Findings;
use history::History;
use hub::Hub;
use kit::action::ActionContext;
use pager::Pager;
use probing::Probing;
use raft::{Options, Shards};
use tokio::{net::TcpListener, sync::watch};
use tokio_util::sync::CancellationToken;
use tracing::{error, info, warn};

use crate::{
    cli::args::RunArgs,
    config::{Config, Grpc, Listen},
};
use address_exceptions::Search;
use auth_switch::Follower;
use cluster::{Member, Network, WaitOutcome};
use limits::Descriptors;
use memory::Memory;
use reload::{FirstLoad, Started};
pub(crate) use server_cert::ServerCert;
use telemetry::NodeMetrics;
pub(crate) use threads::runtime;

/// The timeout for transferring leadership at shutdown.
const LEADER_TRANSFER_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);
/// The timeout for transferring any remaining leadership after the actors have stopped.
const FINAL_LEADER_TRANSFER_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(1);
/// The exit code of a removed node. The systemd unit does not restart after it.
const REMOVED_EXIT_CODE: u8 = 2;

/// An error that prevents a node from running.
#[derive(Debug, thiserror::Error)]
enum RunError {
    #[error("{0}")]
    Configuration(String),
    #[error(
        "cannot listen on {address}: {source}; stop the process that uses it, or set listen.{key}"
    )]
    Listen { key: &'static str, address: std::net::SocketAddr, source: std::io::Error },
    #[error(transparent)]
    Peers(#[from] net::ListenError),
    #[error("cannot use {path}: {source}; check that data_dir exists and is writable")]
    Key { path: std::path::PathBuf, source: std::io::Error },
    #[error(transparent)]
    Descriptors(#[from] limits::TooFewDescriptors),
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
    #[error("the API server failed: {0}")]
    Api(std::io::Error),
    #[error("the time series store cannot start: {0}")]
    History(std::io::Error),
    #[error("alerting cannot start: {0}")]
    Alerting(std::io::Error),
    #[error("the analysis cannot start: {0}")]
    Analysis(std::io::Error),
    #[error(
        "the node has stopped to turn sign-in on or off, and cannot restart: {0}; start it again"
    )]
    Restart(std::io::Error),
    #[error("cannot install signal handlers: {0}")]
    Signals(std::io::Error),
    #[error(
        "this node was removed from the cluster, so it has stopped; disable its service, or add it back as a new \
         node: run `bellwether cluster allow {0}` against a member, and start this node with an empty data_dir"
    )]
    Removed(String),
}

/// Runs a node until it receives a stop signal.
pub(crate) async fn run(args: RunArgs) -> ExitCode {
    match Box::pin(try_run(args)).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(RunError::Configuration(problems)) => {
            banner::problems(&problems);
            ExitCode::FAILURE
        }
        Err(error) => {
            error!("{error}");
            let is_removed = matches!(error, RunError::Removed(_));
            if is_removed { ExitCode::from(REMOVED_EXIT_CODE) } else { ExitCode::FAILURE }
        }
    }
}

async fn try_run(args: RunArgs) -> Result<(), RunError> {
    let (mut config, first_load) = FirstLoad::read(args.config_inputs())?;
    quick_start::warn_of_ignored(&config);
    exposure::check_before_opening(&config, args.insecure)?;
    let mut signals = signals::Signals::install().map_err(RunError::Signals)?;
    threads::prestart_blocking_threads().await;
    let descriptors = limits::share_descriptors()?;
    // Bind before opening the store, so that a port conflict fails fast.
    let listener = listen("http", config.listen.http).await?;
    let status = match config.listen.status {
        Some(address) => Some(listen("status", address).await?),
        None => None,
    };
    let (metrics, stop) = (NodeMetrics::new(), CancellationToken::new());
    let loaded_cert = load_server_cert(&config, &stop)?;
    let server_cert = loaded_cert.as_ref().map(ServerCert::certificates);
    let idle = removed::Idle::prepare(&config, server_cert.clone()).map_err(RunError::Signals)?;
    let network = Network::open(&config, &metrics.peers, &stop).await?;
    if network.is_some() && args.accept_data_loss {
        let message = "--accept-data-loss is only for a single node: remove `tls` and `peers` from its configuration for this \
         start; in a multi-node cluster, replace the node instead (run `bellwether cluster replace NODE` against \
         another node) and start it with an empty data_dir, so that it joins as a new node";
        return Err(RunError::Configuration(message.to_owned()));
    }
    check_grpc_port(&config.listen).await?;
    let wait_outcome = match &network {
        Some(network) => {
            let listeners = (listener.try_clone()?, server_cert.clone());
            network.wait_for_cluster(&config, listeners, signals.stop()).await?
        }
        None => WaitOutcome::NotNeeded,
    };
    let joined = match wait_outcome {
        WaitOutcome::NotNeeded => None,
        WaitOutcome::Joined(joined) => Some(joined),
        WaitOutcome::Stopped => return Ok(()),
    };
    // Bind gRPC last, so that explicitly configured ports win. A node that waits to join does not serve gRPC.
    let grpc = listen_for_grpc(&config.listen).await?;
    signals.exit_while_loading().map_err(RunError::Signals)?;
    let options = options(&config, args.accept_data_loss, (network.as_ref(), joined.as_ref()));
    let shards = Shards::open(options).await?;
    // Do not accept leadership until the actors are running.
    shards.accept_leadership(false);
    if let Some(error) = network.as_ref().and_then(|network| network.check_expiry(&shards).err()) {
        shards.close().await;
        return Err(error);
    }
    cluster::bootstrap_voters(&shards, config.cluster.voters).await?;
    let facts = match &network {
        Some(network) => network.facts(),
        None => cluster::standalone_facts(&config),
    };
    let others = (network.as_ref(), &shards);
    let announcement =
        network.as_ref().and_then(|network| network.announcement(&config, shards.node_id()));
    let name = config.node.name.clone();
    let removed = signals.removed.clone();
    let restart = signals.restart.clone();
    let stopped = signals.stopped.clone();
    let member = Member::start(others, (facts, joined.as_ref(), announcement), &removed, &stop);
    let span_export = span_export::SpanExport::start(&config, &metrics.spans);
    let clock = shards.cluster_clock();
    client::clock::follow(move || clock.wall());
    let served = async {
        quick_start::prepare(&config, &shards, &stop).await?;
        let follower = Follower::apply(&mut config, &shards, &args, &restart).await?;
        let client = wiring::client(&config, config.auth.is_some())?;
        let started = first_load.start(&mut config, &shards, &client, &metrics).await?;
        let configuration = started.configuration.clone();
        if let Some(follower) = follower {
            follower.start(Search::new(&config, &shards, &configuration, &client), &stop);
        }
        let active = configuration.current();
        let history = wiring::history(&config, active.settings.history.clone(), &shards)
            .map_err(RunError::History)?;
        let listeners = ((listener, [grpc, status], server_cert), signals, descriptors);
        let source = configuration.clone();
        let source = Box::new(move || Arc::clone(&source.current().settings.alerts));
        let pager =
            Pager::start(shards.clone(), history.clone(), source).map_err(RunError::Alerting)?;
        let credentials = network.as_ref().map(|network| network.credentials.clone());
        problems::watch_certificates(&pager, &config, credentials, loaded_cert);
        if let Some(links) = network.as_ref().map(|network| network.links.clone()) {
            let shards = shards.clone();
            pager.watch_problems(move || cluster::broken_links(&links, &shards));
        }
        let analyzer =
            Analyzer::start(shards.clone(), history.clone(), active.settings.analysis.clone())
                .map_err(RunError::Analysis)?;
        drop(active);
        let services = (&shards, &history, &pager, &analyzer);
        let served = serve(config, (started, client), services, listeners, metrics).await;
        configuration.stop();
        analyzer.stop().await;
        pager.stop().await;
        history.stop().await;
        served
    };
    let served = Box::pin(served).await;
    member.stop();
    shards.close().await;
    stop.cancel();
    if let Some(span_export) = span_export {
        span_export.flush().await;
    }
    info!("everything is stored; the node has stopped");
    if removed.is_cancelled() {
        return match idle {
            Some(idle) => idle.run(&name).await,
            None => Err(RunError::Removed(name)),
        };
    }
    if served.is_ok() && restart.is_cancelled() && !stopped.is_cancelled() {
        return Err(RunError::Restart(auth_switch::restart_process()));
    }
    served
}

/// Loads the server certificate, and reloads it on changes until the node stops.
fn load_server_cert(
    config: &Config,
    stop: &CancellationToken,
) -> Result<Option<Arc<ServerCert>>, RunError> {
    let Some(files) = &config.listen.tls else { return Ok(None) };
    let server_cert = ServerCert::load(files).map_err(|reason| {
        RunError::Configuration(format!("listen.tls cannot be used: {reason}"))
    })?;
    tasks::spawn_supervised(
        "node-server-certificate",
        stop,
        Arc::clone(&server_cert),
        ServerCert::watch_files,
    );
    Ok(Some(server_cert))
}

/// An API listener. The HTTP one is used first while waiting to join, and then by the cluster member.
struct ApiListener(std::net::TcpListener);

async fn listen(key: &'static str, address: std::net::SocketAddr) -> Result<ApiListener, RunError> {
    let bound = TcpListener::bind(address).await.and_then(TcpListener::into_std);
    bound.map(ApiListener).map_err(|source| RunError::Listen { key, address, source })
}

/// Checks that a configured gRPC address is free before bootstrapping or joining. The port is released again, because a
/// waiting node does not serve gRPC.
async fn check_grpc_port(addresses: &Listen) -> Result<(), RunError> {
    match addresses.grpc {
        Grpc::At(address) => listen("grpc", address).await.map(drop),
        Grpc::DefaultPort => Ok(()),
    }
}

/// Binds the gRPC port. If no address is configured and the default port is in use, the node runs without gRPC.
async fn listen_for_grpc(addresses: &Listen) -> Result<Option<ApiListener>, RunError> {
    match listen("grpc", addresses.grpc()).await {
        Err(error) if addresses.grpc == Grpc::DefaultPort => {
            warn!("gRPC is disabled: {error}");
            Ok(None)
        }
        listener => listener.map(Some),
    }
}

impl ApiListener {
    /// Converts the listener without cloning it, so that connections are refused once it is dropped.
    fn into_tokio(self) -> Result<TcpListener, RunError> {
        TcpListener::from_std(self.0).map_err(RunError::Api)
    }

    fn try_clone(&self) -> Result<TcpListener, RunError> {
        self.0.try_clone().and_then(TcpListener::from_std).map_err(RunError::Api)
    }
}

/// The HTTP listener, the optional ones for gRPC and status pages, and their certificates.
type Listeners = (ApiListener, [Option<ApiListener>; 2], Option<Certificates>);

/// Serves until a stop signal, and stops the components that it started.
async fn serve(
    config: Config,
    (Started { configuration, backup, logs, declared }, client): (Started, Arc<client::Client>),
    (shards, history, pager, analyzer): (&Shards, &History, &Pager, &Analyzer),
    ((listener, [grpc, status], tls), mut signals, descriptors): (
        Listeners,
        signals::Signals,
        Descriptors,
    ),
    metrics: NodeMetrics,
) -> Result<(), RunError> {
    let (draining, stop) = (CancellationToken::new(), CancellationToken::new());
    let (hosts, status_pages, links) =
        (names::hosts(&config), api::StatusPages::default(), api::Links::default());
    let (reloaded_actions, configured_actions) = watch::channel(Arc::default());
    let findings = Findings::new(shards, Arc::clone(&configuration.current().settings.findings));
    findings.start(history, &draining);
    let subscriber = {
        let findings = findings.clone();
        let (hosts, status_pages, links) = (hosts.clone(), status_pages.clone(), links.clone());
        let (pager, history, analyzer) = (pager.clone(), history.clone(), analyzer.clone());
        move |active @ Active { settings, .. }: &Active| {
            if !Arc::ptr_eq(&*reloaded_actions.borrow(), &settings.actions) {
                reloaded_actions.send_replace(Arc::clone(&settings.actions));
            }
            links.configure(&settings.links);
            status_pages.configure(&settings.status_pages);
            hosts.set_external_url(settings.alerts.explicit_external_url.as_ref());
            findings.configure(Arc::clone(&settings.findings));
            pager.refresh();
            history.configure(settings.history.clone());
            history.set_charts(active.chart_queries());
            analyzer.configure(settings.analysis.clone());
        }
    };
    configuration.start(Box::new(subscriber), &draining);
    problems::watch(pager, &config, history, &configuration);
    signals.loaded();
    let stores = wiring::Stores {
        series: Arc::new(history.clone()),
        diagnoses: Arc::new(diagnosis_store::LocalDiagnoses::new(shards)),
        findings: Arc::new(findings.clone()),
    };
    let probes = wiring::probes(&config, Arc::clone(&client), Some(&stores));
    let probes = logs.serve(address_exceptions::apply(probes, shards), logs::Purpose::Health);
    // The concurrency limit for probes run on behalf of other nodes, in addition to those of this node's shards.
    let remote_probe_limit = (descriptors.probes / 4).max(16);
    history.register_calls();
    let hub = Hub::start(
        shards,
        history,
        Arc::clone(&stores.findings),
        crate::kinds::KINDS,
        metrics.agents.clone(),
    );
    problems::watch_expiries(pager, hub.registry().clone(), findings.clone());
    let configured = configuration.clone();
    // `latest` can lag on a node that has just joined, which would then revert the labels of all hosts.
    hub.follow_defaults(move || configured.current().settings.defaults.clone());
    let context = ActionContext { client: Arc::clone(&client) };
    let actions = Actions::start(shards, pager, &hub, analyzer, context, configured_actions);
    let probing = Probing::start(wiring::local_node(&config, &client), shards, &hub, pager);
    let (extend_probe, _operator) =
        custom_resources::start(&config, &client, shards, history, pager, &stores);
    let extend_probe =
        wiring::profiles(shards, history, &configuration).start(extend_probe, &draining);
    let settings = Settings {
        shards: shards.clone(),
        build_probe: probing.probe_factory(probes, extend_probe, remote_probe_limit),
        max_concurrent_probes: descriptors.probes,
        sinks: wiring::sinks(&config, shards, &client).await?,
        metrics: metrics.actors.clone(),
        publish_metrics: metrics.publishing.clone(),
    };
    let actors = Arc::new(Actors::start(settings).await?);
    shards.accept_leadership(true);
    let memory = Memory::watch(config.node.memory_limit);
    let probes_without_stores = |purpose| {
        let probes = wiring::probes(&config, Arc::clone(&client), None);
        logs.serve(address_exceptions::apply(probes, shards), purpose)
    };
    let unattended = probes_without_stores(logs::Purpose::Unattended);
    probing.check_without_quorum(unattended, pager, remote_probe_limit, &draining);
    let extra_probes = probes_without_stores(logs::Purpose::Test);
    pager.check_parents_with(probing.extra_check_runner(extra_probes));
    let guards = (memory, descriptors);
    let tokens = [draining.clone(), stop.clone()];
    let services = (shards, history, pager, analyzer);
    let hooks =
        hooks::hooks(&actors, (&configuration, &config.node), services, &metrics, guards, tokens);
    let mut access = config.auth.as_ref().map(|auth| auth.access.clone());
    if let Some(oidc) = access.as_mut().and_then(|access| access.oidc.as_mut()) {
        oidc.provider.use_secrets(client.secrets.clone());
    }
    pager.set_incident_retention(access.as_ref().and_then(|access| access.personal_data_retention));
    let mut hooks = Hooks { hosts, tls, access, agents: Some(hub.clone()), ..hooks };
    hooks.findings = Some(findings);
    hooks.actions = Some(actions.clone());
    hooks::add_probing(&mut hooks, &probing, probes_without_stores(logs::Purpose::Test));
    tokio::spawn(reports::statement::record_requests(shards, hooks.cost.clone(), &draining));
    if let Some(calls) = config.auth.as_ref().and_then(|auth| auth.calls_per_second) {
        hooks.limits.calls_per_second = calls;
    }
    if status.is_some() {
        // Leave file descriptors for that listener, which accepts a quarter as many connections as the API.
        hooks.limits.connections -= hooks.limits.connections / 5;
    }
    let state = ApiState::new(shards.clone(), Hooks { status_pages, links, ..hooks });
    tokio::spawn(state.clone().expire_personal_data());
    crate::backup::start(backup, shards, history, pager, state.clone(), &draining);
    let clients = threads::ApiRuntime::new().map_err(RunError::Api)?;
    let (listener, grpc) = {
        let _there = clients.handle().enter();
        (listener.into_tokio()?, grpc.map(ApiListener::into_tokio).transpose()?)
    };
    if let Some(address) = grpc.as_ref().and_then(|grpc| grpc.local_addr().ok()) {
        info!(%address, "gRPC is served");
    }
    let (rest, stops) = (api::serve(listener, state.clone(), stop.clone()), stop.clone());
    let local_node = admin_socket::serve(&config, shards, &state, clients.handle(), &stop);
    let mut api = clients.handle().spawn(async move {
        let grpc = async {
            let Some(grpc) = grpc else { return Ok(()) };
            api::serve_grpc(grpc, state.clone(), stops.clone()).await
        };
        let status = async {
            let Some(ApiListener(status)) = status else { return Ok(()) };
            api::serve_status(TcpListener::from_std(status)?, state.clone(), stops.clone()).await
        };
        tokio::try_join!(rest, grpc, status).map(drop)
    });
    tokio::spawn(changes::run(shards.clone(), draining.clone()));
    let announcing = tokio::spawn(health_log::transitions(shards.clone(), stop.clone()));
    banner::ready(&config, declared, shards);
    let early = tokio::select! {
        () = signals.wait(&configuration) => None,
        ended = &mut api => Some(ended),
    };
    info!("the node is stopping: running probes finish, then everything is stored");
    let is_signalled = early.is_none() && !signals.removed.is_cancelled();
    tokio::spawn(signals.exit_on_second_signal(is_signalled));
    draining.cancel();
    actions.stop().await;
    hub.stop();
    // Stop notifications while still the leader, so that delivery results can be recorded for the next leader.
    pager.stop_sending().await;
    // Transfer leadership, which stops each shard's actors. The API stops after the actors, so that requests are served
    // while probes still report.
    shards.transfer_all_leadership(LEADER_TRANSFER_TIMEOUT).await;
    actors.stop().await;
    // Transfer any leadership that was gained meanwhile or could not be transferred: no probes run here any more.
    shards.transfer_all_leadership(FINAL_LEADER_TRANSFER_TIMEOUT).await;
    stop.cancel();
    let _ = announcing.await;
    let _ = local_node.await;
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
    let fatal = Arc::new(|reason: &str| {
        error!("{reason}; exiting, because the stored state can no longer be trusted");
        // Skip the exit handlers: RocksDB's would race with threads that still use the store, and crash the process.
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
        standalone: network.is_none(),
        journal_enabled: true,
        joins: joined.map(cluster::joins),
        ..alone
    }
}
