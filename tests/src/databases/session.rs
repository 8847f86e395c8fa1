//! Runs statements as the administrator, through the server's own command-line client.
//!
//! Output has one line per row, with tabs between columns and no header. Redis takes one command per line.

use std::{
    io::Write,
    process::{Child, Stdio},
};

use anyhow::{Context, Result, bail, ensure};
use tempfile::NamedTempFile;

use super::{Engine, Server, TIMEOUT, files, mysql, postgres, redis};
use crate::eventually;

/// Printed by the server after the statements of [`Session::run`].
const END: &str = "end-of-output";

/// A connection that stays open until it is dropped. The first SQL error ends it.
#[derive(Debug)]
pub struct Session {
    client: Child,
    is_sql: bool,
    output: NamedTempFile,
    /// The length of the output that has been returned.
    returned: usize,
}

impl Server {
    /// Runs statements in a new connection, each in its own transaction, and returns their trimmed output.
    ///
    /// # Errors
    ///
    /// Fails with the server's error. Of Redis's errors, only `ERR` fails; others, such as `OOM`, are output.
    pub async fn run(&self, statements: &str) -> Result<String> {
        let mut session = self.session()?;
        session.send(statements)?;
        drop(session.client.stdin.take());
        let exited = eventually("the statements end", TIMEOUT, || {
            let status = session.client.try_wait();
            async { status?.context("the client is running") }
        });
        let status = exited.await.with_context(|| statements.to_owned())?;
        let output = files::read(session.output.path());
        let is_error =
            |line: &str| line.starts_with("ERR ") || line.starts_with("Could not connect");
        ensure!(status.success() && !output.lines().any(is_error), "{statements}: {output}");
        Ok(output.trim().to_owned())
    }

    /// Repeats statements until their output contains `expected`.
    ///
    /// # Errors
    ///
    /// Fails with the last output or error after a timeout.
    pub async fn until(&self, statements: &str, expected: &str) -> Result<()> {
        eventually(&format!("`{statements}` returns `{expected}`"), TIMEOUT, async || {
            let output = self.run(statements).await?;
            ensure!(output.contains(expected), "{output}");
            Ok(())
        })
        .await
    }

    /// Opens a long-lived session, for example to hold a transaction or a lock. It is connected once
    /// [`Session::run`] has returned.
    ///
    /// # Errors
    ///
    /// Fails if the server is not running or the client cannot be spawned.
    pub fn session(&self) -> Result<Session> {
        self.pid()?;
        let (mut command, is_sql) = match self.engine {
            Engine::Postgres => (postgres::client(self), true),
            Engine::PgBouncer => bail!("run statements on the server behind PgBouncer"),
            Engine::MySql | Engine::MariaDb => (mysql::client(self), true),
            Engine::Redis | Engine::Valkey => (redis::client(self), false),
        };
        let output = NamedTempFile::new()?;
        let file = output.reopen()?;
        let client =
            command.stdin(Stdio::piped()).stdout(file.try_clone()?).stderr(file).spawn()?;
        Ok(Session { client, is_sql, output, returned: 0 })
    }
}

impl Session {
    /// Sends statements without waiting for them, for example one that blocks.
    ///
    /// # Errors
    ///
    /// Fails if the session has ended.
    pub fn send(&mut self, statements: &str) -> Result<()> {
        let input = self.client.stdin.as_mut().context("the session has ended")?;
        let end = if self.is_sql { ";\n" } else { "\n" };
        let text = format!("{}{end}", statements.trim_end().trim_end_matches(';'));
        input.write_all(text.as_bytes()).with_context(|| files::read(self.output.path()))
    }

    /// Runs statements and returns the session's trimmed output since the last call.
    ///
    /// # Errors
    ///
    /// Fails with the server's error.
    pub async fn run(&mut self, statements: &str) -> Result<String> {
        let end = if self.is_sql { format!(";\nSELECT '{END}'") } else { format!("\nECHO {END}") };
        self.send(&format!("{}{end}", statements.trim_end().trim_end_matches(';')))?;
        let ended = eventually("the statements end", TIMEOUT, || {
            let has_exited = !matches!(self.client.try_wait(), Ok(None));
            let output = files::read(self.output.path()).split_off(self.returned);
            async move { if has_exited || output.contains(END) { Ok(output) } else { Err(output) } }
        });
        let output = ended.await?;
        let (rows, _) =
            output.split_once(END).with_context(|| format!("{statements}: {output}"))?;
        self.returned += rows.len() + END.len();
        Ok(rows.trim().to_owned())
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let _ = self.client.kill();
        let _ = self.client.wait();
    }
}
