//! Reads an Apache Kafka topic. The flags mirror the settings of the Kafka sink.

use std::{env, path::PathBuf};

use clap::{Args, builder::PossibleValuesParser};
use cli::{
    error::CliError,
    topic::{OnMessage, Reader, failed, retry_after},
};
use client::{Client, dial::Endpoint};
use futures_util::future::{BoxFuture, FutureExt};
use sink_kafka::{
    DEFAULT_TOPIC, Mechanism, ReadPosition, Sasl, Settings, Tls, TopicReader, check_topic,
};

use super::{BROKER, TopicArgs};

const HEADING: &str = "Kafka options";

/// The brokers and the credentials for them.
#[derive(Debug, Clone, Args)]
pub(super) struct KafkaArgs {
    /// Read from Apache Kafka at HOST:PORT[,HOST:PORT…] instead of the node
    #[arg(help_heading = HEADING, long, value_name = "BROKER", group = BROKER, value_delimiter = ',',
        value_parser = broker)]
    pub(super) kafka: Option<Vec<String>>,
    /// Use TLS; implied by --ca-file and --cert-file
    #[arg(help_heading = HEADING, long, requires = "kafka", conflicts_with = "pulsar")]
    tls: bool,
    /// Authenticate with this SASL mechanism
    #[arg(help_heading = HEADING, long, value_name = "NAME", requires_all = ["kafka", "sasl_user", "sasl_password_file"],
        conflicts_with = "pulsar", ignore_case = true, value_parser = PossibleValuesParser::new(Mechanism::NAMES))]
    sasl_mechanism: Option<String>,
    /// SASL user name
    #[arg(help_heading = HEADING, long, value_name = "NAME", requires = "sasl_mechanism")]
    sasl_user: Option<String>,
    /// File with the SASL password
    #[arg(help_heading = HEADING, long, value_name = "FILE", requires = "sasl_mechanism")]
    sasl_password_file: Option<String>,
}

pub(super) fn reader(args: &TopicArgs) -> Result<Box<dyn Reader>, CliError> {
    let topic = args.topic.clone().unwrap_or_else(|| DEFAULT_TOPIC.to_owned());
    check_topic(&topic).map_err(|problem| CliError::Usage(format!("--topic: {problem}")))?;
    let brokers = args.kafka.kafka.clone().unwrap_or_default();
    let settings = Settings { brokers, tls: tls(args), sasl: sasl(&args.kafka) };
    Ok(Box::new(KafkaReader(TopicReader::new(
        settings,
        Client::unrestricted().map_err(failed)?,
        topic,
    ))))
}

fn tls(args: &TopicArgs) -> Option<Tls> {
    let text = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
    let [ca_file, cert_file, key_file] = [&args.ca_file, &args.cert_file, &args.key_file].map(text);
    // `--ca-file` is also a common option, whose variable is meant for the node.
    let has_own_ca = ca_file.is_some() && ca_file != env::var("BELLWETHER_CA_FILE").ok();
    let is_used = args.kafka.tls || has_own_ca || cert_file.is_some();
    is_used.then_some(Tls { ca_file, cert_file, key_file, ..Tls::default() })
}

fn sasl(args: &KafkaArgs) -> Option<Sasl> {
    Some(Sasl {
        mechanism: serde_json::from_value(args.sasl_mechanism.as_ref()?.to_lowercase().into())
            .ok()?,
        user: args.sasl_user.clone()?,
        password_file: args.sasl_password_file.clone(),
        password_secret: None,
    })
}

fn broker(text: &str) -> Result<String, &'static str> {
    let endpoint = Endpoint::parse(text).filter(|_| !text.contains('/'));
    endpoint.map(|_| text.to_owned()).ok_or("expected HOST:PORT, such as kafka:9092")
}

struct KafkaReader(TopicReader);

impl Reader for KafkaReader {
    fn destination(&self) -> String {
        self.0.topic().to_owned()
    }

    fn partition_names(&self) -> BoxFuture<'_, Result<Vec<String>, CliError>> {
        let name = |partition| format!("{}-{partition}", self.0.topic());
        async move { Ok((0..self.0.partitions().await.map_err(failed)?).map(name).collect()) }
            .boxed()
    }

    fn read_partition<'a>(
        &'a self,
        (number, _): (u32, &'a str),
        on_message: &'a mut OnMessage<'_>,
    ) -> BoxFuture<'a, Result<(), CliError>> {
        async move { self.0.read(number, on_message).await.map_err(failed) }.boxed()
    }

    fn follow_partition<'a>(
        &'a self,
        (number, _): (u32, &'a str),
        from_oldest: bool,
        on_message: &'a mut OnMessage<'_>,
    ) -> BoxFuture<'a, ()> {
        let mut position = if from_oldest { ReadPosition::Oldest } else { ReadPosition::Latest };
        Box::pin(async move {
            while let Err(error) = self.0.follow(number, &mut position, on_message).await {
                retry_after(error).await;
            }
        })
    }
}
