//! Rejects `--pulsar` in builds without Pulsar support.

use std::convert::Infallible;

use clap::Args;

use crate::kinds::missing_feature;

/// A hidden `--pulsar` flag that always fails.
#[derive(Debug, Clone, Args)]
pub(crate) struct TopicArgs {
    #[arg(long, value_name = "URL", hide = true, value_parser = reject)]
    pulsar: Option<Infallible>,
}

fn reject(_: &str) -> Result<Infallible, String> {
    Err(missing_feature("pulsar"))
}
