//! The message of an IaaS platform's topic `infrastructure.lifecycle`, which the Kafka source reads and sinks write.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::{fault::FAULT_RULES, schema_evolution};

/// First rules version whose events have a [`LifecycleOrigin`].
pub const LIFECYCLE_RULES: u32 = FAULT_RULES;

/// A lifecycle message. A text that its sender has left out is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct LifecycleMessage {
    /// The sender's id of the message.
    pub event_id: String,
    /// The [infrastructure](crate::infrastructure) that it is about.
    pub infrastructure_id: Uuid,
    /// The platform's id of the cluster.
    pub cluster_id: String,
    /// The owner.
    pub user_id: String,
    /// The type of the infrastructure, such as `nginx_cluster`.
    #[serde(rename = "type")]
    pub infrastructure_type: String,
    /// The thing that happened.
    pub action: LifecycleAction,
    /// `running`, `stopped`, `failed` or `deleted`. A sender's other values are retained.
    pub status: String,
    /// The status before the action.
    pub previous_status: String,
    /// The time of the action, in RFC 3339.
    pub timestamp: String,
    /// Further details.
    pub metadata: LifecycleMetadata,
}

schema_evolution::extensible!(LifecycleMessage, "LifecycleMessage");

/// The `metadata` of a [`LifecycleMessage`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LifecycleMetadata {
    /// The display name.
    pub cluster_name: String,
    /// The number of nodes after the action.
    pub node_count: Option<i64>,
    /// The version of the software.
    pub version: String,
    /// `user`, `system` or `auto_failover`.
    pub triggered_by: String,
}

/// The `action` of a [`LifecycleMessage`]. The order is part of stored events.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LifecycleAction {
    /// It was provisioned.
    #[default]
    Created,
    /// It runs.
    Started,
    /// It was stopped, or it crashed; see [`LifecycleMessage::is_planned_stop`].
    Stopped,
    /// It was removed.
    Deleted,
    /// It has gained a node.
    NodeAdded,
    /// It has lost a node.
    NodeRemoved,
    /// A replica was promoted.
    Failover,
    /// It was backed up.
    Backup,
    /// It was restored from a backup.
    Restore,
}

/// The origin of an event's lifecycle message. The order is part of stored events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum LifecycleOrigin {
    /// Sinks derive the message from the event.
    #[default]
    Derived,
    /// The platform's own messages say when the resource is created, stopped and deleted, so sinks derive only those
    /// about the results of its check.
    Provisioned,
    /// The event reports this message.
    Received(Box<ReceivedMessage>),
}

/// A message that a source has read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct ReceivedMessage {
    /// The topic that it came from, to which no sink returns it.
    pub topic: String,
    /// The message.
    pub message: LifecycleMessage,
}

schema_evolution::extensible!(ReceivedMessage, "ReceivedMessage");

impl LifecycleMessage {
    /// Returns true if the infrastructure was stopped on purpose. A crash has the same action.
    #[must_use]
    pub fn is_planned_stop(&self) -> bool {
        self.action == LifecycleAction::Stopped
            && !self.status.eq_ignore_ascii_case("failed")
            && !self.metadata.triggered_by.eq_ignore_ascii_case("auto_failover")
    }
}

impl LifecycleAction {
    /// All actions.
    pub const ALL: [Self; 9] = [
        Self::Created,
        Self::Started,
        Self::Stopped,
        Self::Deleted,
        Self::NodeAdded,
        Self::NodeRemoved,
        Self::Failover,
        Self::Backup,
        Self::Restore,
    ];

    /// Returns the action with this name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|action| action.as_str() == name)
    }

    /// Returns its name in messages, which is also the kind of its change.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Started => "started",
            Self::Stopped => "stopped",
            Self::Deleted => "deleted",
            Self::NodeAdded => "node_added",
            Self::NodeRemoved => "node_removed",
            Self::Failover => crate::change::FAILOVER,
            Self::Backup => "backup",
            Self::Restore => "restore",
        }
    }

    /// Returns true if neither a declaration nor a change of health expresses the action.
    #[must_use]
    pub const fn is_operation(self) -> bool {
        !matches!(self, Self::Created | Self::Started | Self::Stopped | Self::Deleted)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_message_has_the_same_values_after_it_was_stored() {
        for action in LifecycleAction::ALL {
            let sent = json!({
                "event_id": "e", "infrastructure_id": Uuid::from_u128(1), "cluster_id": "c", "user_id": "ann",
                "type": "dind", "action": action.as_str(), "status": "running", "previous_status": "stopped",
                "timestamp": "2025-12-15T07:00:00Z",
                "metadata": {"cluster_name": "mytest", "node_count": 3, "version": "17", "triggered_by": "user"},
            });
            let message: LifecycleMessage = serde_json::from_value(sent.clone()).unwrap();
            let bytes = postcard::to_vec(&message).unwrap();
            let stored: LifecycleMessage = postcard::from_bytes(&bytes).unwrap();
            assert_eq!(json!(stored), sent);
        }
    }
}
