//! Applies the agent's own file, at the start and on SIGHUP.
//!
//! Invariant: a file takes effect entirely or not at all, and no check or source outlives the settings that allowed it.

use std::{convert::Infallible, path::Path, sync::Arc};

use kit::{Probes, Shared, action::ActionContext};
use logs::{Logs, OwnChecks, Purpose};
use tokio::{signal::unix::Signal, sync::Semaphore, task::spawn_blocking};
use tracing::{error, info};

use crate::{
    actions::Actions,
    check::{Context, MAX_CONCURRENT_CHECKS},
    diagnoses::Diagnoses,
    findings::Assessments,
    kinds::{CHECKS, KINDS},
    recorder::Recorder,
    series::OutboxStore,
    session::Agent,
    settings::Settings,
};

/// The parts of the checks' [`Context`] that do not depend on the file.
pub(crate) struct Loader {
    pub(crate) name: String,
    pub(crate) store: OutboxStore,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) diagnoses: Arc<Diagnoses>,
    pub(crate) assessments: Arc<Assessments>,
    pub(crate) logs: Arc<Logs>,
    /// The digest of the settings in effect.
    pub(crate) digest: String,
}

impl Loader {
    pub(crate) fn context(&self, settings: Settings) -> Result<Context, String> {
        let diagnoses = Arc::clone(&self.diagnoses);
        let shared = Shared {
            client: Arc::new(settings.client()?),
            node: self.name.clone(),
            sections: settings.sections,
            kinds: KINDS,
            series: Some(Arc::new(self.store.clone())),
            diagnoses: Some(diagnoses.clone()),
            findings: Some(self.assessments.clone()),
        };
        let context = ActionContext { client: Arc::clone(&shared.client) };
        self.logs.configure(settings.allow.logs.clone(), OwnChecks::default());
        Ok(Context {
            actions: Arc::new(Actions { entries: settings.actions, context }),
            probes: self.logs.serve(Probes::new(shared, CHECKS), Purpose::Health),
            allow: Arc::new(settings.allow),
            secrets: settings.secrets,
            recorder: Arc::clone(&self.recorder),
            diagnoses,
            permits: Semaphore::new(MAX_CONCURRENT_CHECKS),
            stalls: tasks::stalls::Stalls::watch(),
        })
    }

    /// Reloads the file after each signal.
    pub(crate) async fn run(
        mut self,
        agent: &Agent,
        file: Option<&Path>,
        mut hang_up: Signal,
    ) -> Infallible {
        while hang_up.recv().await.is_some() {
            match self.reload(agent, file).await {
                Ok(true) => info!("reloaded the configuration, and restarted the checks"),
                Ok(false) => info!("the configuration is unchanged"),
                Err(reason) => {
                    error!("cannot reload, so the previous settings remain: {}", reason.trim_end());
                }
            }
        }
        std::future::pending().await
    }

    /// Returns false if no value has changed. The checks then retain their state, such as counts of restarts.
    async fn reload(&mut self, agent: &Agent, file: Option<&Path>) -> Result<bool, String> {
        let file = file.map(Path::to_owned);
        let loaded = spawn_blocking(move || Settings::load(file.as_deref())).await;
        let settings =
            loaded.map_err(|panic| panic.to_string())?.map_err(|error| error.to_string())?;
        if settings.digest == self.digest {
            return Ok(false);
        }
        let (digest, spool_bytes) = (settings.digest.clone(), settings.spool_bytes);
        agent.assignments.restart(self.context(settings)?);
        agent.scraper.restart(&agent.cache.get().scrapes);
        agent.outbox.resize(spool_bytes);
        self.digest = digest;
        Ok(true)
    }
}
