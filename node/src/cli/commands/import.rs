//! `bellwether import --test`: runs the converted checks once, without a node.

use std::{fs, io};

use cli::{error::CliError, import::TestResult, output::note};
use futures_util::{StreamExt, stream};
use kit::{ProbeResult, Probes};
use model::{HealthStatus, Metrics, Outcome, Policy, ResourceSpec, Severity, spec::Origin};
use tokio::time::Instant;

use crate::{
    config::{Config, ConfigInputs},
    kinds::KINDS,
    run,
};

/// Low enough that the checks neither overload a shared server nor distort each other's response times.
const MAX_CONCURRENT_CHECKS: usize = 16;

/// Runs each check of a configuration once. Push checks and sources have nothing to run once, and are named instead.
pub(crate) async fn test_checks(yaml: &str) -> Result<Vec<TestResult>, CliError> {
    let config = load(yaml)?;
    let client =
        run::client(&config, false).map_err(|error| CliError::Failed(error.to_string()))?;
    let probes = run::probes(&config, client, None);
    let mut runs = Vec::new();
    for spec in &config.resources {
        if spec.check.is_probed() && !KINDS.of(&spec.check).is_some_and(|kind| kind.is_source) {
            runs.push(test(spec, &probes));
        } else {
            note(&format!("{} is not tested: it is a push check or a source", spec.id));
        }
    }
    Ok(stream::iter(runs).buffered(MAX_CONCURRENT_CHECKS).collect().await)
}

/// Loads the text as a node would, but without the environment and any `conf.d`.
fn load(yaml: &str) -> Result<Config, CliError> {
    let unwritable = |error: io::Error| {
        CliError::Failed(format!("cannot write a temporary file to test the checks: {error}"))
    };
    let directory = tempfile::tempdir().map_err(unwritable)?;
    let file = directory.path().join("imported.yaml");
    fs::write(&file, yaml).map_err(unwritable)?;
    Config::load(&ConfigInputs { file: Some(file), ..ConfigInputs::default() })
        .map_err(|invalid| CliError::Failed(invalid.to_string().trim_end().to_owned()))
}

async fn test(spec: &ResourceSpec, probes: &Probes) -> TestResult {
    let probe = probes.build(spec, Origin::Config);
    let (health_status, reason) = match probe.run(Instant::now() + spec.timeout.as_duration()).await
    {
        ProbeResult::Concluded { outcome, metrics }
        | ProbeResult::Diagnosed { outcome, metrics, .. } => {
            evaluate(&spec.policy, outcome, &metrics)
        }
        ProbeResult::Missed { detail, .. } => (HealthStatus::Unknown, detail),
    };
    TestResult { id: spec.id.to_string(), health_status, reason }
}

/// Returns the worst of the outcome and the thresholds, as if all hold times had passed.
fn evaluate(policy: &Policy, outcome: Outcome, metrics: &Metrics) -> (HealthStatus, String) {
    let own = match outcome {
        Outcome::Passed { message } => (None, message),
        Outcome::Failed { severity, reason } => (Some(severity), reason),
    };
    let violations = metrics.iter().filter_map(|(name, value)| {
        let threshold = policy.threshold_for(name)?;
        let severity = threshold.violated(value, None)?;
        let limit = threshold.limit(severity)?;
        Some((Some(severity), format!("{name} is {value:.2}, beyond its threshold of {limit}")))
    });
    match violations.fold(own, |worst, next| if next.0 > worst.0 { next } else { worst }) {
        (None, message) => (HealthStatus::Healthy, message),
        (Some(Severity::Warning), reason) => (HealthStatus::Warning, reason),
        (Some(Severity::Critical), reason) => (HealthStatus::Critical, reason),
    }
}
