//! Exports spans in batches over OTLP/HTTP.
//!
//! Invariant: a slow or absent collector costs one full queue and one batch of memory, and delays nothing but the exit,
//! by at most [`FLUSH_TIMEOUT`].

mod collector;

use std::time::Duration;

use prometheus_client::{metrics::counter::Counter, registry::Registry};
use tokio::{
    sync::{Mutex, mpsc},
    time::{Instant, timeout},
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use traces::{SpanData, Tracer};
use tracing::warn;

use crate::config::Config;
use collector::Collector;

const MAX_QUEUED_SPANS: usize = 4_096;
const MAX_BATCH_SPANS: usize = 512;
/// The longest time that a batch waits for more spans.
const BATCH_DELAY: Duration = Duration::from_secs(1);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Counts each recorded span once, as exported or dropped.
#[derive(Clone, Default)]
pub(super) struct SpanMetrics {
    exported: Counter,
    dropped: Counter,
}

impl SpanMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "Spans that the OTLP collector has accepted";
        registry.register("spans_exported", help, self.exported.clone());
        let help = "Spans lost because the OTLP collector was slow, unreachable or rejected them";
        registry.register("spans_dropped", help, self.dropped.clone());
    }
}

/// The running export.
pub(super) struct SpanExport {
    stop: CancellationToken,
    task: AbortOnDropHandle<()>,
}

impl SpanExport {
    /// Enables spans and starts their export, if tracing is configured.
    pub(super) fn start(config: &Config, metrics: &SpanMetrics) -> Option<Self> {
        let settings = config.tracing.as_ref()?;
        let ((queue, spans), stop) = (mpsc::channel(MAX_QUEUED_SPANS), CancellationToken::new());
        let dropped = metrics.dropped.clone();
        Tracer { sample_ratio: settings.sample_ratio, queue, dropped }.install();
        let collector = Collector::new(settings.collector.clone(), config, stop.clone());
        let exporter = Exporter { collector, metrics: metrics.clone(), warned_at: None };
        let task = AbortOnDropHandle::new(tokio::spawn(exporter.supervise(spans, stop.clone())));
        Some(Self { stop, task })
    }

    /// Sends the queued spans and stops.
    pub(super) async fn flush(self) {
        self.stop.cancel();
        if timeout(FLUSH_TIMEOUT, self.task).await.is_err() {
            warn!("the last spans were dropped, because the OTLP collector is too slow");
        }
    }
}

struct Exporter {
    collector: Collector,
    metrics: SpanMetrics,
    warned_at: Option<Instant>,
}

impl Exporter {
    async fn supervise(self, queue: mpsc::Receiver<SpanData>, stop: CancellationToken) {
        let exporter = Mutex::new(self);
        let queue = Mutex::new(queue);
        let run = |()| async { exporter.lock().await.run(&mut *queue.lock().await, &stop).await };
        tasks::supervised("traces-export", (), run).await;
    }

    async fn run(&mut self, queue: &mut mpsc::Receiver<SpanData>, stop: &CancellationToken) {
        while !(queue.is_closed() && queue.is_empty()) {
            let mut batch = Vec::new();
            let filling = stop.run_until_cancelled(fill(&mut batch, queue));
            if timeout(BATCH_DELAY, filling).await == Ok(None) {
                queue.close();
                fill(&mut batch, queue).await;
            }
            if !batch.is_empty() {
                self.export(batch).await;
            }
        }
    }

    async fn export(&mut self, batch: Vec<SpanData>) {
        let (count, dropped) = (batch.len() as u64, self.metrics.dropped.get());
        let loss = self.collector.export(batch).await.err();
        let lost = loss.as_ref().map_or(0, |loss| loss.spans.min(count));
        self.metrics.exported.inc_by(count - lost);
        self.metrics.dropped.inc_by(lost);
        if self.metrics.dropped.get() > dropped {
            let overflow = "the collector is too slow; lower tracing.sample_ratio";
            self.warn(loss.as_ref().map_or(overflow, |loss| &loss.reason));
        }
    }

    fn warn(&mut self, reason: &str) {
        if self.warned_at.is_none_or(|at| at.elapsed() > WARNING_INTERVAL) {
            self.warned_at = Some(Instant::now());
            warn!(reason, "spans were dropped instead of exported to tracing.otlp_url");
        }
    }
}

/// Receives spans until the batch is full or the queue is closed.
async fn fill(batch: &mut Vec<SpanData>, queue: &mut mpsc::Receiver<SpanData>) {
    while queue.recv_many(batch, MAX_BATCH_SPANS - batch.len()).await > 0 {}
}
