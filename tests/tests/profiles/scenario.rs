//! Runs a script of `scenarios/`, which starts servers, breaks them, and prints what the monitor must observe.
//!
//! Invariant: the script has its own network, mount and process namespaces, so no fault affects the machine.

use std::{
    env,
    io::{BufRead, BufReader, Write},
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result, bail, ensure};
use bellwether_tests::{component, control, namespace};

use crate::monitor::Monitor;

/// Runs the scenario that has the profile's name.
pub(crate) async fn run(profile: &str, components: &[&str]) -> Result<()> {
    let mut paths = Vec::new();
    for name in components {
        match component::find(name).await {
            Ok(path) => paths.push(path),
            Err(missing) => {
                control::skip(profile, &missing.to_string());
                return Ok(());
            }
        }
    }
    namespace::isolated(async |_| {
        let directory = tempfile::tempdir()?;
        let mut script = command(profile, &paths)?.current_dir(directory.path()).spawn()?;
        let outcome = run_steps(profile, &mut script).await;
        // After a failed step, the script exits because its input is closed.
        let status = script.wait()?;
        outcome?;
        ensure!(status.success(), "{profile}.sh failed: {status}");
        Ok(())
    })
    .await
}

fn command(profile: &str, components: &[PathBuf]) -> Result<Command> {
    let mut path = Vec::new();
    for component in components {
        // A component is either a directory of packages or one executable.
        path.push(component.join("bin"));
        path.extend(component.parent().map(PathBuf::from));
    }
    path.extend(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
    let libraries = components.iter().map(|component| component.join("libraries"));

    let mut command = Command::new("unshare");
    command.args(["--mount", "--pid", "--mount-proc", "--kill-child", "bash"]);
    command.arg(component::root().join(format!("tests/tests/profiles/scenarios/{profile}.sh")));
    command.env("PATH", env::join_paths(path)?);
    command.env("LD_LIBRARY_PATH", env::join_paths(libraries)?);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    Ok(command)
}

/// Each line is a step and its arguments, separated by tabs. The script waits for an empty line in response.
async fn run_steps(profile: &str, script: &mut Child) -> Result<()> {
    let mut responses = script.stdin.take().context("no standard input")?;
    let steps = BufReader::new(script.stdout.take().context("no standard output")?);
    let mut monitor: Option<Monitor> = None;
    for line in steps.lines() {
        let line = line?;
        let step: Vec<&str> = line.split('\t').collect();
        match (step.as_slice(), &mut monitor) {
            (["monitor", limits, urls @ ..], None) => {
                let limits = serde_json::from_str(limits)?;
                monitor = Some(Monitor::start_with(profile, urls, limits).await?);
            }
            (["stays_healthy"], Some(monitor)) => monitor.stays_healthy().await?,
            (["pages_once", text], Some(monitor)) => monitor.pages_once(text).await?,
            (["recovers"], Some(monitor)) => monitor.recovers().await?,
            _ => bail!("unexpected step: {line}"),
        }
        writeln!(responses)?;
    }
    ensure!(monitor.is_some(), "{profile}.sh ended before its first step");
    Ok(())
}
