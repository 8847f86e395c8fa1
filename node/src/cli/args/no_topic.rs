//! Refuses to read a topic of Apache Pulsar, which this build cannot.

use std::convert::Infallible;

use clap::Args;

use crate::kinds::missing_feature;

/// See the module.
#[derive(Debug, Clone, Args)]
pub(crate) struct TopicArgs {
    #[arg(long, value_name = "URL", hide = true, value_parser = refuse)]
    pulsar: Option<Infallible>,
}

fn refuse(_: &str) -> Result<Infallible, String> {
    Err(missing_feature("pulsar"))
}
