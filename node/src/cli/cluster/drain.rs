//! `bellwether cluster drain`: starts a drain and reports its progress until it ends.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use api::response::ClusterView;
use tokio::time::sleep;

use super::{NODES, ask};
use crate::cli::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::note,
    rows::dash,
};

const LOOK: Duration = Duration::from_millis(500);
/// The command gives up after this long without progress.
const STANDSTILL: Duration = Duration::from_secs(10);
/// The stall timeout while a replica or leadership is being moved, which can take this long.
const STEP: Duration = Duration::from_secs(120);
/// Phrases that mark a move that waits for a new replica to catch up; older nodes use the second. Such a move has no
/// timeout.
const LATE: [&str; 2] = [" has not caught up yet", " is not level yet"];

/// The progress of a drain.
#[derive(Debug)]
struct Progress {
    leads: u64,
    votes: u64,
    /// True if a move is in progress.
    moving: bool,
    /// The distinct reasons why moves are blocked.
    blocked: BTreeSet<String>,
}

/// The last observed counts of led and voting groups, and the time of the last progress.
struct Pace {
    seen: Option<(u64, u64)>,
    since: Instant,
}

pub(super) async fn run(node: &str, client: &Client) -> Result<Verdict, CliError> {
    client.post(&NODES, &[node, "drain"], &Query::new()).await?;
    let mut pace = Pace { seen: None, since: Instant::now() };
    loop {
        let (progress, now) = (progress(&ask(client).await?.0, node), Instant::now());
        let (leads, votes) = (progress.leads, progress.votes);
        if pace.see(&progress, now) {
            note(&format!("{node} leads {leads} groups and votes in {votes}"));
        }
        if (leads, votes) == (0, 0) {
            note(&format!("{node} is drained: stop it, or `bellwether cluster remove {node}`"));
            return Ok(Verdict::Good);
        }
        if pace.stands_still(&progress, now) {
            note(&progress.rest(node));
            return Ok(Verdict::Bad);
        }
        sleep(LOOK).await;
    }
}

impl Pace {
    /// Records the progress, and returns true if the counts changed.
    fn see(&mut self, progress: &Progress, now: Instant) -> bool {
        let seen = Some((progress.leads, progress.votes));
        let is_news = self.seen != seen;
        if is_news || progress.blocked.iter().any(|why| LATE.iter().any(|text| why.contains(text))) {
            self.since = now;
        }
        self.seen = seen;
        is_news
    }

    /// Returns true after the timeout. A blocked move often becomes possible a moment later.
    fn stands_still(&self, progress: &Progress, now: Instant) -> bool {
        now.duration_since(self.since) > if progress.moving { STEP } else { STANDSTILL }
    }
}

impl Progress {
    /// Describes the roles that the node still has, and why.
    fn rest(&self, node: &str) -> String {
        let leads = match self.leads {
            0 => "nothing".to_owned(),
            leads => format!("{leads} groups"),
        };
        let why = match self.blocked.is_empty() {
            true => "see `bellwether cluster status`".to_owned(),
            false => self.blocked.iter().map(String::as_str).collect::<Vec<_>>().join("; "),
        };
        format!("{node} leads {leads} and votes in {}, and the drain has stalled: {why}", self.votes)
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
    let moves: Vec<String> = cluster.moves.iter().map(|line| dash(line)).collect();
    let reason = |line: &String| line.split_once("blocked: ").map(|(_, why)| why.to_owned());
    Progress {
        leads: leads as u64,
        votes: votes as u64,
        moving: moves.iter().any(|line| reason(line).is_none()),
        blocked: moves.iter().filter_map(reason).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cli::rows::fixture;

    fn seen(leader: u64, moves: &[&str]) -> Progress {
        let group = json!({"leader": leader, "voters": [1, 3]});
        let nodes = json!([{"node_id": 1, "name": "n1"}, {"node_id": 3, "name": "n3"}]);
        let cluster = json!({"nodes": nodes, "meta": group, "shards": [group], "moves": moves});
        progress(&fixture(&cluster), "N3")
    }

    /// Returns the number of seconds until unchanged progress counts as stalled.
    fn patience(progress: &Progress) -> Option<u64> {
        let began = Instant::now();
        let mut pace = Pace { seen: None, since: began };
        (0..1_000).find(|second| {
            let now = began + Duration::from_secs(*second);
            pace.see(progress, now);
            pace.stands_still(progress, now)
        })
    }

    #[test]
    fn a_node_that_gives_nothing_away_is_waited_for_no_longer_whatever_it_leads() {
        let leads = seen(3, &[]);
        assert_eq!((leads.leads, leads.votes, patience(&leads)), (2, 2, Some(11)));
        let told = leads.rest("n3");
        assert!(told.starts_with("n3 leads 2 groups and votes in 2, and the drain has stalled"), "{told}");
        let full = seen(1, &["meta: blocked: no node to take it", "shard 0: blocked: other"]);
        assert_eq!(patience(&full), Some(11));
        let told = full.rest("n3");
        assert!(told.contains("leads nothing") && told.ends_with("to take it; other"), "{told}");
    }

    #[test]
    fn a_name_counts_before_an_id() {
        let group = json!({"leader": 2, "voters": [2]});
        let nodes = json!([{"node_id": 2, "name": "3"}, {"node_id": 3, "name": "2"}]);
        let cluster = json!({"nodes": nodes, "meta": group, "shards": [], "moves": []});
        let leads = |node| progress(&fixture(&cluster), node).leads;
        assert_eq!((leads("3"), leads("2")), (1, 0));
    }

    #[test]
    fn what_is_being_moved_is_waited_for() {
        assert_eq!(patience(&seen(3, &["shard 0: transfer to 1: n3 is draining"])), Some(121));
        let late = "shard 0: blocked: n4 (node 4) has not caught up yet: n3 is draining";
        assert_eq!(patience(&seen(1, &[late])), None);
    }
}
