//! What this build can watch, and where events can go: a new kind is a folder of its own, and a line here.

use kit::{CheckKind, descriptions, sink::SinkKind};
use model::{Kinds, kind::Kind};

/// The kinds of check. The first that has a short key, such as `address`, is meant by it.
pub(crate) const CHECKS: &[CheckKind] = &[
    checks::host::KIND,
    checks::http::KIND,
    checks::tcp::KIND,
    checks::icmp::KIND,
    checks::dns::KIND,
    checks::tls::KIND,
    checks::push::KIND,
    checks::exec::KIND,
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
];

/// The error of a build without Pulsar.
#[cfg(not(feature = "pulsar"))]
pub(crate) const NO_PULSAR: &str = "this build has no support for Pulsar; use one that was built with the cargo feature `pulsar`, as builds usually are";

/// The kinds of sink that this build leaves out, each with its error message.
pub(crate) const OMITTED_SINKS: &[(&str, &str)] = &[
    #[cfg(not(feature = "pulsar"))]
    ("pulsar", NO_PULSAR),
];

const DESCRIPTIONS: [Kind; CHECKS.len()] = descriptions(CHECKS);

/// What is known of them without running them.
pub(crate) const KINDS: Kinds = Kinds::new(&DESCRIPTIONS);
