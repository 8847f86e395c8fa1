//! Makes the probes, the sinks and the history that the configuration asks for.

use std::sync::Arc;

use checks::{ProbeSettings, Probes, ProbesError, Reach, Secret};
use history::History;
use kit::sink::{EventSink, Opening, SinkError};
use raft::Shards;

use crate::{config::Config, kinds::CHECKS};

/// `guarded` says whether the node's surroundings are closed to checks of the API.
pub(crate) fn probes(config: &Config, guarded: bool) -> Result<Probes, ProbesError> {
    let secrets = config.secrets.iter().map(|(name, secret)| {
        let (file, origins) = (secret.file.clone(), secret.origins.clone());
        (name.clone(), Secret { file, origins })
    });
    let settings = ProbeSettings {
        node: config.node.name.clone(),
        secrets: secrets.collect(),
        sections: config.sections.clone(),
        reach: guarded.then(|| reach(config)),
    };
    Probes::new(settings, CHECKS)
}

fn reach(config: &Config) -> Reach {
    let listen = &config.listen;
    let own = [listen.http, listen.grpc(), listen.peer].map(|address| address.port());
    Reach::new(config.targets.allow.clone(), own.to_vec())
}

/// What a node is taken to have that is told of no limit.
const USUAL_MEMORY: u64 = 8 << 30;

pub(super) fn history(config: &Config, shards: &Shards) -> std::io::Result<History> {
    let memory = super::memory::limit(config.node.memory_limit).unwrap_or(USUAL_MEMORY);
    History::start(
        shards.clone(),
        config.history.clone(),
        config.node.data_dir.join(raft::HISTORY),
        memory,
    )
}

/// Opens all sinks, one after the other.
pub(super) async fn sinks(
    config: &Config,
    shards: &Shards,
) -> Result<Vec<Arc<dyn EventSink>>, SinkError> {
    let mut open = Vec::new();
    for sink in &config.sinks {
        let (name, cluster) = (sink.name.clone(), shards.cluster().clone());
        let opening = Opening { name, cluster, shards: shards.shard_count() };
        open.push(sink.kind.open(&sink.document, opening).await?);
    }
    Ok(open)
}

#[cfg(test)]
mod tests {
    use std::{net::TcpListener, time::Duration};

    use kit::Finding;
    use model::{
        CheckSpec, ResourceId, ResourceSpec, ResourceType, check::Runs, spec::Origin::Api,
    };
    use serde_json::json;
    use tokio::time::Instant;

    use super::*;
    use crate::config::Origins;

    #[tokio::test]
    async fn a_guarded_node_opens_to_checks_of_the_api_what_its_configuration_allows() {
        let target = TcpListener::bind("127.0.0.1:0").unwrap();
        let check = json!({"address": target.local_addr().unwrap().to_string()});
        let id = ResourceId::from_natural("target");
        let mut spec = ResourceSpec::fed(id, ResourceType::Endpoint, "", "");
        spec.check = CheckSpec::new("tcp", &check, Runs::Anywhere);
        let mut config = Config::load(&Origins::default()).unwrap();
        for (guarded, allow, is_open) in
            [(false, None, true), (true, None, false), (true, Some("127.0.0.0/8"), true)]
        {
            config.targets.allow = allow.into_iter().map(|net| net.parse().unwrap()).collect();
            let probe = probes(&config, guarded).unwrap().build(&spec, Api);
            let finding = probe.run(Instant::now() + Duration::from_secs(10)).await;
            assert_eq!(matches!(finding, Finding::Concluded { .. }), is_open, "{finding:?}");
        }
    }
}
