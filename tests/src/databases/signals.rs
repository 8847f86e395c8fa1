//! Crashes and freezes of a server, including PostgreSQL's process for each connection.
//!
//! Invariant: children are signalled only while their parent is stopped, so it can neither fork nor reap them.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use super::{Engine, Server};
use crate::process::Process;

const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

impl Server {
    /// Simulates a crash, and waits until the port is closed. Does nothing if the server is not running.
    ///
    /// # Errors
    ///
    /// Fails if waiting for the process fails.
    pub fn kill(&mut self) -> Result<()> {
        let Some(mut process) = self.process.take() else { return Ok(()) };
        if signal_children(&mut process, Signal::KILL).is_ok() && self.engine == Engine::Postgres {
            // After SIGKILL, the postmaster's System V shared memory would remain until the machine reboots.
            process.signal(Signal::QUIT)?;
            process.signal(Signal::CONT)?;
            let began = Instant::now();
            while !process.has_exited()? && began.elapsed() < EXIT_TIMEOUT {
                std::thread::sleep(Duration::from_millis(5));
            }
        }
        process.kill()
    }

    /// Stops all of the server's processes. The kernel still accepts connections.
    ///
    /// # Errors
    ///
    /// Fails if the server is not running.
    pub fn freeze(&mut self) -> Result<()> {
        signal_children(self.running()?, Signal::STOP)
    }

    /// Continues after [`Server::freeze`].
    ///
    /// # Errors
    ///
    /// Fails if the server is not running.
    pub fn thaw(&mut self) -> Result<()> {
        signal_children(self.running()?, Signal::CONT)?;
        self.signal(Signal::CONT)
    }

    /// Sends a signal to the main process.
    ///
    /// # Errors
    ///
    /// Fails if the server is not running.
    pub fn signal(&mut self, signal: Signal) -> Result<()> {
        self.running()?.signal(signal)
    }

    /// The ids of the main process's children.
    ///
    /// # Errors
    ///
    /// Fails if the server is not running.
    pub fn children(&self) -> Result<Vec<u32>> {
        children(self.pid()?)
    }

    fn running(&mut self) -> Result<&mut Process> {
        self.process.as_mut().context("the server is not running")
    }
}

/// Stops a process, and then signals its children.
fn signal_children(parent: &mut Process, signal: Signal) -> Result<()> {
    parent.signal(Signal::STOP)?;
    let stopped = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    waitid(WaitId::Pid(pid(parent.pid())?), stopped)?;
    for child in children(parent.pid())? {
        kill_process(pid(child)?, signal)?;
    }
    Ok(())
}

fn pid(id: u32) -> Result<Pid> {
    Pid::from_raw(id.try_into()?).context("0 is not a process id")
}

/// Finds children by field 4 of `/proc/PID/stat`, because not every kernel has `/proc/PID/task/TID/children`.
fn children(parent: u32) -> Result<Vec<u32>> {
    let parent_of = |id: u32| -> Option<u32> {
        let stat = fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
        stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
    };
    let ids = fs::read_dir("/proc")?.flatten();
    let ids = ids.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    Ok(ids.filter(|&id| parent_of(id) == Some(parent)).collect())
}
