//! `bellwether sources --dry-run`: shows what the sources of a file would discover and cost.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::IsTerminal,
    time::Duration,
};

use futures_util::future::join_all;
use kit::{
    Finding, Probe,
    source::{Listener, Look, Source},
};
use model::{
    Health, HealthStatus, Metrics, Outcome, ResourceId, ResourceSpec, Severity, ShardTime,
    health::{Input, RULES},
    spec::Origin,
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{SourcesArgs, show};
use crate::{
    cli::{
        error::{CliError, Verdict},
        output::{Output, note},
        text::now,
    },
    config::{Config, Origins},
    kinds::KINDS,
    run,
};

const LOOK: Duration = Duration::from_millis(500);
/// The interval between progress messages.
const PROGRESS: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_secs(600);

/// The ids of the resources that a source has reported.
#[derive(Default)]
struct Told(Mutex<BTreeSet<ResourceId>>);

impl Listener for Told {
    fn changed(&self, id: ResourceId) {
        self.0.lock().insert(id);
    }

    fn turned(&self) {}
}

/// Runs one full discovery for each source. Exits 1 if one is failing.
pub(crate) async fn rehearse(args: &SourcesArgs, output: &Output) -> Result<Verdict, CliError> {
    let origins = Origins {
        file: args.config.clone(),
        environment: std::env::vars_os().collect(),
        ..Origins::default()
    };
    let config = Config::load(&origins)
        .map_err(|invalid| CliError::Failed(invalid.to_string().trim_end().to_owned()))?;
    let client =
        run::client(&config, false).map_err(|error| CliError::Failed(error.to_string()))?;
    let probes = run::probes(&config, client);
    let sources = config
        .resources
        .iter()
        .filter(|spec| KINDS.of(&spec.check).is_some_and(|kind| kind.is_source));
    let tried =
        join_all(sources.map(async |spec| one(spec, &*probes.build(spec, Origin::Config)).await))
            .await;
    show(&Value::Array(tried), output)
}

/// Runs one source and returns its state in the format of `GET …/sources`.
async fn one(spec: &ResourceSpec, probe: &dyn Probe) -> Value {
    let (told, source) = (Told::default(), probe.source());
    let finding = match &source {
        Some(source) => {
            source.rehearse();
            tokio::select! {
                finding = listed(&spec.name, probe) => finding,
                () = source.watch(&told) => probe.run(Instant::now()).await,
            }
        }
        None => probe.run(Instant::now()).await,
    };
    let (status, reason, metrics) = match finding {
        Finding::Concluded { outcome: Outcome::Passed { message }, metrics } => {
            (HealthStatus::Healthy, message, metrics)
        }
        Finding::Concluded {
            outcome: Outcome::Failed { severity: Severity::Warning, reason },
            metrics,
        } => (HealthStatus::Warning, reason, metrics),
        Finding::Concluded { outcome: Outcome::Failed { reason, .. }, metrics } => {
            (HealthStatus::Critical, reason, metrics)
        }
        Finding::Missed { detail, .. } => (HealthStatus::Unknown, detail, Metrics::default()),
    };
    let resources =
        source.map(|source| counted(&*source, &told.0.into_inner())).unwrap_or_default();
    json!({"name": spec.name, "kind": spec.check.kind(), "resource_id": spec.id, "health_status": status, "reason": reason,
        "last_updated": now(), "resources": resources, "metrics": {"extra": metrics.extra}})
}

/// Polls the probe until the initial discovery is complete, and returns its result.
async fn listed(name: &str, probe: &dyn Probe) -> Finding {
    let (began, mut told) = (Instant::now(), Instant::now());
    loop {
        let finding = probe.run(Instant::now() + LOOK).await;
        // Also wait after the last listing, because its resources are reported a moment later.
        sleep(LOOK).await;
        match &finding {
            Finding::Missed { detail, .. } if began.elapsed() < PATIENCE => {
                if told.elapsed() >= PROGRESS && std::io::stderr().is_terminal() {
                    note(&format!("{name}: {detail}"));
                    told = Instant::now();
                }
            }
            _ => return finding,
        }
    }
}

/// Counts the discovered resources by health.
fn counted(source: &dyn Source, ids: &BTreeSet<ResourceId>) -> BTreeMap<HealthStatus, u64> {
    let mut counts = BTreeMap::from(HealthStatus::ALL.map(|status| (status, 0)));
    for id in ids {
        let mut health = Health::by(RULES);
        match source.look(id) {
            Look::There(found) => {
                health.observe(&found.spec.policy, ShardTime(0), &Input::Seen(found.sighting));
            }
            Look::Checked(_) => {}
            Look::Gone | Look::Unsure => continue,
        }
        *counts.entry(health.status()).or_default() += 1;
    }
    counts
}
