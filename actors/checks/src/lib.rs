//! Probes: one check of one resource, run once and classified by SEMANTICS 4. Each kind has a folder.
//!
//! Invariant: a probe answers before its deadline, and what this host could not do is
//! never reported as the target's failure.

pub mod dns;
pub mod exec;
pub mod host;
pub mod http;
pub mod icmp;
pub mod push;
pub mod tcp;
pub mod tls;

/// What must hold of any bytes that a target answers with.
#[doc(hidden)]
pub mod fuzzing {
    pub use super::{dns::fuzzing::answer as dns_answer, http::fuzzing::answer as http_answer};
}
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
