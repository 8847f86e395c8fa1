//! Converts between names as users write them and their DNS form. Internationalized names follow RFC 5891, as in
//! browsers.

use std::borrow::Cow;

use hickory_proto::rr::Name;

/// Returns the ASCII form used in queries and certificates, or `None` if the name is invalid.
pub fn ascii(text: &str) -> Option<Cow<'_, str>> {
    if text.is_ascii() {
        return Some(Cow::Borrowed(text));
    }
    idna::domain_to_ascii_cow(text.as_bytes(), idna::AsciiDenyList::EMPTY).ok()
}

/// Returns the Unicode form of a name, for messages.
pub fn to_unicode(name: &str) -> Cow<'_, str> {
    if !name.contains("xn--") {
        return Cow::Borrowed(name);
    }
    match idna::domain_to_unicode(name) {
        (written, Ok(())) => Cow::Owned(written),
        (_, Err(_)) => Cow::Borrowed(name),
    }
}

/// Parses a name. Any character but whitespace is allowed, as in service names (`_sip._tcp`) and classless reverse
/// zones (`0/25.2.0.192.in-addr.arpa`). A trailing dot makes it absolute.
pub fn parse(text: &str) -> Option<Name> {
    let text = ascii(text)?;
    if text == "." {
        return Some(Name::root());
    }
    if text.contains('\\') {
        return Name::from_ascii(&text).ok();
    }
    if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return None;
    }
    let relative = text.strip_suffix('.').unwrap_or(&text);
    let mut name = Name::from_labels(relative.split('.').map(str::as_bytes)).ok()?;
    name.set_fqdn(relative.len() < text.len());
    Some(name)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_are_parsed_and_converted_to_ascii() {
        for (text, expected) in [
            ("shop.example", "shop.example"),
            ("shop.example.", "shop.example."),
            ("Müller.example", "xn--mller-kva.example"),
            // A decomposed umlaut, as macOS writes it, and the ideographic full stop.
            ("mu\u{308}ller\u{3002}example", "xn--mller-kva.example"),
            ("dis_allowed_.müller.example", "dis_allowed_.xn--mller-kva.example"),
            ("_sip._tcp.example", "_sip._tcp.example"),
            ("0/25.2.0.192.in-addr.arpa.", "0/25.2.0.192.in-addr.arpa."),
        ] {
            let name = parse(text).unwrap_or_else(|| panic!("{text} is a name"));
            let labels = expected.strip_suffix('.').unwrap_or(expected).split('.');
            let labels: Vec<&[u8]> = labels.map(str::as_bytes).collect();
            assert_eq!(name.iter().collect::<Vec<_>>(), labels, "{text}");
            assert_eq!(name.is_fqdn(), expected.ends_with('.'), "{text}");
        }
        assert!(parse(".").is_some_and(|name| name.is_root()));
    }

    #[test]
    fn invalid_names_are_rejected() {
        let long = "x".repeat(64);
        for text in ["", "..", "a..b", "a b", "tab\tbed", &long, "xn--\u{fc}.example"] {
            assert_eq!(parse(text), None, "{text:?}");
        }
    }

    #[test]
    fn messages_show_the_unicode_form() {
        assert_eq!(to_unicode("xn--mller-kva.example"), "müller.example");
        assert_eq!(to_unicode("Shop.example"), "Shop.example");
        assert_eq!(to_unicode("xn--\u{7f}.example"), "xn--\u{7f}.example");
    }

    proptest! {
        #[test]
        fn parsing_any_text_never_panics(text in ".{0,300}") {
            if let Some(name) = parse(&text) {
                prop_assert!(name.len() <= 256);
            }
        }
    }
}
