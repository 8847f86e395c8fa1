//! Format-agnostic mutation of corpus inputs.

use rand::{RngExt, rngs::StdRng};

/// Maximum length of a generated input, in bytes.
const MAX_INPUT_BYTES: usize = 16 * 1024;
/// Maximum number of mutations applied to one input.
const MAX_MUTATIONS: usize = 6;
/// Maximum length of the byte range that one mutation copies, repeats or removes.
const MAX_RUN_BYTES: usize = 64;
/// Bytes that are syntax in many formats, and boundary values.
const INTERESTING_BYTES: &[u8] =
    b"\0\x01\x7f\x80\xc0\xff\t\n\r \"'`#$%&*/\\-_+.,:;!?=<>()[]{}|~^@019aAzZ";
/// Boundary values at which counts and lengths overflow.
const BOUNDARY_VALUES: [u64; 8] =
    [0, 1, 0x7f, 0xff, 0x7fff_ffff, 0xffff_ffff, i64::MAX as u64, u64::MAX];

/// Generates one input by mutating a random seed.
pub(crate) fn mutate(seeds: &[&[u8]], random: &mut StdRng) -> Vec<u8> {
    let mut input = pick(seeds, random).to_vec();
    for _ in 0..random.random_range(1..=MAX_MUTATIONS) {
        change(&mut input, seeds, random);
        input.truncate(MAX_INPUT_BYTES);
    }
    input
}

fn change(input: &mut Vec<u8>, seeds: &[&[u8]], random: &mut StdRng) {
    let at = random.random_range(0..=input.len());
    match random.random_range(0..10) {
        0 => with_byte(input, at, |byte| byte ^ (1 << random.random_range(0..8))),
        1 => with_byte(input, at, |_| interesting_byte(random)),
        2 => with_byte(input, at, |byte| {
            byte.wrapping_add(random.random_range(0..=8)).wrapping_sub(4)
        }),
        3 => insert(input, at, &[interesting_byte(random)]),
        4 => {
            let gone = at..run_end(input, at, random);
            input.drain(gone);
        }
        5 => {
            let run = input[at..run_end(input, at, random)].to_vec();
            insert(input, random.random_range(0..=input.len()), &run);
        }
        6 => {
            let other = pick(seeds, random);
            let from = random.random_range(0..=other.len());
            insert(input, at, &other[from..run_end(other, from, random)]);
        }
        7 => {
            let many = vec![interesting_byte(random); random.random_range(1..=MAX_RUN_BYTES * 8)];
            insert(input, at, &many);
        }
        8 => write_boundary_value(input, at, random),
        _ => input.truncate(at),
    }
}

/// Overwrites bytes with a boundary value: little-endian, big-endian or decimal.
fn write_boundary_value(input: &mut Vec<u8>, at: usize, random: &mut StdRng) {
    let number = BOUNDARY_VALUES[random.random_range(0..BOUNDARY_VALUES.len())];
    let width = [1, 2, 4, 8][random.random_range(0..4)];
    let bytes = match random.random_range(0..3) {
        0 => number.to_le_bytes()[..width].to_vec(),
        1 => number.to_be_bytes()[8 - width..].to_vec(),
        _ => number.to_string().into_bytes(),
    };
    let end = (at + bytes.len()).min(input.len());
    input.splice(at..end, bytes);
}

fn with_byte(input: &mut [u8], at: usize, new: impl FnOnce(u8) -> u8) {
    if let Some(byte) = input.get_mut(at) {
        *byte = new(*byte);
    }
}

fn insert(input: &mut Vec<u8>, at: usize, bytes: &[u8]) {
    input.splice(at..at, bytes.iter().copied());
}

fn run_end(bytes: &[u8], from: usize, random: &mut StdRng) -> usize {
    (from + random.random_range(0..=MAX_RUN_BYTES)).min(bytes.len())
}

fn interesting_byte(random: &mut StdRng) -> u8 {
    INTERESTING_BYTES[random.random_range(0..INTERESTING_BYTES.len())]
}

fn pick<'a>(seeds: &[&'a [u8]], random: &mut StdRng) -> &'a [u8] {
    seeds[random.random_range(0..seeds.len())]
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn mutated_inputs_never_exceed_the_maximum_length() {
        let mut random = StdRng::seed_from_u64(1);
        let long = vec![b'x'; 2 * MAX_INPUT_BYTES];
        let seeds: [&[u8]; 3] = [b"", b"a", &long];
        for _ in 0..5_000 {
            assert!(mutate(&seeds, &mut random).len() <= MAX_INPUT_BYTES);
        }
    }
}
