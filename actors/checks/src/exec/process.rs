//! Runs a program in its own process group.
//!
//! Invariant: once the result is no longer awaited, every process that the program started is killed and reaped.

use std::{
    fs, io,
    pin::pin,
    process::{Command, ExitStatus, Stdio},
    sync::Arc,
    time::Duration,
};

use client::{Phase, ProbeError};
use futures_util::future::try_join;
use model::Miss;
use parking_lot::Mutex;
use rustix::process::{
    Pid, Signal, WaitOptions, kill_process, kill_process_group, waitpgid, waitpid,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    process::{Child, ChildStderr, ChildStdout},
    sync::{OwnedMutexGuard, OwnedSemaphorePermit, oneshot},
    time::{sleep, timeout},
};

/// Maximum bytes read from each of stdout and stderr. Nagios reads 8 KiB.
const MOST_OUTPUT: u64 = 256 * 1024;
/// Time for which leftover child processes may still write output.
const GRACE: Duration = Duration::from_millis(300);
/// Maximum number of descendants of one program that are searched for to be killed.
const MOST_PROCESSES: usize = 4_096;
/// Poll interval when reaping leftover processes.
const PAUSE: Duration = Duration::from_millis(50);

/// The check's run lock and a permit of the node-wide concurrency limit.
pub(super) type Held = (OwnedMutexGuard<()>, OwnedSemaphorePermit);

/// A running program. Dropping this kills it.
pub(super) struct Running {
    group: Group,
    output: ChildStdout,
    errors: ChildStderr,
    status: oneshot::Receiver<io::Result<ExitStatus>>,
}

/// The exit status and output of a finished program.
pub(super) struct Ended {
    pub(super) status: ExitStatus,
    pub(super) output: Vec<u8>,
    pub(super) errors: Vec<u8>,
}

/// A process group, identified by its leader's PID. That PID is not reused while the group has members, nor soon
/// afterwards, because the kernel allocates PIDs cyclically.
struct Group {
    id: Pid,
    /// True if the group leader exited on its own.
    is_over: bool,
    killed: Killed,
}

/// Processes that had left the group and were killed individually.
type Killed = Arc<Mutex<Vec<Pid>>>;

impl Drop for Group {
    /// Errors are ignored: the processes may be gone or may have changed to another user.
    fn drop(&mut self) {
        if !self.is_over {
            // Stop the group so that it cannot fork. Some programs, such as `timeout`, leave the group.
            let _ = kill_process_group(self.id, Signal::STOP);
            let started = descendants(self.id);
            for process in &started {
                let _ = kill_process(*process, Signal::KILL);
            }
            self.killed.lock().extend(started);
        }
        let _ = kill_process_group(self.id, Signal::KILL);
    }
}

/// Returns all descendants of a process.
fn descendants(first: Pid) -> Vec<Pid> {
    let mut all = vec![first];
    let mut n = 0;
    while n < all.len() && all.len() < MOST_PROCESSES {
        all.extend(children(all[n]));
        n += 1;
    }
    all.split_off(1)
}

fn children(of: Pid) -> Vec<Pid> {
    let threads = fs::read_dir(format!("/proc/{}/task", of.as_raw_nonzero()));
    let listed = threads.into_iter().flatten().flatten();
    let listed =
        listed.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    let id = |word: &str| word.parse().ok().and_then(Pid::from_raw);
    listed.flat_map(|ids| ids.split_whitespace().filter_map(id).collect::<Vec<_>>()).collect()
}

impl Running {
    /// Spawns the program. `held` is released when its whole process group is gone. Requires a Tokio runtime.
    pub(super) fn start(mut command: Command, held: Held) -> Result<Self, ProbeError> {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let program = command.get_program().to_string_lossy().into_owned();
        let mut command = tokio::process::Command::from(command);
        let mut child =
            command.process_group(0).spawn().map_err(|error| not_ours(&error, &program))?;
        let id = child
            .id()
            .and_then(|id| Pid::from_raw(id.cast_signed()))
            .expect("the child has not been reaped");
        let pipes = child.stdout.take().zip(child.stderr.take());
        let (output, errors) = pipes.expect("both are piped");
        let (told, status) = oneshot::channel();
        let killed = Killed::default();
        tokio::spawn(bury(child, (id, Arc::clone(&killed)), told, held));
        let group = Group { id, is_over: false, killed };
        Ok(Self { group, output, errors, status })
    }

    /// Reads the program's output and waits for it to exit.
    pub(super) async fn end(self) -> Result<Ended, ProbeError> {
        let Self { mut group, output: mut from, errors: mut errors_from, mut status } = self;
        let (mut output, mut errors) = (Vec::new(), Vec::new());
        let status = {
            let mut read =
                pin!(try_join(read(&mut from, &mut output), read(&mut errors_from, &mut errors)));
            tokio::select! {
                done = &mut read => {
                    done?;
                    status.await
                }
                status = &mut status => {
                    // Leftover children may keep the pipes open forever.
                    timeout(GRACE, read).await.unwrap_or(Ok(((), ())))?;
                    status
                }
            }
        };
        group.is_over = true;
        let status = status.unwrap_or_else(|_| Err(io::Error::other("the node is shutting down")));
        let status =
            status.map_err(|error| ProbeError::missed(Miss::Crashed, error.to_string()))?;
        Ok(Ended { status, output, errors })
    }
}

async fn read(pipe: impl AsyncRead + Unpin, kept: &mut Vec<u8>) -> Result<(), ProbeError> {
    let read = pipe.take(MOST_OUTPUT).read_to_end(kept).await;
    read.map_err(|error| ProbeError::missed(Miss::Crashed, error.to_string()))?;
    if kept.len() as u64 == MOST_OUTPUT {
        let detail = format!(
            "the program wrote {} KiB and was killed: too much output for a plugin",
            MOST_OUTPUT / 1024
        );
        return Err(ProbeError::missed(Miss::Crashed, detail));
    }
    Ok(())
}

/// Reaps a whole process group. A node that is PID 1 in a container inherits the orphans of programs.
async fn bury(
    mut child: Child,
    (group, killed): (Pid, Killed),
    told: oneshot::Sender<io::Result<ExitStatus>>,
    _held: Held,
) {
    // The receiver may have been dropped.
    let _ = told.send(child.wait().await);
    while let Ok(gone) = waitpgid(group, WaitOptions::NOHANG) {
        if gone.is_none() {
            sleep(PAUSE).await;
        }
    }
    let killed = std::mem::take(&mut *killed.lock());
    for process in killed {
        while let Ok(None) = waitpid(Some(process), WaitOptions::NOHANG) {
            sleep(PAUSE).await;
        }
    }
}

/// Converts a spawn error to a miss: it is never the target's fault.
fn not_ours(error: &io::Error, program: &str) -> ProbeError {
    match ProbeError::io(error, Phase::Connecting, program) {
        missed @ ProbeError::Missed { .. } => missed,
        ProbeError::Failed { .. } => {
            ProbeError::missed(Miss::NoProber, format!("{program} cannot be started: {error}"))
        }
    }
}
