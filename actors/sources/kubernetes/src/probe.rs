//! Health check of a Kubernetes source itself.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use kit::{
    Finding, Probe,
    source::{Sight, Source},
};
use model::{Metrics, Miss, Outcome, outcome::clean};
use tokio::time::Instant;

use crate::{World, kinds, lacks, reasons::Trouble, source::Cluster, times};

/// The probe of a source.
pub(crate) struct Overview(pub(crate) Arc<Cluster>);

impl Probe for Overview {
    fn run(&self, _deadline: Instant) -> BoxFuture<'_, Finding> {
        Box::pin(std::future::ready(find(&self.0)))
    }

    fn source(&self) -> Option<Arc<dyn Source>> {
        Some(Arc::clone(&self.0) as _)
    }
}

fn find(cluster: &Cluster) -> Finding {
    let world = cluster.world.read();
    let feeds: Vec<_> = world.sights.all().collect();
    let seen = feeds.iter().filter(|feed| feed.sight == Sight::Sees).count();
    let kinds = format!("{seen} of {} kinds", feeds.len());
    let blind = feeds.iter().find_map(|feed| match &feed.sight {
        Sight::Blind(reason) => Some(reason),
        Sight::Opening | Sight::Sees => None,
    });
    let outcome = match (world.silence().filter(|_| world.sights.dark().is_some()), blind) {
        (Some(silence), _) => dark(&silence.trouble),
        (None, Some(reason)) if seen == 0 => Outcome::critical(reason),
        (None, Some(reason)) => Outcome::warning(format!("{kinds}: {reason}")),
        (None, None) if seen < feeds.len() => {
            let detail = format!("{kinds} listed so far");
            return Finding::Missed { reason: Miss::Takeover, detail };
        }
        (None, None) => lacks::outcome(cluster, &world, kinds),
    };
    Finding::Concluded { outcome: outcome.sanitized(), metrics: metrics(&world, seen) }
}

/// An unreachable API server makes the cluster resource CRITICAL, so the source only warns. Other errors are the
/// source's own.
fn dark(trouble: &Trouble) -> Outcome {
    match trouble {
        Trouble::Theirs(reason) => Outcome::warning(format!("cannot watch the cluster: {reason}")),
        other => Outcome::critical(clean(other.text())),
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts of objects are far below 2^53")]
fn metrics(world: &World, seen: usize) -> Metrics {
    let metrics = Metrics::default().with("kinds_watched", seen as f64);
    let objects = kinds::FEEDS.iter().map(|(feed, _)| kinds::count_of(world, feed));
    let metrics = metrics.with("objects", objects.sum::<usize>() as f64);
    match world.heard() {
        Some(heard) => metrics.with("api_latency_ms", times::millis(heard.latency)),
        None => metrics,
    }
}
