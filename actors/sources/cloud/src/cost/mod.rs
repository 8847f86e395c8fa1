//! Money: what billing exports say was spent, on what, by whom and when.
//!
//! Invariant: the export is the record. What is read of it stays in the memory of the node that runs the source, and
//! the next one reads it again. Only each resource's cost a day and the budgets go into the shards.

mod book;
mod budgets;
mod deliveries;
mod focus;
mod questions;
mod sheet;
#[cfg(test)]
mod tests;
mod text;

use std::{sync::Arc, time::Duration};

pub use model::cost::DAYS;
use model::{Backoff, cost::Day};
use object_store::{ObjectStore, local::LocalFileSystem, path::Path};
use tokio::time::{Instant, sleep};
use tracing::warn;

pub(crate) use self::questions::answer;
pub use self::sheet::{Charge, Sheet};
use self::{book::Book, deliveries::Deliveries};
use crate::{
    Cause, Kind, Listing, Quote, Scope, Trouble,
    declared::{Cost, Settings},
    source::Cloud,
    watch::{guarded, take_in},
};

/// A resource's cost a day is the metric of this name, followed by the currency.
pub(crate) const PER_DAY: &str = "cost_per_day:";
/// How long one file of an export may take to arrive.
pub const PATIENCE: Duration = Duration::from_secs(1_800);
/// Budgets are UNKNOWN if the export could not be read for so long.
const TOO_OLD: Duration = Duration::from_secs(86_400);

/// Where a bill is.
pub enum Export {
    /// FOCUS files below a path.
    Files(Arc<dyn ObjectStore>, Path),
    /// It has been read, for so many US dollars.
    Read(Box<Sheet>, f64),
}

/// What is known of the bill.
#[derive(Debug, Default)]
pub(crate) struct Books {
    pub(crate) is_wanted: bool,
    book: Option<(Arc<Book>, Instant)>,
    pub(crate) trouble: Option<Trouble>,
    /// What reading it costs a day.
    pub(crate) daily: Quote,
}

impl Books {
    /// What a resource costs a day, by currency; absent while the bill is being read.
    pub(crate) fn per_day(&self, billed_as: Option<&str>) -> Option<&[(String, f64)]> {
        let Some((book, _)) = &self.book else { return (!self.is_wanted).then_some(&[]) };
        Some(billed_as.map_or(&[], |name| book.per_day(name)))
    }
}

/// The listing that has the budgets.
pub(crate) fn scope(settings: &Settings) -> Scope {
    Scope::new(&settings.source, Scope::EVERYWHERE, Kind::Budget.word())
}

/// Reads the bill and judges the budgets, for as long as it is polled.
pub(crate) async fn run(cloud: &Arc<Cloud>) {
    // A query for the bill may cost money.
    if let Some(cost) = cloud.settings.cost.as_ref().filter(|_| !cloud.is_rehearsal()) {
        tokio::join!(follow(cloud, cost), judge(cloud, cost));
    }
}

async fn follow(cloud: &Arc<Cloud>, cost: &Cost) {
    let (mut deliveries, reread) = (Deliveries::default(), cost.reread.as_duration());
    let mut backoff = Backoff::new(cloud.settings.refresh, reread);
    loop {
        match guarded(read(cloud, cost, &mut deliveries)).await {
            Ok((book, dollars)) => {
                let inventory = &mut *cloud.inventory.write();
                let daily = Quote { calls: 1.0, dollars }.daily(reread);
                inventory.books = Books {
                    is_wanted: true,
                    book: Some((Arc::new(book), Instant::now())),
                    trouble: None,
                    daily,
                };
                inventory.changed.extend(inventory.items.keys().cloned());
                backoff.reset();
            }
            Err(why) => {
                warn!(source = cloud.settings.source, %why, "a billing export cannot be read");
                // The same would be read again, and a query may be charged each time.
                let is_final = why.cause == Cause::Refused && cost.folder.is_none();
                cloud.inventory.write().books.trouble = Some(why);
                let delay = backoff.next_delay();
                sleep(if is_final { reread } else { delay }).await;
                continue;
            }
        }
        sleep(reread).await;
    }
}

async fn read(
    cloud: &Arc<Cloud>,
    cost: &Cost,
    deliveries: &mut Deliveries,
) -> Result<(Book, f64), Trouble> {
    let export = match &cost.folder {
        Some(folder) => {
            let store = LocalFileSystem::new_with_prefix(folder);
            let store = store.map_err(|error| {
                Trouble::of(Cause::Refused, &folder.display().to_string(), &error)
            })?;
            Export::Files(Arc::new(store), Path::default())
        }
        None => cloud.provider.export(&cloud.gate.caller("", Scope::EVERYWHERE)).await?,
    };
    let today = Day::of(cloud.clock.now());
    let (sheets, dollars) = match export {
        Export::Files(store, path) => {
            (deliveries.read(&*store, &path, &cost.owner_tag, cloud.clock.now()).await?, 0.0)
        }
        Export::Read(sheet, dollars) => (vec![(String::new(), Arc::from(sheet))], dollars),
    };
    let book = Book::new(sheets, today, |exported| cloud.provider.billed_as(exported));
    // That is what an export leaves that has failed.
    let empty = || {
        Trouble::new(Cause::Refused, format!("the export has no charges of the last {DAYS} days"))
    };
    book.last_day.map(|_| (book, dollars)).ok_or_else(empty)
}

async fn judge(cloud: &Arc<Cloud>, cost: &Cost) {
    if cost.budgets.is_empty() {
        return;
    }
    let (scope, mut judged) = (scope(&cloud.settings), None);
    cloud.inventory.write().shelves.entry(scope.clone()).or_default().is_asked = true;
    loop {
        let today = Day::of(cloud.clock.now());
        let (book, trouble) = {
            let books = &cloud.inventory.read().books;
            (books.book.clone(), books.trouble.clone())
        };
        match (book.filter(|(_, read)| trouble.is_none() || read.elapsed() < TOO_OLD), trouble) {
            (Some((book, read)), _) => {
                // A month of a large bill is many lines: they are added up once.
                let known = judged.take().filter(|(when, _)| *when == (read, today));
                let all = || {
                    cost.budgets
                        .iter()
                        .map(|budget| budgets::thing(&scope.account, budget, &book, today))
                        .collect()
                };
                let things: Vec<_> = known.map_or_else(all, |(_, things)| things);
                take_in(cloud, &scope, Ok(Listing::of(things.clone())));
                judged = Some(((read, today), things));
            }
            (None, Some(trouble)) => take_in(cloud, &scope, Err(trouble)),
            (None, None) => {
                take_in(cloud, &scope, Err(Trouble::new(Cause::Passing, "the bill is being read")));
            }
        }
        sleep(cloud.settings.refresh.min(Duration::from_secs(2))).await;
    }
}
