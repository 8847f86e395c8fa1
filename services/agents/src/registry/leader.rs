//! Serialises the changes of the registry on the leader of `meta`, which commits them in batches.
//!
//! Invariant: an outcome is reported only after a write in the term in which it was decided, so a deposed leader can
//! neither admit nor reject an agent.

use std::{sync::Arc, time::Duration};

use model::{Term, agent::AGENT_RULES};
use raft::{PeerCall, Role, Shards};
use tokio::sync::{Mutex, mpsc, oneshot};
use tracing::debug;

use super::{
    RegistryError,
    transaction::{Operation, Transaction},
};

static CALL: PeerCall<Operation, Outcome> = PeerCall::json("agent-registry");
const CALL_TIMEOUT: Duration = Duration::from_secs(8);
const MAX_QUEUED: usize = 8_192;
const MAX_BATCH: usize = 128;

type Outcome = Result<(), RegistryError>;
type Queued = (Operation, oneshot::Sender<Outcome>);

/// Submits operations to the leader of `meta`, wherever it is.
#[derive(Clone)]
pub(super) struct Leader {
    shards: Shards,
    queue: mpsc::Sender<Queued>,
}

impl Leader {
    pub(super) fn start(shards: &Shards) -> Self {
        let (queue, queued) = mpsc::channel(MAX_QUEUED);
        let queued = Arc::new(Mutex::new(queued));
        let write = move |shards| Writer { shards, synced_term: None }.run(Arc::clone(&queued));
        tokio::spawn(tasks::supervised("agents-registry", shards.clone(), write));
        let leader = Self { shards: shards.clone(), queue };
        CALL.register(shards, leader.clone(), |leader, operation, _| leader.serve(operation));
        leader
    }

    pub(super) async fn submit(&self, operation: Operation) -> Outcome {
        // After the barrier, this node knows the leader and the current version of the rules.
        self.shards.meta_barrier().await?;
        if self.shards.rules_version() < AGENT_RULES {
            return Err(unavailable(&"agents are supported once every node runs this version"));
        }
        let local = |operation| self.clone().serve(operation);
        let outcome = CALL.call_leader(&self.shards, operation, CALL_TIMEOUT, local);
        outcome.await.map_err(|error| unavailable(&error))?
    }

    async fn serve(self, operation: Operation) -> Result<Outcome, String> {
        Ok(self.enqueue(operation).await)
    }

    async fn enqueue(&self, operation: Operation) -> Outcome {
        let (reply, outcome) = oneshot::channel();
        let queued = self.queue.try_send((operation, reply));
        queued.map_err(|_| unavailable(&"too many agents are enrolling at once"))?;
        outcome.await.unwrap_or_else(|_| Err(unavailable(&"the node is stopping")))
    }
}

/// The only writer of the registry's records in a term.
struct Writer {
    shards: Shards,
    /// The term in which the local replica is known to contain every write that can still take effect.
    synced_term: Option<Term>,
}

impl Writer {
    async fn run(mut self, queued: Arc<Mutex<mpsc::Receiver<Queued>>>) {
        let mut queued = queued.lock().await;
        let mut batch = Vec::new();
        while queued.recv_many(&mut batch, MAX_BATCH).await > 0 {
            let (operations, replies): (Vec<_>, Vec<_>) = batch.drain(..).unzip();
            let outcomes = self.commit(&operations).await;
            let outcomes = outcomes.unwrap_or_else(|error| vec![Err(error); replies.len()]);
            for (reply, outcome) in replies.into_iter().zip(outcomes) {
                let _ = reply.send(outcome);
            }
        }
    }

    async fn commit(&mut self, operations: &[Operation]) -> Result<Vec<Outcome>, RegistryError> {
        let role = *self.shards.meta_role().borrow();
        let Role::Leader(leadership) = role else {
            return Err(unavailable(&"the cluster's leader has changed"));
        };
        let term = leadership.term;
        // Once this entry is applied, so is any write of an earlier leader, or one whose outcome was unknown.
        if self.synced_term.take() != Some(term) {
            store::write_in_term(&self.shards, term, Vec::new()).await?;
        }
        let mut transaction = Transaction::new(&self.shards);
        let outcomes = operations.iter().map(|operation| transaction.apply(operation)).collect();
        store::write_in_term(&self.shards, term, transaction.into_changes()).await?;
        debug!(operations = operations.len(), "stored changes of the agents' registry");
        self.synced_term = Some(term);
        Ok(outcomes)
    }
}

fn unavailable(reason: &dyn std::fmt::Display) -> RegistryError {
    RegistryError::Unavailable(reason.to_string())
}
