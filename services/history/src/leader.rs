//! Writes that depend on earlier ones: OTLP deltas and pushed groups. Every node passes them to the leader of `meta`,
//! which runs one at a time.
//!
//! Invariant: when a write begins, every earlier write is in this node's store and key-value records, or will never be
//! committed.

use std::{sync::Arc, time::Duration};

use model::Term;
use raft::{PeerCall, PeerCallError, Role};
use serde::{Deserialize, Serialize};
use series::{Admission, Batch};
use tokio::{
    sync::{Mutex, MutexGuard},
    time::timeout,
};

use crate::{History, Shared, Unavailable, otlp, push, write::not_stored};

static CALL: PeerCall<Request, Rejections> = PeerCall::postcard("history-write");
/// Time that a write waits for the writes before it.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);
const CALL_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Deltas(otlp::Deltas),
    Push(push::Change),
}

/// The number of rejected samples, and each reason with an example.
pub(crate) type Rejections = (u64, Vec<(String, String)>);

/// Serializes one kind of write. Its cache is reset whenever the outcome of an earlier write is unknown.
#[derive(Default)]
pub(crate) struct Writer<T>(Mutex<(Option<Term>, T)>);

/// The right to write. Dropping it without [`Turn::finish`] means that the outcome is unknown.
pub(crate) struct Turn<'a, T> {
    guard: MutexGuard<'a, (Option<Term>, T)>,
    pub(crate) term: Term,
}

impl<T: Default> Writer<T> {
    pub(crate) async fn turn(&self, shared: &Shared) -> Result<Turn<'_, T>, Unavailable> {
        let busy =
            |_| Unavailable("too many writes are waiting for the leader; try again".to_owned());
        let mut guard = timeout(WAIT_TIMEOUT, self.0.lock()).await.map_err(busy)?;
        let role = *shared.shards.meta_role().borrow();
        let Role::Leader(leadership) = role else {
            return Err(not_sent("the cluster has no leader"));
        };
        if guard.0 != Some(leadership.term) {
            *guard = (None, T::default());
            // An entry with an unknown outcome is applied before this one.
            shared.append_as_leader(&Batch::default()).await?;
        }
        shared.check_capacity().await?;
        guard.0 = None;
        Ok(Turn { guard, term: leadership.term })
    }
}

impl<T> Turn<'_, T> {
    pub(crate) fn cache(&mut self) -> &mut T {
        &mut self.guard.1
    }

    pub(crate) fn finish(mut self) {
        self.guard.0 = Some(self.term);
    }
}

fn not_sent(reason: &str) -> Unavailable {
    Unavailable(format!("{reason}; it is safe to send the samples again"))
}

pub(crate) fn unreadable<E>(_: E) -> Unavailable {
    Unavailable("a message or record cannot be read; upgrade all nodes".to_owned())
}

async fn serve(shared: Arc<Shared>, request: Request) -> Result<Rejections, String> {
    shared.run_as_leader(request).await.map_err(|error| error.0)
}

impl History {
    pub(crate) fn register_leader_call(&self) {
        CALL.register(&self.0.shards, Arc::clone(&self.0), |shared, request, _| {
            serve(shared, request)
        });
    }
}

impl Shared {
    /// Runs a write on the leader, and adds what it rejects to `admission`.
    pub(crate) async fn send_to_leader(
        self: &Arc<Self>,
        request: Request,
        admission: &mut Admission,
    ) -> Result<(), Unavailable> {
        let local = |request| serve(Arc::clone(self), request);
        let call = CALL.call_leader(&self.shards, request, CALL_TIMEOUT, local);
        let (count, reasons) = call.await.map_err(|error| match error {
            PeerCallError::NotSent(reason) => not_sent(&reason),
            PeerCallError::Unknown(reason) | PeerCallError::Unsupported(reason) => {
                Unavailable(reason)
            }
        })?;
        admission.rejected += count;
        reasons.into_iter().for_each(|(reason, series)| admission.reject(0, &reason, || series));
        Ok(())
    }

    async fn run_as_leader(self: &Arc<Self>, request: Request) -> Result<Rejections, Unavailable> {
        let admission = match request {
            Request::Deltas(deltas) => Box::pin(otlp::accumulate(self, deltas)).await?,
            Request::Push(change) => Box::pin(push::apply(self, change)).await?,
        };
        Ok((admission.rejected, admission.reasons))
    }

    async fn append_as_leader(&self, batch: &Batch) -> Result<(), Unavailable> {
        let appended = self.shards.append_samples_as_leader(batch.pack().into()).await;
        appended.map(drop).map_err(|error| not_stored(&error))
    }

    /// Stores the accepted samples, if this node is still the leader.
    pub(crate) async fn commit_as_leader(&self, admission: &Admission) -> Result<(), Unavailable> {
        for batch in &admission.accepted {
            self.append_as_leader(batch).await?;
        }
        self.count(admission);
        Ok(())
    }
}
