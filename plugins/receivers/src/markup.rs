//! Escaping for the markup of services.
//!
//! Invariant: text from a monitored target, which arrives in annotations, never mentions a whole channel. Mentions
//! that a user writes into a template still work.

use alerts::Notification;

/// Breaks up a mention without changing its appearance. Chat services have no escape character for mentions.
pub(crate) const ZERO_WIDTH_SPACE: char = '\u{200b}';

/// The kinds whose service finds mentions in the text of a message.
pub(crate) const MENTION_KINDS: [&str; 6] = [
    "discord_configs",
    "googlechat_configs",
    "matrix_configs",
    "mattermost_configs",
    "rocketchat_configs",
    "webex_configs",
];

/// Prefixes that notify a whole channel or role in one of these services.
const GROUP_MENTIONS: [&str; 8] =
    ["@everyone", "@here", "@channel", "@all", "@room", "<!", "<@&", "<users/all"];

/// Disables group mentions in all annotations, before any template prints them.
pub(crate) fn sanitize_annotations(notification: &mut Notification) {
    for (_, alert) in &mut notification.alerts {
        for value in alert.annotations.values_mut().chain([&mut alert.default_summary]) {
            *value = disable_group_mentions(value);
        }
    }
}

pub(crate) fn disable_group_mentions(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        safe.push(character);
        let starts_here = |mention: &&str| {
            text.get(at..at + mention.len()).is_some_and(|part| part.eq_ignore_ascii_case(mention))
        };
        if matches!(character, '@' | '<') && GROUP_MENTIONS.iter().any(starts_here) {
            safe.push(ZERO_WIDTH_SPACE);
        }
    }
    safe
}

/// Escapes Markdown and disables mentions. List markers and bare URLs keep working.
pub(crate) fn escape_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for word in text.split_inclusive(char::is_whitespace) {
        let is_url = word.starts_with("https://") || word.starts_with("http://");
        if is_url && !word.contains(['<', '`', '@']) && !word.contains("](") {
            escaped.push_str(word);
            continue;
        }
        for character in word.chars() {
            // Brackets are common in titles, and only form a link if a destination follows.
            let starts_destination = matches!(character, '(' | ':') && escaped.ends_with(']');
            if starts_destination || "\\*_~`|<>#".contains(character) {
                escaped.push('\\');
            }
            escaped.push(character);
            if matches!(character, '@' | '<') {
                escaped.push(ZERO_WIDTH_SPACE);
            }
        }
    }
    escaped
}

/// Escapes Jira's wiki markup. List markers and bare URLs keep working.
pub(crate) fn escape_wiki(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for word in text.split_inclusive(char::is_whitespace) {
        let is_url = word.starts_with("https://") || word.starts_with("http://");
        if word == "- " || is_url && !word.contains(['[', ']', '{', '}', '|', '!', '\\']) {
            escaped.push_str(word);
            continue;
        }
        let is_heading =
            matches!(word.as_bytes(), [b'h', b'1'..=b'6', b'.', ..] | [b'b', b'q', b'.', ..]);
        for (at, character) in word.char_indices() {
            // These form no markup within a word, where they are common in names and dates.
            let is_inner = matches!(character, '-' | '_')
                && word[..at].ends_with(char::is_alphanumeric)
                && word[at + 1..].starts_with(char::is_alphanumeric);
            match character {
                // Two backslashes would be a line break.
                '\\' => escaped.push_str("&#92;"),
                '.' if is_heading && at == 2 => escaped.push_str("&#46;"),
                _ if !is_inner && "*_-+^~?{}[]|!#(".contains(character) => {
                    escaped.extend(['\\', character]);
                }
                _ => escaped.push(character),
            }
        }
    }
    escaped
}

/// Disables HTML tags in a text that a service shows both as HTML and as it is, so that entities would be visible.
pub(crate) fn disable_tags(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        safe.push(character);
        let starts_name = |next: char| next.is_ascii_alphabetic() || next == '/';
        if character == '<' && text[at + 1..].starts_with(starts_name) {
            safe.push(ZERO_WIDTH_SPACE);
        }
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_is_escaped_outside_of_urls() {
        for (text, expected) in [
            ("- [FIRING:1] a_b *c*", r"- [FIRING:1] a\_b \*c\*"),
            ("see https://a.example/x_y#z\n# b", "see https://a.example/x_y#z\n\\# b"),
            ("[pay](https://a.example)", r"[pay]\(https://a.example)"),
            ("[a http://b](http://c)", r"[a http://b]\(http://c)"),
            ("@ann", "@\u{200b}ann"),
        ] {
            assert_eq!(escape_markdown(text), expected);
        }
    }

    #[test]
    fn wiki_markup_is_escaped_outside_of_urls() {
        for (text, expected) in [
            ("- web-1 disk_usage -gone-", r"- web-1 disk_usage \-gone\-"),
            ("[~ann] {code} !a.png!", r"\[\~ann\] \{code\} \!a.png\!"),
            (r"h1. C:\tmp (x)", r"h1&#46; C:&#92;tmp \(x)"),
            ("https://a.example/x_?y http://b|c]", r"https://a.example/x_?y http://b\|c\]"),
        ] {
            assert_eq!(escape_wiki(text), expected);
        }
    }

    #[test]
    fn tags_are_disabled_and_comparisons_are_not() {
        assert_eq!(disable_tags("<b>1 < 2</b>"), "<\u{200b}b>1 < 2<\u{200b}/b>");
    }

    #[test]
    fn group_mentions_are_disabled_in_any_letter_case() {
        assert_eq!(disable_group_mentions("@Channel @ann @日本"), "@\u{200b}Channel @ann @日本");
    }
}
