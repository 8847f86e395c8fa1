//! Cost data from billing exports, by resource, owner, service and day.
//!
//! Invariant: the export is the source of truth. Parsed data stays in the memory of the node that runs the source, and
//! the next owner reads it again. Only each resource's daily cost and the budgets are stored in the shards.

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

/// Prefix of the metric for a resource's daily cost; the currency follows it.
pub(crate) const PER_DAY: &str = "cost_per_day:";
/// Timeout for downloading one file of an export.
pub const PATIENCE: Duration = Duration::from_secs(1_800);
/// Budgets become UNKNOWN if the export has been unreadable for this long.
const TOO_OLD: Duration = Duration::from_secs(86_400);

/// A billing export.
pub enum Export {
    /// FOCUS files under a path.
    Files(Arc<dyn ObjectStore>, Path),
    /// Charges that were already queried, with the cost of the query in US dollars.
    Read(Box<Sheet>, f64),
}

/// The last bill that was read, and the last error.
#[derive(Debug, Default)]
pub(crate) struct Books {
    pub(crate) is_wanted: bool,
    book: Option<(Arc<Book>, Instant)>,
    pub(crate) trouble: Option<Trouble>,
    /// Daily cost of reading the export.
    pub(crate) daily: Quote,
}

impl Books {
    /// Daily cost of a resource by currency; `None` until the bill has been read.
    pub(crate) fn per_day(&self, billed_as: Option<&str>) -> Option<&[(String, f64)]> {
        let Some((book, _)) = &self.book else { return (!self.is_wanted).then_some(&[]) };
        Some(billed_as.map_or(&[], |name| book.per_day(name)))
    }
}

/// Scope of the listing that contains the budgets.
pub(crate) fn scope(settings: &Settings) -> Scope {
    Scope::new(&settings.source, Scope::EVERYWHERE, Kind::Budget.word())
}

/// Reads the bill and evaluates the budgets until dropped.
pub(crate) async fn run(cloud: &Arc<Cloud>) {
    // Querying the bill may be billable.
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
                warn!(source = cloud.settings.source, %why, "cannot read the billing export");
                // A retry would read the same data, and each query may be billed.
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
    // A failed export leaves no charges.
    let empty = || {
        Trouble::new(Cause::Refused, format!("the billing export has no charges in the last {DAYS} days"))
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
                // A month of a large bill has many line items, so the sums are cached.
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
                take_in(cloud, &scope, Err(Trouble::new(Cause::Passing, "the billing export is still being read")));
            }
        }
        sleep(cloud.settings.refresh.min(Duration::from_secs(2))).await;
    }
}
