//! The list of everything that expires soon. Its entries are problems of the node that knows them, so they reach the
//! alerts and the doctor in the same way, also from nodes of version 0.4.0.
//!
//! Invariant: the list is bounded, and no owner's entries push out those of another.

use std::{collections::BTreeMap, sync::Arc};

use alerts::{OwnProblem, Scope};
use model::{Millis, WallTime, fault::FAULT_RULES};
use raft::{Shards, Token};
use store::{Collection, Limits, Prefix};
use tracing::debug;

use crate::{NodeProblem, Pager, node_problems};

/// Bounded by the number of tokens.
static USED_TOKENS: Collection<()> = Collection::json(Prefix::UsedToken, Limits::NONE);

const DAY: Millis = Millis::from_secs(86_400);
const MAX_NOTICE: Millis = DAY.times(14);
/// A token with a shorter life is meant to expire.
const MIN_TOKEN_LIFETIME: Millis = DAY.times(7);
/// The start of an exception is unknown, and many are made for a few weeks.
const EXCEPTION_NOTICE: Millis = DAY.times(7);
/// Time after its expiry for which something is reported that may no longer be needed.
const AFTERMATH: Millis = DAY.times(7);
const MAX_ENTRIES: usize = 200;
const MAX_ENTRIES_PER_OWNER: usize = 20;

/// The kinds of thing that expire.
#[derive(Debug, Clone, Copy)]
pub enum ExpiringKind {
    /// A node's certificate in `tls`.
    PeerCertificate,
    /// A CA or an intermediate in `tls`.
    CaCertificate,
    /// A certificate in `listen.tls`.
    ServerCertificate,
    /// An API token.
    Token {
        /// The time of its creation.
        created_at: WallTime,
    },
    /// A token with which agents enrol.
    EnrolmentToken {
        /// The time of its creation.
        created_at: WallTime,
    },
    /// An exception for security findings.
    Exception,
}

/// Something that is in use and expires.
#[derive(Debug, Clone)]
pub struct Expiring {
    /// Its kind.
    pub kind: ExpiringKind,
    /// Identifies it among the things of its kind. For a certificate, it is the name of the node.
    pub name: String,
    /// The time of its expiry.
    pub at: WallTime,
    /// Its team, if any.
    pub owner: Scope,
}

impl Expiring {
    fn is_due(&self, now: WallTime) -> bool {
        let notice = match self.kind {
            // An expired certificate never stops mattering.
            ExpiringKind::PeerCertificate
            | ExpiringKind::CaCertificate
            | ExpiringKind::ServerCertificate => return self.at < now.plus(MAX_NOTICE),
            ExpiringKind::Token { created_at } | ExpiringKind::EnrolmentToken { created_at } => {
                let lifetime = self.at.since(created_at);
                if lifetime <= MIN_TOKEN_LIFETIME {
                    return false;
                }
                Millis(lifetime.0 / 4).min(MAX_NOTICE)
            }
            ExpiringKind::Exception => EXCEPTION_NOTICE,
        };
        self.at < now.plus(notice) && now < self.at.plus(AFTERMATH)
    }

    fn into_problem(self, now: WallTime) -> NodeProblem {
        let Self { kind, name, at, owner } = self;
        let time = at.readable();
        // The node is no label, because the certificates of all nodes usually expire together.
        let certificate = |label: &str, summary: &str| {
            NodeProblem::new(OwnProblem::CertificateExpiring, summary)
                .with_label("certificate", label)
                .with_subjects([format!("{name} (valid until {time})")])
        };
        let other = |label: &str, noun: &str| {
            let verb = if at <= now { "expired" } else { "expires" };
            NodeProblem::new(OwnProblem::Expiring, format!("the {noun} {name} {verb} at {time}"))
                .with_label("kind", label)
                .with_label("object", &name)
                .with_owner(owner.clone())
        };
        match kind {
            ExpiringKind::PeerCertificate => certificate(
                "peer",
                "a node's certificate is expiring, and other nodes will then reject it; renew it with \
                 `bellwether certs --renew`",
            ),
            ExpiringKind::CaCertificate => {
                certificate("ca", "a CA certificate in `tls` is expiring; replace or remove it")
            }
            ExpiringKind::ServerCertificate => {
                certificate("server", "a certificate in `listen.tls` is expiring; renew it")
            }
            ExpiringKind::Token { .. } => other("token", "token"),
            ExpiringKind::EnrolmentToken { .. } => other("enrolment_token", "enrolment token"),
            ExpiringKind::Exception => other("exception", "exception"),
        }
    }
}

/// Returns the entries that are due, within the limits: first each owner's earliest one.
fn due(mut all: Vec<Expiring>, now: WallTime) -> Vec<NodeProblem> {
    all.retain(|entry| entry.is_due(now));
    all.sort_by_key(|entry| entry.at);
    let mut by_owner: BTreeMap<String, Vec<Expiring>> = BTreeMap::new();
    for entry in all {
        by_owner.entry(entry.owner.to_string()).or_default().push(entry);
    }
    let mut ranked: Vec<_> = by_owner
        .into_values()
        .flat_map(|own| own.into_iter().take(MAX_ENTRIES_PER_OWNER).enumerate())
        .collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().take(MAX_ENTRIES).map(|(_, entry)| entry.into_problem(now)).collect()
}

/// Returns the API tokens that expire and have been used.
pub(crate) fn used_tokens(shards: &Shards) -> Vec<Expiring> {
    let entry = |id: &str| {
        let token = shards.token(id)?;
        Some(Expiring {
            kind: ExpiringKind::Token { created_at: token.created_at },
            name: format!("{} ({id})", token.name),
            at: token.expires_at?,
            owner: Scope::new(&token.within),
        })
    };
    USED_TOKENS.records(shards, "").iter().filter_map(|record| entry(record.name())).collect()
}

impl Pager {
    /// Adds what `find` returns to the list of things that expire. It must not block.
    pub fn watch_expiries(&self, find: impl Fn() -> Vec<Expiring> + Send + Sync + 'static) {
        let shared = Arc::downgrade(&self.0);
        self.watch_problems(move || {
            shared.upgrade().map_or_else(Vec::new, |shared| due(find(), shared.shards.now()))
        });
    }

    /// Returns the things in a scope that expire soon or have expired, from all nodes that respond.
    pub async fn expiring(&self, reader: &Scope) -> Vec<NodeProblem> {
        let mut problems = node_problems::collect(&self.0).await;
        problems.retain(|problem| {
            matches!(problem.kind(), Some(OwnProblem::CertificateExpiring | OwnProblem::Expiring))
                && reader.contains(&problem.owner)
        });
        problems
    }

    /// Stores, in the background, that a token has been used. After a failure, its next use retries.
    pub fn record_token_use(&self, token: &Token) {
        let shards = &self.0.shards;
        let is_watched = !token.is_session
            && token.expires_at.is_some_and(|at| at.since(token.created_at) > MIN_TOKEN_LIFETIME);
        // Nodes of version 0.4.0 would never delete these records.
        if !is_watched
            || USED_TOKENS.contains(shards, &token.id)
            || shards.rules_version() < FAULT_RULES
        {
            return;
        }
        let Ok(permit) = Arc::clone(&self.0.token_writes).try_acquire_owned() else { return };
        let shards = shards.clone();
        let used = USED_TOKENS.put(&token.id, &());
        self.0.handle.spawn(async move {
            let _permit = permit;
            let mut gone = USED_TOKENS.records(&shards, "");
            gone.retain(|record| shards.token(record.name()).is_none());
            let deletions = gone.iter().map(|record| USED_TOKENS.delete(record.name()));
            let changes: Vec<_> = deletions.chain([used]).collect();
            if let Err(reason) = store::write(&shards, changes).await {
                debug!(%reason, "the use of a token is stored later");
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: u64) -> WallTime {
        WallTime(0).plus(DAY.times(number))
    }

    fn entry(kind: ExpiringKind, last_day: u64) -> Expiring {
        Expiring { kind, name: "n1".to_owned(), at: day(last_day), owner: Scope::ALL }
    }

    #[test]
    fn a_certificate_is_reported_in_its_last_fourteen_days_and_after() {
        let found = |now| due(vec![entry(ExpiringKind::PeerCertificate, 20)], day(now));
        assert!(found(6).is_empty());
        for now in [7, 400] {
            let problem = found(now).remove(0);
            assert_eq!(problem.kind(), Some(OwnProblem::CertificateExpiring));
            assert!(problem.subjects[0].starts_with("n1 (valid until 1970-01-21"), "{problem:?}");
        }
    }

    #[test]
    fn the_notice_for_a_token_depends_on_its_lifetime() {
        let days_due = |lifetime| {
            let token = entry(ExpiringKind::Token { created_at: day(0) }, lifetime);
            (0..400).filter(|now| token.is_due(day(*now))).collect::<Vec<u64>>()
        };
        assert!(days_due(7).is_empty());
        assert_eq!(days_due(20), Vec::from_iter(16..27_u64));
        assert_eq!(days_due(365), Vec::from_iter(352..372_u64));
    }

    #[test]
    fn many_entries_of_one_owner_do_not_hide_those_of_another() {
        let mut all = vec![entry(ExpiringKind::Exception, 1); 2 * MAX_ENTRIES];
        let owner: Scope = "team=shop".parse().unwrap();
        all.push(Expiring { owner: owner.clone(), ..entry(ExpiringKind::Exception, 2) });
        let found = due(all, day(0));
        assert_eq!(found.len(), MAX_ENTRIES_PER_OWNER + 1);
        assert!(found.iter().any(|problem| problem.owner == owner));
    }
}
