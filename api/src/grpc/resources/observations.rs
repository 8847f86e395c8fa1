//! `PushObservations`: many observations on one stream.
//!
//! Invariant: observations of the same resource are ingested in arrival order, unless some use its id and others its
//! short name.

mod breaker;

use std::{collections::BTreeMap, time::Duration};

use api_types::v1::{self, push_observations_request::Outcome};
use futures_util::{FutureExt, Stream, StreamExt, future::pending, stream};
use model::ShardId;
use prost::Message as _;
use raft::Role;
use serde_json::{Map, Value, json};
use tokio::time::{Instant, sleep, sleep_until};
use tonic::{Status, Streaming, metadata::MetadataValue};

use crate::{
    error::{ApiError, Kind},
    grpc::convert,
    resources,
    state::ApiState,
    watch::TOKEN_INVALID,
};
use breaker::ShardBreaker;

type Observation = v1::PushObservationsRequest;

/// Maximum number of observations processed concurrently per stream.
const MAX_BATCH_LEN: usize = 256;
/// Maximum bytes per batch. Needed because compression makes large messages cheap to send.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// Limits on reported rejections. Non-retryable ones are reported up to the first limit. All retryable ones are
/// reported, and reaching the second limit ends the stream.
const MAX_REPORTED_REJECTIONS: usize = 100;
const MAX_RETRYABLE_REJECTIONS: usize = 1_000;
/// Maximum delay between a retryable rejection and the response. If it were shorter, one leaderless shard would keep
/// ending streams that also serve the other shards.
const RESPONSE_DELAY: Duration = Duration::from_secs(5);
/// Interval at which the credentials of an idle stream are checked.
const CREDENTIAL_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum length of an invalid id in a rejection, in characters.
const MAX_ID_CHARS: usize = 200;
/// Metadata keys for the accepted and rejected counts when the stream ends with an error.
const ACCEPTED: &str = "bellwether-accepted";
const REFUSED: &str = "bellwether-refused";

/// Ingests observations until the client closes the stream or an error ends it.
pub(super) async fn ingest(
    api: &ApiState,
    observations: Streaming<Observation>,
) -> Result<v1::PushObservationsResponse, Status> {
    let mut batch_reader = BatchReader { observations, next: 0 };
    let breaker = ShardBreaker::default();
    let mut progress = Progress::default();
    loop {
        let stopping = api.shutdown().cancelled();
        let (batch, end) = tokio::select! {
            biased;
            () = stopping => (Vec::new(), Some(Err(stopping_now()))),
            () = progress.response_due() => (Vec::new(), Some(Ok(()))),
            () = credentials_expired(api) => (Vec::new(), Some(Err(unauthenticated()))),
            batch = batch_reader.next_batch() => batch,
        };
        if !api.caller().is_still_valid(api.shards()) {
            return Err(with_counts(unauthenticated(), &progress.response));
        }
        for (index, resource_id, outcome) in process_batch(api, &breaker, batch).await {
            progress.tally(index, resource_id, outcome);
        }
        match end {
            None => {}
            Some(Ok(())) => return Ok(progress.response),
            Some(Err(status)) => return Err(with_counts(status, &progress.response)),
        }
    }
}

/// Waits until the caller's credentials are no longer valid.
async fn credentials_expired(api: &ApiState) {
    while api.caller().is_still_valid(api.shards()) {
        sleep(CREDENTIAL_CHECK_INTERVAL).await;
    }
}

fn unauthenticated() -> Status {
    ApiError::new(Kind::Unauthenticated, TOKEN_INVALID).into()
}

fn stopping_now() -> Status {
    let detail = "the node is stopping; send the rest to another node";
    ApiError::new(Kind::Unavailable, detail).into()
}

/// Adds the counts to an error's metadata, because an error ends the stream without a response message.
fn with_counts(mut status: Status, progress: &v1::PushObservationsResponse) -> Status {
    let metadata = status.metadata_mut();
    metadata.insert(ACCEPTED, MetadataValue::from(progress.accepted));
    metadata.insert(REFUSED, MetadataValue::from(progress.refused));
    status
}

/// The incoming stream. It must not be read after its first error.
struct BatchReader<S> {
    observations: S,
    next: u64,
}

/// A batch of observations with their stream positions, and the stream's result if it has ended.
type Batch = (Vec<(u64, Observation)>, Option<Result<(), Status>>);

impl<S: Stream<Item = Result<Observation, Status>> + Unpin> BatchReader<S> {
    /// Waits for one observation, then also takes those that are already buffered.
    async fn next_batch(&mut self) -> Batch {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let mut next = self.observations.next().await;
        loop {
            match next {
                None => return (batch, Some(Ok(()))),
                Some(Err(status)) => return (batch, Some(Err(status))),
                Some(Ok(observation)) => {
                    bytes += observation.encoded_len();
                    batch.push((self.next, observation));
                    self.next += 1;
                }
            }
            if batch.len() == MAX_BATCH_LEN || bytes >= MAX_BATCH_BYTES {
                return (batch, None);
            }
            match self.observations.next().now_or_never() {
                Some(more) => next = more,
                None => return (batch, None),
            }
        }
    }
}

type Outcomes = Vec<(u64, String, Result<(), ApiError>)>;

/// Processes different resources concurrently, and each resource's observations in order.
async fn process_batch(
    api: &ApiState,
    breaker: &ShardBreaker,
    batch: Vec<(u64, Observation)>,
) -> Outcomes {
    let mut by_resource: BTreeMap<String, Vec<(u64, Observation)>> = BTreeMap::new();
    for (index, observation) in batch {
        let id = observation.resource_id.chars().take(MAX_ID_CHARS).collect();
        by_resource.entry(id).or_default().push((index, observation));
    }
    let _in_progress = api.commit_delay().enter(by_resource.len()).await;
    let each = by_resource.into_iter().map(|(id, observations)| async move {
        let mut outcomes = Vec::with_capacity(observations.len());
        for (index, observation) in observations {
            outcomes.push((index, id.clone(), process_one(api, breaker, observation).await));
        }
        outcomes
    });
    let done = stream::iter(each).buffer_unordered(MAX_BATCH_LEN).concat().await;
    let mut done: Outcomes = done;
    done.sort_by_key(|(index, ..)| *index);
    done
}

async fn process_one(
    api: &ApiState,
    breaker: &ShardBreaker,
    observation: Observation,
) -> Result<(), ApiError> {
    let id = convert::resource_id(&observation.resource_id)?;
    let (body, shard) = (body(&observation)?, api.shards().shard_of(&id));
    breaker.check(shard, has_leader(api, shard))?;
    // Backpressure: a sender that exceeds the ingestion rate waits here, which stalls its stream.
    let _permit = api.pushes().acquire().await;
    breaker.call(shard, resources::observe_by_time(api, &id, &body)).await
}

/// Returns true if this node knows of a leader for the shard.
fn has_leader(api: &ApiState, shard: ShardId) -> bool {
    !matches!(*api.shards().role(shard).borrow(), Role::Follower { leader: None })
}

/// Results of the observations processed so far.
#[derive(Default)]
struct Progress {
    response: v1::PushObservationsResponse,
    /// Number of retryable rejections.
    retryable: usize,
    /// Deadline for responding, set by the first retryable rejection.
    respond_at: Option<Instant>,
}

impl Progress {
    fn tally(&mut self, index: u64, resource_id: String, outcome: Result<(), ApiError>) {
        let Err(error) = outcome else {
            self.response.accepted += 1;
            return;
        };
        self.response.refused += 1;
        let is_retryable = error.kind() == Kind::DiskFull || error.kind().retry_after().is_some();
        if is_retryable {
            self.retryable += 1;
            let deadline = *self.respond_at.get_or_insert_with(|| Instant::now() + RESPONSE_DELAY);
            self.respond_at = Some(if self.retryable < MAX_RETRYABLE_REJECTIONS {
                deadline
            } else {
                Instant::now()
            });
        }
        if is_retryable || self.response.refusals.len() - self.retryable < MAX_REPORTED_REJECTIONS {
            let status = Status::from(error);
            let (code, message) = (status.code().into(), status.message().to_owned());
            let rejected = v1::RefusedObservation { index, resource_id, code, message };
            self.response.refusals.push(rejected);
        }
    }

    async fn response_due(&self) {
        match self.respond_at {
            Some(at) => sleep_until(at).await,
            None => pending().await,
        }
    }
}

/// Converts an observation to its REST form, so that the same validation applies.
fn body(observation: &v1::PushObservationsRequest) -> Result<Value, ApiError> {
    let mut body = Map::new();
    let outcome = convert::known_enum("outcome", Outcome::try_from(observation.outcome))?;
    let outcome = match outcome {
        Outcome::Unspecified => None,
        Outcome::Ok => Some("ok"),
        Outcome::Warning => Some("warning"),
        Outcome::Critical => Some("critical"),
    };
    body.extend(outcome.map(|outcome| ("outcome".to_owned(), json!(outcome))));
    if !observation.message.is_empty() {
        body.insert("message".to_owned(), json!(observation.message));
    }
    if let Some(metrics) = &observation.metrics {
        body.insert("metrics".to_owned(), metrics_to_json(metrics));
    }
    if let Some(time) = &observation.observed_at {
        body.insert(
            "observed_at".to_owned(),
            json!(convert::wall_time("observed_at", *time)?.to_string()),
        );
    }
    Ok(Value::Object(body))
}

fn metrics_to_json(metrics: &v1::Metrics) -> Value {
    // Convert NaN and infinity to strings, which the decoder rejects.
    let number = |value: f64| match value.is_finite() {
        true => json!(value),
        false => json!(value.to_string()),
    };
    let named = [
        ("cpu_usage_percent", metrics.cpu_usage_percent.map(number)),
        ("memory_usage_percent", metrics.memory_usage_percent.map(number)),
        ("disk_usage_percent", metrics.disk_usage_percent.map(number)),
        ("network_io_bytes_per_sec", metrics.network_io_bytes_per_sec.map(number)),
        ("pod_count", metrics.pod_count.map(Value::from)),
        ("ready_replicas", metrics.ready_replicas.map(Value::from)),
    ];
    let named = named.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    let mut displayed: Map<String, Value> = named.collect();
    let extra = metrics.extra.iter().map(|(name, value)| (name.clone(), number(*value)));
    displayed.insert("extra".to_owned(), Value::Object(extra.collect()));
    Value::Object(displayed)
}

#[cfg(test)]
mod tests {
    use prost_types::Timestamp;

    use super::*;

    #[test]
    fn observation_is_converted_to_its_rest_form() {
        let metrics = v1::Metrics {
            cpu_usage_percent: Some(7.5),
            pod_count: Some(3),
            extra: [("queue".to_owned(), 9.0)].into(),
            ..v1::Metrics::default()
        };
        let observation = v1::PushObservationsRequest {
            resource_id: "job:a".to_owned(),
            outcome: Outcome::Warning.into(),
            message: "slow".to_owned(),
            metrics: Some(metrics),
            observed_at: Some(Timestamp { seconds: 5, nanos: 7_000_000 }),
        };
        assert_eq!(
            body(&observation).unwrap(),
            json!({"outcome": "warning", "message": "slow", "observed_at": "1970-01-01T00:00:05.007Z",
                "metrics": {"cpu_usage_percent": 7.5, "pod_count": 3, "extra": {"queue": 9.0}}})
        );
        assert_eq!(body(&v1::PushObservationsRequest::default()).unwrap(), json!({}));
    }

    #[test]
    fn nan_becomes_a_string_that_the_decoder_rejects() {
        let metrics = v1::Metrics { cpu_usage_percent: Some(f64::NAN), ..v1::Metrics::default() };
        assert_eq!(metrics_to_json(&metrics)["cpu_usage_percent"], "NaN");
    }

    #[tokio::test(start_paused = true)]
    async fn only_retryable_rejections_end_a_stream() {
        let mut progress = Progress::default();
        progress.tally(0, String::new(), Err(ApiError::new(Kind::NotFound, "not found")));
        assert!(progress.response_due().now_or_never().is_none() && progress.respond_at.is_none());
        progress.tally(1, String::new(), Err(ApiError::new(Kind::Unavailable, "no leader")));
        let began = Instant::now();
        progress.response_due().await;
        assert_eq!(began.elapsed(), RESPONSE_DELAY);
        assert_eq!((progress.response.accepted, progress.response.refused), (0, 2));
    }

    #[tokio::test]
    async fn batches_are_limited_in_bytes() {
        let message = "x".repeat(MAX_BATCH_BYTES / 4);
        let large = Observation { message, ..Observation::default() };
        let observations = stream::iter(vec![large; 10]).map(Ok::<_, Status>);
        let mut batch_reader = BatchReader { observations, next: 0 };
        let mut windows = Vec::new();
        loop {
            let (batch, end) = batch_reader.next_batch().await;
            windows.push(batch.len());
            if end.is_some() {
                break;
            }
        }
        assert_eq!(windows, [4, 4, 2]);
    }
}
