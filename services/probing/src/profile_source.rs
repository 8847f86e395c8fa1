//! The source `profiles`, whose resources come from the series in the history.
//!
//! Invariant: its own resource exists for as long as a job or an entry asks for a profile.

mod feed;
mod local;
mod source;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use history::History;
use kit::{CheckContext, CheckKind, Probe, Prober, Shared, SourceProbe};
use model::{
    CheckSpec, Owner, ResourceId, ResourceSpec, ResourceType,
    check::RunsOn,
    kind::{Check, Key, Metric},
    threshold::Threshold,
};
use profiles::{Catalog, SOURCE};
use raft::{Precondition, Registration, Removal, Reply, Shards};
use serde::Deserialize;
use serde_json::json;
use tokio_util::sync::CancellationToken;
use tracing::warn;

use crate::ExtendProbe;
use source::ProfileSource;

/// As for the orphans of sources, so that an idle node wakes up no more often.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The kind of source.
pub const KIND: CheckKind = CheckKind::of::<Unattached>();

/// The parts of a node that profiles use.
#[derive(Clone)]
pub struct Profiles {
    /// The replicated state.
    pub shards: Shards,
    /// The series and the scrape targets.
    pub history: History,
    /// Returns the profiles of the local replica's configuration.
    pub catalog: Arc<dyn Fn() -> Arc<Catalog> + Send + Sync>,
    /// Returns its `defaults.thresholds`.
    pub default_thresholds: Arc<dyn Fn() -> BTreeMap<String, Threshold> + Send + Sync>,
}

impl Profiles {
    /// Declares and removes the source until `stop`, and adds its probe to `extend`.
    pub fn start(self, extend: ExtendProbe, stop: &CancellationToken) -> ExtendProbe {
        tokio::spawn(self.shards.while_leader(
            "profiles",
            stop,
            self.clone(),
            |this: Self, _, ended| async move {
                ended.run_until_cancelled(Box::pin(this.follow_catalog())).await;
            },
        ));
        tasks::spawn_supervised("profiles-local", stop, self.clone(), local::run);
        Box::new(move |spec, probe| -> Arc<dyn Probe> {
            if spec.check.kind() != SOURCE || spec.id != ResourceId::of_source(SOURCE) {
                return extend(spec, probe);
            }
            Arc::new(SourceProbe::new(
                Arc::new(ProfileSource::new(self.clone())),
                ProfileSource::check,
            ))
        })
    }

    async fn follow_catalog(&self) {
        let mut last_error = None;
        loop {
            let error = self.reconcile().await.err();
            if let Some(reason) = error.as_ref().filter(|_| error != last_error) {
                warn!(reason, "cannot start or stop the source of profiles; retrying");
            }
            last_error = error;
            raft::next_poll(POLL_INTERVAL).await;
        }
    }

    async fn reconcile(&self) -> Result<(), String> {
        let shards = &self.shards;
        let id = ResourceId::of_source(SOURCE);
        let row = shards.local_resource(&id);
        let is_ours = row.as_ref().is_some_and(|row| row.spec.check.kind() == SOURCE);
        if (self.catalog)().is_in_use() == is_ours {
            return Ok(());
        }
        match row {
            Some(_) if !is_ours => Err(format!("another source has the id {id}; rename it")),
            Some(row) if row.identity.owner != Owner::Api => Ok(()),
            Some(_) => {
                // A new leader may not have applied the latest configuration yet.
                shards.meta_barrier().await.map_err(|error| error.to_string())?;
                if !(self.catalog)().is_in_use() {
                    let removal =
                        Removal { id, owner: Owner::Api, precondition: Precondition::None };
                    shards.remove(removal, None).await.map_err(|error| error.to_string())?;
                }
                Ok(())
            }
            None if shards.rules_version() < raft::CONFIG_RULES => {
                Err("some nodes run version 0.3.0; upgrade them".to_owned())
            }
            None => {
                let spec = ResourceSpec {
                    check: CheckSpec::new(SOURCE, &json!({}), RunsOn::Anywhere),
                    // It reads this node's own history, so there is nothing for another node to confirm.
                    skips_confirmation: true,
                    ..ResourceSpec::fed(id, ResourceType::Service, SOURCE, "")
                };
                let registration =
                    Registration { spec, owner: Owner::Api, precondition: Precondition::Absent };
                match shards
                    .declare(registration, None)
                    .await
                    .map_err(|error| error.to_string())?
                    .reply
                {
                    Reply::Rejected(rejection) => Err(rejection.to_string()),
                    _ => Ok(()),
                }
            }
        }
    }
}

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
struct ProfilesCheck {}

impl Check for ProfilesCheck {
    const NAME: &'static str = SOURCE;
    const ABOUT: &'static str = "Resources from the series of exporters. The cluster declares this source when a scrape job has a `profile`.";
    const EXAMPLE: &'static str = "\
history:
  scrape_configs:
    - { job_name: proxies, profile: auto, static_configs: [{ targets: [\"lb1:8405\"] }] }
sources:
  - profiles: { name: profiles } # only needed to set labels
    labels: { team: platform }
";
    const KEYS: &'static [Key] = &[];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("resources", "", "Resources that profiles have made."),
        Metric::new("evaluation_ms", "ms", "Duration of the last evaluation."),
    ]);
    const IS_SOURCE: bool = true;
    const RUNS_ON_AGENTS: bool = false;
}

/// The prober for the sources that [`Profiles::start`] does not take.
struct Unattached;

impl Prober for Unattached {
    type Check = ProfilesCheck;

    fn new(_shared: Arc<Shared>) -> Self {
        Self
    }

    fn probe(&self, _: ProfilesCheck, _: CheckContext<'_>) -> Result<Arc<dyn Probe>, String> {
        Err("a `profiles` source needs a running node, and the name `profiles`".into())
    }
}
