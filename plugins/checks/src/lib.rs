//! Built-in probes, one module per check kind. A probe runs one check of one resource and classifies the result as in
//! SEMANTICS 4. The `command` and `webhook` actions are here too.
//!
//! Invariant: a probe returns before its deadline, and a local error is never reported as a failure of the target.

pub mod dns;
pub mod domain;
pub mod exec;
pub mod host;
pub mod http;
pub mod icmp;
pub mod machine;
pub mod ntp;
pub mod path;
pub mod ports;
pub mod process;
pub mod push;
pub mod systemd;
pub mod tcp;
pub mod tls;
pub mod webhook;

mod assessor;
mod expiry;
mod mysql;

/// Fuzz targets for the responses of targets.
#[doc(hidden)]
pub mod fuzzing {
    pub use super::{
        dns::fuzzing::answer as dns_answer, domain::rdap::fuzz as rdap,
        host::fuzzing::files as host_files, http::fuzzing::answer as http_answer,
        http::grpc::health::fuzz as grpc_health, ntp::packet::fuzz as ntp_reply,
        path::packet::fuzz as path_reply, ports::fuzzing::lists as port_lists,
        tls::old_protocols::fuzz as tls_hello,
    };
}
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
