//! Restricts the requests of jobs and endpoints that do not come from a node's file, or that use bound secrets.

use std::{collections::BTreeMap, sync::Arc};

use client::Client;
use model::origins::AllowedOrigin;
use xxhash_rust::xxh3::xxh3_128;

use super::Settings;
use crate::scrape::{Discovery, Job};

impl Settings {
    /// Applies the client's address policy to a job and its discovery. The job must set no proxy.
    pub fn restrict_job(&mut self, name: &str, client: &Arc<Client>) {
        let Some(job) = self.job(name) else { return };
        job.access.restrict(client);
        job.discoveries.iter_mut().for_each(|discovery| restrict(discovery, client));
        redefine(&mut job.definition, "restricted");
    }

    /// Applies the client's address policy to the first entries of `remote_write`.
    pub fn restrict_remote_write(&mut self, count: usize, client: &Arc<Client>) {
        for target in self.remote_write.iter_mut().take(count) {
            target.endpoint.access.restrict(client);
            redefine(&mut target.definition, "restricted");
        }
    }

    /// Applies the client's address policy to the external store.
    pub fn restrict_external(&mut self, client: &Arc<Client>) {
        let Some(external) = self.external.as_mut().map(Arc::make_mut) else { return };
        external.read.access.restrict(client);
        if let Some(target) = &mut external.write {
            target.endpoint.access.restrict(client);
            redefine(&mut target.definition, "restricted");
        }
    }

    /// Lets a job scrape only the targets that the origins of all its secrets allow.
    pub fn bind_job(&mut self, name: &str, secrets: BTreeMap<String, Vec<AllowedOrigin>>) {
        let Some(job) = self.job(name) else { return };
        redefine(&mut job.definition, &format!("{secrets:?}"));
        job.access.secrets = secrets;
    }

    fn job(&mut self, name: &str) -> Option<&mut Job> {
        self.scrape_configs.iter_mut().find(|job| job.name == name)
    }
}

fn restrict(discovery: &mut Discovery, client: &Arc<Client>) {
    match discovery {
        Discovery::Http(endpoint) => endpoint.access.restrict(client),
        Discovery::Kubernetes(cluster) => {
            cluster.server.access.restrict(client);
            // Jobs with the same connection share one watch.
            cluster.connection = !cluster.connection;
        }
        Discovery::Every(_, inner) => restrict(inner, client),
        Discovery::Static(_)
        | Discovery::Files(..)
        | Discovery::Services(_)
        | Discovery::Addresses(..)
        | Discovery::Cloud(_) => {}
    }
}

/// Makes a running job notice the change.
fn redefine(definition: &mut u128, change: &str) {
    *definition = xxh3_128(format!("{definition} {change}").as_bytes());
}
