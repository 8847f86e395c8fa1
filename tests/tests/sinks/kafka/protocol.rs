//! Our Kafka client against a real broker and Kafka's Java producer.

use std::{fs, net::TcpListener, sync::Arc, time::Duration};

use anyhow::Result;
use bellwether_tests::{
    eventually,
    kafka::{Kafka, Message, PLAIN_USER},
    ports::free_port,
};
use kafka::{ErrorKind, Settings};
use model::spec::Origin;
use serde_json::{Value, json};

use super::{TIMEOUT, shared};

fn client(settings: Value) -> Result<kafka::Kafka> {
    let settings: Settings = serde_json::from_value(settings)?;
    Ok(kafka::Kafka::new(settings, Arc::new(client::Client::unrestricted()?), Origin::Config))
}

fn secured(kafka: &Kafka, mechanism: &str, (user, password): (&str, &str)) -> Result<kafka::Kafka> {
    let file = kafka.ca_file().with_file_name(format!("{user}-{password}"));
    if !file.exists() {
        fs::write(&file, format!("{password}\n"))?;
    }
    client(json!({
        "brokers": [kafka.secured_address()], "tls": {"ca_file": kafka.ca_file()},
        "sasl": {"mechanism": mechanism, "user": user, "password_file": file},
    }))
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_every_codec_is_read_and_aborted_transactions_are_not() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    kafka.client.create("codecs", 1).await?;
    let mut expected = Vec::new();
    for (compression, transaction) in [
        ("gzip", ""),
        ("snappy", "commit"),
        ("none", "abort"),
        ("lz4", "commit"),
        ("zstd", ""),
        ("lz4", "abort"),
    ] {
        let values = [0, 1].map(|n| format!("{compression} {transaction} {n} é ").repeat(5_000));
        let options = json!({"compression": compression, "transaction": transaction});
        kafka.client.produce_with("codecs", &values.clone().map(Message::new), options).await?;
        expected.extend(values.into_iter().filter(|_| transaction != "abort"));
    }
    kafka.client.produce("codecs", &[Message::default()]).await?;

    let client = client(json!({"brokers": [kafka.address()]}))?;
    let mut partition = client.open(&client.topic("codecs").await?, 0).await?;
    let (mut next, mut values) = (0, Vec::new());
    while values.last() != Some(&None) {
        let fetched = partition.fetch(next, Duration::from_secs(1)).await?;
        assert_eq!(fetched.unreadable, 0);
        values.extend(fetched.records.into_iter().map(|record| record.value));
        next = fetched.next;
    }
    assert!(values.iter().flatten().eq(&expected));
    assert_eq!(partition.fetch(999, Duration::ZERO).await.unwrap_err().kind, ErrorKind::OutOfRange);
    assert_eq!(client.topic("absent").await.unwrap_err().kind, ErrorKind::NoTopic);
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_every_mechanism_accepts_only_the_right_password() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    let scram = ("a,b=c", "pä ss,=wörd");
    kafka.client.add_user(scram.0, scram.1).await?;
    for (mechanism, user) in
        [("plain", PLAIN_USER), ("scram-sha-256", scram), ("scram-sha-512", scram)]
    {
        let right = secured(kafka, mechanism, user)?;
        eventually("the user logs in", TIMEOUT, || right.ensure_topic("sasl", 1)).await?;
        let error = secured(kafka, mechanism, (user.0, "wrong"))?.topic("sasl").await.unwrap_err();
        assert_eq!(error.remedy, "check the user name and the password", "{error}");
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_settings_that_do_not_match_the_listener_are_reported() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    let (plain, secured, ca_file) = (kafka.address(), kafka.secured_address(), kafka.ca_file());
    for (settings, expected) in [
        (json!({"brokers": [secured]}), "TLS and SASL match"),
        (json!({"brokers": [secured], "tls": {"ca_file": ca_file}}), "TLS and SASL match"),
        (json!({"brokers": [plain], "tls": {"ca_file": ca_file}}), "TLS and SASL match"),
        (json!({"brokers": [secured], "tls": {}}), "certificate"),
    ] {
        let error = client(settings)?.topic("any").await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_dead_and_silent_bootstrap_brokers_are_passed_over() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    let silent = TcpListener::bind("127.0.0.1:0")?;
    let brokers =
        [format!("127.0.0.1:{}", free_port()?), silent.local_addr()?.to_string(), kafka.address()];
    assert_eq!(client(json!({"brokers": brokers}))?.ensure_topic("boot", 3).await?.partitions, 3);
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_read_only_topic_names_the_acls() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    kafka.client.create("read-only", 1).await?;
    kafka.client.allow("read-only", "read").await?;
    let client = secured(kafka, "plain", PLAIN_USER)?;
    eventually("the write is rejected", TIMEOUT, async || {
        let mut partition = client.open(&client.topic("read-only").await?, 0).await?;
        let written = partition.produce(&[kafka::Message::new(None, b"x", &[])]).await;
        anyhow::ensure!(written.as_ref().is_err_and(|e| e.remedy.contains("ACLs")), "{written:?}");
        anyhow::ensure!(partition.topic_setting("cleanup.policy").await?.is_none());
        Ok(())
    })
    .await
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_connection_outlives_its_sasl_session() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    kafka.client.add_user("brief", "secret").await?;
    let client = secured(kafka, "scram-sha-512", ("brief", "secret"))?;
    let open = async || {
        let mut partition = client.open(&client.ensure_topic("renewal", 1).await?, 0).await?;
        partition.bounds().await.map(|_| partition)
    };
    let mut partition = eventually("the partition has a leader", TIMEOUT, open).await?;
    // Each fetch waits for its whole time, and the broker limits these sessions to 4 s.
    for _ in 0..6 {
        partition.fetch(0, Duration::from_secs(1)).await?;
    }
    Ok(())
}
