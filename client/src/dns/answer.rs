//! The result of an address lookup, and its TTL.

use std::{cmp::min, time::Duration};

use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{Name, RData, RecordType},
};

use super::{
    records::{has_any, records},
    servers::DnsResponse,
};
use crate::address::Address;

/// Maximum negative caching TTL, in seconds. Zones may specify a day, and a new target's name is often queried just
/// before it exists.
const MAX_NEGATIVE_TTL: u32 = 300;
/// Maximum TTL of any answer, in seconds.
const MAX_TTL: u32 = 86_400;
/// Maximum TTL of an answer from a fallback server, in seconds. The primary may return something else when it is back.
const MAX_FALLBACK_TTL: u32 = 5;

/// The result of looking up the addresses of one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Answer {
    /// Its addresses; at least one.
    Addresses(Vec<Address>),
    /// The name exists but has no address.
    NoAddress,
    /// The name does not exist (RFC 1035, name error).
    NoSuchName,
    /// No server returned a usable response.
    Broken(String),
}

impl Answer {
    /// Extracts the answer from a response.
    pub(super) fn of(response: &DnsResponse, name: &Name, family: RecordType) -> Self {
        let message = &response.message;
        let addresses = records(message, name, family).filter_map(|record| record.data.ip_addr());
        let addresses: Vec<Address> = addresses.map(Address::from).collect();
        match message.metadata.response_code {
            _ if !addresses.is_empty() => Self::Addresses(addresses),
            ResponseCode::NXDomain => Self::NoSuchName,
            _ => Self::NoAddress,
        }
    }

    /// Truncates the addresses to at most `max`.
    pub(super) fn at_most(mut self, max: usize) -> Self {
        if let Self::Addresses(found) = &mut self {
            found.truncate(max);
        }
        self
    }

    /// Returns the less conclusive of two candidates' answers.
    pub(super) fn or_worse(self, other: Self) -> Self {
        if other.uncertainty() > self.uncertainty() { other } else { self }
    }

    fn uncertainty(&self) -> u8 {
        match self {
            Self::NoSuchName => 0,
            Self::NoAddress | Self::Addresses(_) => 1,
            Self::Broken(_) => 2,
        }
    }
}

/// Merges the answers for the two families when neither has an address. NXDOMAIN for either query applies to both (RFC
/// 8020).
pub(super) fn merge(one: Answer, other: Answer) -> Answer {
    match (one, other) {
        (Answer::NoSuchName, _) | (_, Answer::NoSuchName) => Answer::NoSuchName,
        (one, other) => one.or_worse(other),
    }
}

/// Returns how long an answer may be cached, if at all (RFC 2308 for negative answers).
pub(super) fn cache_ttl(response: &DnsResponse, family: RecordType) -> Option<Duration> {
    let message = &response.message;
    let seconds = if has_any(message, family) {
        message.answers.iter().map(|record| record.ttl).min()?.min(MAX_TTL)
    } else {
        negative_ttl(message)?.min(MAX_NEGATIVE_TTL)
    };
    let seconds = if response.from_fallback { seconds.min(MAX_FALLBACK_TTL) } else { seconds };
    (seconds > 0).then(|| Duration::from_secs(seconds.into()))
}

fn negative_ttl(message: &Message) -> Option<u32> {
    message.authorities.iter().find_map(|record| match &record.data {
        RData::SOA(zone) => Some(min(zone.minimum, record.ttl)),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use hickory_proto::rr::{
        Record,
        rdata::{A, SOA},
    };

    use super::*;

    fn response_with_ttl(code: ResponseCode, seconds: u32, from_fallback: bool) -> DnsResponse {
        let mut message = Message::response(1, hickory_proto::op::OpCode::Query);
        message.metadata.response_code = code;
        if code == ResponseCode::NoError {
            let data = RData::A(A::new(192, 0, 2, 1));
            message.add_answer(Record::from_rdata(Name::root(), seconds, data));
        } else {
            let zone = SOA::new(Name::root(), Name::root(), 1, 3_600, 900, 86_400, seconds);
            message.add_authority(Record::from_rdata(Name::root(), 86_400, RData::SOA(zone)));
        }
        DnsResponse { message, from_fallback }
    }

    #[test]
    fn cache_ttl_is_the_record_ttl_up_to_a_limit() {
        use ResponseCode::{NXDomain, NoError};
        for (code, seconds, from_fallback, expected) in [
            (NoError, 60, false, Some(60)),
            (NoError, 0, false, None),
            (NoError, u32::MAX, false, Some(86_400)),
            (NoError, 60, true, Some(5)),
            (NXDomain, 30, false, Some(30)),
            (NXDomain, 86_400, false, Some(300)),
            (NXDomain, 86_400, true, Some(5)),
        ] {
            let ttl = cache_ttl(&response_with_ttl(code, seconds, from_fallback), RecordType::A);
            assert_eq!(ttl, expected.map(Duration::from_secs), "{code} {seconds} {from_fallback}");
        }
    }
}
