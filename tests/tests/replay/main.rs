//! Replays the scripts in `tests/released/behaviour/`, and compares the results with those of each release.
//!
//! Invariant: a result differs from its recording only by added JSON fields, or as `differences.txt` lists.

mod accepted;
mod compare;
mod filter;
mod mocks;
mod pattern;
mod recording;
mod script;
mod session;

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{binary, component};
use futures_util::{StreamExt, stream};
use serde_json::Value;

use crate::{
    accepted::Accepted,
    filter::Filter,
    recording::Recording,
    script::{Remedies, Script},
    session::Session,
};

/// Scripts mostly wait, so this many fit on two cores.
const CONCURRENT_SCRIPTS: usize = 4;

#[tokio::test(flavor = "multi_thread")]
async fn programs_written_for_earlier_releases_get_the_same_results() -> Result<()> {
    let problems = match env::var_os("BELLWETHER_RECORD") {
        Some(released) => record(&fs::canonicalize(released)?).await?,
        None => match env::var_os("BELLWETHER_REPLAY") {
            Some(other) => replay(&fs::canonicalize(other)?).await?,
            None => replay(&binary::path()?).await?,
        },
    };
    ensure!(
        problems.is_empty(),
        "{} problems; see tests/released/behaviour/README.md\n{}",
        problems.len(),
        problems.join("\n")
    );
    Ok(())
}

/// Writes the recordings of a release. Returns the errors of the scripts that did not finish.
async fn record(binary: &Path) -> Result<Vec<String>> {
    let output = Command::new(binary).args(["version", "-o", "json"]).output()?;
    let version: Value = serde_json::from_slice(&output.stdout)?;
    let release = version["version"].as_str().context("the binary reports no version")?;
    fs::create_dir_all(path("recordings").join(release))?;

    let mut scripts = scripts(Remedies::Omit)?;
    scripts.retain(|script| script.is_for(release));
    let mut problems = Vec::new();
    for (script, results) in run(&scripts, binary).await? {
        match results {
            Ok(results) => fs::write(path(&recording_file(release, script)), results.render())?,
            Err(error) => problems.push(format!("{}: {error:#}", script.name)),
        }
    }
    Ok(problems)
}

/// Returns the unlisted differences, the unused entries, and the errors of the scripts that did not finish.
async fn replay(binary: &Path) -> Result<Vec<String>> {
    let mut accepted = Accepted::parse(&read("differences.txt")?)?;
    let releases = file_names("recordings")?;
    let scripts = scripts(Remedies::Apply)?;
    let mut problems = Vec::new();
    for (script, results) in run(&scripts, binary).await? {
        match results.and_then(|results| differences(script, &results, &releases)) {
            Ok(found) => problems.extend(found.into_iter().filter(|line| !accepted.accept(line))),
            Err(error) => {
                accepted.remove_script(&script.name);
                problems.push(format!("{}: {error:#}", script.name));
            }
        }
    }
    if env::var_os("BELLWETHER_SCRIPT").is_none() {
        problems.extend(accepted.unused().map(|entry| format!("no longer differs: {entry}")));
    }
    Ok(problems)
}

/// Compares the results of a script with its recordings. Returns lines in the format of `differences.txt`.
fn differences(script: &Script, results: &Recording, releases: &[String]) -> Result<Vec<String>> {
    ensure!(releases.iter().any(|release| script.is_for(release)), "no release has recorded it");
    let mut lines = Vec::new();
    for release in releases.iter().filter(|release| script.is_for(release)) {
        let file = recording_file(release, script);
        let found = Recording::parse(&read(&file)?)?.differences(results).context(file)?;
        lines.extend(found.iter().map(|line| format!("{release} {} | {line}", script.name)));
    }
    Ok(lines)
}

async fn run<'a>(
    scripts: &'a [Script],
    binary: &Path,
) -> Result<Vec<(&'a Script, Result<Recording>)>> {
    let volatile = read("volatile.txt")?;
    let filters = script::lines(&volatile).map(Filter::parse).collect::<Result<Vec<_>>>()?;
    let run_one = async |script| (script, Session::run(script, binary, &filters).await);
    let running = stream::iter(scripts).map(run_one).buffer_unordered(CONCURRENT_SCRIPTS);
    let mut finished: Vec<_> = running.collect().await;
    finished.sort_by_key(|&(script, _)| &script.name);
    Ok(finished)
}

fn scripts(remedies: Remedies) -> Result<Vec<Script>> {
    let files = match env::var("BELLWETHER_SCRIPT") {
        Ok(name) => vec![format!("{name}.txt")],
        Err(_) => file_names("scripts")?,
    };
    let parse = |file: String| {
        let text = read(&format!("scripts/{file}"))?;
        Script::parse(file.trim_end_matches(".txt"), &text, remedies).context(file)
    };
    files.into_iter().map(parse).collect()
}

fn recording_file(release: &str, script: &Script) -> String {
    format!("recordings/{release}/{}.txt", script.name)
}

fn file_names(directory: &str) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(path(directory))? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    Ok(names)
}

fn read(file: &str) -> Result<String> {
    fs::read_to_string(path(file)).with_context(|| format!("cannot read {file}"))
}

fn path(file: &str) -> PathBuf {
    component::root().join("tests/released/behaviour").join(file)
}
