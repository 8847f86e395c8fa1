//! Fuzz targets for the responses of Redis servers and for the removal of SQL literals.
//!
//! `make fuzz` runs them with coverage guidance; the tests below run them on the corpus and mutations of it.

use crate::literals::{Dialect, redact};
pub use crate::redis::fuzzing::{info as redis_info, resp};

pub use crate::postgres::bounded::frames as postgres_frames;

/// Marks the text that must be removed. It is one character, so that any part of a secret shows.
const SECRET: char = '☃';

/// Checks that any text can be redacted, and that no string or comment of a valid statement remains, even if the
/// statement is cut off. Each part of the input between `|` becomes a token, whose kind its first character selects.
///
/// # Panics
///
/// If the property is violated.
pub fn sql_literals(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes).replace(SECRET, "");
    for dialect in [Dialect::Postgres, Dialect::Mysql] {
        redact(&text, dialect);
        let sql: String = text.split('|').map(|part| token(part, dialect) + " ").collect();
        for cut in [sql.len(), sql.len() / 2, bytes.len()] {
            let Some(sql) = sql.get(..cut) else { continue };
            let redacted = redact(sql, dialect);
            assert!(!redacted.contains(SECRET), "{dialect:?}: {sql:?} became {redacted:?}");
        }
    }
}

/// Quotes a part as one valid token.
fn token(part: &str, dialect: Dialect) -> String {
    let mut characters = part.chars();
    let kind = characters.next().map_or(0, u32::from) % 8;
    let text = characters.as_str();
    let secret = format!("{SECRET}{text}{SECRET}");
    let doubled = |text: &str, quote: &str| {
        format!("{quote}{}{quote}", text.replace(quote, &quote.repeat(2)))
    };
    let escaped = || secret.replace('\\', "\\\\").replace('\'', "\\'");
    let line = || secret.replace(['\r', '\n'], "");
    match (kind, dialect) {
        (0, _) => doubled(&secret, "'"),
        (1, Dialect::Postgres) => format!("E'{}'", escaped()),
        (1, Dialect::Mysql) => format!("'{}'", escaped()),
        (2, Dialect::Postgres) => format!("$tag${}$tag$", secret.replace("tag", "gat")),
        (2, Dialect::Mysql) => doubled(&secret, "\""),
        (3, Dialect::Postgres) => doubled(text, "\""),
        (3, Dialect::Mysql) => doubled(text, "`"),
        (4, _) => format!("/*{}*/", secret.replace('*', " * ")),
        (5, _) => format!("-- {}\n", line()),
        (6, Dialect::Postgres) => format!("--{}\r", line()),
        (6, Dialect::Mysql) => format!("#{}\n", line()),
        // Two minus signs without a space are arithmetic.
        (_, Dialect::Mysql) => "1--1".to_owned(),
        (_, Dialect::Postgres) => "$1".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_reply_does_not_depend_on_how_it_is_split() {
        mutate::short("resp", 5_000, super::resp);
    }

    #[test]
    fn any_info_gives_finite_values_and_unique_series() {
        mutate::short("redis_info", 1_000, super::redis_info);
    }

    #[test]
    fn no_quoted_secret_survives_redaction() {
        mutate::short("sql_literals", 5_000, super::sql_literals);
    }
}
