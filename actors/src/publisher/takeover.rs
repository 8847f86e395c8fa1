//! The start of a session (decision 16): opens a connection, fences earlier sessions off the cursor, and then reads the
//! sink's position.

use std::{future::Future, time::Duration};

use kit::sink::{Connection, Held, Reach, SinkError, Tail, Told};
use model::{Offset, delivery::Change};
use raft::SinkCursor;
use tokio::time::timeout;
use tracing::{debug, warn};

use super::{Publisher, fault::Fault};

/// Timeouts for opening a connection and for reading the sink's position. The second is long because a read from an
/// unresponsive sink ends by itself.
const OPEN: Duration = Duration::from_secs(30);
const READ: Duration = Duration::from_secs(3_600);

/// A session that is ready to send.
pub(super) struct Begun<'a> {
    pub(super) connection: Box<dyn Connection + 'a>,
    /// The cursor as this session acquired or last updated it.
    pub(super) cursor: SinkCursor,
    pub(super) held: Held,
    /// The highest offset that the sink has acknowledged, even if it has lost events since.
    pub(super) had: Offset,
}

impl Publisher {
    pub(super) async fn take_over(&self) -> Result<Begun<'_>, Fault> {
        // Events created while a new sink is being opened and read must be sent to it, too.
        let usual = self.usual_place().await?;
        let mut connection = match self.within(OPEN, self.sink.connect(self.shard)).await {
            Ok(connection) => connection,
            Err(fault) => {
                self.begin_all_the_same(usual).await?;
                return Err(fault);
            }
        };
        let mut cursor = match self.take(connection.as_mut(), usual).await {
            Err(fault @ (Fault::Sink(_) | Fault::Hung { .. })) => {
                self.begin_all_the_same(usual).await?;
                return Err(fault);
            }
            taken => taken?,
        };
        let reach = self.within(READ, connection.read(&cursor)).await?;
        self.is_possible(&reach).await?;
        let Reach { held, lost, .. } = reach;
        let had = cursor.offset.max(held.offset);
        if lost {
            let (shard, sink, offset) = (self.shard, self.sink.name(), held.offset);
            warn!(%shard, sink, %offset, cursor = %cursor.offset, "the sink has lost events that it had acknowledged; sending them again");
            let (session, position) = (cursor.session, held.position.clone());
            let told = Change::Tell { session, offset, position };
            cursor = self.target().change(Offset(0), told).await?;
        }
        let (shard, sink, session) = (self.shard, self.sink.name(), cursor.session);
        debug!(%shard, sink, session, offset = %held.offset, "resuming publishing after this offset");
        Ok(Begun { connection, cursor, held, had })
    }

    /// Creates the cursor at its default position although the sink cannot be reached or read.
    pub(super) async fn begin_all_the_same(&self, from: Offset) -> Result<(), Fault> {
        if self.target().cursor().is_none() {
            self.target().change(from, Change::Take { after: 0 }).await?;
        }
        Ok(())
    }

    /// Returns the start position of a sink that has no cursor and no events.
    pub(super) async fn usual_place(&self) -> Result<Offset, Fault> {
        let page = self.shards.outbox(self.shard, Offset(0), 0).await?;
        let oldest = Offset(page.floor.0.saturating_sub(1));
        Ok(if self.from_start { oldest } else { page.head })
    }

    /// Acquires the cursor. From now on, no proposal of an earlier session can change it, whenever it commits.
    async fn take(
        &self,
        connection: &mut (dyn Connection + '_),
        usual: Offset,
    ) -> Result<SinkCursor, Fault> {
        let (from, after) = match self.target().cursor() {
            Some(cursor) => (Offset(0), cursor.session),
            None => (self.first_place(connection, usual).await?, 0),
        };
        self.target().change(from, Change::Take { after }).await
    }

    /// Returns the start position of a sink without a cursor: after the events that it already has, if any.
    async fn first_place(
        &self,
        connection: &mut (dyn Connection + '_),
        usual: Offset,
    ) -> Result<Offset, Fault> {
        let unknown = SinkCursor::default();
        let reach = self.within(READ, connection.read(&unknown)).await?;
        self.is_possible(&reach).await?;
        let held = reach.held.offset;
        Ok(if held == Offset(0) { usual } else { held })
    }

    /// Fails if the sink has events that this shard never created. They were sent before the shard was rolled back, so
    /// they must not be stored in the cursor. This holds even if the shard has reached the same offset again or the
    /// sink was reset, because consumers have the earlier events.
    async fn is_possible(&self, reach: &Reach) -> Result<(), Fault> {
        let (shard, Tail { offset, told }) = (self.shard, reach.tail.unwrap_or_default());
        let page = self.shards.outbox(shard, Offset(offset.0.saturating_sub(1)), 1).await?;
        let (head, sink) = (page.head, || self.sink.name().to_owned());
        let held = reach.held.offset.max(offset);
        if held > head {
            return Err(Fault::Ahead { sink: sink(), shard, held, head });
        }
        let own = page.events.first().filter(|event| event.offset == offset);
        let own = own.map(|event| Told { id: event.id(self.shards.cluster()), time: event.time });
        match (own, told) {
            (Some(own), Some(told)) if own != told => {
                Err(Fault::Another { sink: sink(), shard, held: offset })
            }
            _ => Ok(()),
        }
    }

    async fn within<T>(
        &self,
        limit: Duration,
        answer: impl Future<Output = Result<T, SinkError>>,
    ) -> Result<T, Fault> {
        let hung = || Fault::Hung { sink: self.sink.name().to_owned(), waited: limit };
        Ok(timeout(limit, answer).await.map_err(|_| hung())??)
    }
}
