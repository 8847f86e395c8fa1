//! Assesses the resources of each listing for security findings.
//!
//! Invariant: firewalls are read in a task of their own, so a denied or hanging call affects no resource's health.

mod report;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub use kit::findings::Verdict;
use model::ResourceId;
use tokio::time::Instant;

pub use self::report::Reporter;
pub(crate) use self::report::run;
use crate::{
    CallError, Caller, CloudResource, ErrorClass, Kind, Provider, Scope,
    firewall::{ADMIN_PORTS, Exposure, Interface},
    source::Cloud,
    watch::catch_panic,
};

/// The rule for administration ports.
pub const ADMIN_PORT: &str = "cloud-open-admin-port";
/// The rule for database ports.
pub const DATABASE_PORT: &str = "cloud-open-database-port";
/// The rule for encryption at rest.
pub const ENCRYPTION: &str = "cloud-unencrypted-storage";
/// The rule for EC2's instance metadata service.
pub const IMDS: &str = "cloud-imdsv1";
/// The rule for automated backups.
pub const BACKUPS: &str = "cloud-database-backups";

/// The security settings that a listing reveals about a resource.
#[derive(Debug, Clone, Default)]
pub struct Posture {
    /// The verdicts that need no further call, by rule.
    pub verdicts: Vec<(&'static str, Verdict)>,
    /// The interfaces to pass to [`Provider::exposures`]. A private resource has none.
    pub interfaces: Vec<Interface>,
    /// The exposures that are known already.
    pub exposures: Vec<Exposure>,
}

/// A resource to assess.
pub(crate) struct Subject {
    id: ResourceId,
    kind: Kind,
    pub(crate) posture: Posture,
}

/// The last verdicts of a resource, by rule.
#[derive(Debug)]
pub(crate) struct Assessed {
    at: Instant,
    verdicts: Vec<(&'static str, Verdict)>,
}

impl Posture {
    /// Adds the verdict on a setting; `is_safe` is `None` if the provider does not report it.
    pub fn require(&mut self, rule: &'static str, is_safe: Option<bool>, evidence: &str) {
        let verdict = match is_safe {
            Some(true) => Verdict::Pass,
            Some(false) => Verdict::Fail(evidence.to_owned()),
            None => Verdict::NotAssessed("the provider does not report this setting".to_owned()),
        };
        self.verdicts.push((rule, verdict));
    }
}

impl Subject {
    /// Moves the posture out of a resource.
    pub(crate) fn take(resource: &mut CloudResource) -> Self {
        let posture = std::mem::take(&mut resource.posture);
        Self { id: resource.id.clone(), kind: resource.kind, posture }
    }

    fn add_port_verdicts(&mut self) {
        let Posture { verdicts, exposures, .. } = &mut self.posture;
        match self.kind {
            Kind::Instance => verdicts.extend([
                (ADMIN_PORT, port_verdict(exposures, |port| ADMIN_PORTS.contains(&port))),
                (DATABASE_PORT, port_verdict(exposures, |port| !ADMIN_PORTS.contains(&port))),
            ]),
            Kind::Database => verdicts.push((DATABASE_PORT, port_verdict(exposures, |_| true))),
            _ => {}
        }
    }
}

/// Assesses the resources of a listing, and stores their verdicts in the inventory.
pub(crate) async fn assess(cloud: Arc<Cloud>, scope: Scope, mut subjects: Vec<Subject>) {
    let caller = cloud.limits.caller(&scope.account, &scope.region);
    evaluate(&*cloud.provider, &caller, &mut subjects).await;
    let mut inventory = cloud.inventory.write();
    inventory.listings.entry(scope).or_default().assessment_calls = caller.successful_calls();
    let is_temporary =
        |error: &CallError| matches!(error.cause, ErrorClass::Transient | ErrorClass::Throttled(_));
    for Subject { id, posture, .. } in subjects {
        let Some(item) = inventory.items.get_mut(&id) else { continue };
        // Like a state, a verdict outlasts temporary errors for `ttl`.
        let is_retained = posture.exposures.iter().any(|one| one.as_ref().is_err_and(is_temporary))
            && item.assessed.as_ref().is_some_and(|last| last.at.elapsed() < cloud.settings.ttl);
        if !is_retained {
            item.assessed = Some(Assessed { at: Instant::now(), verdicts: posture.verdicts });
        }
    }
}

/// Reads the firewalls of the subjects, and completes their verdicts.
pub(crate) async fn evaluate(provider: &dyn Provider, caller: &Caller, subjects: &mut [Subject]) {
    let interfaces: Vec<Interface> =
        subjects.iter().flat_map(|subject| subject.posture.interfaces.clone()).collect();
    let exposures = if interfaces.is_empty() {
        Ok(Vec::new())
    } else {
        catch_panic(provider.exposures(caller, &interfaces)).await
    };
    let mut exposures =
        exposures.unwrap_or_else(|error| vec![Err(error); interfaces.len()]).into_iter();
    for subject in subjects {
        let count = subject.posture.interfaces.len();
        subject.posture.exposures.extend(exposures.by_ref().take(count));
        subject.add_port_verdicts();
    }
}

/// An open port on one interface fails the rule, even if another interface is unknown.
fn port_verdict(exposures: &[Exposure], is_covered: impl Fn(u16) -> bool) -> Verdict {
    let mut ports_by_cause = BTreeMap::<String, BTreeSet<u16>>::new();
    for open in exposures.iter().flatten().flatten().filter(|open| is_covered(open.port)) {
        let cause = format!("{} allows {}", open.rule, open.source);
        ports_by_cause.entry(cause).or_default().insert(open.port);
    }
    if ports_by_cause.is_empty() {
        let error = exposures.iter().find_map(|exposure| exposure.as_ref().err());
        return error.map_or(Verdict::Pass, |error| Verdict::NotAssessed(error.to_string()));
    }
    let causes = ports_by_cause.iter().map(|(cause, ports)| {
        let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
        format!("{cause} on TCP {}", ports.join(", "))
    });
    Verdict::Fail(format!("it has a public address, and {}", causes.collect::<Vec<_>>().join("; ")))
}
