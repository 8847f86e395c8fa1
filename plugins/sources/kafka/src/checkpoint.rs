//! The offsets of a source, and what it had to skip. They are stored together, so that no message is counted twice.

use std::collections::BTreeMap;

use client::clock::now;
use kafka::is_recreated;
use model::{Millis, WallTime, outcome::sanitize};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The time for which a loss makes the source WARNING.
const LOSS_WARNING: Millis = Millis::from_secs(86_400);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Checkpoint {
    topic: String,
    topic_id: String,
    /// The next offset to read, by partition.
    pub(crate) offsets: BTreeMap<u32, i64>,
    pub(crate) invalid: u64,
    pub(crate) last_invalid: String,
    pub(crate) lost: u64,
    last_loss: Option<(WallTime, String)>,
}

impl Checkpoint {
    /// Discards the offsets if they belong to another topic.
    pub(crate) fn adopt(&mut self, name: &str, id: Uuid) {
        if self.topic != name {
            self.offsets.clear();
        } else if self.topic_id.parse().is_ok_and(|known| is_recreated(known, id)) {
            self.lose(0, format!("the topic {name} was created again, and is read from its start"));
            self.offsets.clear();
        } else if id.is_nil() {
            // A broker that is not upgraded yet must not erase the known id.
            return;
        }
        name.clone_into(&mut self.topic);
        self.topic_id = id.to_string();
    }

    /// Moves to the oldest message of a partition that no longer has the stored offset.
    pub(crate) fn reset(&mut self, partition: u32, oldest: i64) {
        let place = format!("{}-{partition}", self.topic);
        match self.offsets.insert(partition, oldest) {
            Some(next) if next < oldest => {
                let problem =
                    format!("offsets {next} to {} of {place} were deleted unread", oldest - 1);
                self.lose(oldest.abs_diff(next), problem);
            }
            Some(next) => {
                self.lose(
                    0,
                    format!("{place} ends before offset {next}, and is read from its start"),
                );
            }
            None => {}
        }
    }

    /// Identifies a message, also among those of an earlier topic with this name.
    pub(crate) fn position(&self, partition: u32, offset: i64) -> String {
        format!("{}/{}/{partition}/{offset}", self.topic, self.topic_id)
    }

    pub(crate) fn skip(&mut self, count: u64, (partition, offset): (u32, i64), reason: &str) {
        self.invalid = self.invalid.saturating_add(count);
        self.last_invalid =
            sanitize(&format!("offset {offset} of partition {partition}: {reason}"));
    }

    pub(crate) fn recent_loss(&self) -> Option<&str> {
        let (time, problem) = self.last_loss.as_ref()?;
        (now().since(*time) < LOSS_WARNING).then_some(problem.as_str())
    }

    fn lose(&mut self, count: u64, problem: String) {
        self.lost = self.lost.saturating_add(count);
        self.last_loss = Some((now(), problem));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_two_different_known_ids_discard_the_offsets() {
        let mut checkpoint = Checkpoint::default();
        checkpoint.adopt("orders", Uuid::nil());
        checkpoint.offsets.insert(0, 41);
        for id in [Uuid::from_u128(1), Uuid::nil()] {
            checkpoint.adopt("orders", id);
            assert_eq!(checkpoint.offsets[&0], 41);
            assert_eq!(checkpoint.recent_loss(), None);
        }
        checkpoint.adopt("orders", Uuid::from_u128(2));
        assert!(checkpoint.offsets.is_empty() && checkpoint.recent_loss().is_some());
    }
}
