//! One refresh of a discovery that queries a server, which any node with the same job can do.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use series::Labels;

use super::{Discovery, REQUEST_TIMEOUT};
use crate::{
    Shared,
    failover::{Failure, Outbound, Overlap, shared_address},
};

/// Lets other nodes refresh the discoveries whose servers this node cannot reach.
#[derive(Clone, Copy)]
pub(crate) struct Failover<'a> {
    pub(crate) shared: &'a Arc<Shared>,
    pub(crate) owner: Owner,
}

/// The kind of entry that has the discoveries.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Owner {
    /// In another version of the job, an index may mean another discovery.
    Job {
        definition: u128,
    },
    Alertmanagers,
}

#[derive(Clone)]
pub(crate) struct DiscoveryRequest {
    pub(super) reference: Reference,
    pub(super) discovery: Discovery,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Reference {
    pub(super) owner: Owner,
    pub(super) name: String,
    /// Position among the owner's discoveries.
    pub(super) index: usize,
}

/// Labels in a call between nodes.
pub(crate) struct LabelPairs(pub(crate) Labels);

impl Serialize for LabelPairs {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.iter().collect::<Vec<_>>().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for LabelPairs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::<(&str, &str)>::deserialize(deserializer).map(|pairs| Self(Labels::of(pairs)))
    }
}

impl Outbound for DiscoveryRequest {
    const CALL: &'static str = "history-discovery";
    const OVERLAP: Overlap = Overlap::AfterFailure;
    type Reference = Reference;
    type Response = Vec<LabelPairs>;

    fn reference(&self) -> Reference {
        self.reference.clone()
    }

    fn resolve(shared: &Shared, reference: Reference) -> Option<Self> {
        let settings = shared.current_settings();
        let monitors = shared.monitors.lock();
        let discoveries = match reference.owner {
            Owner::Job { definition } => {
                let mut jobs =
                    settings.scrape_configs.iter().chain(monitors.iter().map(|job| &job.0));
                &jobs
                    .find(|job| job.name == reference.name && job.definition == definition)?
                    .discoveries
            }
            Owner::Alertmanagers => {
                let mut groups = settings.alerting.alertmanagers.iter();
                &groups.find(|group| group.name == reference.name)?.discoveries
            }
        };
        Some(Self { discovery: discoveries.get(reference.index)?.clone(), reference })
    }

    fn server(&self) -> Option<String> {
        let (_, discovery) = self.discovery.split_interval();
        match discovery {
            Discovery::Static(_)
            | Discovery::Files(..)
            | Discovery::Resources(_)
            | Discovery::Every(..) => None,
            Discovery::Services(name) | Discovery::Addresses(name, ..) => Some(name.clone()),
            Discovery::Http(server) => shared_address(&server.url),
            Discovery::Kubernetes(cluster) if cluster.api.is_none() => {
                shared_address(&cluster.server.url)
            }
            Discovery::Kubernetes(_) => Some("the Kubernetes API".to_owned()),
            Discovery::Consul(catalog) => shared_address(&catalog.server.url),
            Discovery::Cloud(_) => Some("the EC2 API".to_owned()),
        }
    }

    /// A list may take several requests.
    fn timeout(&self) -> Duration {
        2 * REQUEST_TIMEOUT
    }

    async fn send(&self, _: &Shared) -> Result<Vec<LabelPairs>, Failure> {
        let mut targets = Vec::new();
        self.discovery.refresh(&mut targets).await.map_err(Failure::unreachable)?;
        Ok(targets.into_iter().map(LabelPairs).collect())
    }
}
