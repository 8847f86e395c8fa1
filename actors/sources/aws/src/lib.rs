//! The source for Amazon Web Services: its calls, and what their answers mean. A file for each kind of resource has its
//! listing and its rows of the table of states, which are pure functions.

mod balancers;
mod databases;
mod declared;
mod groups;
mod instances;
mod metrics;
mod provider;
mod session;
#[cfg(test)]
mod testing;
mod volumes;
mod wire;
mod zones;

use std::sync::Arc;

use kit::{CheckKind, Declared, Probe, Prober, Shared};

use cloud::Http;

use self::{declared::Declaration, provider::Aws};

/// Accounts of Amazon Web Services.
pub const KIND: CheckKind = CheckKind::of::<Sources>();

/// Makes sources that watch accounts.
struct Sources;

impl Prober for Sources {
    type Check = Declaration;

    fn new(_: Arc<Shared>) -> Self {
        Self
    }

    fn probe(&self, check: Declaration, declared: Declared<'_>) -> Result<Arc<dyn Probe>, String> {
        let settings = check.common.settings("aws", &declared.spec.name)?;
        let http = Http::new(settings.patience())?;
        let clock = http.clock.clone();
        let session = session::Session::new(http, check.profile, check.accounts, &settings.regions);
        Ok(cloud::probe(Aws { session, settings: settings.clone() }, settings, clock))
    }
}
