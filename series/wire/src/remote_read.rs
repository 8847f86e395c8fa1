//! The client side of Prometheus remote read, with the response type `SAMPLES`
//! (<https://prometheus.io/docs/prometheus/latest/querying/remote_read_api/>).

use std::ops::RangeInclusive;

use prost::encoding::{int64, uint32};
use series::{Matcher, Operator};

use crate::{
    DecodeError, Decoded,
    protobuf::{Field, fields, put_bytes},
    remote_write::{self, Version},
};

/// Returns the compressed body of a request for the samples of one selector. Times are in Unix milliseconds.
#[must_use]
pub fn request(matchers: &[Matcher], range: &RangeInclusive<i64>) -> Vec<u8> {
    let mut query = Vec::new();
    int64::encode(1, range.start(), &mut query);
    int64::encode(2, range.end(), &mut query);
    for matcher in matchers {
        let operator = match matcher.operator {
            Operator::Equal => 0,
            Operator::NotEqual => 1,
            Operator::Matches => 2,
            Operator::MatchesNot => 3,
        };
        let mut encoded = Vec::new();
        uint32::encode(1, &operator, &mut encoded);
        put_bytes(&mut encoded, 2, matcher.name.as_bytes());
        put_bytes(&mut encoded, 3, matcher.value.as_bytes());
        put_bytes(&mut query, 3, &encoded);
    }
    let mut message = Vec::new();
    put_bytes(&mut message, 1, &query);
    snap::raw::Encoder::new().compress_vec(&message).expect("a selector is far shorter than 4 GiB")
}

/// Decodes the response to a [`request`].
///
/// # Errors
///
/// See [`DecodeError`].
pub fn decode(body: &[u8]) -> Result<Decoded, DecodeError> {
    read(&remote_write::decompress(body)?)
}

pub(crate) fn read(message: &[u8]) -> Result<Decoded, DecodeError> {
    let not_one = || DecodeError::malformed("the response does not have exactly one result");
    let mut result = None;
    fields(message, |number, field| match (number, field) {
        (1, Field::Bytes(bytes)) => result.replace(bytes).map_or(Ok(()), |_| Err(not_one())),
        _ => Ok(()),
    })?;
    // A `QueryResult` has its series in the same field as a `WriteRequest`.
    remote_write::read(Version::V1, result.ok_or_else(not_one)?)
}
