//! PostgreSQL and PgBouncer. Every user but `postgres` needs a password (SCRAM).
//!
//! Both refuse to run as root, so they then run as `nobody`, from a copy of the component: the cache may be in a home
//! directory that only root can enter. Each primary has its own `initdb`, because copies of a data directory share a
//! system identifier, which means a split brain.

use std::{
    fs,
    os::unix::{fs::chown, process::CommandExt},
    process::Command,
};

use anyhow::Result;

use super::{Engine, Server, files};

const NOBODY: u32 = 65_534;

const SETTINGS: &str = "listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_preload_libraries = 'pg_stat_statements'
shared_buffers = 16MB
max_connections = 50
dynamic_shared_memory_type = mmap
fsync = off
wal_keep_size = 64MB
wal_retrieve_retry_interval = 200ms
";
const TLS_SETTINGS: &str = "ssl = on\nssl_cert_file = '../cert.pem'\nssl_key_file = '../key.pem'\n";
const ACCESS: &str = "host all,replication postgres 127.0.0.1/32 trust
host all,replication all 127.0.0.1/32 scram-sha-256
";

impl Server {
    /// Starts PgBouncer in transaction mode in front of this server, for one user. Returns `None`, after a `skipped:`
    /// line, if this machine does not have it.
    ///
    /// # Errors
    ///
    /// Same as [`Server::start`].
    pub async fn pgbouncer(
        &self,
        user: &str,
        password: &str,
        settings: &[&str],
    ) -> Result<Option<Self>> {
        let Some(component) = Engine::PgBouncer.find().await else { return Ok(None) };
        let mut pooler = Self::prepare(Engine::PgBouncer, component, settings)?;
        fs::write(pooler.path("users.txt"), format!("\"{user}\" \"{password}\"\n"))?;
        let databases = format!("[databases]\n* = host=127.0.0.1 port={}\n", self.port);
        fs::write(pooler.path("databases.ini"), databases)?;
        hand_over(&pooler).await?;
        pooler.restart().await?;
        Ok(Some(pooler))
    }
}

pub(super) async fn start(server: &mut Server) -> Result<()> {
    hand_over(server).await?;
    let mut initdb = unprivileged(server, "initdb");
    initdb.args(["-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8"]);
    initdb.args(["--no-locale", "--no-sync", "--wal-segsize=1"]).env("TZ", "UTC");
    files::complete(initdb).await?;
    fs::write(server.data_dir().join("pg_hba.conf"), ACCESS)?;
    server.restart().await?;
    server.run("CREATE EXTENSION pg_stat_statements").await.map(drop)
}

pub(super) async fn start_standby(standby: &mut Server, primary: &Server) -> Result<()> {
    hand_over(standby).await?;
    let mut backup = unprivileged(standby, "pg_basebackup");
    backup.args(["-D", "data", "--checkpoint=fast", "--no-sync", "--no-manifest"]);
    backup.arg("--write-recovery-conf").env("PGPORT", primary.port.to_string());
    files::complete(backup).await?;
    standby.restart().await
}

pub(super) async fn follow(standby: &Server, port: u16) -> Result<()> {
    let streams = format!("SELECT status FROM pg_stat_wal_receiver WHERE sender_port = {port}");
    // A change of the setting would interrupt a link that is up.
    if !standby.run("SHOW primary_conninfo").await?.contains(&format!("port={port}")) {
        let upstream = format!("host=127.0.0.1 port={port} user=postgres");
        let change = format!("ALTER SYSTEM SET primary_conninfo = '{upstream}'");
        standby.run(&format!("{change}; SELECT pg_reload_conf()")).await?;
    }
    standby.until(&streams, "streaming").await
}

/// Writes the settings to a file, where `ALTER SYSTEM` can override them, unlike on the command line.
pub(super) fn server(server: &Server) -> Result<(Command, &'static str)> {
    let mut settings = format!("{SETTINGS}{}", if server.tls { TLS_SETTINGS } else { "" });
    // With the default of 4096, a login from a debug build can miss its deadline on a busy machine.
    if fs::read_to_string(server.data_dir().join("PG_VERSION"))?.trim().parse::<u32>()? >= 16 {
        settings += "scram_iterations = 16\n";
    }
    for (name, value) in server.settings.iter().filter_map(|setting| setting.split_once('=')) {
        settings += &format!("{name} = '{}'\n", value.replace('\'', "''"));
    }
    fs::write(server.data_dir().join("postgresql.conf"), &settings)?;
    let mut command = unprivileged(server, "postgres");
    command.args(["-D", "data", "-p", &server.port.to_string()]);
    let rejects_all = settings.contains("hot_standby = 'off'");
    Ok((command, if rejects_all { "entering standby mode" } else { "is ready to accept" }))
}

pub(super) fn pooler(pooler: &Server) -> Result<(Command, &'static str)> {
    let settings = format!(
        "%include databases.ini\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {}\n\
         unix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users.txt\n\
         pool_mode = transaction\n{}\n",
        pooler.port,
        pooler.settings.join("\n"),
    );
    fs::write(pooler.path("pgbouncer.ini"), settings)?;
    let mut command = unprivileged(pooler, "pgbouncer");
    command.arg("pgbouncer.ini");
    Ok((command, "process up"))
}

pub(super) fn client(server: &Server) -> Command {
    let mut command = server.command("psql");
    command.args(["-XqAt", "-F", "\t", "-v", "ON_ERROR_STOP=1"]);
    command.env("PGOPTIONS", "-c client_min_messages=error");
    command
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Gives the server's user its directory and a copy of the component.
async fn hand_over(server: &Server) -> Result<()> {
    files::make_private(&server.data_dir())?;
    if !is_root() {
        return Ok(());
    }
    for entry in fs::read_dir(server.dir.path())? {
        chown(entry?.path(), Some(NOBODY), Some(NOBODY))?;
    }
    chown(server.dir.path(), Some(NOBODY), Some(NOBODY))?;
    let copy = server.path("component");
    // Hard links are quicker, but work only within a file system.
    if files::copy("-al", &server.component, &copy).await.is_err() {
        files::copy("-a", &server.component, &copy).await?;
    }
    Ok(())
}

fn unprivileged(server: &Server, program: &str) -> Command {
    if !is_root() {
        return server.command(program);
    }
    let mut command = server.command_in(&server.path("component"), program);
    command.uid(NOBODY).gid(NOBODY);
    command
}
