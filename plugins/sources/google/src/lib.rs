//! The Google Cloud source. Each resource kind has a module with its API calls and the pure functions that map its
//! states to health.

mod balancers;
mod bill;
mod compute;
mod databases;
mod declared;
mod disks;
mod firewalls;
mod groups;
mod instances;
mod metrics;
mod networks;
mod provider;
mod session;
#[cfg(test)]
mod testing;

use std::sync::Arc;

use kit::{CheckContext, CheckKind, Probe, Prober, Shared};

use cloud::{Http, findings::Reporter, json::endpoint};

use self::{declared::Declaration, provider::Google, session::Session};

/// The `google` source kind.
pub const KIND: CheckKind = CheckKind::of::<Sources>();

/// Factory for Google Cloud sources.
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
        let credentials = check.credentials(&self.0, check_context.origin);
        let settings = check.common.settings("google", &check_context.spec.name)?;
        let http = Http::new(settings.request_timeout())?;
        let clock = http.clock.clone();
        let session = Session::new(http, endpoint("GOOGLE_ENDPOINT_URL")?, credentials);
        let google = Google {
            session,
            projects: check.projects,
            zones: check.zones,
            settings: settings.clone(),
        };
        let reporter = Reporter::new(&self.0, &check_context.spec.id);
        Ok(cloud::probe(google, settings, clock, reporter))
    }
}
