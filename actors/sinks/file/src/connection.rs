//! One shard's connection to the file sink.

use futures_util::future::{BoxFuture, FutureExt, pending};
use kit::sink::{Batch, Connection, Held, Reach, SinkCursor, SinkError};
use model::{Offset, ShardId};

use super::{Answered, FileSink};

/// Passes one shard's batches to the writer thread.
pub(super) struct FileConnection<'a> {
    sink: &'a FileSink,
    shard: ShardId,
    /// The pending append. There is at most one, because the writer would continue with the next batch after a failed
    /// one.
    waiting: Option<Answered<Offset>>,
    /// An acknowledgement that the caller has not collected yet.
    answer: Option<Held>,
}

impl<'a> FileConnection<'a> {
    pub(super) fn new(sink: &'a FileSink, shard: ShardId) -> Self {
        Self { sink, shard, waiting: None, answer: None }
    }

    async fn answered(&mut self) -> Result<Held, SinkError> {
        let Some(waiting) = &mut self.waiting else { return pending().await };
        let answered = waiting.await;
        self.waiting = None;
        self.sink.answered(answered).map(held)
    }
}

impl Connection for FileConnection<'_> {
    /// Returns the later of the cursor and the file's own tail (SEMANTICS 11). Events between the two are in the files
    /// of other nodes.
    fn read<'a>(&'a mut self, cursor: &'a SinkCursor) -> BoxFuture<'a, Result<Reach, SinkError>> {
        async move {
            let tail = self.sink.tail(self.shard).await?;
            let own = tail.unwrap_or_default().offset;
            Ok(Reach { held: held(own.max(cursor.offset)), lost: false, tail })
        }
        .boxed()
    }

    fn send<'a>(&'a mut self, batch: &'a Batch) -> BoxFuture<'a, Result<(), SinkError>> {
        async move {
            if self.waiting.is_some() {
                self.answer = Some(self.answered().await?);
            }
            self.waiting = Some(self.sink.hand_over(batch).await?);
            Ok(())
        }
        .boxed()
    }

    fn receipt(&mut self) -> BoxFuture<'_, Result<Held, SinkError>> {
        async move {
            match self.answer.take() {
                Some(held) => Ok(held),
                None => self.answered().await,
            }
        }
        .boxed()
    }
}

/// Builds a position with only an offset: a file has no positions that survive rotation.
fn held(offset: Offset) -> Held {
    Held { offset, position: None }
}
