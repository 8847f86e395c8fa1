//! The addresses of one name, in the order in which to try them.

use std::{collections::VecDeque, time::Duration};

use futures_util::future::BoxFuture;
use tokio::time::timeout;

use super::answer::Answer;
use crate::address::Address;

/// How long the other family's answer is waited for once there are addresses (RFC 8305, section 3): some servers
/// never answer one of the two questions.
const OTHER_FAMILY: Duration = Duration::from_millis(50);
/// More addresses of one name than anybody can try.
pub(super) const MAX_ADDRESSES: usize = 16;

/// Those that are known, and those of the other family, which may still be on their way: a host that cannot use
/// the first family needs them.
pub struct Addresses {
    known: VecDeque<Address>,
    late: Option<BoxFuture<'static, Answer>>,
}

impl Addresses {
    pub(super) fn of(found: Vec<Address>) -> Self {
        let (v4, v6) = found.into_iter().partition(|address| address.ip().is_ipv4());
        Self { known: in_turn(v4, v6), late: None }
    }

    /// One family's addresses, with the other's where they come soon.
    pub(super) async fn soon(found: Vec<Address>, mut late: BoxFuture<'static, Answer>) -> Self {
        match timeout(OTHER_FAMILY, &mut late).await {
            Ok(Answer::Addresses(others)) => Self::of([found, others].concat()),
            Ok(_) => Self::of(found),
            Err(_) => Self { late: Some(late), ..Self::of(found) },
        }
    }

    /// The next one. Nothing is lost where this is dropped at its await.
    pub async fn next(&mut self) -> Option<Address> {
        if let (None, Some(late)) = (self.known.front(), &mut self.late) {
            if let Answer::Addresses(found) = late.await {
                self.known = found.into();
            }
            self.late = None;
        }
        self.known.pop_front()
    }

    /// How many may still come, for sharing out the time.
    pub fn left(&self) -> usize {
        self.known.len() + usize::from(self.late.is_some())
    }
}

impl From<Address> for Addresses {
    fn from(address: Address) -> Self {
        Self { known: [address].into(), late: None }
    }
}

/// The families take turns, so that a broken one costs one attempt; IPv4 comes first.
fn in_turn(v4: VecDeque<Address>, v6: VecDeque<Address>) -> VecDeque<Address> {
    let (mut v4, mut v6) = (v4.into_iter(), v6.into_iter());
    let pairs = std::iter::from_fn(|| match (v4.next(), v6.next()) {
        (None, None) => None,
        (one, other) => Some([one, other]),
    });
    pairs.flatten().flatten().take(MAX_ADDRESSES).collect()
}
