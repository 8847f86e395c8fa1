//! Restricts the requests of jobs and endpoints that do not come from a node's file, or that use bound secrets.

use std::{collections::BTreeMap, sync::Arc};

use client::Client;
use model::{decode::word, origins::AllowedOrigin};
use serde_json::Value;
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

    /// Applies the client's address policy to the jobs that select resources, whose addresses others choose.
    pub fn restrict_selected_targets(&mut self, client: &Arc<Client>) {
        for job in self.scrape_configs.iter_mut().filter(|job| job.selects_resources()) {
            job.access.restrict(client);
        }
    }

    /// Takes the keys for agents from `scrape_configs` as they are written, with the names of their secrets.
    pub fn retain_written_access(&mut self, jobs: &Value) {
        for written in jobs.as_array().into_iter().flatten() {
            let name = word(&written["job_name"]).unwrap_or_default();
            let Some(job) = self.job(&name) else { continue };
            job.written_access = super::scrape::written_access(|key| written.get(key));
            redefine(&mut job.definition, &job.written_access.to_string());
        }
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

    /// Applies the client's address policy to the log stores.
    pub fn restrict_log_stores(&mut self, client: &Arc<Client>) {
        for store in &mut self.log_stores {
            Arc::make_mut(store).endpoint.access.restrict(client);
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

pub(super) fn restrict(discovery: &mut Discovery, client: &Arc<Client>) {
    match discovery {
        Discovery::Http(endpoint) => endpoint.access.restrict(client),
        Discovery::Consul(catalog) => catalog.server.access.restrict(client),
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
        | Discovery::Resources(_)
        | Discovery::Cloud(_) => {}
    }
}

/// Makes a running job notice the change.
fn redefine(definition: &mut u128, change: &str) {
    *definition = xxh3_128(format!("{definition} {change}").as_bytes());
}
