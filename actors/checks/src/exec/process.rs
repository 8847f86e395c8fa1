//! A program that runs, in a process group of its own.
//!
//! Invariant: when nobody waits for its result any more, all that it has started is ended, and no zombie stays.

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

/// The most that is read of each of its outputs, in bytes. Nagios reads 8 KiB.
const MOST_OUTPUT: u64 = 256 * 1024;
/// How long those that it has left running may still write.
const GRACE: Duration = Duration::from_millis(300);
/// So many processes of one program are looked for to be ended.
const MOST_PROCESSES: usize = 4_096;
/// Between two looks for those that it has left behind.
const PAUSE: Duration = Duration::from_millis(50);

/// The turn of a check, and a place among all programs that run.
pub(super) type Held = (OwnedMutexGuard<()>, OwnedSemaphorePermit);

/// A program that runs. Dropped, it is ended.
pub(super) struct Running {
    group: Group,
    output: ChildStdout,
    errors: ChildStderr,
    status: oneshot::Receiver<io::Result<ExitStatus>>,
}

/// A program that has ended, and what it has written.
pub(super) struct Ended {
    pub(super) status: ExitStatus,
    pub(super) output: Vec<u8>,
    pub(super) errors: Vec<u8>,
}

/// A process group, which bears the id of its first process. Nobody else gets that while one of the group is there, nor
/// soon afterwards: the system gives ids out in a circle.
struct Group {
    id: Pid,
    /// Whether the first process has ended by itself.
    is_over: bool,
    killed: Killed,
}

/// Processes that had left the group, and were ended one by one.
type Killed = Arc<Mutex<Vec<Pid>>>;

impl Drop for Group {
    /// There may be none left, or some that have become another user's.
    fn drop(&mut self) {
        if !self.is_over {
            // Stopped, they start no others. Some programs, such as `timeout`, leave the group.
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

/// What a process has started, and what those have.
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
    /// Starts it. `held` is given back when all of its group are gone. Needs a runtime around it.
    pub(super) fn start(mut command: Command, held: Held) -> Result<Self, ProbeError> {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let program = command.get_program().to_string_lossy().into_owned();
        let mut command = tokio::process::Command::from(command);
        let mut child =
            command.process_group(0).spawn().map_err(|error| not_ours(&error, &program))?;
        let id = child
            .id()
            .and_then(|id| Pid::from_raw(id.cast_signed()))
            .expect("nobody has waited for it");
        let pipes = child.stdout.take().zip(child.stderr.take());
        let (output, errors) = pipes.expect("both are piped");
        let (told, status) = oneshot::channel();
        let killed = Killed::default();
        tokio::spawn(bury(child, (id, Arc::clone(&killed)), told, held));
        let group = Group { id, is_over: false, killed };
        Ok(Self { group, output, errors, status })
    }

    /// Waits for its end, and reads what it writes.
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
                    // What it has left running may hold its outputs open for ever.
                    timeout(GRACE, read).await.unwrap_or(Ok(((), ())))?;
                    status
                }
            }
        };
        group.is_over = true;
        let status = status.unwrap_or_else(|_| Err(io::Error::other("the node stops")));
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
            "the program wrote {} KiB and was ended: that is no plugin's output",
            MOST_OUTPUT / 1024
        );
        return Err(ProbeError::missed(Miss::Crashed, detail));
    }
    Ok(())
}

/// Waits for all of a group. A node that is the first process of a container inherits what programs leave behind.
async fn bury(
    mut child: Child,
    (group, killed): (Pid, Killed),
    told: oneshot::Sender<io::Result<ExitStatus>>,
    _held: Held,
) {
    // Nobody may wait for it any more.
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

/// Why it could not be started, which is never the target's doing.
fn not_ours(error: &io::Error, program: &str) -> ProbeError {
    match ProbeError::io(error, Phase::Connecting, program) {
        missed @ ProbeError::Missed { .. } => missed,
        ProbeError::Failed { .. } => {
            ProbeError::missed(Miss::NoProber, format!("{program} cannot be started: {error}"))
        }
    }
}
