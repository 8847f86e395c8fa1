//! Rejects `--pulsar` in builds without Pulsar support.

use std::convert::Infallible;

use clap::Args;
use cli::{error::CliError, topic::Reader};

use super::{BROKER, TopicArgs};
use crate::kinds::missing_feature;

/// A hidden `--pulsar` flag that always fails.
#[derive(Debug, Clone, Args)]
pub(super) struct PulsarArgs {
    #[arg(long, value_name = "URL", group = BROKER, hide = true, value_parser = reject)]
    pub(super) pulsar: Option<Infallible>,
}

pub(super) fn reader(_: &TopicArgs) -> Result<Box<dyn Reader>, CliError> {
    Err(CliError::Usage(missing_feature("pulsar")))
}

fn reject(_: &str) -> Result<Infallible, String> {
    Err(missing_feature("pulsar"))
}
