//! MySQL and MariaDB. Replicas are read-only, and replay the source's binary log from its start, by GTID.
//!
//! Initialising a data directory takes many seconds, so servers copy one that is cached next to the component.

use std::{fs, path::PathBuf, process::Command};

use anyhow::{Result, ensure};
use tokio::sync::Mutex;

use super::{Engine, Server, files};

const OPTIONS: &str = "--innodb-buffer-pool-size=16M --innodb-flush-log-at-trx-commit=0 \
    --innodb-use-native-aio=OFF --innodb-doublewrite=OFF --sync-binlog=0 --skip-name-resolve";
const MYSQL_OPTIONS: &str = "--mysqlx=OFF --innodb-redo-log-capacity=8M --secure-file-priv=NULL \
    --innodb-log-buffer-size=4M --performance-schema-digests-size=1000";
const MARIADB_OPTIONS: &str = "--innodb-log-file-size=8M --key-buffer-size=1M \
    --aria-pagecache-buffer-size=1M";
/// Without name resolution, `root@localhost` cannot log in over TCP.
const MYSQL_ADMINISTRATOR: &str =
    "CREATE USER root@'127.0.0.1';\nGRANT ALL ON *.* TO root@'127.0.0.1' WITH GRANT OPTION;\n";

/// Prevents parallel tests from initialising the same template.
static TEMPLATE: Mutex<()> = Mutex::const_new(());

pub(super) async fn start(server: &mut Server) -> Result<()> {
    files::copy("-a", &template(server).await?, &server.data_dir()).await?;
    server.restart().await
}

async fn template(server: &Server) -> Result<PathBuf> {
    let _only_one = TEMPLATE.lock().await;
    // Increment the number whenever the contents change.
    let template = server.component.with_extension("data-1");
    if !template.exists() {
        let new = tempfile::tempdir_in(server.component.with_file_name(""))?;
        files::complete(initialize(server, &format!("--datadir={}", new.path().display()))?)
            .await?;
        // Without this file, each copy generates its own server UUID.
        let _ = fs::remove_file(new.path().join("auto.cnf"));
        // Another process may have been first.
        let renamed = fs::rename(new.path(), &template);
        ensure!(template.exists(), "cannot create {}: {renamed:?}", template.display());
    }
    Ok(template)
}

fn initialize(server: &Server, data_dir: &str) -> Result<Command> {
    if server.engine == Engine::MariaDb {
        let mut command = program(server, "mariadb-install-db");
        command.args([data_dir, "--auth-root-authentication-method=normal", "--skip-test-db"]);
        return Ok(command);
    }
    let statements = server.path("init.sql");
    fs::write(&statements, MYSQL_ADMINISTRATOR)?;
    let mut command = program(server, "mysqld");
    command.args([data_dir, "--initialize-insecure", "--skip-log-bin"]);
    command.arg(format!("--init-file={}", statements.display()));
    Ok(command)
}

/// Returns a command with the options that initialisation and the server share.
fn program(server: &Server, name: &str) -> Command {
    let debian = Some(server.component.join("usr")).filter(|usr| usr.exists());
    let mut command = server.command(name);
    command.arg("--no-defaults");
    command.arg(format!("--basedir={}", debian.as_ref().unwrap_or(&server.component).display()));
    // A starting server deletes the temporary tables that it finds, including those of other servers.
    command.arg(format!("--tmpdir={}", server.dir.path().display()));
    let own = if server.engine == Engine::MariaDb { MARIADB_OPTIONS } else { MYSQL_OPTIONS };
    command.args(OPTIONS.split_whitespace()).args(own.split_whitespace());
    if rustix::process::geteuid().is_root() {
        command.arg("--user=root");
    }
    command
}

pub(super) fn server(server: &Server) -> (Command, &'static str) {
    let is_mysql = server.engine == Engine::MySql;
    let mut command = program(server, if is_mysql { "mysqld" } else { "mariadbd" });
    let file = |option: &str, name: &str| format!("--{option}={}", server.path(name).display());
    command.args([file("datadir", "data"), file("socket", "socket"), file("pid-file", "pid")]);
    command.args([format!("--port={}", server.port), format!("--server-id={}", server.port)]);
    command.args(["--bind-address=127.0.0.1", "--log-bin=binlog", "--relay-log=relay"]);
    if is_mysql {
        command.args(["--gtid-mode=ON", "--enforce-gtid-consistency=ON"]);
    } else {
        command.arg("--log-slave-updates");
    }
    if server.tls {
        command.args([file("ssl-ca", "ca.pem"), file("ssl-cert", "cert.pem")]);
        command.arg(file("ssl-key", "key.pem"));
    }
    command.args(server.settings.iter().map(|setting| format!("--{setting}")));
    (command, "ready for connections")
}

pub(super) async fn follow(replica: &Server, port: u16) -> Result<()> {
    let tls = u8::from(replica.tls);
    let change = if replica.engine == Engine::MySql {
        format!(
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {port}, \
             SOURCE_USER = 'root', SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 86400, \
             SOURCE_SSL = 1, SOURCE_AUTO_POSITION = 1"
        )
    } else {
        format!(
            "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {port}, \
             MASTER_USER = 'root', MASTER_CONNECT_RETRY = 1, MASTER_SSL = {tls}, \
             MASTER_SSL_VERIFY_SERVER_CERT = 0, MASTER_USE_GTID = current_pos"
        )
    };
    let start = format!("SET GLOBAL read_only = ON; STOP REPLICA; {change}; START REPLICA");
    replica.run(&start).await?;
    replica.until("SHOW REPLICA STATUS", "\tYes\tYes\t").await
}

/// The client uses the Unix socket, which works whatever the settings for TLS are.
pub(super) fn client(server: &Server) -> Command {
    let mut command =
        server.command(if server.engine == Engine::MySql { "mysql" } else { "mariadb" });
    command.args(["--no-defaults", "--user=root", "--batch", "--skip-column-names"]);
    command.args(["--unbuffered", "--skip-reconnect", "--default-character-set=utf8mb4"]);
    command.arg(format!("--socket={}", server.path("socket").display()));
    command
}
