//! Email delivery to a real SMTP server that requires STARTTLS and a password.

use std::process::Command;

use anyhow::{Result, ensure};
use bellwether_tests::{Node, eventually, ports::free_port, process::Process};
use serde_json::{Value, json};

use crate::support::*;

#[tokio::test]
#[ignore = "needs aiosmtpd; run `make test-integration AREA=mail`"]
async fn integration_mail_arrives_as_one_thread_and_each_rejection_has_the_right_outcome()
-> Result<()> {
    let Some(server) = program("aiosmtpd").await else { return Ok(()) };
    let mail = |name: &str, own: Value| json!({"name": name, "email_configs": [own]});
    let mut routes = to_all(&[
        mail(
            "good",
            json!({"to": "ann@example.net, 553@example.net, Bob <bob@example.net>", "send_resolved": true}),
        ),
        mail(
            "own",
            json!({"to": "cy@example.net", "headers": {"Subject": "{{ .CommonLabels.evil }}"}}),
        ),
        mail("busy", json!({"to": "451@example.net"})),
        mail("nobody-there", json!({"to": "550@example.net"})),
        mail("password", json!({"to": "ann@example.net", "auth_password": "wrong"})),
        mail("untrusted", json!({"to": "ann@example.net", "tls_config": {}})),
    ]);
    let port = free_port()?;
    routes["global"] = json!({"smtp_smarthost": format!("127.0.0.1:{port}"), "smtp_from": "Monitor <monitor@example.net>",
        "smtp_auth_username": "monitor", "smtp_auth_password_file": "password", "smtp_tls_config": {"ca_file": "mail.pem"}});
    let (files, made) =
        (Files::new(routes)?, rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?);
    files.write("password", "secret\n")?;
    let (mut command, inbox) = (Command::new(server), files.write("inbox", "")?);
    command.arg(port.to_string()).args([
        &files.write("mail.pem", &made.cert.pem())?,
        &files.write("mail.key", &made.signing_key.serialize_pem())?,
        &inbox,
    ]);
    let mut server = Process::start("aiosmtpd", &mut command, &files.0.path().join("log"))?;
    server
        .until_ready(WAIT_TIMEOUT, async || {
            tokio::net::TcpStream::connect(("127.0.0.1", port)).await.is_ok()
        })
        .await?;
    let node = Node::start(&files.config(json!({}))).await?;
    let alert = [json!({"alertname": "Test", "evil": "x\r\nBcc: eve@example.net"})];
    post(&node.client(), &alert, true).await?;
    eventually("every receiver has the expected outcome", WAIT_TIMEOUT, async || {
        let found = outcomes(&node).await?;
        let expected = [
            ("good", "sent"),
            ("own", "sent"),
            ("busy", "not_sent"),
            ("nobody-there", "refused"),
            ("password", "refused"),
            ("untrusted", "not_sent"),
        ];
        ensure!(
            expected
                .iter()
                .all(|(name, outcome)| found.contains(&format!("{name}/email[0] {outcome}"))),
            "{found:?}"
        );
        Ok(())
    })
    .await?;
    post(&node.client(), &alert, false).await?;
    wait_for_output(&node, &["incidents", "show", "1"], "good via email: resolved").await?;
    let log = node.log(10_000);
    let names_it =
        |line: &str| line.contains("rejected a recipient") && line.contains("553@example.net");
    ensure!(log.lines().any(names_it), "{log}");
    let all = std::fs::read_to_string(inbox)?
        .lines()
        .map(serde_json::from_str)
        .collect::<Result<Vec<Value>, _>>()?;
    let (own, good): (Vec<_>, Vec<_>) =
        all.iter().partition(|mail| mail["to"] == json!(["cy@example.net"]));
    assert_eq!(
        (&own[0]["headers"]["Subject"], &own[0]["headers"]["Bcc"]),
        (&json!("x  Bcc: eve@example.net"), &Value::Null)
    );
    assert_eq!(
        good.iter().map(|mail| mail["headers"]["Subject"].clone()).collect::<Vec<_>>(),
        ["[FIRING:1]", "[RESOLVED]"].map(|status| format!("{status} {SUMMARY}"))
    );
    assert_eq!(
        (&good[0]["to"], &good[0]["headers"]["References"]),
        (&json!(["ann@example.net", "bob@example.net"]), &good[1]["headers"]["References"])
    );
    ensure!(
        good[0]["text/html"].to_string().contains("&lt;b&gt;")
            && good[0]["text/plain"].to_string().contains("/acknowledge/"),
        "{}",
        good[0]
    );
    Ok(())
}
