//! Content negotiation with the `Accept` header (RFC 9110 section 12.5.1).

use axum::http::{HeaderMap, header::ACCEPT};

/// Returns the quality value (0 to 1) of the most specific range that matches `media_type`, or 0 if none does.
pub(crate) fn accept_quality(headers: &HeaderMap, media_type: &str) -> f32 {
    let group = media_type.split('/').next().unwrap_or_default();
    let values = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let ranges = values.flat_map(|value| value.split(',')).map(range);
    let fitting = ranges.filter_map(|(range, quality)| {
        let exact = match range.split_once('/') {
            _ if range.eq_ignore_ascii_case(media_type) => 2,
            Some((of, "*")) if of.eq_ignore_ascii_case(group) => 1,
            Some(("*", "*")) => 0,
            _ => return None,
        };
        Some((exact, quality))
    });
    let best = fitting.reduce(|one, other| if other > one { other } else { one });
    best.map_or(0.0, |(_, quality)| quality)
}

/// Splits a media range into the range without parameters and its weight.
fn range(text: &str) -> (&str, f32) {
    let mut parts = text.split(';').map(str::trim);
    let range = parts.next().unwrap_or_default();
    let weight = parts.find_map(|part| part.strip_prefix("q=").or(part.strip_prefix("Q=")));
    (range, weight.and_then(|text| text.parse().ok()).unwrap_or(1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_specific_range_wins() {
        for (accept, expected) in [
            ("", 0.0),
            ("text/plain", 1.0),
            ("Text/Plain; version=0.0.4; q=0.3, */*;q=0.1", 0.3),
            ("text/*;q=0.2, */*", 0.2),
            ("application/json, */*;q=0.5", 0.5),
            ("text/plain;q=0, */*", 0.0),
            ("text/plain;version=1;q=0.3, text/plain;version=0.0.4;q=0.2", 0.3),
            ("application/json", 0.0),
        ] {
            let headers = HeaderMap::from_iter([(ACCEPT, accept.parse().unwrap())]);
            assert!((accept_quality(&headers, "text/plain") - expected).abs() < 1e-6, "{accept}");
        }
    }
}
