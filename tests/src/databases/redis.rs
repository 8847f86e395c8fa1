//! Redis and Valkey, which save no snapshots unless the settings say so.

use std::process::Command;

use anyhow::Result;

use super::Server;

/// A setting's value is split at spaces, as in `save=1 1`.
pub(super) fn server(server: &Server) -> (Command, &'static str) {
    let mut command = server.command(&format!("{}-server", server.engine.component()));
    command.args(["--bind", "127.0.0.1", "--save", "", "--repl-diskless-sync-delay", "0"]);
    command.arg("--dir").arg(server.data_dir());
    if server.tls {
        command.args(["--port", "0", "--tls-auth-clients", "no", "--tls-replication", "yes"]);
        command.arg("--tls-ca-cert-file").arg(server.ca_file());
        command.arg("--tls-cert-file").arg(server.path("cert.pem"));
        command.arg("--tls-key-file").arg(server.path("key.pem"));
    }
    command.arg(if server.tls { "--tls-port" } else { "--port" }).arg(server.port.to_string());
    for (name, value) in server.settings.iter().filter_map(|setting| setting.split_once('=')) {
        command.arg(format!("--{name}")).args(value.split(' '));
    }
    (command, "Ready to accept connections")
}

pub(super) async fn follow(replica: &Server, port: u16) -> Result<()> {
    replica.run(&format!("REPLICAOF 127.0.0.1 {port}")).await?;
    replica.until("INFO replication", "master_link_status:up").await
}

/// The client logs in with the password of the setting `requirepass`.
pub(super) fn client(server: &Server) -> Command {
    let mut command = server.command(&format!("{}-cli", server.engine.component()));
    command.args(["-h", "127.0.0.1", "-p", &server.port.to_string()]);
    if server.tls {
        command.args(["--tls", "--cacert"]).arg(server.ca_file());
    }
    let password = server.settings.iter().rev().find_map(|s| s.strip_prefix("requirepass="));
    command.envs(password.map(|password| ("REDISCLI_AUTH", password)));
    command
}
