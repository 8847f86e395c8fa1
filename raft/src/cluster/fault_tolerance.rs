//! Computes which losses of nodes and regions the actual voters survive. No clock, no I/O.
//!
//! Invariant: a node that has not responded to the survey is already lost, and so is a group that no node reports.

use std::collections::{BTreeMap, BTreeSet};

use model::NodeId;

use super::survey::Survey;
use crate::state::NodeRecord;

/// The further losses after which `meta` and every shard still have a quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultTolerance {
    /// The number of nodes that may fail together, whichever they are. `None` if a group already has no quorum.
    pub nodes: Option<usize>,
    /// The reachable nodes whose loss alone is not survived.
    pub critical_nodes: Vec<NodeId>,
    /// The regions with a reachable node whose loss alone is survived, sorted.
    pub regions: Vec<String>,
    /// The other regions with a reachable node, sorted.
    pub critical_regions: Vec<String>,
}

impl Survey {
    /// Computes the fault tolerance of a cluster with these nodes and this number of shards.
    #[must_use]
    pub fn fault_tolerance(&self, nodes: &[(NodeId, NodeRecord)], shards: u32) -> FaultTolerance {
        // `None` is less than any number, so one group without a quorum decides.
        let spare_without = |lost: &[NodeId]| {
            (0..=u64::from(shards)).map(|group| self.spare_voters(group, lost)).min().flatten()
        };
        let mut members: BTreeMap<&str, Vec<NodeId>> = BTreeMap::new();
        for (node, record) in nodes {
            if self.reports.contains_key(node) && !record.facts.region.is_empty() {
                members.entry(record.facts.region.as_str()).or_default().push(*node);
            }
        }
        let mut regions = Vec::new();
        let mut critical_regions = Vec::new();
        for (region, lost) in members {
            if spare_without(&lost).is_some() {
                regions.push(region.to_owned());
            } else {
                critical_regions.push(region.to_owned());
            }
        }
        let reachable = self.reports.keys().copied();
        let critical_nodes = reachable.filter(|node| spare_without(&[*node]).is_none()).collect();
        FaultTolerance { nodes: spare_without(&[]), critical_nodes, regions, critical_regions }
    }

    /// Returns how many more voters a group may lose after the nodes in `lost`, or `None` if it then has no quorum.
    pub(super) fn spare_voters(&self, group: u64, lost: &[NodeId]) -> Option<usize> {
        let spare = |voters: &BTreeSet<NodeId>| {
            let rest = voters.iter().filter(|voter| !lost.contains(voter));
            let alive = rest.filter(|voter| self.reports.contains_key(voter)).count();
            alive.checked_sub(voters.len() / 2 + 1)
        };
        let report = self.latest_of(group)?;
        if report.former.is_empty() {
            return spare(&report.voters);
        }
        // A membership change needs a majority of both sets.
        Some(spare(&report.voters)?.min(spare(&report.former)?))
    }
}

#[cfg(test)]
mod tests {
    use model::WallTime;

    use super::*;
    use crate::{
        cluster::fitness::Strain, cluster::survey::NodeReport, command::NodeDescription,
        group::report::GroupReport,
    };

    const FIVE: &[u64] = &[1, 2, 3, 4, 5];
    const SPREAD: [&str; 5] = ["eu", "eu", "us", "us", "ap"];

    fn group(voters: &[u64]) -> GroupReport {
        GroupReport { voters: voters.iter().copied().map(NodeId).collect(), ..Default::default() }
    }

    /// Surveys the nodes 1 to 5 in these regions. The first group is `meta`.
    fn tolerance(regions: [&str; 5], groups: &[GroupReport; 3], down: &[u64]) -> FaultTolerance {
        let mut nodes = Vec::new();
        let mut survey = Survey::default();
        for (id, region) in (1..).zip(regions) {
            let node = NodeId(id);
            let facts = NodeDescription { region: region.to_owned(), ..NodeDescription::default() };
            nodes.push((node, NodeRecord::new(facts, String::new())));
            let report = NodeReport {
                node,
                groups: (0..).zip(groups.iter().cloned()).collect(),
                disk: None,
                move_lines: Vec::new(),
                rules: 0,
                started: WallTime(0),
                ready: true,
                move_details: Vec::new(),
                strain: Strain::default(),
            };
            if !down.contains(&id) {
                survey.reports.insert(node, report);
            }
        }
        survey.fault_tolerance(&nodes, 2)
    }

    #[test]
    fn five_nodes_survive_two_losses_only_if_every_group_has_five_voters() {
        let found = tolerance(SPREAD, &[group(FIVE), group(FIVE), group(FIVE)], &[]);
        assert_eq!(found.nodes, Some(2));
        assert_eq!(found.regions, ["ap", "eu", "us"]);
        let found = tolerance(SPREAD, &[group(FIVE), group(FIVE), group(&[1, 3, 5])], &[]);
        assert_eq!(found.nodes, Some(1));
        assert!(found.critical_nodes.is_empty() && found.critical_regions.is_empty());
    }

    #[test]
    fn unreachable_nodes_are_already_lost() {
        let found = tolerance(SPREAD, &[group(FIVE), group(FIVE), group(FIVE)], &[5]);
        assert_eq!(found.nodes, Some(1));
        assert!(found.regions.is_empty());
        assert_eq!(found.critical_regions, ["eu", "us"]);
        let groups = [group(FIVE), group(&[1, 3, 5]), group(&[1, 2, 4])];
        let found = tolerance(SPREAD, &groups, &[5]);
        assert_eq!(found.nodes, Some(0));
        assert_eq!(found.critical_nodes, [NodeId(1), NodeId(3)]);
        assert_eq!(tolerance(SPREAD, &groups, &[3, 5]).nodes, None);
    }

    #[test]
    fn a_region_with_the_majority_of_meta_is_critical() {
        let groups = [group(FIVE), group(&[1, 4, 5]), group(&[2, 4, 5])];
        let found = tolerance(["eu", "eu", "eu", "us", ""], &groups, &[]);
        assert_eq!(found.regions, ["us"]);
        assert_eq!(found.critical_regions, ["eu"]);
    }

    #[test]
    fn the_former_voters_count_until_a_change_is_complete() {
        let growing = GroupReport { former: group(&[1, 3, 5]).voters, ..group(FIVE) };
        assert_eq!(tolerance(SPREAD, &[group(FIVE), group(FIVE), growing], &[]).nodes, Some(1));
    }
}
