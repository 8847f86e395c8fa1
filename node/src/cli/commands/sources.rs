//! `bellwether source list --dry-run`: shows what the sources of a file would discover and cost.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::IsTerminal,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use clap::Args;
use cli::{
    error::{CliError, Verdict},
    output::{Output, note},
    sources::show,
    text::now,
};
use futures_util::future::join_all;
use kit::{
    Probe, ProbeResult,
    source::{Listener, ResourceLookup, Source},
};
use model::{
    Health, HealthStatus, Metrics, Outcome, ResourceId, ResourceSpec, Severity, ShardTime,
    health::{Input, RULES},
    spec::Origin,
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::{
    config::{Config, ConfigInputs},
    kinds::KINDS,
    run,
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(600);

/// `bellwether source list`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether source list                                    the state and daily API cost of each source\n  bellwether source list --dry-run --config my.yaml         test the sources of a file without running a node"
)]
pub(crate) struct SourcesArgs {
    /// Run discovery once locally, with this shell's credentials, without a node and without billable API calls
    #[arg(long, global = true, requires = "config")]
    pub(crate) dry_run: bool,
    /// Configuration file with the sources to test
    #[arg(short, long, global = true, value_name = "FILE", requires = "dry_run")]
    config: Option<PathBuf>,
    /// Save the responses of AWS, Azure and Google Cloud to this file, redacted, for a bug report
    #[arg(long, global = true, value_name = "FILE", requires = "dry_run")]
    save_responses: Option<PathBuf>,
    /// The only verb, which may be left out.
    #[command(subcommand)]
    _verb: Option<SourceVerb>,
}

#[derive(Debug, Clone, clap::Subcommand)]
enum SourceVerb {
    /// List discovery sources and their state; exits 1 if one is failing
    #[command(after_help = "Example:\n  bellwether source list --dry-run --config my.yaml")]
    List,
}

/// The ids of the resources that a source has reported.
#[derive(Default)]
struct DiscoveredIds(Mutex<BTreeSet<ResourceId>>);

impl Listener for DiscoveredIds {
    fn changed(&self, id: ResourceId) {
        self.0.lock().insert(id);
    }

    fn feed_changed(&self) {}
}

/// Runs one full discovery for each source. Exits 1 if one is failing.
pub(crate) async fn run_dry(args: &SourcesArgs, output: &Output) -> Result<Verdict, CliError> {
    let config_inputs = ConfigInputs {
        file: args.config.clone(),
        environment: std::env::vars_os().collect(),
        ..ConfigInputs::default()
    };
    let (config, _) = Config::load_offline(&config_inputs)
        .map_err(|invalid| CliError::Failed(invalid.to_string().trim_end().to_owned()))?;
    let client =
        run::client(&config, false).map_err(|error| CliError::Failed(error.to_string()))?;
    let probes = run::probes(&config, client, None);
    let sources = config
        .resources
        .iter()
        .filter(|spec| KINDS.of(&spec.check).is_some_and(|kind| kind.is_source));
    // The files and sockets that an agent's source names are not those of this machine.
    let (remote, sources): (Vec<_>, Vec<_>) = sources.partition(|spec| spec.probe_agent.is_some());
    for spec in remote {
        note(&format!("skipping {}, which runs on an agent", spec.id));
    }
    let built: Vec<Arc<dyn Probe>> =
        sources.iter().map(|spec| probes.build(spec, Origin::Config)).collect();
    if args.save_responses.is_some() {
        built.iter().filter_map(|probe| probe.source()).for_each(|one| one.record_responses());
    }
    let runs = sources.iter().zip(&built).map(|(spec, probe)| run_source(spec, &**probe));
    let tried = join_all(runs).await;
    let verdict = show(&Value::Array(tried), output)?;
    if let Some(path) = &args.save_responses {
        save_responses(path, &sources, &built)?;
    }
    Ok(verdict)
}

/// Writes the recorded responses, without the names of their sources.
fn save_responses(
    path: &Path,
    specs: &[&ResourceSpec],
    probes: &[Arc<dyn Probe>],
) -> Result<(), CliError> {
    let mut recordings = Vec::new();
    for (spec, probe) in specs.iter().zip(probes) {
        match probe.source().and_then(|source| source.recorded_responses()) {
            Some(mut recording) => {
                recording["kind"] = json!(spec.check.kind());
                recordings.push(recording);
            }
            None => note(&format!("{} has no responses to save; only cloud sources do", spec.id)),
        }
    }
    let document = json!({"version": env!("CARGO_PKG_VERSION"), "sources": recordings});
    std::fs::write(path, format!("{document:#}\n"))
        .map_err(|error| CliError::Failed(format!("cannot write {}: {error}", path.display())))?;
    note(&format!(
        "saved the redacted responses to {}; read it before you share it",
        path.display()
    ));
    Ok(())
}

/// Runs one source and returns its state in the format of `GET …/sources`.
async fn run_source(spec: &ResourceSpec, probe: &dyn Probe) -> Value {
    let (reported, source) = (DiscoveredIds::default(), probe.source());
    let result = match &source {
        Some(source) => {
            source.enable_dry_run();
            tokio::select! {
                result = wait_for_discovery(&spec.name, probe) => result,
                () = source.watch(&reported) => probe.run(Instant::now()).await,
            }
        }
        None => probe.run(Instant::now()).await,
    };
    let (status, reason, metrics) = match result {
        ProbeResult::Concluded { outcome, metrics }
        | ProbeResult::Diagnosed { outcome, metrics, .. } => match outcome {
            Outcome::Passed { message } => (HealthStatus::Healthy, message, metrics),
            Outcome::Failed { severity: Severity::Warning, reason } => {
                (HealthStatus::Warning, reason, metrics)
            }
            Outcome::Failed { reason, .. } => (HealthStatus::Critical, reason, metrics),
        },
        ProbeResult::Missed { detail, .. } => (HealthStatus::Unknown, detail, Metrics::default()),
    };
    let resources = source
        .map(|source| count_by_health(&*source, &reported.0.into_inner()))
        .unwrap_or_default();
    json!({"name": spec.name, "kind": spec.check.kind(), "resource_id": spec.id, "health_status": status, "reason": reason,
        "last_updated": now(), "resources": resources, "metrics": {"extra": metrics.extra}})
}

/// Polls the probe until the initial discovery is complete, and returns its result.
async fn wait_for_discovery(name: &str, probe: &dyn Probe) -> ProbeResult {
    let (began, mut reported) = (Instant::now(), Instant::now());
    loop {
        let result = probe.run(Instant::now() + POLL_INTERVAL).await;
        // Also wait after the last listing, because its resources are reported a moment later.
        sleep(POLL_INTERVAL).await;
        match &result {
            ProbeResult::Missed { detail, .. } if began.elapsed() < DISCOVERY_TIMEOUT => {
                if reported.elapsed() >= PROGRESS_INTERVAL && std::io::stderr().is_terminal() {
                    note(&format!("{name}: {detail}"));
                    reported = Instant::now();
                }
            }
            _ => return result,
        }
    }
}

/// Counts the discovered resources by health.
fn count_by_health(source: &dyn Source, ids: &BTreeSet<ResourceId>) -> BTreeMap<HealthStatus, u64> {
    let mut counts = BTreeMap::from(HealthStatus::ALL.map(|status| (status, 0)));
    for id in ids {
        let mut health = Health::with_rules(RULES);
        match source.lookup(id) {
            ResourceLookup::Present(found) => {
                health.observe(&found.spec.policy, ShardTime(0), &Input::Seen(found.sighting));
            }
            ResourceLookup::Checked(_) => {}
            ResourceLookup::Gone | ResourceLookup::Unknown => continue,
        }
        *counts.entry(health.status()).or_default() += 1;
    }
    counts
}
