//! What a desk goes by.

use std::collections::BTreeMap;

use model::{Millis, ShardTime, WallTime};
use serde::{Deserialize, Serialize};

use crate::{People, Routing};

/// The configuration, without what only the senders need.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// Where alerts go.
    pub routing: Routing,
    /// Who else is told.
    pub people: People,
    /// The channels of each receiver.
    pub receivers: BTreeMap<String, Vec<Channel>>,
    /// Channels of earlier configurations. They are only sent the end of incidents that are still open there.
    pub retired: Vec<Channel>,
}

/// One way to reach a receiver.
#[derive(Debug, Clone, Default)]
pub struct Channel {
    /// Such as `team/slack[0]`.
    pub name: String,
    /// Digest of its kind, address and key. Identifies it when it is renamed or moved to another receiver.
    pub destination: String,
    /// Its address is a template, so that other labels may mean another destination.
    pub is_templated: bool,
    /// The service opens one incident for each group and adds later messages to it without paging.
    pub opens_incidents: bool,
    /// Whether it is told that an alert has ended.
    pub send_resolved: bool,
    /// How many messages may be under way.
    pub at_once: usize,
    /// The least time between two.
    pub pace: Millis,
    /// How long one may take.
    pub timeout: Millis,
}

/// A moment by both clocks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Now {
    /// The time of the log, for durations.
    pub time: ShardTime,
    /// For people, calendars and silences.
    pub wall: WallTime,
}

impl Now {
    /// So much later.
    #[must_use]
    pub fn after(self, span: Millis) -> Self {
        Self { time: self.time.plus(span), wall: self.wall.plus(span) }
    }

    /// Another moment of the wall clock, by both.
    #[must_use]
    pub fn at(self, wall: WallTime) -> Self {
        Self { time: self.time.plus(wall.since(self.wall)).minus(self.wall.since(wall)), wall }
    }
}

impl Plan {
    pub(crate) fn channels(&self, receiver: &str) -> &[Channel] {
        self.receivers.get(receiver).map_or(&[], Vec::as_slice)
    }

    /// A channel of a receiver, or a retired one.
    pub(crate) fn channel(&self, receiver: &str, name: &str) -> Option<&Channel> {
        self.channels(receiver).iter().chain(&self.retired).find(|channel| channel.name == name)
    }
}
