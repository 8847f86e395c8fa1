//! Recorded changes, likely causes and similar incidents.
//!
//! Invariants:
//! - the work is bounded, and a part that is unavailable or truncated is explained in `notes`;
//! - it shows only what a viewer may read elsewhere, and the number and time of configuration versions.

mod changes;
mod events;
mod inquiry;
mod scraped;
mod series;
mod similar;
mod subject;
mod suspects;
mod versions;

use std::{sync::Arc, time::Duration};

use ::series::Scope;
use alerts::{Incident, MAX_INCIDENTS};
use analysis::{
    DAY, HOUR,
    causes::{FOLLOW_UP, LEAD},
};
use api_types::causes::CausesView;
use history::{History, QueryContext};
use model::{ResourceId, WallTime};
use pager::{AlertingError, Pager};
use raft::{ReadError, Shards};
use tokio::{task::spawn_blocking, time::timeout};

use self::inquiry::Inquiry;
use crate::Analyzer;

/// Time before an incident that is searched for changes.
const LOOKBACK: i64 = HOUR;
/// Maximum time by which an alert's `for` moves that search back.
const MAX_PENDING: i64 = 4 * HOUR;
/// Maximum length of a time range, which is also the retention of events.
const MAX_RANGE: i64 = 7 * DAY;
/// Timeout of each part that the response can do without.
const PART_TIMEOUT: Duration = Duration::from_secs(2);

/// A request for the causes of an incident, or of the problems in a time range.
pub struct Request {
    subject: Subject,
    period: Period,
}

/// The reason why a request has no result.
#[derive(Debug, thiserror::Error)]
pub enum CausesError {
    /// The incident never existed, or is no longer retained.
    #[error("there is no incident {0}; only the last {MAX_INCIDENTS} are retained")]
    UnknownIncident(u64),
    /// No resource has this id.
    #[error("there is no resource {0}")]
    UnknownResource(ResourceId),
    /// The time range that starts at this time is empty.
    #[error("`from` is {0}; it must be in the past, and before `to`")]
    EmptyRange(WallTime),
    /// The time range that starts at this time is too long.
    #[error("`from` is {0}; it must be at most 7 days before `to`")]
    RangeTooLong(WallTime),
    /// The incident cannot be read.
    #[error(transparent)]
    Alerting(#[from] AlertingError),
    /// The events cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The analysis panicked, or the node is stopping.
    #[error("cannot compute the causes")]
    Aborted,
}

/// The subject of a request.
enum Subject {
    Incident(Box<Incident>),
    Resource(ResourceId),
    Everything,
}

/// The period to examine, in milliseconds since 1970.
#[derive(Debug, Clone, Copy)]
struct Period {
    /// Start of the search for recorded changes.
    from: i64,
    /// Metrics before this time count as normal.
    onset: i64,
    /// End of the search for recorded changes. A later one cannot have caused the incident.
    changes_to: i64,
    to: i64,
}

impl Request {
    /// Asks about the time around the start of an incident.
    ///
    /// # Errors
    ///
    /// Fails if the incident does not exist or cannot be read.
    pub async fn for_incident(
        pager: &Pager,
        scope: &Scope,
        id: u64,
        now: WallTime,
    ) -> Result<Self, CausesError> {
        let (incident, _) =
            pager.incident(scope, id).await?.ok_or(CausesError::UnknownIncident(id))?;
        let started = incident.started.0;
        let ended = incident.ended.map_or(now, |ended| ended.wall).0;
        let pending = pending_since(pager, id).await.unwrap_or(started);
        let began = pending.clamp(started - MAX_PENDING, started);
        let period = Period {
            from: (began - LOOKBACK).max(0),
            onset: began - LEAD,
            changes_to: started,
            to: ended.clamp(started, started + FOLLOW_UP),
        };
        Ok(Self { subject: Subject::Incident(Box::new(incident)), period })
    }

    /// Asks about a time range. `resource` has the symptom.
    ///
    /// # Errors
    ///
    /// Fails if the range is empty or longer than 7 days.
    pub fn for_range(
        from: WallTime,
        to: WallTime,
        resource: Option<ResourceId>,
    ) -> Result<Self, CausesError> {
        match to.0 - from.0 {
            ..=0 => Err(CausesError::EmptyRange(from)),
            1..=MAX_RANGE => Ok(Self {
                subject: resource.map_or(Subject::Everything, Subject::Resource),
                period: Period { from: from.0, onset: from.0, changes_to: to.0, to: to.0 },
            }),
            _ => Err(CausesError::RangeTooLong(from)),
        }
    }

    /// Finds the causes within a scope. Without `history` it compares no metrics, and without `pager` no earlier incidents.
    ///
    /// # Errors
    ///
    /// Fails if the resource does not exist, or the events cannot be read.
    pub async fn run(
        self,
        shards: &Shards,
        scope: Scope,
        history: Option<&History>,
        pager: Option<&Pager>,
        analyzer: Option<&Analyzer>,
    ) -> Result<CausesView, CausesError> {
        let Self { subject, period } = self;
        let chosen = analyzer.map(|one| one.settings().series.clone()).unwrap_or_default();
        let inquiry =
            Arc::new(Inquiry::gather(shards.clone(), scope, subject, period, chosen).await?);
        let mut view = analyze(history, &inquiry).await?;
        let Some(pager) = pager else { return Ok(view) };
        match timeout(PART_TIMEOUT, similar::find(pager, &inquiry, period, &view)).await {
            Ok(Ok(similar)) => view.similar = similar,
            _ => view.notes.push("Earlier incidents are unavailable.".to_owned()),
        }
        Ok(view)
    }
}

/// Returns the time at which the first alert of an incident became pending, while the alerts are retained.
async fn pending_since(pager: &Pager, incident: u64) -> Option<i64> {
    let (dispatcher, _) = pager.local_state().await.ok()?;
    let own = dispatcher.alerts().filter(|(_, alert)| alert.incident == incident);
    own.filter_map(|(_, alert)| Some(alert.fired?.wall.minus(alert.hold).0)).min()
}

/// Runs the analysis on a blocking thread, with metrics if the history is available.
async fn analyze(
    history: Option<&History>,
    inquiry: &Arc<Inquiry>,
) -> Result<CausesView, CausesError> {
    if let Some(history) = history {
        let inquiry = Arc::clone(inquiry);
        let run = move |context: QueryContext<'_>| inquiry.run(Some(context));
        if let Ok(view) = history.query(PART_TIMEOUT * 2, run).await {
            return view;
        }
    }
    let inquiry = Arc::clone(inquiry);
    spawn_blocking(move || inquiry.run(None)).await.map_err(|_| CausesError::Aborted)?
}

impl Period {
    /// True for an incident, whose cause may precede `onset`. The start of a time range is the caller's choice.
    fn is_estimated(self) -> bool {
        self.from < self.onset
    }

    fn contains(self, time: i64) -> bool {
        (self.from..=self.to).contains(&time)
    }
}
