//! Divides each machine's daily charge among its consumers, and rounds the rows.

use std::collections::BTreeMap;

use api_types::cost::{StatementKind, StatementRow};
use model::cost::{Amounts, Consumer, Day, MonthlyCharge};

use super::{Month, machines};

/// The dimensions of a row, in the order of the statement.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key<'a> {
    currency: &'a str,
    kind: StatementKind,
    owner: &'a str,
    cluster: &'a str,
    namespace: &'a str,
    service: &'a str,
}

/// A row's part of a charge, from 0 to 1.
struct Part<'a> {
    key: Key<'a>,
    fraction: f64,
}

impl Month {
    /// Returns the rows of one source's bill.
    #[must_use]
    pub fn split(
        &self,
        source: &str,
        owner_tag: &str,
        bill: &[MonthlyCharge],
    ) -> Vec<StatementRow> {
        let mut cluster_of = BTreeMap::new();
        for (cluster, records) in &self.clusters {
            cluster_of.extend(machines(records).map(|machine| (machine, cluster.as_str())));
        }
        let mut sums = BTreeMap::<Key<'_>, Amounts>::new();
        for charge in bill {
            let key = Key {
                currency: &charge.currency,
                kind: StatementKind::Other,
                owner: &charge.owner,
                cluster: "",
                namespace: "",
                service: &charge.service,
            };
            let node = charge.machine.as_ref().and_then(|id| cluster_of.get_key_value(id));
            for (day, amounts) in &charge.days {
                let parts = match node {
                    Some((machine, &cluster)) => {
                        self.parts(machine, *day, owner_tag, Key { cluster, service: "", ..key })
                    }
                    None => vec![Part { key, fraction: 1.0 }],
                };
                for part in parts {
                    let sum = sums.entry(part.key).or_default();
                    sum.effective += amounts.effective * part.fraction;
                    sum.billed += amounts.billed * part.fraction;
                }
            }
        }
        let mut totals = BTreeMap::<&str, Amounts>::new();
        let rows = sums.into_iter().map(|(key, sum)| {
            let total = totals.entry(key.currency).or_default();
            StatementRow {
                source: source.to_owned(),
                kind: key.kind,
                owner: key.owner.to_owned(),
                cluster: key.cluster.to_owned(),
                namespace: key.namespace.to_owned(),
                service: key.service.to_owned(),
                currency: key.currency.to_owned(),
                effective_cost: add_rounded(&mut total.effective, sum.effective),
                billed_cost: add_rounded(&mut total.billed, sum.billed),
            }
        });
        rows.collect()
    }

    /// Returns parts that add up to 1. `whole` has the machine's own owner, who pays for all that has no other.
    fn parts<'a>(&'a self, id: &str, day: Day, owner_tag: &str, whole: Key<'a>) -> Vec<Part<'a>> {
        let mut rest = Key { kind: StatementKind::Unallocated, ..whole };
        let mut parts = Vec::new();
        // Several sources can watch one cluster. A namespace counts for the first that has it.
        let mut source_of = BTreeMap::new();
        for (cluster, records) in &self.clusters {
            let Some(requests) = records.get(&day).map(|record| &record.requests) else { continue };
            let Some(machine) = requests.machines.get(id) else { continue };
            if !requests.is_filtered {
                rest = Key { kind: StatementKind::Idle, cluster, ..whole };
            }
            for (index, share) in &machine.shares {
                if let Some(Consumer { namespace, owners }) = requests.consumers.get(*index)
                    && *source_of.entry(namespace).or_insert(cluster) == cluster
                {
                    let owner = owners.get(owner_tag).map_or(whole.owner, String::as_str);
                    let key =
                        Key { kind: StatementKind::Namespace, owner, cluster, namespace, ..whole };
                    parts.push(Part { key, fraction: *share as f64 / machine.capacity as f64 });
                }
            }
        }
        // Pods that bypass the scheduler can request more than the node has.
        let requested: f64 = parts.iter().map(|part| part.fraction).sum();
        parts.iter_mut().for_each(|part| part.fraction /= requested.max(1.0));
        parts.push(Part { key: rest, fraction: (1.0 - requested).max(0.0) });
        parts
    }
}

/// Adds to a running total, and returns the growth of the rounded total. Rounding errors thus never accumulate.
fn add_rounded(total: &mut f64, amount: f64) -> f64 {
    // The first rounding removes floating-point noise, which could decide half a cent.
    let cents = |total: f64| ((total * 1e8).round() / 1e6).round() as i128;
    let before = cents(*total);
    *total += amount;
    (cents(*total) - before) as f64 / 100.0
}
