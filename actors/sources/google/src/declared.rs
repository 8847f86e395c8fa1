//! Configuration of a `google` source.

use std::path::PathBuf;

use cloud::declared::{self, Common, MOST_ACCOUNTS, any_text, plain};
use model::kind::{Check, Findings, Form, Holds, Key, Metric, Takes};
use serde::Deserialize;
use serde_json::{Map, Value};

/// See [`Check::ABOUT`].
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Declaration {
    pub(crate) projects: Vec<String>,
    #[serde(default)]
    pub(crate) zones: Vec<String>,
    pub(crate) credentials_file: Option<PathBuf>,
    #[serde(flatten)]
    pub(crate) common: Common,
}

impl Check for Declaration {
    const NAME: &'static str = "google";
    const ABOUT: &'static str = "Discovers resources in Google Cloud projects and reports their health and cost.";
    const KEYS: &'static [Key] = &[
        Key::new(
            "projects",
            Takes::List(MOST_ACCOUNTS, &Takes::Own(&PROJECT)),
            "Project ids.",
        )
        .required(),
        Key::new(
            "zones",
            Takes::List(100, &Takes::Own(&declared::REGION)),
            "Monitor only instances and volumes in these zones, which are listed individually.",
        ),
        Key::new(
            "credentials_file",
            Takes::File(Holds::Anything),
            "Service account key or Workload Identity Federation file. Default: Application Default Credentials.",
        ),
        declared::REGIONS,
        declared::WHAT,
        declared::TAGS,
        declared::REFRESH,
        declared::TTL,
        declared::PACE,
        declared::LIMITS,
        declared::METRICS,
        Key::new(
            "cost",
            Takes::Object(&[
                Key::new(
                    "export",
                    Takes::Own(&TABLE),
                    "BigQuery table of the detailed usage cost export: `PROJECT.DATASET.TABLE`.",
                ),
                declared::FOLDER,
                declared::OWNER_TAG,
                declared::REREAD,
                declared::BUDGETS,
            ]),
            "Billing export and budgets.",
        ),
    ];
    const METRICS: Option<&'static [Metric]> = Some(cloud::METRICS);
    const IS_SOURCE: bool = true;
    const KNOWS_COST: bool = true;

    fn refuse(document: &Map<String, Value>, found: &mut Findings) {
        declared::refuse(document, found);
    }
}

const PROJECT: Form = Form {
    read: |value| plain(value, "-.:", "a project id, such as shop-prod"),
    schema: any_text,
};

/// A table name. It is inserted into a query, so characters that could end its quotes are not allowed.
const TABLE: Form = Form {
    read: |value| {
        const EXPECTED: &str =
            "a table such as billing-1.export.gcp_billing_export_resource_v1_0A1B2C";
        let table = plain(value, "-_.:", EXPECTED)?;
        let is_whole =
            cloud::json::text(&table).split('.').filter(|part| !part.is_empty()).count() >= 3;
        is_whole.then_some(table).ok_or_else(|| format!("expected {EXPECTED}"))
    },
    schema: any_text,
};
