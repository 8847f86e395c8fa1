//! Rejects `--kafka` in builds without Kafka support.

use std::convert::Infallible;

use clap::Args;
use cli::{error::CliError, topic::Reader};

use super::{BROKER, TopicArgs};
use crate::kinds::missing_feature;

/// A hidden `--kafka` flag that always fails.
#[derive(Debug, Clone, Args)]
pub(super) struct KafkaArgs {
    #[arg(long, value_name = "BROKER", group = BROKER, hide = true, value_parser = reject)]
    pub(super) kafka: Option<Infallible>,
}

pub(super) fn reader(_: &TopicArgs) -> Result<Box<dyn Reader>, CliError> {
    Err(CliError::Usage(missing_feature("kafka")))
}

fn reject(_: &str) -> Result<Infallible, String> {
    Err(missing_feature("kafka"))
}
