//! Handles spend and waste queries.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use model::{
    ResourceId,
    cost::{
        Amounts, CostQuery, CostReport, Day, GroupBy, MAX_ROWS, MonthlyCharge, Row, SpendQuery,
        Waste, aggregate, truncate_rows,
    },
};

use super::bill::{Bill, LineItem};
use crate::{Usage, inventory::TrackedResource, names, probe::failing, source::Cloud};

/// An instance is idle if its peak hourly CPU usage over a week is below this percentage.
const IDLE_CPU_PERCENT: f64 = 5.0;
/// Below this peak CPU percentage, an instance of half the size would still be half idle.
const OVERSIZED_CPU_PERCENT: f64 = 25.0;
/// Above this memory percentage, an instance of half the size would be short of memory.
const OVERSIZED_MEMORY_PERCENT: f64 = 40.0;
/// At up to 80 bytes each, a statement's daily amounts fit into one call between nodes (`raft::MAX_CALL_BYTES`).
const MAX_DAILY_AMOUNTS: usize = 500_000;

pub(crate) fn handle_query(cloud: &Cloud, cost_query: &CostQuery) -> CostReport {
    let inventory = cloud.inventory.read();
    let (books, bill) =
        (&inventory.billing, inventory.billing.bill.as_ref().map(|(bill, _)| bill.clone()));
    let reading = (books.is_enabled && bill.is_none())
        .then(|| "the billing export is still being read".to_owned());
    // Listings are needed to map charges to resources and to know which resources are in use.
    let (needs_bill, needs_listings) = match cost_query {
        CostQuery::Spent(query) => (
            books.is_enabled,
            books.is_enabled && (query.by == GroupBy::Resource || query.resource.is_some()),
        ),
        CostQuery::Waste => (false, true),
        CostQuery::Charges { .. } => (books.is_enabled, false),
        CostQuery::Requests { .. } => (false, false),
    };
    let unlisted = needs_listings
        && (inventory.is_starting() || inventory.items.values().any(|item| item.is_inherited()));
    let mut response = CostReport {
        has_export: books.is_enabled,
        last_day: bill.as_ref().and_then(|bill| bill.last_day),
        trouble: books
            .error
            .as_ref()
            .map(ToString::to_string)
            .or(reading)
            .or_else(|| unlisted.then(|| "not all resources have been listed yet".to_owned())),
        is_missing: needs_bill && bill.is_none() || unlisted && inventory.is_starting(),
        ..CostReport::default()
    };
    match (cost_query, bill) {
        (CostQuery::Spent(query), Some(bill)) => {
            let ids = inventory
                .items
                .iter()
                .filter_map(|(id, tracked_resource)| {
                    Some((tracked_resource.billed_as.clone()?, id.clone()))
                })
                .collect();
            // Release the lock so that listings continue while the line items are summed.
            drop(inventory);
            let resource = query.resource.as_deref().map(|named| cloud.provider.billed_as(named));
            spent(&bill, query, resource.as_deref(), &ids, &mut response);
        }
        (CostQuery::Charges { month, machines }, Some(bill)) => {
            drop(inventory);
            let charges = monthly_charges(&bill, *month, machines);
            if charges.iter().map(|charge| charge.days.len()).sum::<usize>() <= MAX_DAILY_AMOUNTS {
                response.charges = charges;
            } else {
                response.is_missing = true;
                response.trouble = Some(format!(
                    "the month has more than {MAX_DAILY_AMOUNTS} daily amounts; split the export among several sources"
                ));
            }
        }
        (CostQuery::Spent(_) | CostQuery::Charges { .. }, None)
        | (CostQuery::Requests { .. }, _) => {}
        (CostQuery::Waste, bill) => {
            // What is not listed or not measured would pass for being in use.
            let unmeasured =
                inventory.listings.values().filter_map(|one| one.metrics_error.as_ref());
            let unmeasured = unmeasured.map(|error| format!("metrics are not read: {error}"));
            let gap = failing(&inventory).into_iter().chain(unmeasured).next();
            response.trouble = gap.or(response.trouble);
            response.waste = inventory
                .items
                .values()
                .filter_map(|tracked_resource| waste(tracked_resource, bill.as_deref()))
                .collect();
            response.waste.sort_by(Waste::cmp_by_cost);
            response.truncated = response.waste.len() > MAX_ROWS;
            response.waste.truncate(MAX_ROWS);
        }
    }
    response
}

fn spent(
    bill: &Bill,
    query: &SpendQuery,
    resource: Option<&str>,
    ids: &HashMap<String, ResourceId>,
    response: &mut CostReport,
) {
    let id = |line_item: &LineItem<'_>| ids.get(line_item.billed_as).map(ResourceId::as_str);
    let is_asked = |line_item: &LineItem<'_>| {
        query.owner.as_ref().is_none_or(|owner| owner.eq_ignore_ascii_case(&line_item.payer.owner))
            && resource.is_none_or(|resource| {
                resource == line_item.billed_as || id(line_item) == query.resource.as_deref()
            })
    };
    let mut sums = HashMap::<_, (f64, f64)>::new();
    for line_item in bill.lines(query.from..=query.to).filter(is_asked) {
        let payer = line_item.payer;
        let key = match query.by {
            GroupBy::Day => (Some(line_item.day), ""),
            GroupBy::Owner => (None, &*payer.owner),
            GroupBy::Resource => (None, id(&line_item).unwrap_or(&payer.resource)),
            GroupBy::Service => (None, &*payer.service),
            GroupBy::Account => (None, &*payer.account),
        };
        let sum = sums.entry((key, &*payer.currency)).or_default();
        *sum = (sum.0 + line_item.effective, sum.1 + line_item.billed);
    }
    let rows = sums.into_iter().map(|(((day, name), currency), (effective, billed))| {
        let key =
            day.map(|day| day.to_string()).or_else(|| (!name.is_empty()).then(|| name.to_owned()));
        Row { key, currency: currency.to_owned(), effective, billed }
    });
    let rows: Vec<Row> = rows.collect();
    response.totals =
        aggregate(rows.iter().map(|row| Row { key: None, ..row.clone() }), GroupBy::Owner);
    response.rows = aggregate(rows, query.by);
    response.truncated = truncate_rows(&mut response.rows, MAX_ROWS);
}

fn monthly_charges(bill: &Bill, month: Day, machines: &BTreeSet<String>) -> Vec<MonthlyCharge> {
    let mut sums = BTreeMap::<_, BTreeMap<Day, Amounts>>::new();
    for line in bill.lines(month..=month.last_of_month()) {
        let payer = line.payer;
        let key = (machines.get(line.billed_as), &*payer.owner, &*payer.service, &*payer.currency);
        let sum = sums.entry(key).or_default().entry(line.day).or_default();
        sum.effective += line.effective;
        sum.billed += line.billed;
    }
    let charges =
        sums.into_iter().map(|((machine, owner, service, currency), days)| MonthlyCharge {
            machine: machine.cloned(),
            owner: owner.to_owned(),
            service: service.to_owned(),
            currency: currency.to_owned(),
            days,
        });
    charges.collect()
}

fn waste(tracked_resource: &TrackedResource, bill: Option<&Bill>) -> Option<Waste> {
    let (finding, reason) = classify_waste(
        tracked_resource.usage,
        tracked_resource.reading(names::CPU_PEAK),
        tracked_resource.reading(names::MEMORY),
    )?;
    let cost = bill.map(|bill| {
        bill.cost_of(tracked_resource.billed_as.as_deref(), tracked_resource.billed_with.as_ref())
    });
    Some(Waste {
        resource_id: tracked_resource.spec.id.clone(),
        name: tracked_resource.spec.name.clone(),
        finding: finding.to_owned(),
        reason,
        cost_per_day: cost.into_iter().flatten().collect(),
    })
}

pub(super) fn classify_waste(
    usage: Usage,
    peak: Option<f64>,
    memory: Option<f64>,
) -> Option<(&'static str, String)> {
    let busiest = |peak: f64| format!("peak hourly CPU usage in the last week was {peak:.1} %");
    match (usage, peak, memory) {
        (Usage::Stopped, ..) => None,
        (Usage::Unattached, ..) => Some(("unattached", "not attached to any instance".to_owned())),
        (Usage::StoppedButBilled, ..) => {
            Some(("idle", "stopped, but billed until it is deallocated".to_owned()))
        }
        (Usage::Empty, ..) => Some(("idle", "no targets are registered".to_owned())),
        (Usage::Used, Some(peak), _) if peak < IDLE_CPU_PERCENT => Some(("idle", busiest(peak))),
        (Usage::Used, Some(peak), None) if peak < OVERSIZED_CPU_PERCENT => {
            Some(("oversized", busiest(peak) + "; memory usage is not measured"))
        }
        (Usage::Used, Some(peak), Some(memory))
            if peak < OVERSIZED_CPU_PERCENT && memory < OVERSIZED_MEMORY_PERCENT =>
        {
            Some(("oversized", format!("{}; memory usage is {memory:.0} %", busiest(peak))))
        }
        (Usage::Used, ..) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{Fixture, RegionResponse};

    #[tokio::test(start_paused = true)]
    async fn waste_is_incomplete_while_a_listing_fails() {
        for (response, is_complete) in
            [(RegionResponse::Complete(Vec::new()), true), (RegionResponse::Fails, false)]
        {
            let fixture = Fixture::of(&[("east", response)]).await;
            let trouble = handle_query(&fixture.source.cloud, &CostQuery::Waste).trouble;
            assert_eq!(trouble.is_none(), is_complete, "{trouble:?}");
        }
    }
}
