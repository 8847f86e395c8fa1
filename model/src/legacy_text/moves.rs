//! The moves of replicas, which nodes up to version 0.4.0 report only as lines of text.

use crate::{
    ShardId,
    moves::{Move, MoveState},
};

/// Phrases that mark a move that waits for a new replica. Versions before 0.4.0 use the second.
const CATCHING_UP: [&str; 2] = [" has not caught up yet", " is not level yet"];

/// Parses `GROUP: STEP`, `GROUP: blocked: REASON`, or the count of queued groups.
#[must_use]
pub fn parse(line: &str) -> Move {
    let Some((group, rest)) = line.split_once(": ") else {
        return Move { shard: None, state: MoveState::Queued, description: line.to_owned() };
    };
    let shard = group.strip_prefix("shard ").and_then(|number| number.parse().ok()).map(ShardId);
    let (state, description) = match rest.strip_prefix("blocked: ") {
        Some(reason) if CATCHING_UP.iter().any(|phrase| reason.contains(phrase)) => {
            (MoveState::CatchingUp, reason)
        }
        Some(reason) => (MoveState::Blocked, reason),
        None => (MoveState::Moving, rest),
    };
    Move { shard, state, description: description.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_of_old_nodes_become_moves_that_print_the_same() {
        for (line, shard, state) in [
            ("shard 3: transfer to 1: n3 is draining", Some(3), MoveState::Moving),
            ("meta: blocked: no leader is known", None, MoveState::Blocked),
            ("shard 0: blocked: n4 has not caught up yet: grows", Some(0), MoveState::CatchingUp),
            ("meta: blocked: n4 is not level yet: grows", None, MoveState::CatchingUp),
            ("9 more groups are queued", None, MoveState::Queued),
        ] {
            let parsed = parse(line);
            assert_eq!((parsed.shard, parsed.state), (shard.map(ShardId), state), "{line}");
            assert_eq!(parsed.to_string(), line);
        }
    }
}
