//! `bellwether cluster status`.

use std::time::Duration;

use api_types::{
    alertmanager::AlertView,
    cluster::{ClusterNodeView, ClusterView},
};
use model::{NodeId, ShardId, moves::MoveState};
use tokio::time::{sleep, timeout};

use super::fetch_cluster;
use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    quantity::size,
    rows::{dash, decode, names, or_dash},
    table::TableView,
    text::{grouped, now},
    time::local,
};

/// The polling interval of `--watch`.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The status is needed most when the node that has the alerts does not respond.
const ALERTS_TIMEOUT: Duration = Duration::from_secs(2);

/// Prints the status once.
pub(super) async fn show(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let (cluster, json) = fetch_cluster(client).await?;
    let links = format_broken_links(client).await;
    output.show(
        &json,
        |_| names(&cluster.nodes, |node| &node.name),
        |output| format_status(&cluster, output) + &links,
    )?;
    Ok(if is_healthy(&cluster) { Verdict::Good } else { Verdict::Bad })
}

/// Prints the status whenever its text form changes.
pub(super) async fn watch(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let mut displayed = String::new();
    loop {
        match fetch_cluster(client).await {
            Ok((cluster, json)) => {
                let seen = format_status(&cluster, output) + &format_broken_links(client).await;
                if seen != displayed {
                    note(&format!("\n{}", local(now())));
                    output.show_one(&json, &cluster.name, |_| seen.clone())?;
                    displayed = seen;
                }
            }
            Err(error @ (CliError::Closed(_) | CliError::Failed(_))) => return Err(error),
            Err(error) => {
                let seen = error.to_string();
                if seen != displayed {
                    note(&format!("\n{}  {seen}", local(now())));
                    displayed = seen;
                }
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Relaying keeps both ends of a broken link reachable, so only its alert reveals it.
async fn format_broken_links(client: &Client) -> String {
    let filter = vec![("filter", format!("alertname={}", alerts::OwnProblem::LinkDown.name()))];
    let fetch = async {
        let response = client.get(&["api", "v2", "alerts"], &[], &filter).await?;
        decode::<Vec<AlertView>>(&response.body)
    };
    let Ok(Ok(alerts)) = timeout(ALERTS_TIMEOUT, fetch).await else {
        return "\nThe state of the links between nodes is unknown.\n".to_owned();
    };
    let mut warnings = String::new();
    for summary in alerts.iter().filter_map(|alert| alert.annotations.get("summary")) {
        warnings += &format!("\nWarning: {}\n", dash(summary));
    }
    warnings
}

/// Returns true if every node is reachable and every group has a leader.
fn is_healthy(cluster: &ClusterView) -> bool {
    let all_reachable = cluster.nodes.iter().all(|node| node.error.is_none());
    let led = cluster.shards.iter().all(|shard| shard.group.leader.is_some());
    all_reachable && led && cluster.meta.leader.is_some()
}

fn format_status(cluster: &ClusterView, output: &Output) -> String {
    let mut summary = format!("Cluster {} ({})\n\n", dash(&cluster.name), dash(&cluster.id));
    summary.push_str(&output.table(&nodes(cluster)));
    summary.push('\n');
    summary.push_str(&output.table(&shards(cluster)));
    summary.push_str(&format_full_disks(cluster));
    summary.push_str(&format_unfit_nodes(cluster));
    // Nodes up to version 0.4.0 do not send it.
    if !cluster.fault_tolerance.summary.is_empty() {
        summary += &format!("\n{}\n", dash(&cluster.fault_tolerance.summary));
    }
    summary.push_str(&format_moves(cluster));
    summary.push_str(&format_restart_lock(cluster));
    if !cluster.config_drift.is_empty() {
        summary.push_str("\nWarning: configuration drift; give the nodes the same settings:\n");
        summary.extend(cluster.config_drift.iter().map(|line| format!("  {}\n", dash(line))));
    }
    summary
}

fn format_full_disks(cluster: &ClusterView) -> String {
    let mut warnings = String::new();
    for node in cluster.nodes.iter().filter(|node| node.disk_full) {
        warnings += &format!(
            "\nWarning: the disk of {} is full, so it stores no check results and no changes; free space in its data \
             directory\n",
            dash(&node.name)
        );
    }
    warnings
}

/// Explains why nodes lead no shards.
fn format_unfit_nodes(cluster: &ClusterView) -> String {
    let mut summary = String::new();
    for node in cluster.nodes.iter().filter(|node| node.leads == 0) {
        if let Some(reason) = &node.unfit {
            summary += &format!("\n{} leads no shards: it {}\n", dash(&node.name), dash(reason));
        }
    }
    summary
}

/// Formats the holder of the restart lock and the nodes that wait for it.
fn format_restart_lock(cluster: &ClusterView) -> String {
    let turns = &cluster.turns;
    let mut summary = String::new();
    if let Some(node) = turns.node_id {
        let since = or_dash(turns.since.as_ref().map(local));
        summary += &format!("\n{} holds the restart lock since {since}\n", name_of(cluster, node));
    }
    let waiting = list(cluster, &turns.waiting);
    if waiting != "-" {
        summary += &format!("\nWaiting to be restarted: {waiting}\n");
    }
    summary
}

/// Formats the replica moves. Many Raft groups often have the same one, and then share a line.
fn format_moves(cluster: &ClusterView) -> String {
    let mut lines: Vec<(Vec<Option<ShardId>>, String)> = Vec::new();
    let mut queued = String::new();
    for one in cluster.typed_moves() {
        let what = dash(&one.summary());
        if one.state == MoveState::Queued {
            queued += &format!("  {what}\n");
        } else if let Some((groups, _)) = lines.iter_mut().find(|(_, known)| *known == what) {
            groups.push(one.shard);
        } else {
            lines.push((vec![one.shard], what));
        }
    }
    let mut summary = String::new();
    for (groups, what) in lines {
        summary += &format!("  {}: {what}\n", format_groups(&groups));
    }
    summary += &queued;
    if summary.is_empty() { summary } else { format!("\nMoving:\n{summary}") }
}

/// Formats groups as `meta`, `shard 3` or `meta, shards 0,2`. `None` stands for `meta`.
fn format_groups(groups: &[Option<ShardId>]) -> String {
    let numbers: Vec<String> = groups.iter().flatten().map(ToString::to_string).collect();
    let shards = match numbers.len() {
        0 => None,
        1 => Some(format!("shard {}", numbers[0])),
        _ => Some(format!("shards {}", numbers.join(","))),
    };
    let meta = groups.contains(&None).then(|| "meta".to_owned());
    meta.into_iter().chain(shards).collect::<Vec<_>>().join(", ")
}

fn nodes(cluster: &ClusterView) -> TableView {
    let headings = &[
        "NODE",
        "NAME",
        "STATE",
        "REGION",
        "ZONE",
        "VERSION",
        "LEADS",
        "VOTES",
        "LAG",
        "DISK FREE",
        "PEERS AT",
        "ERROR",
    ];
    let mut table = TableView::new(headings);
    for node in &cluster.nodes {
        let state = match (node.standing.as_str(), node.error.is_none()) {
            ("active", true) => "up",
            ("active", false) => "unreachable",
            (standing, _) => standing,
        };
        table.row([
            &node.node_id.to_string(),
            &node.name,
            state,
            &dash(&node.region),
            &dash(&node.zone),
            &node.version,
            &node.leads.to_string(),
            &node.replicas.to_string(),
            &or_dash(node.lag.map(grouped)),
            &disk(node),
            &dash(&node.address),
            node.error.as_deref().unwrap_or_default(),
        ]);
    }
    table
}

fn disk(node: &ClusterNodeView) -> String {
    let full = if node.disk_full { " (full)" } else { "" };
    or_dash(node.disk_free.map(|free| size(free) + full))
}

/// Builds the table of `meta` and the shards. Shards with the same leader, members and term share a row.
fn shards(cluster: &ClusterView) -> TableView {
    let mut table =
        TableView::new(&["SHARDS", "LEADER", "VOTERS", "LEARNERS", "TERM", "RESOURCES"]);
    let mut rows: Vec<(Vec<String>, [String; 4], u64)> = Vec::new();
    let meta = std::iter::once(("meta".to_owned(), &cluster.meta, 0));
    let shards =
        cluster.shards.iter().map(|shard| (shard.shard.to_string(), &shard.group, shard.resources));
    for (name, group, resources) in meta.chain(shards) {
        let voters = list(cluster, &group.voters);
        let changing = if group.changing { " (changing)" } else { "" };
        let leader = group.leader.map_or_else(|| "none".to_owned(), |id| name_of(cluster, id));
        let summary =
            [leader, voters + changing, list(cluster, &group.learners), group.term.to_string()];
        match rows.iter_mut().find(|(names, known, _)| *known == summary && names[0] != "meta") {
            Some((names, _, count)) => {
                names.push(name);
                *count += resources;
            }
            None => rows.push((vec![name], summary, resources)),
        }
    }
    for (names, [leader, voters, learners, term], resources) in rows {
        let resources = if names[0] == "meta" { "-".to_owned() } else { grouped(resources) };
        table.row([&names.join(","), &leader, &voters, &learners, &term, &resources]);
    }
    table
}

fn list(cluster: &ClusterView, nodes: &[NodeId]) -> String {
    let names: Vec<String> = nodes.iter().map(|id| name_of(cluster, *id)).collect();
    if names.is_empty() { "-".to_owned() } else { names.join(" ") }
}

fn name_of(cluster: &ClusterView, id: NodeId) -> String {
    let known = cluster.nodes.iter().find(|node| node.node_id == id);
    known.map_or_else(|| format!("node {id}"), |node| node.name.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    fn cluster() -> ClusterView {
        let node = |id, name, error: Option<&str>| {
            json!({"node_id": id, "name": name, "standing": "active", "error": error,
                "region": "", "zone": "a", "version": "0.1.0", "leads": 2, "replicas": 3,
                "lag": 1_234, "disk_free": 5_u64 << 29, "disk_full": false,
                "address": "127.0.0.1:7422"})
        };
        let shard = |shard, leader: Option<u64>| {
            json!({"shard": shard, "leader": leader, "voters": [1, 2], "learners": [],
                "term": 4, "changing": false, "resources": 10})
        };
        fixture(&json!({"id": "u", "name": "home", "meta": shard(0, Some(1)),
            "nodes": [node(1, "n1", None), node(2, "n2", Some("it cannot be reached"))],
            "shards": [shard(0, Some(1)), shard(1, None), shard(2, Some(1))],
            "fault_tolerance": {"summary": "It survives the loss of any one region."},
            "turns": {"node_id": 2, "since": "2026-01-01T00:00:00Z", "waiting": [1]},
            "moves": ["shard 1: add a learner", "meta: blocked: full", "shard 0: blocked: full",
                "shard 2: blocked: full", "9 more groups are queued"]}))
    }

    #[test]
    fn status_shows_nodes_shards_and_moves() {
        let output = Output { format: crate::args::Format::Table, colour: false, width: None };
        let summary = format_status(&cluster(), &output);
        let has = |line: &str| assert!(summary.contains(line), "{line}\n{summary}");
        has("1     n1    up           -       a     0.1.0    2      3      1,234  2.5 GiB");
        has("2     n2    unreachable");
        has("meta    n1      n1 n2   -         4     -\n");
        has("0,2     n1      n1 n2   -         4     20\n");
        has("1       none    n1 n2   -         4     10\n");
        has("\nIt survives the loss of any one region.\n");
        has("Moving:\n  shard 1: add a learner\n  meta, shards 0,2: blocked: full\n");
        has("\n  9 more groups are queued\n");
        let since = local("2026-01-01T00:00:00Z");
        has(&format!("\nn2 holds the restart lock since {since}\n\nWaiting to be restarted: n1\n"));
    }

    #[test]
    fn status_warns_of_a_full_disk() {
        let mut cluster = cluster();
        assert_eq!(format_full_disks(&cluster), "");
        cluster.nodes[1].disk_full = true;
        assert!(format_full_disks(&cluster).starts_with("\nWarning: the disk of n2 is full"));
    }

    #[test]
    fn status_says_why_a_node_leads_no_shards() {
        let mut cluster = cluster();
        cluster.nodes[0].unfit = Some("has been short of CPU".to_owned());
        assert_eq!(format_unfit_nodes(&cluster), "", "it still leads");
        cluster.nodes[0].leads = 0;
        assert_eq!(
            format_unfit_nodes(&cluster),
            "\nn1 leads no shards: it has been short of CPU\n"
        );
    }

    #[test]
    fn cluster_is_healthy_if_all_nodes_respond_and_all_shards_have_leaders() {
        let mut cluster = cluster();
        assert!(!is_healthy(&cluster));
        cluster.nodes[1].error = None;
        assert!(!is_healthy(&cluster), "shard 1 has no leader");
        cluster.shards[1].group.leader = Some(NodeId(2));
        assert!(is_healthy(&cluster));
    }
}
