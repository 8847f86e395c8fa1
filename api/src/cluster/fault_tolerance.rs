//! Describes the losses that the cluster survives, in the same words for the command line and the dashboard.

use api_types::cluster::{ClusterNodeView, FaultToleranceView};
use raft::FaultTolerance;

/// Builds the view. `warning` ends the summary.
pub(super) fn view(
    tolerance: FaultTolerance,
    nodes: &[ClusterNodeView],
    warning: Option<String>,
) -> FaultToleranceView {
    let critical = nodes.iter().filter(|node| tolerance.critical_nodes.contains(&node.node_id));
    let names: Vec<&str> = critical.map(|node| node.name.as_str()).collect();
    let mut sentences = vec![describe_nodes(tolerance.nodes, &names)];
    if tolerance.nodes.is_some() {
        sentences.extend(describe_regions(&tolerance.regions, &tolerance.critical_regions));
    }
    sentences.extend(warning);
    FaultToleranceView {
        nodes: tolerance.nodes,
        critical_nodes: tolerance.critical_nodes,
        regions: tolerance.regions,
        critical_regions: tolerance.critical_regions,
        summary: sentences.join(" "),
    }
}

fn describe_nodes(spare: Option<usize>, critical: &[&str]) -> String {
    match spare {
        None => "This node cannot reach a quorum of every Raft group.".to_owned(),
        Some(0) => format!("The cluster does not survive the loss of {}.", critical.join(" or ")),
        Some(1) => "The cluster survives the loss of any one reachable node.".to_owned(),
        Some(count) => format!("The cluster survives the loss of any {count} reachable nodes."),
    }
}

fn describe_regions(survived: &[String], critical: &[String]) -> Option<String> {
    let critical_names = critical.join(" or ");
    match (survived, critical) {
        ([], []) => None,
        (_, []) => Some("It survives the loss of any one region.".to_owned()),
        ([], _) => Some(format!("It does not survive the loss of region {critical_names}.")),
        (_, _) => Some(format!(
            "It survives the loss of region {}, but not of {critical_names}.",
            survived.join(" or ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_names_the_regions_whose_loss_is_not_survived() {
        let summary = |nodes| {
            let tolerance = FaultTolerance {
                nodes,
                critical_nodes: Vec::new(),
                regions: vec!["ap".to_owned(), "us".to_owned()],
                critical_regions: vec!["eu".to_owned()],
            };
            view(tolerance, &[], None).summary
        };
        assert_eq!(
            summary(Some(2)),
            "The cluster survives the loss of any 2 reachable nodes. It survives the loss of region ap or us, but \
             not of eu."
        );
        assert_eq!(summary(None), "This node cannot reach a quorum of every Raft group.");
    }
}
