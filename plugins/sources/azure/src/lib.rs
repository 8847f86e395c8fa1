//! The Azure source. Resources are listed through Resource Graph; each resource kind has a module with the pure
//! functions that map its states to health.

mod balancers;
mod databases;
mod declared;
mod disks;
mod firewalls;
mod graph;
mod identity;
mod machines;
mod metrics;
mod networks;
mod provider;
mod session;
#[cfg(test)]
mod testing;

use std::sync::Arc;

use kit::{CheckContext, CheckKind, Probe, Prober, Shared};

use cloud::{Http, findings::Reporter, json::endpoint};

use self::{declared::Declaration, provider::Azure, session::Session};

/// The `azure` source kind.
pub const KIND: CheckKind = CheckKind::of::<Sources>();

/// Factory for Azure sources.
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
        let identity = check.identity(&self.0, check_context);
        let settings = check.common.settings("azure", &check_context.spec.name)?;
        let http = Http::new(settings.request_timeout())?;
        let clock = http.clock.clone();
        let session = Session::new(http, endpoint("AZURE_ENDPOINT_URL")?, identity);
        let azure =
            Azure { session, subscriptions: check.subscriptions, settings: settings.clone() };
        let reporter = Reporter::new(&self.0, &check_context.spec.id);
        Ok(cloud::probe(azure, settings, clock, reporter))
    }
}
