//! The analysis service of a node. The `meta` leader runs the models of [`analysis`] on its history, and the other nodes
//! forward requests to it.
//!
//! Invariants:
//! - models are rebuilt from the history and never replicated; only the estimates that thresholds need enter the log;
//! - the work runs on low-priority threads within a CPU budget, and those threads never lock the replicated state.
//!
//! [`causes`] and [`doctor`] need no models, so they run on the node that receives the request.

mod anomalies;
pub mod bands;
mod capacity;
pub mod causes;
pub mod doctor;
mod estimates;
mod headroom;
mod inventory;
mod metrics;
mod models;
mod output;
mod queries;
mod reader;
pub mod recommend;
mod requests;
mod resources;
mod settings;
mod threads;
pub mod view;
mod worker;

use std::{collections::BTreeMap, io, sync::Arc, thread::JoinHandle};

use history::History;
use model::{ResourceId, WallTime};
use parking_lot::Mutex;
use raft::Shards;
use serde::{Deserialize, Serialize};
use tokio::{runtime::Handle, sync::Semaphore};

pub use requests::{Filter, IncidentStart, parse_growth};
pub use settings::{KEY, Settings};

/// The analysis has no result at the moment.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unavailable(pub String);

/// The result of the latest scan for recommendations.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Recommendations {
    /// The time of the scan; `None` until the first one has finished.
    pub computed_at: Option<WallTime>,
    /// The recommendations.
    pub items: Vec<recommend::Recommendation>,
    /// The reason why some may be missing.
    pub warning: Option<String>,
    /// The footprints of Kubernetes workloads, including those without advice. Version 0.4.0 does not send this.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub footprints: BTreeMap<ResourceId, recommend::Footprint>,
}

/// Handle to this node's analysis service. Cheap to clone.
#[derive(Clone)]
pub struct Analyzer(Arc<Shared>);

struct Shared {
    shards: Shards,
    history: History,
    /// The node's main runtime.
    runtime: Handle,
    settings: Mutex<Arc<Settings>>,
    budget: reader::Budget,
    report: Mutex<Arc<worker::Report>>,
    anomalies: Mutex<anomalies::Log>,
    recommendations: Mutex<Arc<Recommendations>>,
    /// Limits the number of requests that are processed concurrently.
    requests: Arc<Semaphore>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl Analyzer {
    /// Starts the service. Call it on the node's main runtime.
    ///
    /// # Errors
    ///
    /// Fails if its threads cannot be spawned.
    pub fn start(shards: Shards, history: History, settings: Settings) -> io::Result<Self> {
        let shared = Arc::new(Shared {
            shards,
            history,
            runtime: Handle::current(),
            settings: Mutex::new(Arc::new(settings)),
            budget: reader::Budget::default(),
            report: Mutex::default(),
            anomalies: Mutex::default(),
            recommendations: Mutex::default(),
            requests: Arc::new(Semaphore::new(2)),
            threads: Mutex::default(),
        });
        requests::register_call(&shared);
        *shared.threads.lock() = threads::spawn(&shared)?;
        Ok(Self(shared))
    }

    /// Applies new settings from the next run on.
    pub fn configure(&self, settings: Settings) {
        *self.0.settings.lock() = Arc::new(settings);
        self.0.budget.wake();
    }

    /// Returns the current settings.
    #[must_use]
    pub fn settings(&self) -> Arc<Settings> {
        self.0.settings()
    }

    /// Returns this node's latest scan for recommendations. Only the leader of `meta` keeps it current.
    #[must_use]
    pub fn local_recommendations(&self) -> Arc<Recommendations> {
        Arc::clone(&self.0.recommendations.lock())
    }

    /// Stops the service. Call it before the history stops.
    pub async fn stop(&self) {
        self.0.budget.stop();
        let threads = std::mem::take(&mut *self.0.threads.lock());
        let join = move || threads.into_iter().for_each(|thread| drop(thread.join()));
        let _ = tokio::task::spawn_blocking(join).await;
    }
}

impl Shared {
    fn settings(&self) -> Arc<Settings> {
        Arc::clone(&self.settings.lock())
    }
}
