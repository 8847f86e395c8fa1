//! Builds the probes, the sinks and the time series store from the configuration.

use std::sync::Arc;

use client::{
    AddressPolicy, Client,
    dns::Resolver,
    secrets::{Secret, SecretValue},
    tls::SetupError,
};
use configuration::Configuration;
use history::History;
use kit::{
    Probes, Shared,
    diagnoses::DiagnosisStore,
    findings::FindingStore,
    series::SeriesStore,
    sink::{EventSink, Resources, SinkContext, SinkError},
};
use model::{Resource, ResourceId, ShardId};
use probing::profile_source::Profiles;
use raft::Shards;

use crate::{
    config::Config,
    kinds::{CHECKS, KINDS},
};

/// Builds the network client for checks. If `guarded` is true, the address policy restricts checks that are declared
/// over the API.
pub(crate) fn client(config: &Config, guarded: bool) -> Result<Arc<Client>, SetupError> {
    let secrets = config.secrets.iter().map(|(name, secret)| {
        let value = SecretValue::File(secret.file.clone());
        (name.clone(), Secret { value, origins: secret.origins.clone() })
    });
    let policy = guarded.then(|| address_policy(config));
    Client::new(Resolver::system(), policy, secrets.collect()).map(Arc::new)
}

/// The stores that the probes of a running node use.
pub(crate) struct Stores {
    pub(super) series: Arc<dyn SeriesStore>,
    pub(super) diagnoses: Arc<dyn DiagnosisStore>,
    pub(super) findings: Arc<dyn FindingStore>,
}

pub(crate) fn probes(config: &Config, client: Arc<Client>, stores: Option<&Stores>) -> Probes {
    Probes::new(shared(config, client, stores), CHECKS)
}

pub(super) fn shared(config: &Config, client: Arc<Client>, stores: Option<&Stores>) -> Shared {
    let series = stores.map(|stores| Arc::clone(&stores.series));
    let diagnoses = stores.map(|stores| Arc::clone(&stores.diagnoses));
    let findings = stores.map(|stores| Arc::clone(&stores.findings));
    let (node, sections) = (config.node.name.clone(), config.sections.clone());
    Shared { client, node, sections, kinds: KINDS, series, diagnoses, findings }
}

pub(super) fn local_node(config: &Config, client: &Client) -> probing::LocalNode {
    probing::LocalNode {
        name: config.node.name.clone(),
        region: config.node.region.clone(),
        secrets: client.secrets.clone(),
        is_standalone: config.peers.tls.is_none(),
        kinds: KINDS,
    }
}

pub(super) fn address_policy(config: &Config) -> AddressPolicy {
    let listen = &config.listen;
    let own = [listen.http, listen.grpc(), listen.peer].map(|address| address.port());
    AddressPolicy::new(config.targets.allow.clone(), own.to_vec())
}

/// The memory assumed if no limit is known.
const DEFAULT_MEMORY_BYTES: u64 = 8 << 30;

pub(super) fn history(
    config: &Config,
    settings: history::Settings,
    shards: &Shards,
) -> std::io::Result<History> {
    let memory = super::memory::limit(config.node.memory_limit).unwrap_or(DEFAULT_MEMORY_BYTES);
    History::start(shards.clone(), settings, config.node.data_dir.join(raft::HISTORY), memory)
}

pub(super) fn profiles(
    shards: &Shards,
    history: &History,
    configuration: &Configuration,
) -> Profiles {
    let configuration = configuration.clone();
    let for_defaults = configuration.clone();
    Profiles {
        shards: shards.clone(),
        history: history.clone(),
        catalog: Arc::new(move || Arc::clone(&configuration.current().settings.profiles)),
        default_thresholds: Arc::new(move || {
            for_defaults.current().settings.defaults.thresholds.clone()
        }),
    }
}

/// Opens all sinks sequentially.
pub(super) async fn sinks(
    config: &Config,
    shards: &Shards,
    client: &Arc<Client>,
) -> Result<Vec<Arc<dyn EventSink>>, SinkError> {
    let mut open = Vec::new();
    for sink in &config.sinks {
        let (name, cluster) = (sink.name.clone(), shards.cluster().clone());
        let sink_context = SinkContext {
            name,
            cluster,
            shards: shards.shard_count(),
            client: Arc::clone(client),
            resources: Arc::new(LocalResources(shards.clone())),
        };
        open.push(sink.kind.open(&sink.document, sink_context).await?);
    }
    Ok(open)
}

struct LocalResources(Shards);

impl Resources for LocalResources {
    fn of_shard(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.0.resources(shard)
    }

    fn get(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.0.local_resource(id)
    }

    fn with_label(&self, key: &str, value: &str) -> Vec<Arc<Resource>> {
        self.0.local_with_label(key, value)
    }
}

#[cfg(test)]
mod tests {
    use std::{net::TcpListener, time::Duration};

    use kit::ProbeResult;
    use model::{
        CheckSpec, ResourceId, ResourceSpec, ResourceType, check::RunsOn, spec::Origin::Api,
    };
    use serde_json::json;
    use tokio::time::Instant;

    use super::*;
    use crate::config::ConfigInputs;

    #[tokio::test]
    async fn address_policy_allows_only_configured_networks_for_api_checks() {
        let target = TcpListener::bind("127.0.0.1:0").unwrap();
        let check = json!({"address": target.local_addr().unwrap().to_string()});
        let id = ResourceId::from_natural("target");
        let mut spec = ResourceSpec::fed(id, ResourceType::Endpoint, "", "");
        spec.check = CheckSpec::new("tcp", &check, RunsOn::Anywhere);
        let mut config = Config::load(&ConfigInputs::default()).unwrap();
        for (guarded, allow, is_open) in
            [(false, None, true), (true, None, false), (true, Some("127.0.0.0/8"), true)]
        {
            config.targets.allow = allow.into_iter().map(|net| net.parse().unwrap()).collect();
            let probe = probes(&config, client(&config, guarded).unwrap(), None).build(&spec, Api);
            let result = probe.run(Instant::now() + Duration::from_secs(10)).await;
            assert_eq!(matches!(result, ProbeResult::Concluded { .. }), is_open, "{result:?}");
        }
    }
}
