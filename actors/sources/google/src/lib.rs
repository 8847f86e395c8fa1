//! The source for Google Cloud: its calls, and what their answers mean. A file for each kind of resource has its
//! listing and its rows of the table of states, which are pure functions.

mod balancers;
mod bill;
mod compute;
mod databases;
mod declared;
mod disks;
mod groups;
mod instances;
mod metrics;
mod provider;
mod session;
#[cfg(test)]
mod testing;

use std::sync::Arc;

use kit::{CheckKind, Declared, Probe, Prober, Shared};

use cloud::{Http, json::endpoint};

use self::{declared::Declaration, provider::Google, session::Session};

/// Projects of Google Cloud.
pub const KIND: CheckKind = CheckKind::of::<Sources>();

/// Makes sources that watch projects.
struct Sources;

impl Prober for Sources {
    type Check = Declaration;

    fn new(_: Arc<Shared>) -> Self {
        Self
    }

    fn probe(&self, check: Declaration, declared: Declared<'_>) -> Result<Arc<dyn Probe>, String> {
        let settings = check.common.settings("google", &declared.spec.name)?;
        let http = Http::new(settings.patience())?;
        let clock = http.clock.clone();
        let session = Session::new(http, endpoint("GOOGLE_ENDPOINT_URL")?, check.credentials_file);
        let google = Google {
            session,
            projects: check.projects,
            zones: check.zones,
            settings: settings.clone(),
        };
        Ok(cloud::probe(google, settings, clock))
    }
}
