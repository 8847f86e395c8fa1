//! The addresses of one name, in the order in which to try them.

use std::{collections::VecDeque, time::Duration};

use futures_util::future::BoxFuture;
use tokio::time::timeout;

use super::answer::Answer;
use crate::address::Address;

/// Time to wait for the other family's answer once one family has addresses (RFC 8305, section 3). Some servers never
/// respond to one of the two queries.
const RESOLUTION_DELAY: Duration = Duration::from_millis(50);
/// Maximum number of addresses used for one name.
pub(super) const MAX_ADDRESSES: usize = 16;

/// The resolved addresses, plus the pending lookup of the other family, which a host that cannot use the first family
/// needs.
pub struct Addresses {
    known: VecDeque<Address>,
    late: Option<BoxFuture<'static, Answer>>,
}

impl Addresses {
    pub(super) fn of(found: Vec<Address>) -> Self {
        let (v4, v6) = found.into_iter().partition(|address| address.ip().is_ipv4());
        Self { known: interleave(v4, v6), late: None }
    }

    /// Combines one family's addresses with the other's if those arrive soon.
    pub(super) async fn with_pending(
        found: Vec<Address>,
        mut late: BoxFuture<'static, Answer>,
    ) -> Self {
        match timeout(RESOLUTION_DELAY, &mut late).await {
            Ok(Answer::Addresses(others)) => Self::of([found, others].concat()),
            Ok(_) => Self::of(found),
            Err(_) => Self { late: Some(late), ..Self::of(found) },
        }
    }

    /// Returns the next address. Cancel-safe.
    pub async fn next(&mut self) -> Option<Address> {
        if let (None, Some(late)) = (self.known.front(), &mut self.late) {
            if let Answer::Addresses(found) = late.await {
                self.known = found.into();
            }
            self.late = None;
        }
        self.known.pop_front()
    }

    /// Returns the number of addresses that may remain, for dividing the budget.
    pub fn remaining(&self) -> usize {
        self.known.len() + usize::from(self.late.is_some())
    }
}

impl From<Address> for Addresses {
    fn from(address: Address) -> Self {
        Self { known: [address].into(), late: None }
    }
}

/// Alternates between the families, IPv4 first, so that a broken family costs only one attempt.
fn interleave(v4: VecDeque<Address>, v6: VecDeque<Address>) -> VecDeque<Address> {
    let (mut v4, mut v6) = (v4.into_iter(), v6.into_iter());
    let pairs = std::iter::from_fn(|| match (v4.next(), v6.next()) {
        (None, None) => None,
        (one, other) => Some([one, other]),
    });
    pairs.flatten().flatten().take(MAX_ADDRESSES).collect()
}
