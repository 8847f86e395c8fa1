//! Row 11: an I/O error on a file of the data directory or on the event file.
//!
//! A failed sync means that written data may be lost, and the kernel reports it only once, so the node must exit
//! instead of retrying. The event file is rewritten from the outbox, so its errors are not fatal.

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitStatus,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use rand::{Rng, RngExt, seq::IndexedRandom};

use crate::{
    mechanism::{Injection, STRACE, Tracer},
    scenario::{Fault, Scenario},
    testbed::{Started, Testbed},
};

pub(super) const ERROR: Scenario = Scenario {
    row: 11,
    name: "io-error",
    fault: "EIO on the n-th write or sync of a file, at run time and during startup",
    invariants: "AEPLCMU",
    needs: &[STRACE],
    begin: |_| Ok(Box::new(IoError)),
    ..Scenario::DEFAULTS
};

/// Time limit for the n-th call to occur and the node to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
/// File system calls made during startup, some of them by the dynamic loader.
const AT_START: [&str; 7] =
    ["pread64", "fdatasync", "fsync", "rename", "ftruncate", "fallocate", "unlink"];

/// The location of the error.
#[derive(Debug, Clone, Copy)]
enum ErrorLocation {
    Log,
    SideFile,
    EventFile,
    Start,
}

struct IoError;

impl Fault for IoError {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..1_500);
            testbed.run(Duration::from_millis(moment)).await?;
            let locations = [
                ErrorLocation::Log,
                ErrorLocation::Log,
                ErrorLocation::SideFile,
                ErrorLocation::EventFile,
                ErrorLocation::Start,
            ];
            match *locations.choose(testbed.random()).context("the list of locations is empty")? {
                ErrorLocation::EventFile => events(testbed).await,
                ErrorLocation::Start => start(testbed).await,
                fatal => inject_fatal_error(testbed, fatal).await,
            }
        }
        .boxed()
    }
}

/// Injects a fatal error. The node must exit and then restart.
async fn inject_fatal_error(testbed: &mut Testbed, location: ErrorLocation) -> Result<()> {
    let injection = match location {
        ErrorLocation::SideFile => side_file_injection(testbed)?,
        _ => log_injection(testbed)?,
    };
    let _tracer = attach(testbed, &injection)?;
    let status = testbed.wait_for_exit(EXIT_TIMEOUT).await?;
    ensure_clean_exit(testbed, status)?;
    testbed.start().await
}

fn log_injection(testbed: &mut Testbed) -> Result<Injection> {
    let log = newest_log(&testbed.node().data_dir())?;
    let calls =
        *["fdatasync", "write"].choose(testbed.random()).context("the list of calls is empty")?;
    Ok(nth(testbed.random(), calls, 60, vec![log]))
}

fn side_file_injection(testbed: &mut Testbed) -> Result<Injection> {
    let file = testbed.node().data_dir().join("SYNCED");
    let calls = *["pwrite64", "fdatasync"]
        .choose(testbed.random())
        .context("the list of calls is empty")?;
    Ok(nth(testbed.random(), calls, 3, vec![file]))
}

/// Injects errors on the event file. The node must keep running, and the file must be complete in the end.
async fn events(testbed: &mut Testbed) -> Result<()> {
    let file = testbed.node().events_file();
    let calls =
        *["fdatasync", "write"].choose(testbed.random()).context("the list of calls is empty")?;
    let mut injection = nth(testbed.random(), calls, 5, vec![file]);
    // Repeat the error every few calls after the first.
    injection.effect += &format!("+{}", testbed.random().random_range(1..4));
    let tracer = attach(testbed, &injection)?;
    testbed.run(Duration::from_secs(3)).await?;
    tokio::task::block_in_place(|| drop(tracer));
    Ok(())
}

/// Injects an error during startup. The node may become ready if the call was not essential, or exit with a reason.
async fn start(testbed: &mut Testbed) -> Result<()> {
    let calls = *AT_START.choose(testbed.random()).context("the list of calls is empty")?;
    let injection = nth(testbed.random(), calls, 12, Vec::new());
    testbed.record_fault(format!("kill -9, and a start with {} of {calls}", injection.effect));
    testbed.kill()?;
    testbed.node().launcher().wrap(injection.wrapper());
    let started = testbed.try_start().await;
    testbed.node().launcher().unwrap_all();
    match started? {
        Started::Ready => testbed.kill()?,
        Started::Exited(log_tail) => {
            let has_reason =
                ["error", "failed", "cannot"].iter().any(|w| log_tail.to_lowercase().contains(w));
            ensure!(has_reason, "the node exited during startup without a reason: {log_tail}");
        }
    }
    testbed.start().await
}

fn nth(
    random: &mut impl Rng,
    calls: &'static str,
    max_call: u32,
    paths: Vec<PathBuf>,
) -> Injection {
    let effect = format!("error=EIO:when={}", random.random_range(1..=max_call));
    Injection { calls, effect, paths }
}

fn attach(testbed: &mut Testbed, injection: &Injection) -> Result<Tracer> {
    let names = injection.paths.iter().filter_map(|path| path.file_name());
    let names: Vec<_> = names.map(|name| name.to_string_lossy()).collect();
    testbed.record_fault(format!(
        "{} of {} on {}",
        injection.effect,
        injection.calls,
        names.join(", ")
    ));
    let pid = testbed.node().pid().context("the node is not running")?;
    tokio::task::block_in_place(|| Tracer::of_process(pid, injection))
}

/// Checks that the node exited deliberately with the I/O error, and did not crash.
fn ensure_clean_exit(testbed: &Testbed, status: ExitStatus) -> Result<()> {
    let log_tail = testbed.log_tail();
    ensure!(
        status.code().is_some_and(|code| code != 101),
        "the node crashed with {status}: {log_tail}"
    );
    ensure!(
        log_tail.contains("Input/output error") || log_tail.contains("os error 5"),
        "{log_tail}"
    );
    Ok(())
}

/// Returns the current write-ahead log.
pub(super) fn newest_log(data: &Path) -> Result<PathBuf> {
    let files = fs::read_dir(data.join("raft"))?.flatten().map(|file| file.path());
    let logs = files.filter(|path| path.extension().is_some_and(|end| end == "log"));
    logs.max().context("there is no write-ahead log")
}
