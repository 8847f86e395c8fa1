//! Sample check kinds for testing kind-independent code.

use serde::Deserialize;
use serde_json::{Map, Value};

use super::{Absent, Check, FileContent, Key, KeyProblems, Kind, Kinds, Metric, ValueType};
use crate::{Millis, check::RunsOn};

pub(crate) const KINDS: Kinds =
    Kinds::new(&[Kind::of::<Http>(), Kind::of::<Tcp>(), Kind::of::<Push>()]);

const DURATION: Metric = Metric::new("duration_ms", "ms", "Duration of the check.");

#[derive(Deserialize)]
pub(crate) struct Http {
    url: String,
}

impl Check for Http {
    const NAME: &'static str = "http";
    const ABOUT: &'static str = "A request.";
    const KEYS: &'static [Key] = &[
        Key::new("url", ValueType::Url, "Where.").required().target(),
        Key::new("headers", ValueType::Headers, "Headers to send."),
        Key::new("body_contains", ValueType::Text(100), "Expected text."),
        Key::new("bearer_token_file", ValueType::File(FileContent::Anything), "The token."),
        Key::new("ca_file", ValueType::File(FileContent::CaCertificates), "CA certificates."),
        Key::new("follow_redirects", ValueType::Integer(0, 20), "Maximum redirects.")
            .or(Absent::Implied("0")),
        Key::new("status", ValueType::List(8, &ValueType::Text(7)), "Passing statuses.")
            .or(Absent::Implied(r#"["200-299"]"#)),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[DURATION]);

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        if document.contains_key("bearer_token_file") && document.contains_key("headers") {
            found.add("headers", "set this or a token");
        }
    }

    fn warnings(&self, found: &mut KeyProblems) {
        if self.url.ends_with(":99999/") {
            found.add("url", "there is no such port");
        }
    }

    fn has_same_destinations(&self, previous: &Self) -> bool {
        self.url.split('/').nth(2) == previous.url.split('/').nth(2)
    }
}

#[derive(Deserialize)]
pub(crate) struct Tcp {}

impl Check for Tcp {
    const NAME: &'static str = "tcp";
    const ABOUT: &'static str = "A connection.";
    const KEYS: &'static [Key] = &[
        Key::new("address", ValueType::Address, "Where.").required().target(),
        Key::new("tries", ValueType::Integer(1, 9), "Number of attempts.").or(Absent::Filled("3")),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[DURATION]);
}

#[derive(Deserialize)]
pub(crate) struct Push {
    ttl: Millis,
}

impl Check for Push {
    const NAME: &'static str = "push";
    const ABOUT: &'static str = "A report.";
    const KEYS: &'static [Key] = &[Key::new(
        "ttl",
        ValueType::Duration(Millis(1_000), crate::spec::MAX_TTL),
        "Maximum time between reports.",
    )
    .required()];
    const METRICS: Option<&'static [Metric]> = None;

    fn runs(&self) -> RunsOn {
        RunsOn::Reported(self.ttl)
    }
}
