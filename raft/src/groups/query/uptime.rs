//! Builds health timelines from the local replica of a shard.

use std::{
    collections::BTreeMap,
    io,
    ops::{ControlFlow, Range},
};

use model::{
    Resource, ResourceId, ShardId, WallTime,
    team::FormerLabels,
    uptime::{RemovedResource, Span},
};

use crate::{
    groups::Groups,
    state::{REMOVED_KINDS, TimelineReader, between},
    store::{
        disk::{Space, View},
        keys::{Kind, after},
        record::decode,
    },
};

/// Number of timelines that are read together, and thus held in memory.
const TIMELINES_PER_READ: usize = 32;

impl Groups {
    /// Calls `visit` with the timeline of each `wanted` resource of a shard.
    pub(crate) fn timelines(
        &self,
        shard: ShardId,
        period: &Range<WallTime>,
        wanted: &dyn Fn(&Resource) -> bool,
        visit: &mut dyn FnMut(&Resource, Vec<Span>),
    ) -> io::Result<()> {
        let replica = &self.group(shard).replica;
        let (view, keys) = (&replica.store, replica.keys);
        let (rows, head) = {
            let state = replica.state.read();
            let rows: Vec<_> =
                state.resources.values().filter(|row| wanted(row)).cloned().collect();
            (rows, state.head.clone())
        };
        let reader = TimelineReader::new(view, keys, head)?;
        for chunk in rows.chunks(TIMELINES_PER_READ) {
            let chunk: Vec<&Resource> = chunk.iter().map(|row| &**row).collect();
            for (row, spans) in chunk.iter().zip(reader.read_all(&chunk, period)?) {
                visit(row, spans);
            }
        }
        Ok(())
    }

    pub(crate) fn former_labels(
        &self,
        shard: ShardId,
        only: Option<&ResourceId>,
    ) -> io::Result<BTreeMap<ResourceId, Vec<FormerLabels>>> {
        let replica = &self.group(shard).replica;
        let from = match only {
            Some(id) => replica.keys.resource(Kind::FormerLabels, id),
            None => replica.keys.single(Kind::FormerLabels),
        };
        let mut all = BTreeMap::<ResourceId, Vec<FormerLabels>>::new();
        for former in between::<FormerLabels>(&replica.store, &from, &after(&from))? {
            all.entry(former.id.clone()).or_default().push(former);
        }
        Ok(all)
    }

    pub(crate) fn removed_with_id(&self, id: &ResourceId) -> io::Result<Vec<RemovedResource>> {
        let replica = &self.group(self.shard_of(id)).replica;
        let keys = replica.state.read().removed.keys_of(id, replica.keys);
        let mut found = Vec::new();
        for key in keys {
            if let Some(bytes) = replica.store.get(Space::State, &key)? {
                found.push(decode::<RemovedResource>(&key, &bytes)?);
            }
        }
        found.retain(|removed| removed.id == *id);
        Ok(found)
    }

    pub(crate) fn removed_resources(
        &self,
        shard: ShardId,
        since: WallTime,
        visit: &mut dyn FnMut(RemovedResource),
    ) -> io::Result<()> {
        let replica = &self.group(shard).replica;
        for kind in REMOVED_KINDS {
            let from = replica.keys.number(kind, since.0.max(0).cast_unsigned());
            let mut outcome = Ok(());
            replica.store.scan(
                Space::State,
                &from,
                &replica.keys.all(kind).1,
                &mut |key, bytes| {
                    outcome = decode(key, bytes).map(&mut *visit);
                    if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
                },
            )?;
            outcome?;
        }
        Ok(())
    }
}
