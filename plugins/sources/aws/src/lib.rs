//! The AWS source. Each resource kind has a module with its API calls and the pure functions that map its states to
//! health.

mod action;
mod balancers;
mod databases;
mod declared;
mod groups;
mod instances;
mod metrics;
mod networks;
mod partition;
mod provider;
mod security_groups;
mod session;
mod targets;
#[cfg(test)]
mod testing;
mod transport;
mod volumes;
mod xml;
mod zones;

use std::sync::Arc;

use kit::{CheckContext, CheckKind, Probe, Prober, Shared};

use cloud::{Http, findings::Reporter};

pub use self::{
    action::ACTION,
    targets::{ListTargets, Target, ec2_targets},
};
use self::{declared::Declaration, provider::Aws};

/// The `aws` source kind.
pub const KIND: CheckKind = CheckKind::of::<Sources>();

/// Factory for AWS sources.
struct Sources(Arc<Shared>);

impl Prober for Sources {
    type Check = Declaration;

    fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    fn probe(
        &self,
        check: Declaration,
        check_context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let settings = check.common.settings("aws", &check_context.spec.name)?;
        let http = Http::new(settings.request_timeout())?;
        let clock = http.clock.clone();
        let session = session::Session::new(http, check.profile, check.accounts, &settings.regions);
        let reporter = Reporter::new(&self.0, &check_context.spec.id);
        Ok(cloud::probe(Aws { session, settings: settings.clone() }, settings, clock, reporter))
    }
}
