//! Fuzzes the API with schemathesis, based on the node's OpenAPI document: no 5xx, no undocumented responses, no hangs.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitStatus},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, Node,
    control::{note, skip},
    process::Process,
};
use serde_json::json;

/// Generated requests of each kind per operation.
const EXAMPLES: &str = "10";
/// Time limit for a run on a busy machine. About 200 operations take several minutes of CPU time.
const RUN_TIMEOUT: Duration = Duration::from_secs(1_200);
/// Time limit for installing schemathesis.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(180);
/// The exit code of a script when its program is not available on this machine.
const UNAVAILABLE: i32 = 3;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Schemathesis; run `make test-integration AREA=clients`"]
async fn integration_clients_schemathesis_finds_nothing() -> Result<()> {
    let Some(program) = program().await? else { return Ok(()) };
    // Two resources, so that there is a second page and requests can carry its continuation token.
    let config = ["shop", "api"].into_iter().fold(Config::new(), |config, name| {
        config.resource(json!({"type": "HOST", "name": name, "labels": {"team": "shop"},
            "cluster_id": "c1", "check": {"push": {"ttl": "1h"}}}))
    });
    let node = Node::start(&config).await?;
    let (report, passed) = fuzz(&program, &node).await?;
    note(&summary(&report));
    ensure!(passed, "schemathesis found failures:\n{report}");
    ensure!(node.client().is_ready().await, "the node is no longer ready");
    Ok(())
}

/// Locates schemathesis. Reports a skip and returns `None` if it is not available.
async fn program() -> Result<Option<PathBuf>> {
    let directory = tempfile::tempdir()?;
    let script = Command::new(root().join("scripts/schemathesis"));
    let (status, output) = run(script, directory.path(), INSTALL_TIMEOUT).await?;
    let last = output.lines().last().unwrap_or_default().trim();
    if status.code() == Some(UNAVAILABLE) {
        skip("schemathesis", last.trim_start_matches("schemathesis: "));
        return Ok(None);
    }
    ensure!(status.success(), "scripts/schemathesis failed: {output}");
    Ok(Some(PathBuf::from(last)))
}

/// Runs the fuzzer. Returns its report, and true if it found no failures.
async fn fuzz(program: &Path, node: &Node) -> Result<(String, bool)> {
    let server = format!("http://{}", node.address());
    let seed = mutate::seed().to_string();
    note(&format!("schemathesis: BELLWETHER_SEED={seed}"));
    let mut command = Command::new(program);
    command
        .args(["--config-file", "schemathesis.toml", "run", &format!("{server}/openapi.json")])
        .args(["--max-examples", EXAMPLES, "--seed", &seed, "--no-color"])
        .current_dir(root().join("tests/schemathesis"))
        .env("BELLWETHER_SERVER", &server)
        // A persistent example database would make runs differ and litter the checkout.
        .env("HYPOTHESIS_STORAGE_DIRECTORY", node.dir())
        .env("PYTHONDONTWRITEBYTECODE", "1");
    let (status, report) = run(command, node.dir(), RUN_TIMEOUT).await?;
    Ok((report, status.success()))
}

/// Runs a command to completion, and returns its exit status and output.
async fn run(
    mut command: Command,
    directory: &Path,
    limit: Duration,
) -> Result<(ExitStatus, String)> {
    let log = directory.join("output");
    let exited = Process::start("the command", &mut command, &log)?.exited(limit).await;
    let output = String::from_utf8_lossy(&fs::read(&log)?).into_owned();
    Ok((exited.with_context(|| output.clone())?, output))
}

/// Extracts the summary at the end of the report.
fn summary(report: &str) -> String {
    let from = report.find("= SUMMARY =").unwrap_or_default();
    let lines = report[from..].lines().skip(1).map(str::trim).filter(|line| !line.is_empty());
    format!("schemathesis: {}", lines.collect::<Vec<_>>().join(" | "))
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
