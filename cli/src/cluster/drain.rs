//! `bellwether cluster drain`: starts a drain and reports its progress until it ends.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use api_types::cluster::ClusterView;
use model::moves::MoveState;
use tokio::time::sleep;

use super::{NODES, fetch_cluster};
use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::note,
    rows::dash,
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The command gives up after this long without progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The stall timeout while a replica or leadership is being moved, which can take this long.
const MOVE_TIMEOUT: Duration = Duration::from_secs(120);

/// The progress of a drain.
#[derive(Debug)]
struct Progress {
    leads: u64,
    votes: u64,
    /// True if a move is in progress.
    moving: bool,
    /// True if a move waits for a new replica to catch up. Such a move has no timeout.
    is_catching_up: bool,
    /// The distinct reasons why moves are blocked.
    blocked: BTreeSet<String>,
}

/// The last observed counts of led and voting groups, and the time of the last progress.
struct StallDetector {
    seen: Option<(u64, u64)>,
    since: Instant,
}

pub(super) async fn run(node: &str, client: &Client) -> Result<Verdict, CliError> {
    client.post(&NODES, &[node, "drain"], &Query::new()).await?;
    let mut detector = StallDetector { seen: None, since: Instant::now() };
    loop {
        let (progress, now) = (progress(&fetch_cluster(client).await?.0, node), Instant::now());
        let (leads, votes) = (progress.leads, progress.votes);
        if detector.observe(&progress, now) {
            note(&format!("{node} leads {leads} groups and votes in {votes}"));
        }
        if (leads, votes) == (0, 0) {
            note(&format!("{node} is drained: stop it, or `bellwether cluster delete {node}`"));
            return Ok(Verdict::Good);
        }
        if detector.is_stalled(&progress, now) {
            note(&progress.stall_message(node));
            return Ok(Verdict::Bad);
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl StallDetector {
    /// Records the progress, and returns true if the counts changed.
    fn observe(&mut self, progress: &Progress, now: Instant) -> bool {
        let seen = Some((progress.leads, progress.votes));
        let has_changed = self.seen != seen;
        if has_changed || progress.is_catching_up {
            self.since = now;
        }
        self.seen = seen;
        has_changed
    }

    /// Returns true after the timeout. A blocked move often becomes possible a moment later.
    fn is_stalled(&self, progress: &Progress, now: Instant) -> bool {
        now.duration_since(self.since) > if progress.moving { MOVE_TIMEOUT } else { STALL_TIMEOUT }
    }
}

impl Progress {
    /// Describes the roles that the node still has, and why.
    fn stall_message(&self, node: &str) -> String {
        let leads = match self.leads {
            0 => "nothing".to_owned(),
            leads => format!("{leads} groups"),
        };
        let reason = match self.blocked.is_empty() {
            true => "see `bellwether cluster status`".to_owned(),
            false => self.blocked.iter().map(String::as_str).collect::<Vec<_>>().join("; "),
        };
        format!(
            "{node} leads {leads} and votes in {}, and the drain has stalled: {reason}",
            self.votes
        )
    }
}

fn progress(cluster: &ClusterView, node: &str) -> Progress {
    let nodes = || cluster.nodes.iter();
    // Match by name first, as the node does, because a name may be a number.
    let named =
        nodes().find(|known| known.standing != "removed" && known.name.eq_ignore_ascii_case(node));
    let by_id = || nodes().find(|known| node.parse() == Ok(known.node_id.0));
    let id = named.or_else(by_id).map(|known| known.node_id);
    let groups = || cluster.shards.iter().map(|shard| &shard.group).chain([&cluster.meta]);
    let votes = groups().filter(|group| id.is_some_and(|id| group.voters.contains(&id))).count();
    let leads = groups().filter(|group| id.is_some() && group.leader == id).count();
    let moves = cluster.typed_moves();
    let blocked = moves.iter().filter(|one| one.state.is_blocked());
    Progress {
        leads: leads as u64,
        votes: votes as u64,
        moving: moves.iter().any(|one| !one.state.is_blocked()),
        is_catching_up: moves.iter().any(|one| one.state == MoveState::CatchingUp),
        blocked: blocked.map(|one| dash(&one.description)).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    fn seen(leader: u64, moves: &[&str]) -> Progress {
        let group = json!({"leader": leader, "voters": [1, 3]});
        let nodes = json!([{"node_id": 1, "name": "n1"}, {"node_id": 3, "name": "n3"}]);
        let cluster = json!({"nodes": nodes, "meta": group, "shards": [group], "moves": moves});
        progress(&fixture(&cluster), "N3")
    }

    /// Returns the number of seconds until unchanged progress counts as stalled.
    fn seconds_until_stalled(progress: &Progress) -> Option<u64> {
        let began = Instant::now();
        let mut detector = StallDetector { seen: None, since: began };
        (0..1_000).find(|second| {
            let now = began + Duration::from_secs(*second);
            detector.observe(progress, now);
            detector.is_stalled(progress, now)
        })
    }

    #[test]
    fn drain_without_progress_times_out() {
        let leads = seen(3, &[]);
        assert_eq!((leads.leads, leads.votes, seconds_until_stalled(&leads)), (2, 2, Some(11)));
        let message = leads.stall_message("n3");
        assert!(
            message.starts_with("n3 leads 2 groups and votes in 2, and the drain has stalled"),
            "{message}"
        );
        let full = seen(1, &["meta: blocked: no node to take it", "shard 0: blocked: other"]);
        assert_eq!(seconds_until_stalled(&full), Some(11));
        let message = full.stall_message("n3");
        assert!(
            message.contains("leads nothing") && message.ends_with("to take it; other"),
            "{message}"
        );
    }

    #[test]
    fn the_state_of_a_move_decides_whatever_its_text_says() {
        for (state, description, expected) in [
            ("catching_up", "n4 is copying", None),
            ("blocked", "n4 has not caught up yet", Some(11)),
            ("moving", "blocked: n3", Some(121)),
        ] {
            let cluster = json!({"moves": [format!("meta: blocked: {description}")],
                "move_details": [{"shard": null, "state": state, "description": description}]});
            let progress = progress(&fixture(&cluster), "n3");
            assert_eq!(seconds_until_stalled(&progress), expected, "{state}");
        }
    }

    #[test]
    fn name_takes_precedence_over_id() {
        let group = json!({"leader": 2, "voters": [2]});
        let nodes = json!([{"node_id": 2, "name": "3"}, {"node_id": 3, "name": "2"}]);
        let cluster = json!({"nodes": nodes, "meta": group, "shards": [], "moves": []});
        let leads = |node| progress(&fixture(&cluster), node).leads;
        assert_eq!((leads("3"), leads("2")), (1, 0));
    }

    #[test]
    fn moves_in_progress_extend_the_timeout() {
        assert_eq!(
            seconds_until_stalled(&seen(3, &["shard 0: transfer to 1: n3 is draining"])),
            Some(121)
        );
        let late = "shard 0: blocked: n4 (node 4) has not caught up yet: n3 is draining";
        assert_eq!(seconds_until_stalled(&seen(1, &[late])), None);
    }
}
