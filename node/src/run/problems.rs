//! The built-in warnings about this node's certificates, configuration, clock and outbound requests.

use std::{
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use alerts::{OwnProblem, Scope};
use configuration::Configuration;
use history::{History, Problem};
use model::{Millis, ResourceId, WallTime};
use net::Credentials;
use pager::{NodeProblem, NotInForce, NotInForceKind, Owned, Pager};

use super::ServerCert;
use crate::config::Config;

/// Time before the expiry of a certificate from which it is reported.
pub(super) const EXPIRY_WARNING: Millis = Millis::from_secs(14 * 86_400);

/// Reports the certificates in use that expire soon. A renewed file that cannot be loaded does not count.
pub(super) fn watch_certificates(
    pager: &Pager,
    config: &Config,
    peer: Option<Credentials>,
    server: Option<Arc<ServerCert>>,
) {
    let node = config.node.name.clone();
    pager.watch_problems(move || {
        let expiries = [
            (Certificate::Peer, peer.as_ref().map(Credentials::expires)),
            (Certificate::Ca, peer.as_ref().and_then(Credentials::ca_expires)),
            (Certificate::Server, server.as_deref().and_then(ServerCert::expires)),
        ];
        let now = SystemTime::now();
        expiries.into_iter().filter_map(|(kind, at)| kind.expiring(&node, at?, now)).collect()
    });
}

/// Reports configuration drift and the problems of the history.
pub(super) fn watch(
    pager: &Pager,
    config: &Config,
    history: &History,
    configuration: &Configuration,
) {
    let declared = configuration.clone();
    pager.watch_not_in_force(move || declared.skipped_resources().iter().map(skipped).collect());
    let configuration = configuration.clone();
    pager.watch_problems(move || Vec::from_iter(drift(configuration.drift().lines())));
    let history = history.clone();
    let node = config.node.name.clone();
    let region = config.node.region.clone();
    pager.watch_problems(move || {
        let problems = history.problems().into_iter();
        problems.map(|problem| describe(problem, &node, region.as_deref())).collect()
    });
}

#[derive(Clone, Copy)]
enum Certificate {
    Peer,
    Ca,
    Server,
}

impl Certificate {
    /// The node is no label, because the certificates of all nodes usually expire together.
    fn expiring(self, node: &str, expires: SystemTime, now: SystemTime) -> Option<NodeProblem> {
        if expires >= now + EXPIRY_WARNING.as_duration() {
            return None;
        }
        let (label, summary) = match self {
            Self::Peer => (
                "peer",
                "a node's certificate is expiring, and other nodes will then reject it; renew it with \
                 `bellwether certs --renew`",
            ),
            Self::Ca => ("ca", "a CA certificate in `tls` is expiring; replace or remove it"),
            Self::Server => ("server", "a certificate in `listen.tls` is expiring; renew it"),
        };
        let at = WallTime(0).plus(Millis::of(expires.duration_since(UNIX_EPOCH).ok()?));
        let problem = NodeProblem::new(OwnProblem::CertificateExpiring, summary)
            .with_label("certificate", label)
            .with_subjects([format!("{node} (valid until {at})")]);
        Some(problem)
    }
}

fn skipped((id, detail): &(ResourceId, String)) -> NotInForce {
    let reason = format!("the configuration {detail}");
    NotInForce::new(NotInForceKind::Resource, id.as_str(), &reason, Owned::Scoped(Scope::ALL))
}

fn drift(differences: Vec<String>) -> Option<NodeProblem> {
    let summary = "the nodes have different configuration files, or cannot run the configuration; see `bellwether config status`";
    (!differences.is_empty())
        .then(|| NodeProblem::new(OwnProblem::ConfigDrift, summary).with_subjects(differences))
}

fn describe(problem: Problem, node: &str, region: Option<&str>) -> NodeProblem {
    match problem {
        Problem::ClockSkew { ahead_ms } => {
            let direction = if ahead_ms > 0 { "ahead of" } else { "behind" };
            // Rounded, so that each measurement does not change the stored alert.
            let skew = Millis::from_secs((ahead_ms.unsigned_abs() + 500) / 1_000);
            let summary = format!(
                "the clock of the node {node} is {skew} {direction} the other nodes; \
                 check its time synchronization"
            );
            NodeProblem::new(OwnProblem::ClockSkew, summary).with_label("node", node)
        }
        Problem::RemoteWrite { receiver, reason } => {
            let summary = format!("remote write to {receiver} fails: {reason:.500}");
            NodeProblem::new(OwnProblem::RemoteWriteFailing, summary)
                .with_label("remote_name", &receiver)
        }
        // Without labels, so that all symptoms on all nodes are one alert.
        Problem::ExternalStore { reason } => {
            let summary =
                "the external metric store is failing, so alerts from its metrics may be late";
            NodeProblem::new(OwnProblem::ExternalHistoryFailing, summary)
                .with_subjects([format!("{reason:.300}")])
        }
        Problem::ScrapesMissed { target } => {
            let summary = "targets are not scraped, and the fault is on Bellwether's side";
            NodeProblem::new(OwnProblem::ScrapesMissed, summary).with_subjects([target])
        }
        Problem::Unreachable { target } => {
            probing::unreachable_target(node, region.unwrap_or_default(), target)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_certificate_is_reported_in_its_last_fourteen_days_and_after() {
        let day = |number: u64| UNIX_EPOCH + Duration::from_secs(number * 86_400);
        assert_eq!(Certificate::Peer.expiring("n1", day(20), day(6)), None);
        for now in [day(7), day(21)] {
            let problem = Certificate::Peer.expiring("n1", day(20), now).unwrap();
            assert!(problem.subjects[0].starts_with("n1 (valid until 1970-01-21"), "{problem:?}");
        }
    }

    #[test]
    fn clock_skew_names_the_node_and_the_direction() {
        let summary = |ahead_ms| describe(Problem::ClockSkew { ahead_ms }, "n2", None).summary;
        assert!(summary(239_980).contains("n2 is 4m ahead of"));
        assert!(summary(-5_020).contains("n2 is 5s behind"));
    }
}
