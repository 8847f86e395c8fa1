//! Formats a plan for operators and tests.

use std::{collections::BTreeSet, fmt};

use model::{
    NodeId, ShardId,
    moves::{Move, MoveState},
};

use super::{Action, Plan, Step};
use crate::base::name::GroupName;

impl Plan {
    /// Returns the steps and the blocked changes by group, followed by the count of queued groups.
    #[must_use]
    pub fn moves(&self) -> Vec<Move> {
        let steps = self.steps.iter().map(|step| Move {
            shard: shard_of(step.group),
            state: MoveState::Moving,
            description: format!("{}: {}", step.action, step.reason),
        });
        let blocked = self.blocked.iter().map(|blocked| Move {
            shard: shard_of(blocked.group),
            state: if blocked.is_catching_up { MoveState::CatchingUp } else { MoveState::Blocked },
            description: blocked.reason.clone(),
        });
        let mut moves: Vec<_> = steps.chain(blocked).collect();
        moves.sort_by_key(|one| one.shard);
        let queued = |description| Move { shard: None, state: MoveState::Queued, description };
        moves.extend(waiting(self.waiting).map(queued));
        moves
    }
}

/// Returns the shard of a group, or `None` for `meta`.
fn shard_of(group: u64) -> Option<ShardId> {
    u32::try_from(group.checked_sub(1)?).ok().map(ShardId)
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines: Vec<_> = self.moves().iter().map(ToString::to_string).collect();
        if lines.is_empty() {
            lines.push("nothing to move".to_owned());
        }
        f.write_str(&lines.join("\n"))
    }
}

fn waiting(groups: usize) -> Option<String> {
    match groups {
        0 => None,
        1 => Some("1 more group is queued".to_owned()),
        more => Some(format!("{more} more groups are queued")),
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}: {}", GroupName(self.group), self.action, self.reason)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AddLearner { node } => write!(f, "add learner {node}"),
            Self::SetVoters { voters } => write!(f, "set voters {}", list(voters)),
            Self::Transfer { to } => write!(f, "transfer to {to}"),
            Self::DropLearner { node } => write!(f, "drop learner {node}"),
        }
    }
}

fn list(nodes: &BTreeSet<NodeId>) -> String {
    let nodes: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    nodes.join(", ")
}
