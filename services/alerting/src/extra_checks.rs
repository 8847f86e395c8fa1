//! Runs the extra checks that [`HealthPass`] requests for parents, through a function that the node provides.
//!
//! Invariant: their results go only to that pass, so they change no health, uptime or coverage.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{Metrics, Outcome, Resource};
use tokio::task::JoinSet;
use tracing::{Instrument, debug};

use crate::{Pager, Shared, finished, steps::HealthPass};

/// `None` if the check could not run.
type Measured = Option<(Outcome, Metrics)>;

/// Checks a resource once, within a few seconds, and stores nothing.
pub type RunExtraCheck = Box<dyn Fn(Arc<Resource>) -> BoxFuture<'static, Measured> + Send + Sync>;

impl Pager {
    /// Checks the parents of a failed resource with `run` from now on. Only the first call has an effect.
    pub fn check_parents_with(&self, run: RunExtraCheck) {
        let _ = self.0.run_extra_check.set(run);
    }
}

/// The checks in flight for one [`HealthPass`], which limits their number.
#[derive(Default)]
pub(crate) struct ExtraChecks(JoinSet<(Arc<Resource>, Measured)>);

impl ExtraChecks {
    pub(crate) fn start(&mut self, shared: &Shared, health: &mut HealthPass) {
        let Some(run) = shared.run_extra_check.get() else { return };
        for parent in health.start_parent_checks(shared.shards.now()) {
            let check = run(Arc::clone(&parent));
            self.0.spawn(async move { (parent, check.await) }.in_current_span());
        }
    }

    pub(crate) fn record_finished(&mut self, health: &mut HealthPass) {
        while let Some((parent, result)) = finished(&mut self.0) {
            let outcome = result.as_ref().map(|(outcome, _)| outcome);
            debug!(resource = %parent.id(), ?outcome, "the extra check of a parent has ended");
            health.record_parent_check(&parent, result.as_ref());
        }
    }
}
