//! Finds the labels that our series have only in the external store, by reading back a series that we have written.

use std::time::{Duration, Instant};

use promql::{Error, QueryLimits, StoreLabels, format_selector};
use series::{Labels, Matcher};

use super::{
    Result,
    remote::{Purpose, Remote},
};
use crate::{History, Unavailable, external::journal_watermark, query::LOOKBACK};

/// The lookup also detects a store that does not respond, long before the timeout of a query. This is twice the time
/// after which a request moves to a peer.
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_AGE: Duration = Duration::from_secs(10);

/// The labels that the store adds.
#[derive(Clone, Default)]
pub(super) struct Learned {
    added: Labels,
    at: Option<Instant>,
}

impl History {
    /// Looks up the series with these labels, and returns its other ones. Without one, only tests the store.
    pub(super) async fn learn_added_labels(
        &self,
        written: Option<Labels>,
    ) -> Result<Labels, Unavailable> {
        let Some(store) = self.0.read_endpoint() else { return Ok(Labels::default()) };
        let is_test = written.is_none();
        let written = written.unwrap_or_else(|| journal_watermark(&self.0));
        let matchers: Vec<_> =
            written.iter().map(|(name, value)| Matcher::equal(name, value)).collect();
        let expr = format!("last_over_time({}[1h])", format_selector(&matchers));
        let found = self.query_store(&store, &expr, self.now().0, TIMEOUT).await?;
        let is_added = |name: &str| written.get(name).is_empty();
        let added = found.iter().map(|series| series.labels.filter(is_added));
        let mut learned = self.0.reads.learned.lock();
        // Other series may have more labels of their own.
        if let Some(added) = added.min_by_key(|labels| labels.iter().count())
            && !is_test
        {
            *learned = Learned { added, at: Some(Instant::now()) };
        }
        Ok(learned.added.clone())
    }
}

impl Remote<'_> {
    /// Returns the labels that the series of these selectors have only in the store.
    pub(super) fn store_labels(
        &self,
        selectors: &[Vec<Matcher>],
        limits: &QueryLimits,
    ) -> Result<StoreLabels> {
        if self.purpose == Purpose::Browse {
            return Ok(StoreLabels::default());
        }
        if let Some(external) = &self.external {
            let added = self.added_labels(
                &external.labels,
                || Some(journal_watermark(&self.history.0)),
                limits,
            )?;
            let reserved = external.write.as_ref().and_then(|write| write.reserved_label());
            return Ok(StoreLabels { external: external.labels.clone(), added, reserved });
        }
        let configured = self.remote_write_labels();
        let recent = self.history.now().0 - LOOKBACK..=i64::MAX;
        let example =
            || [selectors, &[]].iter().find_map(|among| self.store.series(among, &recent, 1).pop());
        let added = self.added_labels(&configured, example, limits)?;
        // `remote_write` leaves a series' own value as it is.
        let own = self.store.label_names(selectors, &(i64::MIN..=i64::MAX));
        let [external, added] =
            [configured, added].map(|labels| labels.filter(|name| !own.contains(name)));
        Ok(StoreLabels { external, added, reserved: None })
    }

    fn added_labels(
        &self,
        external: &Labels,
        example: impl FnOnce() -> Option<Labels>,
        limits: &QueryLimits,
    ) -> Result<Labels> {
        let learned = self.history.0.reads.learned.lock().clone();
        if learned.at.is_some_and(|at| at.elapsed() < MAX_AGE) {
            return Ok(learned.added);
        }
        let written = example().map(|own| Labels::of(external.iter().chain(own.iter())));
        let history = self.history.clone();
        let added = self.wait(limits, async move { history.learn_added_labels(written).await })?;
        added.map_err(|reason| self.note_outage(Error::Unavailable(reason.0)))
    }

    /// Returns the external labels that all endpoints have, because any of them may lead to the store of `read_url`.
    fn remote_write_labels(&self) -> Labels {
        let settings = self.history.0.current_settings();
        let all = settings.remote_write.iter().map(|target| target.external_labels.clone());
        all.reduce(|common, next| common.filter(|name| common.get(name) == next.get(name)))
            .unwrap_or_default()
    }
}
