//! The kinds of check and source that an agent can run.

use kit::{CheckKind, descriptions};
use model::{Kinds, kind::Kind};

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
    checks::exec::KIND,
    checks::systemd::KIND,
    checks::process::KIND,
    checks::ports::KIND,
    logs::KIND,
    databases::postgres::KIND,
    databases::mysql::KIND,
    databases::redis::KIND,
    source_docker::KIND,
    source_gpu::KIND,
    source_snmp::KIND,
];

const DESCRIPTIONS: [Kind; CHECKS.len()] = descriptions(CHECKS);

/// The static descriptions of [`CHECKS`].
pub(crate) const KINDS: Kinds = Kinds::new(&DESCRIPTIONS);
