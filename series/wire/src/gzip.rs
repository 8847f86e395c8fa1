//! Decompresses gzip (RFC 1952) that is in memory, directly into a buffer of the right size.
//!
//! Invariant: the size in the trailer is only a hint. The limit applies to the bytes that are really produced.

use zlib_rs::{Inflate, InflateFlush, Status};

use crate::DecodeError;

/// zlib's selector for the gzip wrapper, plus the bits of the largest window.
const GZIP_WINDOW_BITS: u8 = 16 + 15;
/// A trailer is trusted up to this compression ratio. Pages of metrics compress about tenfold.
const MAX_EXPECTED_RATIO: usize = 32;

/// Decompresses gzip to at most `max` bytes.
///
/// # Errors
///
/// Fails if the data is not gzip, or exceeds the limit.
pub fn gunzip(mut packed: &[u8], max: usize) -> Result<Vec<u8>, DecodeError> {
    let malformed = |reason| DecodeError::Malformed(format!("the body is not gzip: {reason}"));
    let announced = packed.last_chunk().map_or(0, |size| u32::from_le_bytes(*size) as usize);
    // The spare byte tells a full buffer from a complete result.
    let mut plain = vec![0; announced.min(MAX_EXPECTED_RATIO * packed.len()).min(max) + 1];
    let mut length = 0;
    let mut member = Inflate::new(true, GZIP_WINDOW_BITS);
    loop {
        let read_before = member.total_in();
        let written_before = member.total_out();
        let status = member.decompress(packed, &mut plain[length..], InflateFlush::Finish);
        let status =
            status.map_err(|error| malformed(member.error_message().unwrap_or(error.as_str())))?;
        packed = &packed[(member.total_in() - read_before) as usize..];
        length += (member.total_out() - written_before) as usize;
        match status {
            _ if length > max => return Err(DecodeError::TooLarge(max)),
            Status::StreamEnd if packed.is_empty() => break,
            Status::StreamEnd => member = Inflate::new(true, GZIP_WINDOW_BITS),
            _ if length == plain.len() => plain.resize((2 * length).min(max) + 1, 0),
            _ => return Err(malformed("unexpected end of file")),
        }
    }
    plain.truncate(length);
    Ok(plain)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::{Compression, write::GzEncoder};

    use super::*;

    fn gzip(plain: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(plain).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn all_members_are_read_up_to_exactly_the_limit() {
        let long: String = (0..9_000).map(|n| format!("requests{{id=\"{n}\"}} 1\n")).collect();
        let blank = " ".repeat(100_000);
        for members in [&["up 1"][..], &[&long], &[&blank], &[&long, "", "ab"], &["a", "b", ""]] {
            let packed: Vec<u8> = members.iter().flat_map(|one| gzip(one.as_bytes())).collect();
            let plain = members.concat().into_bytes();
            let less = plain.len() - 1;
            assert_eq!(gunzip(&packed, less), Err(DecodeError::TooLarge(less)));
            assert_eq!(gunzip(&packed, plain.len()), Ok(plain));
        }
    }

    #[test]
    fn a_truncated_or_damaged_body_is_malformed() {
        let packed = gzip(b"up 1\nup 1\nup 1\n");
        let mut bodies: Vec<_> = (0..packed.len()).map(|end| packed[..end].to_vec()).collect();
        bodies.push([&packed[..], b"more"].concat());
        for in_trailer in packed.len() - 8..packed.len() {
            let mut damaged = packed.clone();
            damaged[in_trailer] ^= 0x80;
            bodies.push(damaged);
        }
        for body in bodies {
            assert!(matches!(gunzip(&body, 1_000), Err(DecodeError::Malformed(_))), "{body:?}");
        }
    }
}
