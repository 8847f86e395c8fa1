//! Starts the agent's parts, and stops them on a signal.
//!
//! Invariant: after SIGTERM or SIGINT, every record that the cluster has not acknowledged is in the spool.

use std::{sync::Arc, time::Duration};

use tokio::{
    signal::unix::{SignalKind, signal},
    time::timeout,
};
use tracing::{info, warn};

use crate::{
    Args, Error, actions,
    assignments::Assignments,
    cache::Cache,
    clock::Clock,
    connection::Connector,
    data_dir::DataDir,
    diagnoses::Diagnoses,
    identity::{self, Identity},
    outbox::Outbox,
    recorder::Recorder,
    reload::Loader,
    scrape::Scraper,
    series::OutboxStore,
    session::Agent,
    settings::Settings,
};

/// Threads for blocking work start on demand. Checks limit their own use, so that hung mounts cannot take all.
const MAX_BLOCKING_THREADS: usize = 64;
/// The longest wait for the cache's last write, and for cancelled checks to end their processes.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs the agent until it receives SIGTERM or SIGINT. SIGHUP reloads its file.
///
/// # Errors
/// The agent cannot start, or its enrolment is rejected.
pub fn run(args: &Args) -> Result<(), Error> {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.max_blocking_threads(MAX_BLOCKING_THREADS).enable_all().build();
    let runtime = runtime.map_err(cannot_start)?;
    let result = runtime.block_on(Box::pin(run_until_stopped(args)));
    runtime.shutdown_timeout(STOP_TIMEOUT);
    result
}

async fn run_until_stopped(args: &Args) -> Result<(), Error> {
    let mut terminate = signal(SignalKind::terminate()).map_err(cannot_start)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(cannot_start)?;
    let hang_up = signal(SignalKind::hangup()).map_err(cannot_start)?;
    let settings =
        Settings::load(args.config()).map_err(|error| Error::Usage(error.to_string()))?;
    let directory = DataDir::open(args.data_dir()).map_err(Error::System)?;
    let identity = load_identity(args, &directory).await?;
    let (credentials, _) = identity.credentials(false).expect("`apply` requires them");
    let (cache, cache_writer) = Cache::open(&directory, credentials);
    let (agent, loader) = start(&credentials.name, settings, &directory, cache)?;
    let connector = Connector::new(&agent, &directory, identity)?;
    let diagnoses = Arc::clone(&loader.diagnoses);
    let mut stop_signal = async || {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    };
    // The connection and the checks continue while actions finish.
    let stopped = async {
        stop_signal().await;
        tokio::select! {
            () = actions::drain() => {}
            () = stop_signal() => {}
        }
    };
    let result = tokio::select! {
        error = connector.run() => Err(error),
        never = loader.run(&agent, args.config(), hang_up) => match never {},
        never = diagnoses.save_changes(&agent.cache) => match never {},
        () = stopped => Ok(()),
    };
    diagnoses.save(&agent.cache);
    agent.assignments.replace(&[], false);
    agent.scraper.replace(&[]);
    agent.disconnected();
    agent.outbox.close().await;
    drop(agent);
    let _ = timeout(STOP_TIMEOUT, cache_writer).await;
    result.inspect(|()| info!("stopped"))
}

async fn load_identity(args: &Args, directory: &DataDir) -> Result<Identity, Error> {
    let stored: Identity = directory.read(identity::FILE).map_err(Error::System)?;
    let host_name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let mut identity = stored.clone();
    identity.apply(args.given(stored.is_enrolled())?, &host_name).map_err(Error::Usage)?;
    if identity != stored {
        directory.write(identity::FILE, &identity).await.map_err(Error::System)?;
    }
    Ok(identity)
}

/// Builds the shared state, and starts the checks of the previous run.
fn start(
    name: &str,
    settings: Settings,
    directory: &DataDir,
    cache: Cache,
) -> Result<(Agent, Loader), Error> {
    let clock = Clock::restore(cache.get().clock);
    let cluster = clock.clone();
    client::clock::follow(move || cluster.now().unwrap_or_else(client::clock::local_now));
    let outbox =
        Outbox::open(directory.join("spool"), settings.spool_bytes).map_err(cannot_start)?;
    let recorder = Arc::new(Recorder::new(clock.clone(), outbox.clone()));
    let loader = Loader {
        name: name.to_owned(),
        store: OutboxStore { clock: clock.clone(), outbox: outbox.clone() },
        recorder: Arc::clone(&recorder),
        diagnoses: Arc::new(Diagnoses::restore(&cache.get())),
        assessments: Arc::default(),
        logs: logs::Logs::open(&directory.join("logs")),
        digest: settings.digest.clone(),
    };
    let assignments = Arc::new(Assignments::new(loader.context(settings).map_err(Error::System)?));
    let count = cache.get().assignments.len();
    info!("bellwether-agent {} started; stored checks: {count}", env!("CARGO_PKG_VERSION"));
    if count > 0 && clock.now().is_none() {
        warn!(
            "the system's clock has gone back, so results are discarded until the agent connects"
        );
    }
    assignments.replace(&cache.get().assignments, false);
    let scraper = Arc::new(Scraper::new(Arc::clone(&assignments), loader.store.clone()));
    scraper.replace(&cache.get().scrapes);
    let assessments = Arc::clone(&loader.assessments);
    Ok((Agent { clock, cache, outbox, recorder, assignments, assessments, scraper }, loader))
}

fn cannot_start(error: impl std::fmt::Display) -> Error {
    Error::System(format!("cannot start: {error}"))
}
