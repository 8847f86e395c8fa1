//! Converts the monitors of PostgreSQL, MySQL and Redis.
//!
//! Invariant: no message quotes a connection string or a query, since either can have a password.

use config::guess::guess;
use percent_encoding::percent_decode_str;
use url::Url;

use super::{checks::has_conditions, monitor::Monitor, row::Row};
use crate::draft::Draft;

const KINDS: [&str; 3] = ["postgres", "mysql", "redis"];

pub(super) fn convert(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    if let Err(reason) = connection(draft, monitor) {
        draft.blockers.push(format!("its connection string {reason}"));
        return;
    }
    let query = row.trimmed("database_query").to_ascii_lowercase();
    let is_trivial = matches!(query.trim_end_matches(';'), "" | "select 1" | "select now()");
    if draft.kind != "redis" && (!is_trivial || has_conditions(row)) {
        draft.lost.push(
            "the SQL query and its conditions; add them as `queries` with a threshold".to_owned(),
        );
    }
    draft.notes.push(
        "the server's health rules apply too, such as for connections and replication".to_owned(),
    );
}

fn connection(draft: &mut Draft, monitor: &Monitor<'_>) -> Result<(), String> {
    let row = monitor.row;
    let text = row.trimmed("database_connection_string");
    let url = Url::parse(&text).map_err(|_| "is not a URL")?;
    let guessed = guess(monitor.kinds, &text)?;
    let checks = &guessed.declaration["check"];
    let kind = KINDS.into_iter().find(|kind| row.is("type", kind) && checks[kind].is_object());
    draft.kind = kind.ok_or("is not a URL of this type of database")?;
    draft.check = checks[draft.kind].clone();
    match password(row, &url) {
        Some(password) => draft.secret("password_secret", password),
        None if guessed.had_password => {
            return Err("has a password, but not as USER:PASSWORD@HOST".to_owned());
        }
        None => {}
    }
    if draft.check["tls"] == true {
        // Unlike libpq, the drivers for Node.js also verify the certificate with `sslmode=require`.
        let is_unverified = url.query_pairs().any(|(_, value)| value == "no-verify")
            || (draft.kind == "redis" && row.is_on("ignore_tls"));
        draft.check["verify"] = (!is_unverified).into();
    }
    Ok(())
}

fn password(row: &Row, url: &Url) -> Option<String> {
    // The password field of a MySQL monitor shares its column with RADIUS.
    let separate = row.text("radius_password").filter(|_| row.is("type", "mysql"));
    let in_url = url.password().map(|encoded| percent_decode_str(encoded).decode_utf8_lossy());
    separate.or(in_url).map(String::from)
}
