//! Reads back some of the series that the store has accepted. VictoriaMetrics also acknowledges a series that it
//! discards or truncates, such as one above its limits on labels, and the watermark is too short to show that.
//!
//! Invariant: a series counts as discarded only if the store returns a later watermark, so an outage or a delay is no loss.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use promql::format_selector;
use series::{Datum, Entry, Labels, LabelsRef, Matcher};
use tokio::time::{Instant, sleep};
use tracing::debug;
use wire::remote_write::{self, Version};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{History, Shared, Unavailable};

const INTERVAL: Duration = Duration::from_secs(10);
/// The rounds that wait to be read back. The oldest has then waited two intervals, twice as long as VictoriaMetrics
/// takes to show a new series.
const PENDING_ROUNDS: usize = 2;
/// The compressed requests that one round decodes: roughly 100,000 samples.
const MAX_INSPECTED_BYTES: usize = 3 << 20;
/// Older samples may be beyond the store's retention.
const MAX_SAMPLE_AGE_MS: i64 = 300_000;
/// A store that deduplicates retains one sample of each scrape interval, which is rarely longer than this.
const MARGIN_MS: i64 = 60_000;
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason for which a series is read back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Criterion {
    MostLabels,
    LongestValue,
    /// Another series in each round.
    Rotation,
}

impl Criterion {
    const ALL: [Self; 3] = [Self::MostLabels, Self::LongestValue, Self::Rotation];

    /// The series with the highest score is selected.
    fn score(self, labels: LabelsRef<'_>, round: usize) -> u64 {
        let values = labels.iter().map(|(_, value)| value.as_bytes());
        match self {
            Self::MostLabels => values.count() as u64,
            Self::LongestValue => values.map(<[u8]>::len).max().unwrap_or(0) as u64,
            Self::Rotation => {
                values.fold(round as u64, |seed, value| xxh3_64_with_seed(value, seed))
            }
        }
    }
}

/// An accepted sample.
struct Probe {
    /// As the store has them.
    labels: Labels,
    time: i64,
    criterion: Criterion,
    score: u64,
}

impl Probe {
    fn query(&self, now: i64) -> String {
        let matchers: Vec<_> =
            self.labels.iter().map(|(name, value)| Matcher::equal(name, value)).collect();
        let seconds = ((now - self.time).max(0) + MARGIN_MS) / 1_000;
        format!("count_over_time({}[{seconds}s])", format_selector(&matchers))
    }

    fn describe_loss(&self) -> String {
        let name = self.labels.name();
        let advice = match self.criterion {
            Criterion::MostLabels => format!(
                "it has {} labels, so check the store's limit, such as -maxLabelsPerTimeseries",
                self.score
            ),
            Criterion::LongestValue => format!(
                "a label has {} bytes, so check the store's limit, such as -maxLabelValueLen",
                self.score
            ),
            Criterion::Rotation => "check the store's limits and relabelling".to_owned(),
        };
        format!("the store has accepted a series of {name:.200}, but does not return it; {advice}")
    }
}

struct Round {
    /// The store had accepted all probes by this time.
    selected_at: i64,
    probes: Vec<Probe>,
}

pub(super) async fn run(shared: &Arc<Shared>) {
    let history = History(Arc::clone(shared));
    let mut pending = VecDeque::<Round>::new();
    let mut inspected_until = Instant::now();
    let mut number = 0_usize;
    loop {
        sleep(INTERVAL).await;
        if pending.len() == PENDING_ROUNDS {
            match Box::pin(verify(&history, &pending[0])).await {
                Ok(true) => drop(pending.pop_front()),
                Ok(false) => continue,
                // A store that has crashed gets these samples again. The watermark reports its outage.
                Err(error) => {
                    debug!(%error, "accepted series were not read back");
                    pending.clear();
                }
            }
        }
        number += 1;
        let since = std::mem::replace(&mut inspected_until, Instant::now());
        let bodies = shared.external.recent.lock().sample(since, MAX_INSPECTED_BYTES, number);
        let selected_at = shared.now();
        if let Ok(probes) = shared.blocking(move |_| select(&bodies, number, selected_at)).await {
            pending.push_back(Round { selected_at, probes });
        }
    }
}

/// Returns the best sample by each criterion, without repeating a series.
fn select(bodies: &[Vec<u8>], round: usize, now: i64) -> Vec<Probe> {
    let mut best: [Option<Probe>; Criterion::ALL.len()] = Default::default();
    for decoded in bodies.iter().filter_map(|body| remote_write::decode(Version::V1, body).ok()) {
        for entry in decoded.batch.entries().filter(|entry| must_be_returned(entry, now)) {
            for (criterion, known) in Criterion::ALL.into_iter().zip(&mut best) {
                let score = criterion.score(entry.labels, round);
                if known.as_ref().is_none_or(|known| score > known.score) {
                    let labels = entry.labels.to_labels();
                    *known = Some(Probe { labels, time: entry.time, criterion, score });
                }
            }
        }
    }
    let mut probes: Vec<Probe> = Vec::new();
    for probe in best.into_iter().flatten() {
        if probes.iter().all(|other| other.labels != probe.labels) {
            probes.push(probe);
        }
    }
    probes
}

/// Stores omit stale markers, and may omit other NaNs or convert native histograms.
fn must_be_returned(entry: &Entry<'_>, now: i64) -> bool {
    matches!(entry.datum, Datum::Float(value) if value.is_finite())
        && (now - MAX_SAMPLE_AGE_MS..=now).contains(&entry.time)
}

/// Records the series of a round that the store does not return. Returns false if it has not caught up with them.
async fn verify(history: &History, round: &Round) -> Result<bool, Unavailable> {
    let Some(external) = history.external() else { return Ok(true) };
    if round.probes.is_empty() {
        return Ok(true);
    }
    if history.confirm_external().await? < round.selected_at {
        return Ok(false);
    }
    let mut missing = Vec::new();
    for probe in &round.probes {
        let now = history.0.now();
        match history.query_store(&external.read, &probe.query(now), now, QUERY_TIMEOUT).await {
            Ok(found) if found.is_empty() => missing.push(probe),
            Ok(_) => {}
            // A selector that is too long for the store must not prevent the other queries.
            Err(error) => debug!(%error, "an accepted series was not read back"),
        }
    }
    // An outage that has begun meanwhile can also cause an empty result.
    if !missing.is_empty() && history.confirm_external().await? < round.selected_at {
        return Ok(false);
    }
    let mut losses = history.0.external.losses.lock();
    // The description of the last one is shown, and the first has the likeliest cause.
    for probe in missing.into_iter().rev() {
        let is_systematic = probe.criterion != Criterion::Rotation;
        losses.record_discarded(probe.labels.clone(), &probe.describe_loss(), is_systematic);
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use series::{NAME, STALE};
    use wire::remote_write::Message;

    use super::*;

    const NOW: i64 = 1_000_000;

    /// Encodes a sample of a series with this many labels besides its name.
    fn body(name: &str, width: usize, time: i64, value: f64) -> Vec<u8> {
        let names: Vec<_> = (0..width).map(|number| format!("l{number}")).collect();
        let labels = Labels::of(names.iter().map(|label| (label.as_str(), "x")));
        let mut message = Message::default();
        message.push(labels.with(NAME, name).view(), time, &Datum::Float(value));
        message.body()
    }

    #[test]
    fn each_round_has_the_widest_and_the_longest_series_and_the_others_take_turns() {
        let bodies = [("a", 1), ("wide", 40), ("the_longest", 1), ("b", 1)]
            .map(|(name, width)| body(name, width, NOW, 1.0));
        let mut others = BTreeSet::new();
        for round in 0..100 {
            let probes = select(&bodies, round, NOW);
            let names: Vec<_> = probes.iter().map(|probe| probe.labels.name().to_owned()).collect();
            assert_eq!(names[..2], ["wide", "the_longest"]);
            assert!(probes[0].describe_loss().contains("41 labels"));
            others.extend(names.into_iter().skip(2));
        }
        assert_eq!(Vec::from_iter(others), ["a", "b"]);
    }

    #[test]
    fn a_sample_that_a_healthy_store_may_omit_is_not_read_back() {
        let bodies = [(NOW, STALE), (NOW, f64::NAN), (0, 1.0), (NOW + 1, 1.0)]
            .map(|(time, value)| body("a", 1, time, value));
        assert!(select(&bodies, 0, NOW).is_empty());
    }

    #[test]
    fn the_query_has_all_labels_and_reaches_back_beyond_the_sample() {
        let probes = select(&[body("a", 1, NOW, 1.0)], 0, NOW);
        assert_eq!(probes[0].query(NOW + 20_000), r#"count_over_time({__name__="a",l0="x"}[80s])"#);
    }
}
