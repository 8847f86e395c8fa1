//! Child processes of a test or benchmark: readiness, resource usage, and termination by process id.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::{ResourceUsage, resource_usage};

/// Interval at which readiness and exit are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of log lines shown after a failed start.
const LOG_TAIL_LINES: usize = 40;

/// A child process. It is killed on drop, and when this process exits.
#[derive(Debug)]
pub struct Process {
    name: String,
    child: Child,
    /// A watchdog that kills the child when this process exits, because values in statics are never dropped.
    guard: Child,
    log: PathBuf,
}

impl Process {
    /// Starts a program with its output redirected to `log`.
    ///
    /// # Errors
    ///
    /// Fails if the program cannot be spawned.
    pub fn start(name: &str, command: &mut Command, log: &Path) -> Result<Self> {
        fs::File::create(log).with_context(|| format!("cannot write {}", log.display()))?;
        Self::start_appending(name, command, log)
    }

    /// Like [`Process::start`], but keeps the output of earlier starts.
    pub(crate) fn start_appending(name: &str, command: &mut Command, log: &Path) -> Result<Self> {
        let output = fs::File::options().create(true).append(true).open(log)?;
        let errors = output.try_clone()?;
        command.stdin(Stdio::null()).stdout(output).stderr(errors);
        let mut child = command.spawn().with_context(|| format!("cannot start {name}"))?;
        let guard = guard(&child).inspect_err(|_| drop(child.kill()))?;
        Ok(Self { name: name.to_owned(), child, guard, log: log.to_owned() })
    }

    /// The process id.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// CPU time and resident memory so far.
    ///
    /// # Errors
    ///
    /// Fails if the process has exited or `/proc` is not available.
    pub fn resource_usage(&self) -> Result<ResourceUsage> {
        resource_usage(self.pid())
    }

    /// The proportional set size (PSS) in bytes, which divides shared pages among their users (proc(5),
    /// `smaps_rollup`).
    ///
    /// # Errors
    ///
    /// Fails if the process has exited or `/proc` is not available.
    pub fn proportional_bytes(&self) -> Result<u64> {
        let text = fs::read_to_string(format!("/proc/{}/smaps_rollup", self.pid()))?;
        let line = text.lines().find(|line| line.starts_with("Pss:")).context("no Pss field")?;
        let kilobytes: u64 = line.split_whitespace().nth(1).context("it is empty")?.parse()?;
        Ok(kilobytes * 1024)
    }

    /// Polls `ready` until it returns true, and returns the time taken.
    ///
    /// # Errors
    ///
    /// Fails if the process exits first or `within` elapses.
    pub async fn until_ready<Fut: Future<Output = bool>>(
        &mut self,
        within: Duration,
        mut ready: impl FnMut() -> Fut,
    ) -> Result<Duration> {
        let began = Instant::now();
        while !ready().await {
            if let Some(status) = self.exit_status()? {
                bail!("{} exited before it was ready: {status}\n{}", self.name, self.log_tail());
            }
            if began.elapsed() > within {
                bail!("{} was not ready within {within:?}\n{}", self.name, self.log_tail());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(began.elapsed())
    }

    /// The last lines of the process's log.
    fn log_tail(&self) -> String {
        let log = fs::read(&self.log).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n")
    }

    /// Sends a signal.
    ///
    /// # Errors
    ///
    /// Fails if the process has exited.
    pub fn signal(&mut self, signal: Signal) -> Result<()> {
        ensure!(!self.has_exited()?, "{} has exited", self.name);
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Returns true if the process has exited.
    ///
    /// # Errors
    ///
    /// Fails if its status cannot be queried.
    pub fn has_exited(&mut self) -> Result<bool> {
        Ok(self.exit_status()?.is_some())
    }

    /// Waits until the process exits by itself.
    ///
    /// # Errors
    ///
    /// Fails if it is still running after `within`.
    pub async fn exited(&mut self, within: Duration) -> Result<ExitStatus> {
        let began = Instant::now();
        loop {
            if let Some(status) = self.exit_status()? {
                return Ok(status);
            }
            ensure!(began.elapsed() < within, "{} still runs after {within:?}", self.name);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns the exit status, or `None` while the process is running.
    pub(crate) fn exit_status(&mut self) -> Result<Option<ExitStatus>> {
        let status = self.child.try_wait()?;
        if status.is_some() {
            kill_and_wait(&mut self.guard)?;
        }
        Ok(status)
    }

    /// Kills the process with SIGKILL, to simulate a crash.
    ///
    /// # Errors
    ///
    /// Fails if waiting for the process fails.
    pub fn kill(&mut self) -> Result<()> {
        // Stop the watchdog first: once the child is reaped, its id may be reused by another process.
        kill_and_wait(&mut self.guard)?;
        kill_and_wait(&mut self.child).with_context(|| format!("cannot wait for {}", self.name))
    }

    /// Sends SIGTERM, and kills the process if it does not exit in time.
    ///
    /// # Errors
    ///
    /// Fails if waiting for the process fails.
    pub async fn stop(&mut self) -> Result<()> {
        // Ignore errors: the process may have exited already.
        let _ = self.signal(Signal::TERM);
        let began = Instant::now();
        while began.elapsed() < STOP_TIMEOUT && !self.has_exited()? {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.kill()
    }
}

fn kill_and_wait(child: &mut Child) -> std::io::Result<()> {
    // Ignore errors: the process may have exited already.
    let _ = child.kill();
    child.wait().map(drop)
}

fn guard(child: &Child) -> Result<Child> {
    let mut guard = Command::new("sh");
    guard.args(["-c", "read -r _; kill -9 \"$1\"", "sh", &child.id().to_string()]);
    guard.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    guard.spawn().context("cannot start sh")
}

impl Drop for Process {
    fn drop(&mut self) {
        // A destructor cannot report errors. Waiting for a process that has exited returns immediately.
        let _ = self.kill();
    }
}

/// Builds a command that runs `program` under a tracer. `tracer` is the command line that precedes the program.
#[must_use]
pub fn traced_command(tracer: &[String], program: &Path) -> Command {
    let Some((first, rest)) = tracer.split_first() else { return Command::new(program) };
    let mut command = Command::new(first);
    command.args(rest).arg(program);
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sleeper(log: &Path) -> Process {
        Process::start("sleep", Command::new("sleep").arg("60"), log).unwrap()
    }

    #[tokio::test]
    async fn a_program_is_measured_and_stopped() {
        let directory = tempfile::tempdir().unwrap();
        let mut process = sleeper(&directory.path().join("log"));
        process.until_ready(Duration::from_secs(5), async || true).await.unwrap();
        assert!(process.proportional_bytes().unwrap() > 0);
        assert!(process.resource_usage().unwrap().resident_bytes > 0);
        process.stop().await.unwrap();
        assert!(process.resource_usage().is_err());
    }

    #[tokio::test]
    async fn an_early_exit_is_reported_with_the_program_name() {
        let directory = tempfile::tempdir().unwrap();
        let mut command = Command::new("false");
        let mut process =
            Process::start("etcd", &mut command, &directory.path().join("log")).unwrap();
        let error = process.until_ready(Duration::from_secs(5), async || false).await.unwrap_err();
        assert!(error.to_string().starts_with("etcd exited before it was ready"), "{error}");
    }
}
