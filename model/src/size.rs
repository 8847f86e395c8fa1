//! Sizes in bytes, such as `512MiB`.

/// Parses a whole number with an optional unit: `4096`, `64k`, `2GiB`, `1 gb`. `None` if it is invalid or overflows.
///
/// Case is ignored and all units are powers of 1,024: as in Prometheus, `GB` means `GiB`.
#[must_use]
pub fn parse(text: &str) -> Option<u64> {
    let (count, unit) =
        text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let unit = unit.trim().to_ascii_lowercase();
    let prefix = unit.trim_end_matches('b').trim_end_matches('i');
    let power = ["", "k", "m", "g", "t"].iter().position(|known| *known == prefix)?;
    count.parse::<u64>().ok()?.checked_mul(1 << (10 * power))
}

/// Formats a size in the largest unit that divides it, so that [`parse`] reads it back.
#[must_use]
pub fn format(bytes: u64) -> String {
    let power = if bytes == 0 { 0 } else { (bytes.trailing_zeros() as usize / 10).min(4) };
    format!("{}{}", bytes >> (10 * power), ["", "KiB", "MiB", "GiB", "TiB"][power])
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};
    use serde_json::json;

    use super::*;
    use crate::{decode::size, kind::schema::SIZE};

    #[test]
    fn every_unit_is_a_power_of_1024() {
        for (text, bytes) in [
            ("0", 0),
            ("4096", 4_096),
            ("12B", 12),
            ("1k", 1_024),
            ("1KB", 1_024),
            ("3Mi", 3_145_728),
            ("2GiB", 2_147_483_648),
            ("1 gb", 1_073_741_824),
            ("1TiB ", 1_099_511_627_776),
        ] {
            assert_eq!(parse(text), Some(bytes), "{text}");
            assert_eq!(parse(&format(bytes)), Some(bytes), "{text}");
        }
        for text in ["", "GiB", " 1", "-1", "1.5GiB", "1PiB", "1 G B", "1GiB1MiB", "16777216TiB"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    #[test]
    fn the_decoder_takes_numbers_and_text_within_its_range() {
        let decode = size(1_024, 4_096);
        for value in [json!(2_048), json!(2_048.0), json!("2048"), json!("2KiB")] {
            assert_eq!(decode(&value), Ok(2_048), "{value}");
        }
        assert_eq!(decode(&json!("5k")).unwrap_err(), "5KiB is outside 1KiB to 4KiB");
        assert_eq!(decode(&json!(1_023)).unwrap_err(), "1023 is outside 1KiB to 4KiB");
        for value in [json!("much"), json!(-1), json!(1.5), json!(true)] {
            assert!(
                decode(&value).unwrap_err().starts_with("expected a size in whole units"),
                "{value}"
            );
        }
    }

    #[test]
    fn the_parser_accepts_exactly_what_the_schema_pattern_matches() {
        let pattern = regex::Regex::new(SIZE).unwrap();
        let parts = ["0", "7", "12", "k", "M", "g", "T", "P", "i", "I", "b", "B", " ", ".", "é"];
        let (mut random, mut accepted) = (StdRng::seed_from_u64(42), 0);
        for _ in 0..20_000 {
            let text: String = (0..random.random_range(0..5))
                .map(|_| parts[random.random_range(0..parts.len())])
                .collect();
            assert_eq!(parse(&text).is_some(), pattern.is_match(&text), "{text:?}");
            accepted += u32::from(pattern.is_match(&text));
        }
        assert!(accepted > 500, "only {accepted} inputs were sizes");
    }
}
