//! Makes a log line safe to show and to send.
//!
//! Invariant: secrets are removed before the line is shortened, so that a cut cannot hide one from its pattern.

use std::{borrow::Cow, sync::LazyLock};

use regex::Regex;

use crate::compile;

/// The length of a cell in a table of details.
const MAX_CHARS: usize = 1_000;

/// The control sequences of ECMA-48, such as colours.
static ESCAPES: LazyLock<Regex> = LazyLock::new(|| built_in(r"\x1b\[[0-?]*[ -/]*[@-~]"));
/// The groups capture the text around a secret, which is retained.
static SECRETS: LazyLock<Regex> = LazyLock::new(|| {
    built_in(
        r#"(?x)
        # Headers, whose values contain spaces.
          ( (?i-u:authorization|cookie) \\?["']? \x20*[=:]\x20* \\?["']? ) [^"\n]+
        # Named values, also in JSON and in JSON within a string, and flags.
        | ( (?i-u:passw|(?:\b|_)pass\b|passphrase|pwd|secret|token|credential|signature|session[_-]?id|(?:api|access|private)[_-]?key)
            (?: [A-Za-z0-9_-]* \\?["']? \x20*(?:=>|[=:]) | [A-Za-z0-9._-]*= ) \x20*
          | --(?:password|token)\x20+ )
          (?: \\".*?\\" | "(?:[^"\\]|\\.)*"? | '[^']*'? | (?i-u:bearer\x20+)?[^\s&]+ )
        | ( (?i-u:bearer)\x20+ ) [A-Za-z0-9._~+/=-]{8,}
        # The user and password of a URL.
        | ( :// ) [^/\s]+ ( @ )
        # JSON Web Tokens, and the IDs of AWS access keys.
        | eyJ[A-Za-z0-9_-]+\.[A-Za-z0-9._-]+
        | A[KS]IA[A-Z0-9]{16}"#,
    )
});

fn built_in(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the built-in patterns are tested")
}

pub(crate) fn without_colours(line: &str) -> Cow<'_, str> {
    // Almost no line has any, and this test is faster than the pattern.
    match memchr::memchr(0x1b, line.as_bytes()) {
        Some(_) => ESCAPES.replace_all(line, ""),
        None => Cow::Borrowed(line),
    }
}

/// Removes secrets, control characters and chat mentions from lines.
#[derive(Debug, Clone)]
pub struct Redactor {
    custom: Option<Regex>,
}

impl Redactor {
    /// Creates a redactor that also hides the matches of `pattern`.
    ///
    /// # Errors
    ///
    /// The pattern is invalid.
    pub fn new(pattern: Option<&str>) -> Result<Self, String> {
        Ok(Self { custom: pattern.map(compile).transpose()? })
    }

    /// Returns the line as it may be shown, with at most 1,000 characters.
    #[must_use]
    pub fn clean(&self, line: &str) -> String {
        let mut line = without_colours(line).into_owned();
        if let Some(custom) = &self.custom {
            line = custom.replace_all(&line, "***").into_owned();
        }
        let line = SECRETS.replace_all(&line, "${1}${2}${3}${4}***${5}");
        let mut previous = ' ';
        let harmless = |character: char| {
            let replacement = match character {
                // Chat services ignore the full-width forms in `@here`, `<@U1>` and `<!channel>`.
                '@' if !previous.is_ascii_alphanumeric() => '＠',
                '!' if previous == '<' => '！',
                // Line separators and overrides of the text direction.
                '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => ' ',
                _ if character.is_control() => ' ',
                _ => character,
            };
            previous = character;
            replacement
        };
        line.chars().take(MAX_CHARS).map(harmless).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_hostile_text_are_removed() {
        let redactor = Redactor::new(Some("[0-9]{16}")).unwrap();
        for (line, expected) in [
            ("login DB_PASSWORD=hunter2 user=ann", "login DB_PASSWORD=*** user=ann"),
            (r#"{"api_key": "a \" b", "n": 1}"#, r#"{"api_key": ***, "n": 1}"#),
            (r#"body="{\"token\":\"a b\"}""#, r#"body="{\"token\":***}""#),
            ("GET /?access_token=abc&page=2", "GET /?access_token=***&page=2"),
            ("db.password.2=a DB_PASS=b bypass=c", "db.password.2=*** DB_PASS=*** bypass=c"),
            ("Authorization: Basic YTpi", "Authorization: ***"),
            ("sent Bearer abcdefgh1 twice", "sent Bearer *** twice"),
            ("postgres://shop:p@ss@db/orders", "postgres://***＠db/orders"),
            ("card 4111111111111111 of a@b.example", "card *** of a@b.example"),
            ("\x1b[36mpassword\x1b[0m=abc\r\u{202e}", "password=***  "),
            ("@here <!channel> <@U1>", "＠here <！channel> <＠U1>"),
            ("at Token.parse(Token.java:42)", "at Token.parse(Token.java:42)"),
            ("Failed password for root", "Failed password for root"),
        ] {
            assert_eq!(redactor.clean(line), expected);
            assert_eq!(redactor.clean(&format!("{}{line}", " ".repeat(2_000))).len(), MAX_CHARS);
        }
        let at_the_cut = format!("{}4111111111111111", "x".repeat(MAX_CHARS - 8));
        assert!(redactor.clean(&at_the_cut).ends_with("x***"));
    }
}
