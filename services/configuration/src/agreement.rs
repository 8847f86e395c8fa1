//! Decides which content of the nodes' files becomes a version. It is pure, and runs for each part separately.
//!
//! Invariant: files that only a minority has change nothing, unless their node has been alone so far.

use std::collections::BTreeMap;

use crate::files::Ballot;

/// One part of the files of a reachable node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Vote<'a> {
    pub(crate) node: &'a str,
    pub(crate) ballot: &'a Ballot,
    pub(crate) has_peers: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Election<'a> {
    /// The names of all members, including those that are unreachable.
    pub(crate) members: &'a [String],
    /// The digest that was agreed on last, and the node that declared it first.
    pub(crate) agreed: Option<(&'a str, Option<&'a str>)>,
    /// True if an earlier election found that another node had the agreed files, too.
    pub(crate) was_shared: bool,
    pub(crate) votes: &'a [Vote<'a>],
}

impl<'a> Election<'a> {
    /// Returns true once the part no longer belongs to the node that the cluster grew from.
    pub(crate) fn is_shared(&self) -> bool {
        let Some((digest, first)) = self.agreed.filter(|_| self.members.len() > 1) else {
            return false;
        };
        self.was_shared
            || self
                .votes
                .iter()
                .any(|vote| Some(vote.node) != first && vote.ballot.digest == digest)
    }

    /// Returns the digest that the configuration should have, if the votes decide it.
    pub(crate) fn winner(&self) -> Option<&'a str> {
        let is_shared = self.is_shared();
        // In version 0.3.0, a file with `peers` could not declare resources. Its silence must not erase restored ones.
        let counts = |vote: &&Vote<'a>| vote.ballot.is_declared || !vote.has_peers || is_shared;
        let mut votes = self.votes.iter().filter(counts);
        let first = self.agreed.and_then(|(_, first)| first);
        if let Some(first) =
            first.filter(|first| !is_shared && self.members.iter().any(|name| name == first))
        {
            return votes.find(|vote| vote.node == first).map(|vote| vote.ballot.digest.as_str());
        }
        let mut tally = BTreeMap::<&str, usize>::new();
        votes.for_each(|vote| *tally.entry(&vote.ballot.digest).or_default() += 1);
        // Until a first version, each node uses its own files, as in version 0.3.0. A majority must not drop another's.
        if self.agreed.is_none() && tally.len() > 1 {
            return None;
        }
        tally
            .into_iter()
            .find(|(_, count)| count * 2 > self.members.len())
            .map(|(digest, _)| digest)
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;

    const NAMES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

    /// Each file is a digest, `""` if it declares nothing, or `"?"` if its node is unreachable.
    fn elect(agreed: Option<&str>, was_shared: bool, files: &[&str]) -> (Option<String>, bool) {
        let ballots: Vec<_> = files
            .iter()
            .map(|digest| Ballot { digest: (*digest).to_owned(), is_declared: !digest.is_empty() })
            .collect();
        let all = NAMES.iter().zip(&ballots).filter(|(_, ballot)| ballot.digest != "?");
        let votes: Vec<_> =
            all.map(|(node, ballot)| Vote { node, ballot, has_peers: true }).collect();
        let members: Vec<_> = NAMES[..files.len()].iter().map(|name| (*name).to_owned()).collect();
        let agreed = agreed.map(|digest| (digest, Some("n1")));
        let election = Election { members: &members, agreed, was_shared, votes: &votes };
        (election.winner().map(str::to_owned), election.is_shared())
    }

    #[test]
    fn a_majority_of_all_members_decides() {
        for (files, winner) in [
            (["b", "b", "a"], Some("b")),
            (["?", "b", "b"], Some("b")),
            (["b", "a", "?"], None),
            (["a", "", ""], Some("")),
        ] {
            assert_eq!(elect(Some("a"), true, &files).0.as_deref(), winner, "{files:?}");
        }
    }

    #[test]
    fn nodes_that_join_with_other_files_erase_nothing() {
        assert_eq!(elect(Some("a"), false, &["a", "b", "b"]), (Some("a".to_owned()), false));
        assert_eq!(elect(Some("a"), false, &["c", "", ""]), (Some("c".to_owned()), false));
        assert_eq!(elect(Some("a"), false, &["?", "b", "b"]), (None, false));
        assert_eq!(elect(Some("a"), false, &["c", "a", "a"]), (Some("a".to_owned()), true));
    }

    #[test]
    fn a_restored_configuration_survives_files_that_declare_nothing() {
        assert_eq!(elect(Some("a"), true, &[""]), (None, false));
        assert_eq!(elect(Some("a"), false, &["", "", ""]), (None, false));
        assert_eq!(elect(None, false, &["", "", ""]), (None, false));
    }

    #[test]
    fn the_first_version_needs_all_declared_files_to_match() {
        assert_eq!(elect(None, false, &["a", "b", "b"]).0, None);
        assert_eq!(elect(None, false, &["", "b", "b"]).0.as_deref(), Some("b"));
    }

    #[test]
    fn a_stale_minority_never_changes_a_shared_configuration() {
        for seed in 0..200 {
            let mut random = StdRng::seed_from_u64(seed);
            let (mut files, mut agreed) = (["a"; 5], "a".to_owned());
            for _ in 0..50 {
                files[random.random_range(0..5)] = ["", "a", "b", "c"][random.random_range(0..4)];
                let seen = files.map(|file| if random.random_bool(0.2) { "?" } else { file });
                let Some(winner) = elect(Some(&agreed), true, &seen).0 else { continue };
                assert!(
                    files.iter().filter(|file| **file == winner).count() >= 3,
                    "seed {seed}: {files:?}"
                );
                agreed = winner;
            }
        }
    }
}
