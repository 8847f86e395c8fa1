//! What one delivery of an export says, added up by day.

use std::collections::{BTreeMap, HashMap};

use model::cost::Day;

use super::DAYS;
use crate::{Cause, Trouble};

/// The most amounts of a delivery, one for each day and payer. That many take about 200 MB.
const MOST_AMOUNTS: usize = 5_000_000;
const MOST_PAYERS: usize = 1_000_000;
/// The longest name of a resource, owner, account or service, in characters.
const LONGEST: usize = 1_024;

/// One row of a bill. What is empty is not known.
#[derive(Debug, Clone, Copy)]
pub struct Charge<'a> {
    /// The first day of the month that it is billed in, which a correction's day is not in.
    pub period: Option<Day>,
    /// The day of use.
    pub day: Day,
    /// The resource.
    pub resource: &'a str,
    /// The value of the owner's tag.
    pub owner: &'a str,
    /// The account.
    pub account: &'a str,
    /// The service.
    pub service: &'a str,
    /// The currency.
    pub currency: &'a str,
    /// `EffectiveCost`.
    pub effective: f64,
    /// `BilledCost`.
    pub billed: f64,
}

/// All of a [`Charge`] but its time and amounts.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Payer {
    pub(super) resource: Box<str>,
    pub(super) owner: Box<str>,
    pub(super) account: Box<str>,
    pub(super) service: Box<str>,
    pub(super) currency: Box<str>,
}

/// What is replaced as a whole: a day, as one billing period has it.
pub(super) type Unit = (Day, Option<Day>);

/// See the module.
#[derive(Debug)]
pub struct Sheet {
    earliest: Day,
    pub(super) payers: HashMap<Payer, usize>,
    /// Effective and billed cost by the payer's number.
    pub(super) days: BTreeMap<Unit, HashMap<usize, (f64, f64)>>,
    amounts: usize,
}

impl Sheet {
    /// An empty one, which keeps [`DAYS`] days before this one.
    #[must_use]
    pub fn new(today: Day) -> Self {
        Self {
            earliest: today.plus(-DAYS),
            payers: HashMap::new(),
            days: BTreeMap::new(),
            amounts: 0,
        }
    }

    /// Adds a row.
    ///
    /// # Errors
    /// The sheet is full, or the row has no currency.
    pub fn add(&mut self, charge: Charge<'_>) -> Result<(), Trouble> {
        if charge.day < self.earliest {
            return Ok(());
        }
        if charge.currency.len() != 3 || !charge.currency.bytes().all(|c| c.is_ascii_alphabetic()) {
            return Err(Trouble::new(
                Cause::Refused,
                format!(
                    "{:.20?} is no currency; expected three letters, such as USD",
                    charge.currency
                ),
            ));
        }
        let [resource, owner, account, service] =
            [charge.resource, charge.owner, charge.account, charge.service]
                .map(|text| text.chars().take(LONGEST).collect());
        let payer = Payer {
            resource,
            owner,
            account,
            service,
            currency: charge.currency.to_uppercase().into(),
        };
        let next = self.payers.len();
        let payer = *self.payers.entry(payer).or_insert(next);
        let sum =
            self.days.entry((charge.day, charge.period)).or_default().entry(payer).or_insert_with(
                || {
                    self.amounts += 1;
                    (0.0, 0.0)
                },
            );
        *sum = (sum.0 + charge.effective, sum.1 + charge.billed);
        within(self.amounts, self.payers.len())
    }

    /// How many amounts and payers it has.
    pub(super) fn size(&self) -> (usize, usize) {
        (self.amounts, self.payers.len())
    }
}

/// Refuses more than a source keeps.
pub(super) fn within(amounts: usize, payers: usize) -> Result<(), Trouble> {
    if amounts <= MOST_AMOUNTS && payers <= MOST_PAYERS {
        return Ok(());
    }
    let text = format!(
        "it has more than {MOST_PAYERS} resources or {MOST_AMOUNTS} days of them; split the export among several sources"
    );
    Err(Trouble::new(Cause::Refused, text))
}
