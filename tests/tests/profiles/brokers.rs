//! Message brokers and the JVM. The steps of each test are in `scenarios/`.

use anyhow::Result;

use crate::scenario;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs RabbitMQ"]
async fn integration_profiles_rabbitmq_pages_once_for_each_fault() -> Result<()> {
    scenario::run("rabbitmq", &["rabbitmq"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the JMX exporter and Micrometer"]
async fn integration_profiles_jvm_pages_once_for_each_fault() -> Result<()> {
    scenario::run("jvm", &["jvm-exporters", "jmx-exporter-0"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kafka"]
async fn integration_profiles_kafka_pages_once_for_each_fault() -> Result<()> {
    scenario::run("kafka", &["kafka", "jvm-exporters", "nftables"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar"]
async fn integration_profiles_pulsar_pages_once_for_each_fault() -> Result<()> {
    scenario::run("pulsar", &["pulsar", "pulsar-client"]).await
}
