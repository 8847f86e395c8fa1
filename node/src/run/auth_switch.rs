//! Follows `bellwether auth enable` and `auth disable`, on a node whose file has no `auth`.
//!
//! The node restarts itself, because its listeners, open streams and probes all depend on authentication.
//!
//! Invariant: it restarts only if it would start again, and the cluster can spare it.

use std::{
    env, io, os::unix::process::CommandExt, path::PathBuf, process::Command, time::Duration,
};

use api::Access;
use raft::{ProposeError, Shards};
use store::auth_switch::{self, AuthSwitch};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::{RunError, address_exceptions::Search, exposure, reload::FirstLoad};
use crate::{
    cli::args::RunArgs,
    config::{Auth, Config, ConfigInputs},
};

/// Each poll also renews the node's place in the queue for the restart lock.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time for which a node that has joined waits for `meta`. It answers no health probe meanwhile.
const META_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason why the node cannot follow the switch yet.
#[derive(Debug, thiserror::Error)]
enum Delay {
    #[error(transparent)]
    Store(#[from] ProposeError),
    #[error(transparent)]
    Probes(#[from] client::tls::SetupError),
    #[error("it would not start again: {0}")]
    Files(String),
    #[error("it waits for the restart lock: {0}")]
    RestartLock(String),
}

/// The task that follows the switch.
#[derive(Clone)]
pub(super) struct Follower {
    shards: Shards,
    inputs: ConfigInputs,
    /// The flag `--insecure`.
    insecure: bool,
    /// True if this process requires authentication.
    is_on: bool,
    restart: CancellationToken,
}

impl Follower {
    /// Sets `config.auth` as the switch says. Returns `None` if the node's file has `auth`, which always applies.
    ///
    /// # Errors
    ///
    /// Sign-in is off, and other machines can reach the node.
    pub(super) async fn apply(
        config: &mut Config,
        shards: &Shards,
        args: &RunArgs,
        restart: &CancellationToken,
    ) -> Result<Option<Self>, RunError> {
        let insecure = args.insecure;
        if config.auth.is_some() {
            return exposure::check(config, insecure).map(|()| None);
        }
        if timeout(META_TIMEOUT, receive_switch(shards)).await.is_err() {
            warn!("the cluster has not sent its state yet; until it has, the API answers 503");
        }
        let is_on = auth_switch::get(shards) == AuthSwitch::On;
        let is_exposed = exposure::needs_sign_in(config, insecure);
        let access = Access { is_exposed, ..Access::default() };
        config.auth = is_on.then_some(Auth { access, calls_per_second: None });
        exposure::check(config, insecure)?;
        let (shards, inputs, restart) = (shards.clone(), args.config_inputs(), restart.clone());
        Ok(Some(Self { shards, inputs, insecure, is_on, restart }))
    }

    /// Runs until the node has to restart, or `stop` is cancelled.
    pub(super) fn start(self, search: Search, stop: &CancellationToken) {
        tasks::spawn_supervised("auth-switch", stop, (self, search), |(follower, search)| {
            follower.follow(search)
        });
    }

    async fn follow(self, search: Search) {
        let mut logged = String::new();
        while !self.restart.is_cancelled() {
            let outcome = match (auth_switch::get(&self.shards), self.is_on) {
                (AuthSwitch::Requested, false) => Box::pin(self.turn_on(&search)).await,
                (AuthSwitch::On, false) | (AuthSwitch::Off, true) => self.request_restart().await,
                // Only an open node completes a request, so that no team's later check can get an exception.
                (AuthSwitch::Off, false) | (AuthSwitch::On | AuthSwitch::Requested, true) => Ok(()),
            };
            if let Err(delay) = outcome
                && delay.to_string() != logged
            {
                logged = delay.to_string();
                warn!("the node cannot turn sign-in on or off yet: {logged}");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn turn_on(&self, search: &Search) -> Result<(), Delay> {
        let exceptions = search.run().await?;
        for exception in exceptions {
            store::write(&self.shards, vec![exception]).await?;
        }
        // The search takes a while, in which the request may have been withdrawn.
        if auth_switch::get(&self.shards) == AuthSwitch::Requested {
            auth_switch::set(&self.shards, AuthSwitch::On).await?;
        }
        Ok(())
    }

    async fn request_restart(&self) -> Result<(), Delay> {
        let (inputs, insecure, turns_on) = (self.inputs.clone(), self.insecure, !self.is_on);
        let validate = move || {
            let (mut config, _) = FirstLoad::read(inputs).map_err(|error| error.to_string())?;
            if turns_on {
                config.auth.get_or_insert_default();
            }
            exposure::check(&config, insecure).map_err(|error| error.to_string())
        };
        let validated = spawn_blocking(validate).await;
        validated.unwrap_or_else(|panic| Err(panic.to_string())).map_err(Delay::Files)?;
        if !self.shards.peers().is_empty() {
            let lock = self.shards.with_audit(None).request_restart_lock(self.shards.node_id());
            let permission =
                lock.await?.map_err(|rejection| Delay::RestartLock(rejection.to_string()))?;
            if !permission.may_stop {
                return Err(Delay::RestartLock(permission.reason));
            }
        }
        info!("the node restarts to turn sign-in {}", if self.is_on { "off" } else { "on" });
        self.restart.cancel();
        Ok(())
    }
}

async fn receive_switch(shards: &Shards) {
    let mut applied = shards.meta_applied();
    while !auth_switch::is_known(shards) && applied.changed().await.is_ok() {}
}

/// Replaces this process by a new start. It keeps its id, so that a terminal or a service manager notices nothing.
/// Returns only on failure.
pub(super) fn restart_process() -> io::Error {
    let mut arguments = env::args_os();
    let name = arguments.next().unwrap_or_default();
    // The running binary has no path any more once a package upgrade has replaced it.
    let binary = env::current_exe()
        .ok()
        .filter(|path| path.exists())
        .unwrap_or_else(|| PathBuf::from(&name));
    // That flag is consent to one loss, not to any later one.
    let arguments = arguments.filter(|argument| argument != "--accept-data-loss");
    Command::new(binary).arg0(name).args(arguments).exec()
}
