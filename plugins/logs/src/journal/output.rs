//! Streams the output of a program, line by line.
//!
//! Invariant: the process does not outlive its [`Output`], and no read outlasts the deadline.

use std::{
    io::{self, BufRead, BufReader, ErrorKind, Read},
    os::{fd::OwnedFd, unix::net::UnixStream},
    process::{Child, Command, Stdio},
    time::Instant,
};

/// A message of 64 KiB takes a quarter of this as a JSON array of bytes.
const MAX_LINE_BYTES: u64 = 1 << 20;
/// More than a reason can show.
const MAX_ERROR_BYTES: u64 = 4_096;

/// A running program. It writes to sockets, because pipes have no read timeout.
pub(super) struct Output {
    child: Child,
    stdout: BufReader<UnixStream>,
    stderr: UnixStream,
    deadline: Instant,
}

impl Output {
    pub(super) fn of(mut command: Command, deadline: Instant) -> io::Result<Self> {
        let (stdout, their_stdout) = UnixStream::pair()?;
        let (stderr, their_stderr) = UnixStream::pair()?;
        // The environment may contain secrets, and variables that change the format.
        command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.stdout(OwnedFd::from(their_stdout)).stderr(OwnedFd::from(their_stderr));
        let child = command.stdin(Stdio::null()).spawn()?;
        Ok(Self { child, stdout: BufReader::new(stdout), stderr, deadline })
    }

    /// Returns the next line, or the start of a huge one; `None` at the end.
    pub(super) fn line(&mut self) -> io::Result<Option<Vec<u8>>> {
        let remaining = self.deadline.saturating_duration_since(Instant::now());
        if remaining.is_zero() {
            return Err(ErrorKind::TimedOut.into());
        }
        self.stdout.get_ref().set_read_timeout(Some(remaining))?;
        let mut line = Vec::new();
        (&mut self.stdout).take(MAX_LINE_BYTES).read_until(b'\n', &mut line).map_err(timed_out)?;
        if !line.ends_with(b"\n") {
            self.stdout.skip_until(b'\n').map_err(timed_out)?;
        }
        Ok((!line.is_empty()).then_some(line))
    }

    /// Waits for the exit, and returns the standard error. It is the error if the program failed.
    pub(super) fn finish(mut self) -> io::Result<String> {
        while self.line()?.is_some() {}
        let status = self.child.wait()?;
        let mut errors = Vec::new();
        (&self.stderr).take(MAX_ERROR_BYTES).read_to_end(&mut errors)?;
        let errors = String::from_utf8_lossy(&errors).trim().to_owned();
        if status.success() {
            Ok(errors)
        } else {
            Err(io::Error::other(format!("{errors} ({status})")))
        }
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        // Both fail only if the process is gone.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn timed_out(error: io::Error) -> io::Error {
    if error.kind() == ErrorKind::WouldBlock { ErrorKind::TimedOut.into() } else { error }
}
