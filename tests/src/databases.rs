//! Real database servers for tests and benchmarks, each on a free loopback port in a temporary directory.
//!
//! Invariant: nothing is sent to a server before its own log says that it listens, and it is stopped on drop.
//!
//! The administrator (`postgres`, `root`, or Redis's `default`) has no password. Settings are `name=value` for every
//! engine, such as `max_connections=20` or `maxmemory=2mb`.

mod files;
mod monitor;
mod mysql;
mod postgres;
mod redis;
mod session;
mod signals;

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, bail};
pub use monitor::{Monitor, fact, rows};
pub use session::Session;
use tempfile::TempDir;

use crate::{component, control, ports::free_port, process::Process};

/// Time limit for a start or a statement.
const TIMEOUT: Duration = Duration::from_secs(180);

/// A server program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    /// PostgreSQL, with the extension `pg_stat_statements` in the database `postgres`.
    Postgres,
    /// PgBouncer, which [`Server::pgbouncer`] starts.
    PgBouncer,
    /// MySQL, with `performance_schema`.
    MySql,
    /// MariaDB. Its `performance_schema` is off by default.
    MariaDb,
    /// Redis.
    Redis,
    /// Valkey.
    Valkey,
}

impl Engine {
    /// The name for `scripts/components`.
    #[must_use]
    pub fn component(self) -> &'static str {
        match self {
            Self::Postgres => "postgresql",
            Self::PgBouncer => "pgbouncer",
            Self::MySql => "mysql",
            Self::MariaDb => "mariadb",
            Self::Redis => "redis",
            Self::Valkey => "valkey",
        }
    }

    /// The kind of check.
    #[must_use]
    pub fn kind(self) -> &'static str {
        match self {
            Self::Postgres | Self::PgBouncer => "postgres",
            Self::MySql | Self::MariaDb => "mysql",
            Self::Redis | Self::Valkey => "redis",
        }
    }

    /// Finds the component, or reports the current test as skipped.
    async fn find(self) -> Option<PathBuf> {
        let test = std::thread::current().name().unwrap_or("databases").to_owned();
        let found = component::find(self.component()).await;
        found.inspect_err(|missing| control::skip(&test, &missing.0)).ok()
    }
}

/// A database server.
#[derive(Debug)]
pub struct Server {
    engine: Engine,
    component: PathBuf,
    port: u16,
    tls: bool,
    settings: Vec<String>,
    process: Option<Process>,
    dir: TempDir,
}

impl Server {
    /// Starts a primary. Returns `None`, after a `skipped:` line, if this machine does not have the component.
    ///
    /// # Errors
    ///
    /// Fails with the tail of the server's log if it does not start.
    pub async fn start(engine: Engine, settings: &[&str]) -> Result<Option<Self>> {
        Self::start_primary(engine, settings, false).await
    }

    /// Like [`Server::start`], with a certificate for `127.0.0.1` and `localhost` that [`Server::ca_file`] verifies.
    /// Redis and Valkey then accept only TLS.
    ///
    /// # Errors
    ///
    /// Same as [`Server::start`].
    pub async fn start_tls(engine: Engine, settings: &[&str]) -> Result<Option<Self>> {
        Self::start_primary(engine, settings, true).await
    }

    async fn start_primary(engine: Engine, settings: &[&str], tls: bool) -> Result<Option<Self>> {
        let Some(component) = engine.find().await else { return Ok(None) };
        let mut server = Self::prepare(engine, component, settings)?;
        server.tls = tls;
        if tls {
            server.write_certificates()?;
        }
        match engine {
            Engine::Postgres => postgres::start(&mut server).await?,
            Engine::PgBouncer => bail!("PgBouncer needs a server: use Server::pgbouncer"),
            Engine::MySql | Engine::MariaDb => mysql::start(&mut server).await?,
            Engine::Redis | Engine::Valkey => server.restart().await?,
        }
        Ok(Some(server))
    }

    /// Starts a replica with this server's settings and then `settings`, and waits until it replicates.
    ///
    /// # Errors
    ///
    /// Same as [`Server::start`].
    pub async fn replica(&self, settings: &[&str]) -> Result<Self> {
        let inherited = self.settings.iter().map(String::as_str);
        let settings: Vec<&str> = inherited.chain(settings.iter().copied()).collect();
        let mut replica = Self::prepare(self.engine, self.component.clone(), &settings)?;
        if self.tls {
            replica.tls = true;
            replica.copy_certificates(self)?;
        }
        match self.engine {
            Engine::Postgres => postgres::start_standby(&mut replica, self).await?,
            Engine::PgBouncer => bail!("PgBouncer has no replicas"),
            Engine::MySql | Engine::MariaDb => mysql::start(&mut replica).await?,
            Engine::Redis | Engine::Valkey => replica.restart().await?,
        }
        replica.follow(self.port).await?;
        Ok(replica)
    }

    /// Replicates from a loopback port, which may be a [`Proxy`](crate::Proxy)'s, and waits until the link is up. A
    /// PostgreSQL server must be a standby already.
    ///
    /// # Errors
    ///
    /// Fails if the link does not come up.
    pub async fn follow(&self, port: u16) -> Result<()> {
        match self.engine {
            Engine::Postgres | Engine::PgBouncer => postgres::follow(self, port).await,
            Engine::MySql | Engine::MariaDb => mysql::follow(self, port).await,
            Engine::Redis | Engine::Valkey => redis::follow(self, port).await,
        }
    }

    /// Turns a replica into a writable primary.
    ///
    /// # Errors
    ///
    /// Fails with the server's error.
    pub async fn promote(&self) -> Result<()> {
        let statement = match self.engine {
            Engine::Postgres | Engine::PgBouncer => "SELECT pg_promote(true, 180)",
            Engine::MySql | Engine::MariaDb => {
                "STOP REPLICA; RESET REPLICA ALL; SET GLOBAL read_only = OFF"
            }
            Engine::Redis | Engine::Valkey => "REPLICAOF NO ONE",
        };
        self.run(statement).await.map(drop)
    }

    /// Starts the server again on the same port, after killing it if it is running.
    ///
    /// # Errors
    ///
    /// Same as [`Server::start`].
    pub async fn restart(&mut self) -> Result<()> {
        self.kill()?;
        let (mut command, ready) = match self.engine {
            Engine::Postgres => postgres::server(self)?,
            Engine::PgBouncer => postgres::pooler(self)?,
            Engine::MySql | Engine::MariaDb => mysql::server(self),
            Engine::Redis | Engine::Valkey => redis::server(self),
        };
        let log = self.path("server.log");
        let process = Process::start(self.engine.component(), &mut command, &log)?;
        let logged = async || files::read(&log).contains(ready);
        self.process.insert(process).until_ready(TIMEOUT, logged).await.map(drop)
    }

    /// Like [`Server::restart`], with additional settings.
    ///
    /// # Errors
    ///
    /// Same as [`Server::start`].
    pub async fn restart_with(&mut self, settings: &[&str]) -> Result<()> {
        self.settings.extend(settings.iter().map(|&setting| setting.to_owned()));
        self.restart().await
    }

    fn prepare(engine: Engine, component: PathBuf, settings: &[&str]) -> Result<Self> {
        let dir = tempfile::Builder::new().prefix("bellwether-db-").tempdir()?;
        let settings = settings.iter().map(|&setting| setting.to_owned()).collect();
        let port = free_port()?;
        let server = Self { engine, component, port, tls: false, settings, process: None, dir };
        fs::create_dir(server.data_dir())?;
        Ok(server)
    }

    /// Returns a command for one of the component's programs, such as `pgbench`, without this process's environment.
    #[must_use]
    pub fn command(&self, program: &str) -> Command {
        self.command_in(&self.component, program)
    }

    fn command_in(&self, component: &Path, program: &str) -> Command {
        let mut command = Command::new(component.join("bin").join(program));
        command.env_clear().env("PATH", "/usr/bin:/bin").env("HOME", self.dir.path());
        command.env("LD_LIBRARY_PATH", component.join("libraries"));
        command.env("PGHOST", "127.0.0.1").env("PGPORT", self.port.to_string());
        command.env("PGUSER", "postgres").current_dir(self.dir.path());
        command
    }

    /// The server's program.
    #[must_use]
    pub fn engine(&self) -> Engine {
        self.engine
    }

    /// The server's port.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The server's address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }

    /// The id of the main process.
    ///
    /// # Errors
    ///
    /// Fails if the server is not running.
    pub fn pid(&self) -> Result<u32> {
        self.process.as_ref().map(Process::pid).context("the server is not running")
    }

    /// The path of a file in the server's temporary directory.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// The data directory.
    #[must_use]
    pub fn data_dir(&self) -> PathBuf {
        self.path("data")
    }

    /// The CA certificate of a server with TLS, and of its replicas.
    #[must_use]
    pub fn ca_file(&self) -> PathBuf {
        self.path("ca.pem")
    }

    /// The server's log since its last start.
    #[must_use]
    pub fn log(&self) -> String {
        files::read(&self.path("server.log"))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // A destructor cannot report errors.
        let _ = self.kill();
    }
}
