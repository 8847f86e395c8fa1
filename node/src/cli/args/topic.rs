//! Flags for connecting and authenticating to an Apache Pulsar topic. They mirror the settings of the Pulsar sink.

use std::path::PathBuf;

use clap::Args;
use sink_pulsar::{
    PulsarAuth, PulsarCompression, PulsarOAuth2, PulsarSettings, PulsarTarget, PulsarTls,
    TopicReader,
};

use crate::cli::error::CliError;

/// The heading of these flags.
const TOPIC: &str = "Pulsar topic options";

/// Flags that make a command read from a Pulsar topic instead of the node.
#[derive(Debug, Clone, Args)]
pub(crate) struct TopicArgs {
    /// Read from an Apache Pulsar topic on this broker instead of the node
    #[arg(help_heading = TOPIC, long, value_name = "URL", value_parser = broker)]
    pub(crate) pulsar: Option<String>,
    /// Topic name
    #[arg(help_heading = TOPIC, long, value_name = "TOPIC", requires = "pulsar",
        default_value = "persistent://public/default/infrastructure-status", value_parser = topic)]
    pub(crate) topic: String,
    /// URL of the broker's admin API [default: port 8080 of the broker's host, or 8443 with TLS]
    #[arg(help_heading = TOPIC, long, value_name = "URL", requires = "pulsar")]
    pub(crate) admin_url: Option<String>,
    /// CA certificates (PEM) to verify the broker with [default: the system's]
    #[arg(help_heading = TOPIC, long, value_name = "FILE", requires = "pulsar")]
    pub(crate) ca_file: Option<PathBuf>,
    /// Client certificate (PEM)
    #[arg(help_heading = TOPIC, long, value_name = "FILE", requires = "pulsar", requires = "key_file",
        conflicts_with_all = ["token_file", "oauth2_issuer_url"])]
    cert_file: Option<PathBuf>,
    /// Private key (PEM) of the client certificate
    #[arg(help_heading = TOPIC, long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Authenticate with the token in FILE
    #[arg(help_heading = TOPIC, long, value_name = "FILE", requires = "pulsar",
        conflicts_with = "oauth2_issuer_url")]
    token_file: Option<PathBuf>,
    #[command(flatten)]
    oauth2: OAuth2Args,
}

/// Flags for OAuth 2.0 authentication.
#[derive(Debug, Clone, Args)]
struct OAuth2Args {
    /// Authenticate with a token from this OAuth 2.0 issuer
    #[arg(help_heading = TOPIC, long, value_name = "URL", requires = "pulsar",
        requires = "oauth2_key_file", value_parser = issuer)]
    oauth2_issuer_url: Option<String>,
    /// JSON file with `client_id` and `client_secret`
    #[arg(help_heading = TOPIC, long, value_name = "FILE", requires = "oauth2_issuer_url")]
    oauth2_key_file: Option<PathBuf>,
    /// CA certificates (PEM) to verify the issuer with [default: the system's]
    #[arg(help_heading = TOPIC, long, value_name = "FILE", requires = "oauth2_issuer_url")]
    oauth2_ca_file: Option<PathBuf>,
    /// Token audience, if the issuer requires one
    #[arg(help_heading = TOPIC, long, value_name = "TEXT", requires = "oauth2_issuer_url")]
    oauth2_audience: Option<String>,
    /// Token scope, if the issuer requires one
    #[arg(help_heading = TOPIC, long, value_name = "TEXT", requires = "oauth2_issuer_url")]
    oauth2_scope: Option<String>,
}

impl TopicArgs {
    /// Returns true if `--pulsar` is set.
    pub(crate) fn is_given(&self) -> bool {
        self.pulsar.is_some()
    }

    /// Creates a reader for the topic.
    ///
    /// # Errors
    ///
    /// An address is invalid.
    pub(crate) fn reader(&self) -> Result<TopicReader, CliError> {
        TopicReader::new(&self.target()).map_err(|error| CliError::Failed(error.to_string()))
    }

    fn target(&self) -> PulsarTarget {
        let tls = PulsarTls {
            ca_file: self.ca_file.clone(),
            cert_file: self.cert_file.clone(),
            key_file: self.key_file.clone(),
        };
        let issued = || self.oauth2.settings().map(PulsarAuth::OAuth2);
        let auth = self.token_file.clone().map(PulsarAuth::TokenFile).or_else(issued);
        PulsarTarget {
            url: self.pulsar.clone().unwrap_or_default(),
            admin_url: self.admin_url.clone(),
            topic: self.topic.clone(),
            tls,
            auth: auth.unwrap_or_default(),
            compression: PulsarCompression::None,
            subscription_prefix: String::new(),
        }
    }
}

impl OAuth2Args {
    fn settings(&self) -> Option<PulsarOAuth2> {
        Some(PulsarOAuth2 {
            issuer_url: self.oauth2_issuer_url.clone()?,
            key_file: self.oauth2_key_file.clone()?,
            ca_file: self.oauth2_ca_file.clone(),
            audience: self.oauth2_audience.clone(),
            scope: self.oauth2_scope.clone(),
        })
    }
}

fn broker(text: &str) -> Result<String, String> {
    PulsarSettings::check_url(text).map(|()| text.to_owned()).map_err(|e| e.to_string())
}

fn topic(text: &str) -> Result<String, String> {
    PulsarSettings::check_topic(text).map(|()| text.to_owned()).map_err(|e| e.to_string())
}

fn issuer(text: &str) -> Result<String, String> {
    PulsarSettings::check_issuer_url(text).map(|()| text.to_owned()).map_err(|e| e.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::{
        Command, EventsCommand,
        tests::{parse, usage_error},
    };

    #[test]
    fn invalid_topic_flags_are_usage_errors_with_a_hint() {
        assert!(
            usage_error("bellwether events tail --pulsar http://x").contains("pulsar://HOST:PORT")
        );
        assert!(usage_error("bellwether events tail --token-file x").contains("--pulsar"));
        let base = "bellwether events verify --pulsar pulsar+ssl://x";
        assert!(usage_error(&format!("{base} --cert-file c")).contains("--key-file"));
        assert!(
            usage_error(&format!("{base} --oauth2-issuer-url https://i"))
                .contains("--oauth2-key-file")
        );
        assert!(usage_error(&format!("{base} --oauth2-scope s")).contains("--oauth2-issuer-url"));
        assert!(
            usage_error(&format!(
                "{base} --token-file t --oauth2-issuer-url https://i --oauth2-key-file k"
            ))
            .contains("cannot be used")
        );
        assert!(
            usage_error("bellwether events tail --pulsar pulsar://x -l a=b")
                .contains("cannot be used")
        );
        assert!(
            usage_error("bellwether events verify a.jsonl --pulsar pulsar://x")
                .contains("cannot be used")
        );
    }

    #[test]
    fn topic_flags_map_to_the_sink_settings() {
        let base = "bellwether events verify --pulsar pulsar+ssl://b --ca-file ca --oauth2-issuer-url https://i \
                   --oauth2-key-file k --oauth2-audience all";
        let topic = |line: &str| match parse(line).unwrap().command {
            Command::Events(EventsCommand::Verify { topic, .. }) => topic,
            other => panic!("{other:?} reads no topic"),
        };
        let target = topic(base).target();
        assert_eq!(target.tls.ca_file, Some("ca".into()));
        let PulsarAuth::OAuth2(issuer) = target.auth else { panic!("{:?}", target.auth) };
        assert_eq!((issuer.issuer_url.as_str(), issuer.key_file), ("https://i", "k".into()));
        assert_eq!((issuer.audience.as_deref(), issuer.scope), (Some("all"), None));

        assert!(topic(base).reader().is_ok());
        let leaky = topic(&format!("{base} --admin-url http://b:8080")).reader();
        assert!(leaky.err().unwrap().to_string().contains("https://HOST:PORT"));
    }
}
