//! Errors, each with its remedy.

use std::fmt::Display;

use kafka_protocol::ResponseError;
use model::attempt::Attempt;

/// Maximum length of a broker's own message in an error, in characters.
const MAX_MESSAGE_CHARS: usize = 300;
const CHECK_BROKER: &str = "check the broker's log";

/// A failed request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{location}: {problem}; {remedy}")]
pub struct Error {
    /// The way to recover.
    pub kind: ErrorKind,
    /// The broker, topic or partition.
    pub location: String,
    /// The problem.
    pub problem: String,
    /// The fix, for the operator.
    pub remedy: &'static str,
    /// The attempt, if the error is from the connection and not from a broker's response.
    pub attempt: Option<Box<Attempt>>,
}

/// The classes of [`Error`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// Retry later. A message that was being written may have been stored.
    Unavailable,
    /// Credentials, permissions or settings are wrong; retrying alone does not help.
    Misconfigured,
    /// The topic does not exist, or no longer has the same id.
    NoTopic,
    /// The partition does not have the offset: read its bounds.
    OutOfRange,
    /// The messages exceed the topic's size limit, and were not stored.
    TooLarge,
}

impl Error {
    pub(crate) fn new(
        kind: ErrorKind,
        location: impl Display,
        problem: impl Display,
        remedy: &'static str,
    ) -> Self {
        let location = location.to_string();
        Self { kind, location, problem: problem.to_string(), remedy, attempt: None }
    }

    /// Creates the error for a response that violates the protocol.
    pub(crate) fn invalid(location: impl Display, problem: impl Display) -> Self {
        let problem = format!("the response is invalid: {problem}");
        Self::new(ErrorKind::Unavailable, location, problem, CHECK_BROKER)
    }

    /// Converts the error code and message of a response.
    pub(crate) fn check(
        location: impl Display,
        code: i16,
        message: Option<&str>,
    ) -> Result<(), Self> {
        let Some(error) = ResponseError::try_from_code(code) else { return Ok(()) };
        let (kind, remedy) = classify(error);
        let mut problem = format!("the broker returned {error}");
        if let Some(message) = message.filter(|message| !message.is_empty()) {
            let printable = message.chars().filter(|c| !c.is_control()).take(MAX_MESSAGE_CHARS);
            problem += &format!(" ({})", printable.collect::<String>());
        }
        Err(Self::new(kind, location, problem, remedy))
    }
}

fn classify(error: ResponseError) -> (ErrorKind, &'static str) {
    use ErrorKind::{Misconfigured, NoTopic, OutOfRange, TooLarge, Unavailable};
    use ResponseError as E;
    match error {
        E::UnknownTopicOrPartition | E::UnknownTopicId => (NoTopic, "check that the topic exists"),
        E::OffsetOutOfRange => (OutOfRange, "check the topic's retention"),
        E::MessageTooLarge | E::RecordListTooLarge => {
            (TooLarge, "raise the topic's max.message.bytes")
        }
        E::SaslAuthenticationFailed => (Misconfigured, "check the user name and the password"),
        E::UnsupportedSaslMechanism | E::IllegalSaslState => {
            (Misconfigured, "use a SASL mechanism that this listener enables, if any")
        }
        E::TopicAuthorizationFailed | E::ClusterAuthorizationFailed => {
            (Misconfigured, "check the user's ACLs for the topic")
        }
        E::InvalidRecord | E::InvalidTimestamp | E::PolicyViolation | E::InvalidTopicException => {
            (Misconfigured, "check the topic's settings")
        }
        E::NotEnoughReplicas | E::NotEnoughReplicasAfterAppend => {
            (Unavailable, "start the missing brokers, or check min.insync.replicas")
        }
        E::KafkaStorageError => (Unavailable, "check the broker's disks"),
        E::NotLeaderOrFollower | E::LeaderNotAvailable | E::OffsetNotAvailable => {
            (Unavailable, "if this persists, check that the partition has a leader")
        }
        _ => (Unavailable, CHECK_BROKER),
    }
}
