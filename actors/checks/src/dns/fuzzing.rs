//! Fuzz target for DNS responses.
//!
//! `make fuzz` runs it with coverage guidance; the test below runs it on the corpus and mutations of it.

use std::{net::IpAddr, sync::Arc};

use client::Client;
use hickory_proto::rr::RecordType;
use kit::{Finding, Shared};
use model::{Metrics, Outcome, outcome::clean, spec::Origin};

use super::{DnsCheck, DnsProbe, ProbeError, Question, answer::normal, conclude};

/// Record types, indexed by the first byte of the input.
const KINDS: [&str; 9] = ["A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT"];

thread_local! {
    static PROBES: Vec<DnsProbe> = probes();
}

/// Checks that any response is either ignored or evaluated with a sanitized reason, and never causes a miss. The first
/// byte selects the record type; the rest is the response after its id.
///
/// # Panics
///
/// If the property is violated.
pub fn answer(bytes: &[u8]) {
    let Some((kind, sent)) = bytes.split_first() else { return };
    PROBES.with(|probes| judge(&probes[usize::from(*kind) % probes.len()], sent));
}

fn probes() -> Vec<DnsProbe> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime can be built");
    let _inside = runtime.enter();
    let shared = Arc::new(Shared::new(Client::unrestricted().expect("TLS can be set up")));
    let probe = |record_type: &str| {
        let check = DnsCheck {
            name: "shop.example".to_owned(),
            record_type: record_type.to_owned(),
            server: Some("127.0.0.1".to_owned()),
            expect: vec!["192.0.2.1".to_owned(), "10 mail.example".to_owned()],
        };
        let probe = DnsProbe::new(Arc::clone(&shared), check, Origin::Config);
        probe.unwrap_or_else(|why| panic!("{why}"))
    };
    KINDS.into_iter().map(probe).collect()
}

fn judge(probe: &DnsProbe, sent: &[u8]) {
    let result = examined(probe, sent);
    match conclude(result, Metrics::default()) {
        Finding::Concluded { outcome: Outcome::Failed { reason, .. }, .. } => {
            assert!(!reason.is_empty() && reason == clean(&reason), "{reason:?}");
        }
        Finding::Concluded { .. } => {}
        Finding::Missed { .. } => panic!("a response from the configured server was classified as a miss"),
    }
}

fn examined(probe: &DnsProbe, sent: &[u8]) -> Result<Outcome, ProbeError> {
    let server = ([127, 0, 0, 1], 53).into();
    let name = probe.absolute();
    let question = Question::new(&name, probe.kind)?;
    let datagram = [&question.id().to_be_bytes()[..], sent].concat();
    let Some(message) = question.read(&datagram, server)? else {
        return Ok(Outcome::passed());
    };
    let records = message.answers.len();
    let known = probe.known(&probe.usable(server, message)?, &name);
    assert!(known.values.len() <= records, "{} values of {records} records", known.values.len());
    for value in &known.values {
        let written = normal(value, probe.kind);
        assert_eq!(normal(&written, probe.kind), written, "{value:?}");
        if matches!(probe.kind, RecordType::A | RecordType::AAAA) {
            assert!(value.parse::<IpAddr>().is_ok(), "{value:?}");
        }
    }
    probe.judge(&known)
}

#[cfg(test)]
mod tests {
    #[test]
    fn any_answer_of_a_name_server_is_judged_cleanly() {
        mutate::short("dns_answer", 20_000, super::answer);
    }
}
