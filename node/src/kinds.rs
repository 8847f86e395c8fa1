//! The kinds of check, sink and action in this build. A new kind needs its own directory and a line here.

#[cfg(test)]
mod tests;

use kit::{CheckKind, action::ActionKind, descriptions, sink::SinkKind};
use model::{Kinds, kind::Kind};

/// The kinds of check. A short key such as `address` selects the first kind that has it.
pub(crate) const CHECKS: &[CheckKind] = &[
    checks::host::KIND,
    checks::http::KIND,
    checks::tcp::KIND,
    checks::icmp::KIND,
    checks::path::KIND,
    checks::dns::KIND,
    checks::tls::KIND,
    checks::http::steps::KIND,
    checks::http::grpc::KIND,
    checks::http::websocket::KIND,
    checks::ntp::KIND,
    checks::domain::KIND,
    checks::push::KIND,
    checks::exec::KIND,
    checks::systemd::KIND,
    checks::process::KIND,
    checks::ports::KIND,
    logs::KIND,
    databases::postgres::KIND,
    databases::mysql::KIND,
    databases::redis::KIND,
    hub::KIND,
    source_docker::KIND,
    source_gpu::KIND,
    source_snmp::KIND,
    source_inventory::KIND,
    probing::profile_source::KIND,
    #[cfg(feature = "kafka")]
    source_kafka::KIND,
    #[cfg(feature = "kubernetes")]
    source_kubernetes::KIND,
    #[cfg(feature = "aws")]
    source_aws::KIND,
    #[cfg(feature = "google")]
    source_google::KIND,
    #[cfg(feature = "azure")]
    source_azure::KIND,
];

/// The kinds of sink.
pub(crate) const SINKS: &[SinkKind] = &[
    sink_file::KIND,
    #[cfg(feature = "pulsar")]
    sink_pulsar::KIND,
    #[cfg(feature = "kafka")]
    sink_kafka::KIND,
    #[cfg(feature = "elasticsearch")]
    sink_elasticsearch::KIND,
    #[cfg(feature = "postgres")]
    sink_postgres::KIND,
];

/// The kinds of action.
pub(crate) const ACTIONS: &[ActionKind] = &[
    checks::webhook::ACTION,
    checks::exec::ACTION,
    source_docker::ACTION,
    #[cfg(feature = "kubernetes")]
    source_kubernetes::ACTION,
    #[cfg(feature = "aws")]
    source_aws::ACTION,
];

/// The optional cargo features, each with true if it is enabled. A kind's feature is named after the kind.
const FEATURES: [(&str, bool); 9] = [
    ("pulsar", cfg!(feature = "pulsar")),
    ("kafka", cfg!(feature = "kafka")),
    ("postgres", cfg!(feature = "postgres")),
    ("elasticsearch", cfg!(feature = "elasticsearch")),
    ("kubernetes", cfg!(feature = "kubernetes")),
    ("aws", cfg!(feature = "aws")),
    ("google", cfg!(feature = "google")),
    ("azure", cfg!(feature = "azure")),
    ("s3", cfg!(feature = "s3")),
];
/// The features that `make run` always builds.
const CORE: [&str; 5] = ["pulsar", "kafka", "postgres", "elasticsearch", "kubernetes"];

/// The error for a feature that this build leaves out. The suggested command retains the enabled features.
pub(crate) fn missing_feature(missing: &str) -> String {
    let wanted = FEATURES.iter().filter(|(name, is_built)| *is_built || *name == missing);
    let wanted: Vec<_> =
        wanted.map(|(name, _)| *name).filter(|name| !CORE.contains(name)).collect();
    let features =
        if wanted.is_empty() { String::new() } else { format!(" FEATURES={}", wanted.join(",")) };
    let profile = if cfg!(debug_assertions) { "" } else { " PROFILE=release" };
    format!("this build does not include `{missing}`; rebuild with: make run{profile}{features}")
}

/// The features that this build leaves out, each with its error.
pub(crate) fn omitted() -> Vec<(&'static str, String)> {
    let missing = FEATURES.iter().filter(|(_, is_built)| !is_built);
    missing.map(|(name, _)| (*name, missing_feature(name))).collect()
}

const DESCRIPTIONS: [Kind; CHECKS.len()] = descriptions(CHECKS);

/// The static descriptions of the kinds of check.
pub(crate) const KINDS: Kinds = Kinds::new(&DESCRIPTIONS);
