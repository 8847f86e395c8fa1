//! Injects errors or delays into the system calls of a process, by attaching `strace` or starting the process under it.
//!
//! Invariant: dropping a tracer detaches it, and the process continues unaffected.

use std::{
    fs,
    io::Read,
    path::PathBuf,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::Mechanism;

/// Injection by `strace`.
pub const STRACE: Mechanism = Mechanism { name: "strace", probe };

/// Time limit for attaching and detaching.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A fault to inject into system calls.
#[derive(Debug, Clone)]
pub struct Injection {
    /// The calls, separated by commas.
    pub calls: &'static str,
    /// strace's injection expression, such as `error=EIO:when=3` for the third call of each thread.
    pub effect: String,
    /// Restricts the injection to calls on these files. If empty, it applies to all.
    pub paths: Vec<PathBuf>,
}

impl Injection {
    fn arguments(&self) -> Vec<String> {
        let Self { calls, effect, paths } = self;
        let mut args: Vec<String> = ["-qq", "-o", "/dev/null", "-e"].map(str::to_owned).into();
        args.extend([format!("trace={calls}"), "-e".into(), format!("inject={calls}:{effect}")]);
        for path in paths {
            args.extend(["-P".to_owned(), path.display().to_string()]);
        }
        args
    }

    /// Returns the command prefix that injects the fault from a program's first system call.
    #[must_use]
    pub fn wrapper(&self) -> Vec<String> {
        // With -D the tracer detaches, so that the program stays the caller's child.
        let mut args: Vec<String> = ["strace", "-D", "-f"].map(str::to_owned).into();
        args.extend(self.arguments());
        args
    }
}

/// An attached strace. Detaches when dropped.
#[derive(Debug)]
pub struct Tracer {
    child: Child,
}

impl Tracer {
    /// Injects the fault into all threads of a process. It is active when this returns.
    ///
    /// # Errors
    ///
    /// Returns strace's error.
    pub fn of_process(pid: u32, injection: &Injection) -> Result<Self> {
        Self::attach(pid, &["-f".to_owned(), format!("-p{pid}")], injection, |_| true)
    }

    /// Injects the fault only into the threads with these names. The others run at full speed.
    ///
    /// # Errors
    ///
    /// Fails if there is no such thread or strace fails.
    pub fn of_threads(pid: u32, names: &[&str], injection: &Injection) -> Result<Self> {
        let wanted = |name: &str| names.contains(&name);
        let threads = threads(pid)?;
        let chosen = threads.iter().filter(|thread| wanted(&thread.name));
        let which: Vec<String> = chosen.map(|thread| format!("-p{}", thread.id)).collect();
        ensure!(!which.is_empty(), "process {pid} has no thread called {}", names.join(" or "));
        Self::attach(pid, &which, injection, wanted)
    }

    fn attach(
        pid: u32,
        which: &[String],
        injection: &Injection,
        wanted: impl Fn(&str) -> bool,
    ) -> Result<Self> {
        let mut command = Command::new("strace");
        command.args(which).args(injection.arguments()).stdin(Stdio::null());
        let child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn();
        let mut tracer = Self { child: child.context("cannot run strace")? };
        let by = tracer.child.id();
        let started = Instant::now();
        while !threads(pid)?.iter().all(|thread| thread.tracer == by || !wanted(&thread.name)) {
            if tracer.child.try_wait()?.is_some() {
                bail!("strace exited: {}", tracer.stderr());
            }
            ensure!(
                started.elapsed() < ATTACH_TIMEOUT,
                "strace is not attached after {ATTACH_TIMEOUT:?}"
            );
            thread::sleep(POLL_INTERVAL);
        }
        Ok(tracer)
    }

    fn stderr(&mut self) -> String {
        let mut text = String::new();
        if let Some(mut stderr) = self.child.stderr.take() {
            let _ = stderr.read_to_string(&mut text);
        }
        text.trim().to_owned()
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        // On SIGINT strace detaches cleanly. If it has to be killed, the kernel detaches it.
        let _ = kill_process(Pid::from_child(&self.child), Signal::INT);
        let started = Instant::now();
        while started.elapsed() < ATTACH_TIMEOUT {
            if !matches!(self.child.try_wait(), Ok(None)) {
                return;
            }
            thread::sleep(POLL_INTERVAL);
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

struct Thread {
    id: u32,
    name: String,
    tracer: u32,
}

/// Lists the threads of a process, skipping those that exit meanwhile.
fn threads(pid: u32) -> Result<Vec<Thread>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(format!("/proc/{pid}/task")).context("the process is gone")? {
        let Ok(status) = fs::read_to_string(entry?.path().join("status")) else { continue };
        let field = |name: &str| {
            let mut lines = status.lines();
            lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
        };
        let number = |name| field(name).and_then(|text| text.parse().ok());
        let (Some(id), Some(tracer)) = (number("Pid"), number("TracerPid")) else { continue };
        found.push(Thread { id, name: field("Name").unwrap_or_default().to_owned(), tracer });
    }
    Ok(found)
}

fn probe() -> Result<(), String> {
    self_test()
        .map_err(|reason| format!("{reason:#}; it needs strace and permission to trace (root)"))
}

fn self_test() -> Result<()> {
    let mut sleeper = Command::new("sleep").arg("30").spawn().context("cannot run sleep")?;
    let injection = Injection { calls: "fsync", effect: "error=EIO".to_owned(), paths: Vec::new() };
    let attached = Tracer::of_process(sleeper.id(), &injection).map(drop);
    let gone = sleeper.try_wait()?.is_some();
    let _ = sleeper.kill();
    let _ = sleeper.wait();
    attached?;
    ensure!(!gone, "strace terminated the traced process");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn injection_is_formatted_as_strace_arguments() {
        let injection = Injection {
            calls: "write,fdatasync",
            effect: "error=EIO:when=3".to_owned(),
            paths: vec!["/d/a".into()],
        };
        let args = injection.wrapper().join(" ");
        assert!(args.starts_with("strace -D -f "), "{args}");
        assert!(args.contains("-e inject=write,fdatasync:error=EIO:when=3 -P /d/a"), "{args}");
    }

    #[test]
    fn own_threads_are_listed_with_names_and_untraced() {
        let found = threads(std::process::id()).unwrap();
        assert!(found.iter().any(|thread| thread.id == std::process::id() && thread.tracer == 0));
        assert!(found.iter().all(|thread| !thread.name.is_empty()));
    }
}
