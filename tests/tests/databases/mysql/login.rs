//! Passwords, privileges and TLS.

use anyhow::{Context, Result};
use bellwether_tests::databases::{Engine, Monitor, Server};
use serde_json::json;

use super::{PASSWORD, check, create_monitor, create_user, reason};

/// Runs against a server with TLS.
pub(super) async fn scenarios(server: &Server) -> Result<()> {
    for user in ["plain", "verified", "optional", "limited"] {
        create_monitor(server, user).await?;
    }
    create_user(server, "bare").await?;
    let limits = "ALTER USER verified REQUIRE SSL; ALTER USER optional REQUIRE SSL; \
        ALTER USER limited WITH MAX_QUERIES_PER_HOUR 1";
    server.run(limits).await?;
    let ca_file = server.ca_file();
    let misnamed = json!({"ca_file": ca_file, "server_name": "other.example"});
    let monitor = Monitor::start(&[
        // On MySQL, this first login encrypts the password with the server's RSA key.
        ("plain", check(server, "plain", json!({"tls": false}))?),
        ("verified", check(server, "verified", json!({"ca_file": ca_file}))?),
        ("optional", check(server, "optional", json!({}))?),
        ("misnamed", check(server, "verified", misnamed)?),
        ("wrong", check(server, "optional", json!({"password": "wrong"}))?),
        ("limited", check(server, "limited", json!({}))?),
        ("bare", check(server, "bare", json!({}))?),
    ])
    .await?;
    for name in ["plain", "verified", "optional"] {
        monitor.health(name, "HEALTHY", "").await?;
    }
    monitor.health("misnamed", "CRITICAL", "other.example").await?;
    monitor.health("wrong", "UNKNOWN", "access denied (error 1045)").await?;
    monitor.health("limited", "UNKNOWN", "raise the limit of the account").await?;

    let bare = monitor.health("bare", "UNKNOWN", "GRANT PROCESS").await?;
    assert_eq!(reason(&bare).contains("SLAVE MONITOR"), server.engine() == Engine::MariaDb);
    server.run(reason(&bare).split_once("; run ").context("no statement")?.1).await?;
    monitor.health("bare", "HEALTHY", "").await?;
    let grant = "run GRANT SELECT ON performance_schema.* TO 'bare'@'%';";
    monitor
        .details("bare", "has a note", |found| found["notes"].to_string().contains(grant))
        .await?;
    assert!(!monitor.node.log(10_000).contains(PASSWORD));
    Ok(())
}
