//! Resends a rejected message in halves, because Prometheus drops a whole message for one bad sample.
//!
//! Invariant: the parts are sent in order, and each entry ends in one part that is accepted or dropped.

use std::ops::Range;

use super::Rejection;

/// The limit at which a rejected part is dropped instead of split further.
#[derive(Clone, Copy)]
pub(crate) enum Splits {
    /// Counted since the last accepted part.
    Consecutive(usize),
    /// Counted for the whole message, because rules wait for what is queued behind it. A conflict is never split.
    Total(usize),
}

impl Splits {
    /// Isolates two bad samples among 10,000, in at most 57 requests.
    pub(crate) const EXTERNAL: Self = Self::Total(28);
}

pub(crate) struct Bisection {
    waiting: Vec<Range<usize>>,
    consecutive: usize,
    total: usize,
}

impl Bisection {
    pub(crate) fn new(entries: usize) -> Self {
        let whole = 0..entries;
        Self { waiting: vec![whole], consecutive: 0, total: 0 }
    }

    pub(crate) fn next_part(&mut self) -> Option<Range<usize>> {
        self.waiting.pop()
    }

    pub(super) fn accept(&mut self) {
        self.consecutive = 0;
    }

    /// Splits a rejected part, or returns the number of its entries that are lost.
    pub(crate) fn reject(
        &mut self,
        part: Range<usize>,
        rejection: &Rejection,
        limit: Splits,
    ) -> Option<u64> {
        let entries = part.len() as u64;
        let may_split = match limit {
            // Thanos has stored the other samples.
            Splits::Total(_) if rejection.is_conflict() => {
                let count = conflicts(&rejection.reason);
                return Some(count.map_or(entries, |count| count.min(entries)));
            }
            Splits::Total(max) => self.total < max,
            Splits::Consecutive(max) => self.consecutive < max,
        };
        if entries <= 1 || !may_split {
            return Some(entries);
        }
        let middle = part.start.midpoint(part.end);
        self.waiting.extend([middle..part.end, part.start..middle]);
        self.consecutive += 1;
        self.total += 1;
        None
    }
}

/// Reads the first count in an error of Thanos. Each receiver reports its own, so this is a lower bound.
fn conflicts(reason: &str) -> Option<u64> {
    let (_, rest) = reason.split_once(" add ")?;
    match rest.split_once(' ')? {
        (_, what) if what.starts_with("exemplars") => Some(0),
        (count, _) => count.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of requests and of lost samples.
    fn send(status: u16, reason: &str, is_bad: fn(usize) -> bool) -> (usize, u64) {
        let rejection = Rejection { reason: reason.to_owned(), status: Some(status) };
        let mut bisection = Bisection::new(10_000);
        let mut requests = 0;
        let mut lost = 0;
        while let Some(part) = bisection.next_part() {
            requests += 1;
            if part.clone().any(is_bad) {
                lost += bisection.reject(part, &rejection, Splits::EXTERNAL).unwrap_or(0);
            }
        }
        (requests, lost)
    }

    #[test]
    fn a_few_bad_samples_are_isolated_and_many_cost_a_bounded_number_of_requests() {
        let (_, lost) = send(400, "bad sample", |at| at == 17 || at == 9_999);
        assert_eq!(lost, 2);
        assert_eq!(send(400, "bad sample", |_| true), (57, 10_000));
    }

    #[test]
    fn a_conflict_costs_one_request() {
        assert_eq!(send(409, "Conflict: add 12 samples: out of order", |_| true), (1, 12));
        assert_eq!(send(409, "Conflict: add 3 exemplars: duplicate", |_| true), (1, 0));
        assert_eq!(send(409, "Conflict: conflict", |_| true), (1, 10_000));
    }
}
