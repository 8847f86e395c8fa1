//! The blocks of a disk queue, which agents and nodes share.
//!
//! | bytes | content |
//! |---|---|
//! | 4 | `BWS1` |
//! | 4 | CRC-32C of the rest, big-endian |
//! | 4 | length of the rest, big-endian |
//! | any | the payload |
//!
//! Invariant: a block is recognizable at any offset, so damage loses only the blocks that it touches.

const MAGIC: &[u8; 4] = b"BWS1";

/// Returns the block for a payload of less than 4 GiB.
#[must_use]
pub fn seal(payload: &[u8]) -> Vec<u8> {
    let checked = [&(payload.len() as u32).to_be_bytes()[..], payload].concat();
    [&MAGIC[..], &crc32c::crc32c(&checked).to_be_bytes(), &checked].concat()
}

/// Returns the payload of the block at the start of `bytes`, and the bytes after it.
#[must_use]
pub fn unseal(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (checksum, checked) = bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
    let (length, rest) = checked.split_first_chunk()?;
    let (payload, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    let found = crc32c::crc32c(&checked[..length.len() + payload.len()]);
    (found == u32::from_be_bytes(*checksum)).then_some((payload, rest))
}
