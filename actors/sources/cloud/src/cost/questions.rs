//! Handles spend and waste queries.

use std::collections::HashMap;

use model::{
    ResourceId,
    cost::{Answer, By, MAX_ROWS, Question, Row, Spent, Waste, added, keep_first},
};

use super::book::{Book, Line};
use crate::{Usage, inventory::Item, names, source::Cloud};

/// An instance is idle if its peak hourly CPU usage over a week is below this percentage.
const IDLE: f64 = 5.0;
/// Below this peak CPU percentage, an instance of half the size would still be half idle.
const OVERSIZED: f64 = 25.0;
/// Above this memory percentage, an instance of half the size would be short of memory.
const MEMORY: f64 = 40.0;

pub(crate) fn answer(cloud: &Cloud, question: &Question) -> Answer {
    let inventory = cloud.inventory.read();
    let (books, book) =
        (&inventory.books, inventory.books.book.as_ref().map(|(book, _)| book.clone()));
    let reading = (books.is_wanted && book.is_none()).then(|| "the billing export is still being read".to_owned());
    // Listings are needed to map charges to resources and to know which resources are in use.
    let (needs_bill, needs_listings) = match question {
        Question::Spent(asked) => (
            books.is_wanted,
            books.is_wanted && (asked.by == By::Resource || asked.resource.is_some()),
        ),
        Question::Waste => (false, true),
    };
    let unlisted = needs_listings
        && (inventory.is_opening() || inventory.items.values().any(Item::is_inherited));
    let mut answer = Answer {
        has_export: books.is_wanted,
        last_day: book.as_ref().and_then(|book| book.last_day),
        trouble: books
            .trouble
            .as_ref()
            .map(ToString::to_string)
            .or(reading)
            .or_else(|| unlisted.then(|| "not all resources have been listed yet".to_owned())),
        is_missing: needs_bill && book.is_none() || unlisted && inventory.is_opening(),
        ..Answer::default()
    };
    match (question, book) {
        (Question::Spent(asked), Some(book)) => {
            let ids = inventory
                .items
                .iter()
                .filter_map(|(id, item)| Some((item.billed_as.clone()?, id.clone())))
                .collect();
            // Release the lock so that listings continue while the line items are summed.
            drop(inventory);
            let resource = asked.resource.as_deref().map(|named| cloud.provider.billed_as(named));
            spent(&book, asked, resource.as_deref(), &ids, &mut answer);
        }
        (Question::Spent(_), None) => {}
        (Question::Waste, book) => {
            answer.waste =
                inventory.items.values().filter_map(|item| waste(item, book.as_deref())).collect();
            answer.waste.sort_by(Waste::dearest_first);
            answer.truncated = answer.waste.len() > MAX_ROWS;
            answer.waste.truncate(MAX_ROWS);
        }
    }
    answer
}

fn spent(
    book: &Book,
    asked: &Spent,
    resource: Option<&str>,
    ids: &HashMap<String, ResourceId>,
    answer: &mut Answer,
) {
    let id = |line: &Line<'_>| ids.get(line.billed_as).map(ResourceId::as_str);
    let is_asked = |line: &Line<'_>| {
        asked.owner.as_ref().is_none_or(|owner| owner.eq_ignore_ascii_case(&line.payer.owner))
            && resource.is_none_or(|resource| {
                resource == line.billed_as || id(line) == asked.resource.as_deref()
            })
    };
    let mut sums = HashMap::<_, (f64, f64)>::new();
    for line in book.lines(asked.from..=asked.to).filter(is_asked) {
        let payer = line.payer;
        let key = match asked.by {
            By::Day => (Some(line.day), ""),
            By::Owner => (None, &*payer.owner),
            By::Resource => (None, id(&line).unwrap_or(&payer.resource)),
            By::Service => (None, &*payer.service),
            By::Account => (None, &*payer.account),
        };
        let sum = sums.entry((key, &*payer.currency)).or_default();
        *sum = (sum.0 + line.effective, sum.1 + line.billed);
    }
    let rows = sums.into_iter().map(|(((day, name), currency), (effective, billed))| {
        let key =
            day.map(|day| day.to_string()).or_else(|| (!name.is_empty()).then(|| name.to_owned()));
        Row { key, currency: currency.to_owned(), effective, billed }
    });
    let rows: Vec<Row> = rows.collect();
    answer.totals = added(rows.iter().map(|row| Row { key: None, ..row.clone() }), By::Owner);
    answer.rows = added(rows, asked.by);
    answer.truncated = keep_first(&mut answer.rows, MAX_ROWS);
}

fn waste(item: &Item, book: Option<&Book>) -> Option<Waste> {
    let (finding, reason) =
        finding(item.usage, item.reading(names::CPU_PEAK), item.reading(names::MEMORY))?;
    let cost = book.zip(item.billed_as.as_deref()).map(|(book, name)| book.per_day(name));
    Some(Waste {
        resource_id: item.spec.id.clone(),
        name: item.spec.name.clone(),
        finding: finding.to_owned(),
        reason,
        cost_per_day: cost.into_iter().flatten().cloned().collect(),
    })
}

pub(super) fn finding(
    usage: Usage,
    peak: Option<f64>,
    memory: Option<f64>,
) -> Option<(&'static str, String)> {
    let busiest =
        |peak: f64| format!("peak hourly CPU usage in the last week was {peak:.1} %");
    match (usage, peak, memory) {
        (Usage::Stopped, ..) => None,
        (Usage::Unattached, ..) => Some(("unattached", "not attached to any instance".to_owned())),
        (Usage::Parked, ..) => {
            Some(("idle", "stopped, but billed until it is deallocated".to_owned()))
        }
        (Usage::Empty, ..) => Some(("idle", "no targets are registered".to_owned())),
        (Usage::Used, Some(peak), _) if peak < IDLE => Some(("idle", busiest(peak))),
        (Usage::Used, Some(peak), None) if peak < OVERSIZED => {
            Some(("oversized", busiest(peak) + "; memory usage is not measured"))
        }
        (Usage::Used, Some(peak), Some(memory)) if peak < OVERSIZED && memory < MEMORY => {
            Some(("oversized", format!("{}; memory usage is {memory:.0} %", busiest(peak))))
        }
        (Usage::Used, ..) => None,
    }
}
