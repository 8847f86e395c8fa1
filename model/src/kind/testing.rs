//! Sample check kinds for testing kind-independent code.

use serde::Deserialize;
use serde_json::{Map, Value};

use super::{Absent, Check, Findings, Holds, Key, Kind, Kinds, Metric, Takes};
use crate::{Millis, check::Runs};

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
        Key::new("url", Takes::Url, "Where.").required().target(),
        Key::new("headers", Takes::Headers, "Headers to send."),
        Key::new("body_contains", Takes::Text(100), "Expected text."),
        Key::new("bearer_token_file", Takes::File(Holds::Anything), "The token."),
        Key::new("ca_file", Takes::File(Holds::Authorities), "CA certificates."),
        Key::new("follow_redirects", Takes::Whole(0, 20), "Maximum redirects.").or(Absent::Usual("0")),
        Key::new("status", Takes::List(8, &Takes::Text(7)), "Passing statuses.")
            .or(Absent::Usual(r#"["200-299"]"#)),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[DURATION]);

    fn refuse(document: &Map<String, Value>, found: &mut Findings) {
        if document.contains_key("bearer_token_file") && document.contains_key("headers") {
            found.add("headers", "set this or a token");
        }
    }

    fn concerns(&self, found: &mut Findings) {
        if self.url.ends_with(":99999/") {
            found.add("url", "there is no such port");
        }
    }

    fn reaches_as(&self, former: &Self) -> bool {
        self.url.split('/').nth(2) == former.url.split('/').nth(2)
    }
}

#[derive(Deserialize)]
pub(crate) struct Tcp {}

impl Check for Tcp {
    const NAME: &'static str = "tcp";
    const ABOUT: &'static str = "A connection.";
    const KEYS: &'static [Key] = &[
        Key::new("address", Takes::Address, "Where.").required().target(),
        Key::new("tries", Takes::Whole(1, 9), "Number of attempts.").or(Absent::Filled("3")),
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
    const KEYS: &'static [Key] =
        &[Key::new("ttl", Takes::Span(Millis(1_000), crate::spec::MAX_TTL), "Maximum time between reports.")
            .required()];
    const METRICS: Option<&'static [Metric]> = None;

    fn runs(&self) -> Runs {
        Runs::Reported(self.ttl)
    }
}
