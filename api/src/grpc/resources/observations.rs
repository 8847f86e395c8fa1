//! `PushObservations`: many observations on one stream.
//!
//! Invariant: observations of the same resource are ingested in arrival order.

mod silent;

use std::{collections::BTreeMap, time::Duration};

use futures_util::{FutureExt, Stream, StreamExt, future::pending, stream};
use model::ShardId;
use prost::Message as _;
use raft::Role;
use serde_json::{Map, Value, json};
use tokio::time::{Instant, sleep, sleep_until};
use tonic::{Status, Streaming, metadata::MetadataValue};

use crate::{
    error::{ApiError, Kind},
    grpc::{
        reply,
        v1::{self, push_observations_request::Outcome},
    },
    resources,
    state::ApiState,
    watch::UNKNOWN,
};
use silent::Silent;

type Observation = v1::PushObservationsRequest;

/// Maximum number of observations processed concurrently per stream.
const AT_ONCE: usize = 256;
/// Maximum bytes per batch. Needed because compression makes large messages cheap to send.
const BYTES_AT_ONCE: usize = 1 << 20;
/// Limits on reported rejections. Non-retryable ones are reported up to the first limit. All retryable ones are
/// reported, and reaching the second limit ends the stream.
const TOLD: usize = 100;
const REPEATABLE: usize = 1_000;
/// Maximum delay between a retryable rejection and the response. If it were shorter, one leaderless shard would keep
/// ending streams that also serve the other shards.
const TELL: Duration = Duration::from_secs(5);
/// Interval at which the credentials of an idle stream are checked.
const LOOK: Duration = Duration::from_secs(5);
/// Maximum length of an invalid id in a rejection, in characters.
const SHOWN_ID: usize = 200;
/// Metadata keys for the accepted and rejected counts when the stream ends with an error.
const ACCEPTED: &str = "bellwether-accepted";
const REFUSED: &str = "bellwether-refused";

/// Ingests observations until the client closes the stream or an error ends it.
pub(super) async fn take_in(
    api: &ApiState,
    observations: Streaming<Observation>,
) -> Result<v1::PushObservationsResponse, Status> {
    let mut source = Source { observations, next: 0 };
    let silent = Silent::default();
    let mut taken = Taken::default();
    loop {
        let stopping = api.shutdown().cancelled();
        let (window, end) = tokio::select! {
            biased;
            () = stopping => (Vec::new(), Some(Err(stopping_now()))),
            () = taken.is_to_be_told() => (Vec::new(), Some(Ok(()))),
            () = is_unknown(api) => (Vec::new(), Some(Err(unknown()))),
            window = source.window() => window,
        };
        if !api.caller().still_counts(api.shards()) {
            return Err(with_counts(unknown(), &taken.answer));
        }
        for (index, resource_id, outcome) in work(api, &silent, window).await {
            taken.tally(index, resource_id, outcome);
        }
        match end {
            None => {}
            Some(Ok(())) => return Ok(taken.answer),
            Some(Err(status)) => return Err(with_counts(status, &taken.answer)),
        }
    }
}

/// Waits until the caller's credentials are no longer valid.
async fn is_unknown(api: &ApiState) {
    while api.caller().still_counts(api.shards()) {
        sleep(LOOK).await;
    }
}

fn unknown() -> Status {
    ApiError::new(Kind::Unknown, UNKNOWN).into()
}

fn stopping_now() -> Status {
    let detail = "the node is stopping; send the rest to another node";
    ApiError::new(Kind::Unavailable, detail).into()
}

/// Adds the counts to an error's metadata, because an error ends the stream without a response message.
fn with_counts(mut status: Status, taken: &v1::PushObservationsResponse) -> Status {
    let metadata = status.metadata_mut();
    metadata.insert(ACCEPTED, MetadataValue::from(taken.accepted));
    metadata.insert(REFUSED, MetadataValue::from(taken.refused));
    status
}

/// The incoming stream. It must not be read after its first error.
struct Source<S> {
    observations: S,
    next: u64,
}

/// A batch of observations with their stream positions, and the stream's result if it has ended.
type Window = (Vec<(u64, Observation)>, Option<Result<(), Status>>);

impl<S: Stream<Item = Result<Observation, Status>> + Unpin> Source<S> {
    /// Waits for one observation, then also takes those that are already buffered.
    async fn window(&mut self) -> Window {
        let (mut window, mut bytes) = (Vec::new(), 0);
        let mut next = self.observations.next().await;
        loop {
            match next {
                None => return (window, Some(Ok(()))),
                Some(Err(status)) => return (window, Some(Err(status))),
                Some(Ok(observation)) => {
                    bytes += observation.encoded_len();
                    window.push((self.next, observation));
                    self.next += 1;
                }
            }
            if window.len() == AT_ONCE || bytes >= BYTES_AT_ONCE {
                return (window, None);
            }
            match self.observations.next().now_or_never() {
                Some(more) => next = more,
                None => return (window, None),
            }
        }
    }
}

type Outcomes = Vec<(u64, String, Result<(), ApiError>)>;

/// Processes different resources concurrently, and each resource's observations in order.
async fn work(api: &ApiState, silent: &Silent, window: Vec<(u64, Observation)>) -> Outcomes {
    let mut by_resource: BTreeMap<String, Vec<(u64, Observation)>> = BTreeMap::new();
    for (index, observation) in window {
        let id = observation.resource_id.chars().take(SHOWN_ID).collect();
        by_resource.entry(id).or_default().push((index, observation));
    }
    let each = by_resource.into_iter().map(|(id, observations)| async move {
        let mut outcomes = Vec::with_capacity(observations.len());
        for (index, observation) in observations {
            outcomes.push((index, id.clone(), one(api, silent, observation).await));
        }
        outcomes
    });
    let done = stream::iter(each).buffer_unordered(AT_ONCE).concat().await;
    let mut done: Outcomes = done;
    done.sort_by_key(|(index, ..)| *index);
    done
}

async fn one(api: &ApiState, silent: &Silent, observation: Observation) -> Result<(), ApiError> {
    let id = reply::resource_id(&observation.resource_id)?;
    let (body, shard) = (body(&observation)?, api.shards().shard_of(&id));
    silent.check(shard, is_led(api, shard))?;
    // Backpressure: a sender that exceeds the ingestion rate waits here, which stalls its stream.
    let _place = api.pushes().acquire().await;
    silent.ask(shard, resources::observe_by_time(api, &id, &body)).await
}

/// Returns true if this node knows of a leader for the shard.
fn is_led(api: &ApiState, shard: ShardId) -> bool {
    !matches!(*api.shards().role(shard).borrow(), Role::Follower { leader: None })
}

/// Results of the observations processed so far.
#[derive(Default)]
struct Taken {
    answer: v1::PushObservationsResponse,
    /// Number of retryable rejections.
    repeatable: usize,
    /// Deadline for responding, set by the first retryable rejection.
    tell: Option<Instant>,
}

impl Taken {
    fn tally(&mut self, index: u64, resource_id: String, outcome: Result<(), ApiError>) {
        let Err(error) = outcome else {
            self.answer.accepted += 1;
            return;
        };
        self.answer.refused += 1;
        let is_repeatable = error.kind() == Kind::DiskFull || error.kind().retry_after().is_some();
        if is_repeatable {
            self.repeatable += 1;
            let tell = *self.tell.get_or_insert_with(|| Instant::now() + TELL);
            self.tell = Some(if self.repeatable < REPEATABLE { tell } else { Instant::now() });
        }
        if is_repeatable || self.answer.refusals.len() - self.repeatable < TOLD {
            let status = Status::from(error);
            let (code, message) = (status.code().into(), status.message().to_owned());
            let refused = v1::RefusedObservation { index, resource_id, code, message };
            self.answer.refusals.push(refused);
        }
    }

    async fn is_to_be_told(&self) {
        match self.tell {
            Some(at) => sleep_until(at).await,
            None => pending().await,
        }
    }
}

/// Converts an observation to its REST form, so that the same validation applies.
fn body(observation: &v1::PushObservationsRequest) -> Result<Value, ApiError> {
    let mut body = Map::new();
    let outcome = reply::known("outcome", Outcome::try_from(observation.outcome))?;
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
        body.insert("metrics".to_owned(), measured(metrics));
    }
    if let Some(time) = &observation.observed_at {
        body.insert(
            "observed_at".to_owned(),
            json!(reply::moment("observed_at", *time)?.to_string()),
        );
    }
    Ok(Value::Object(body))
}

fn measured(metrics: &v1::Metrics) -> Value {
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
    let mut shown: Map<String, Value> = named.collect();
    let extra = metrics.extra.iter().map(|(name, value)| (name.clone(), number(*value)));
    shown.insert("extra".to_owned(), Value::Object(extra.collect()));
    Value::Object(shown)
}

#[cfg(test)]
mod tests {
    use prost_types::Timestamp;

    use super::*;

    #[test]
    fn an_observation_is_what_rest_takes() {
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
    fn what_is_no_number_is_sent_on_as_text_which_is_refused() {
        let metrics = v1::Metrics { cpu_usage_percent: Some(f64::NAN), ..v1::Metrics::default() };
        assert_eq!(measured(&metrics)["cpu_usage_percent"], "NaN");
    }

    #[tokio::test(start_paused = true)]
    async fn only_what_is_worth_repeating_ends_a_stream() {
        let mut taken = Taken::default();
        taken.tally(0, String::new(), Err(ApiError::new(Kind::NotFound, "not found")));
        assert!(taken.is_to_be_told().now_or_never().is_none() && taken.tell.is_none());
        taken.tally(1, String::new(), Err(ApiError::new(Kind::Unavailable, "no leader")));
        let began = Instant::now();
        taken.is_to_be_told().await;
        assert_eq!(began.elapsed(), TELL);
        assert_eq!((taken.answer.accepted, taken.answer.refused), (0, 2));
    }

    #[tokio::test]
    async fn large_observations_are_worked_on_a_few_at_once() {
        let message = "x".repeat(BYTES_AT_ONCE / 4);
        let large = Observation { message, ..Observation::default() };
        let observations = stream::iter(vec![large; 10]).map(Ok::<_, Status>);
        let mut source = Source { observations, next: 0 };
        let mut windows = Vec::new();
        loop {
            let (window, end) = source.window().await;
            windows.push(window.len());
            if end.is_some() {
                break;
            }
        }
        assert_eq!(windows, [4, 4, 2]);
    }
}
