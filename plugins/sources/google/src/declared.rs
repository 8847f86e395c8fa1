//! Configuration of a `google` source.

use std::path::PathBuf;

use cloud::{
    Credential,
    declared::{self, Common, MAX_ACCOUNTS, string_schema, url_safe_name},
    services::declared as service,
};
use kit::Shared;
use model::{
    kind::{Check, CustomType, FileContent, Key, KeyProblems, Metric, ValueType},
    origins::{RequestRouting, SecretDestination},
    spec::Origin,
};
use reqwest::Url;
use serde::Deserialize;
use serde_json::{Map, Value};

/// See [`Check::ABOUT`].
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Declaration {
    pub(crate) projects: Vec<String>,
    #[serde(default)]
    pub(crate) zones: Vec<String>,
    credentials_file: Option<PathBuf>,
    credentials_secret: Option<String>,
    #[serde(flatten)]
    pub(crate) common: Common,
}

impl Declaration {
    /// Returns the configured credentials, if there are any.
    pub(crate) fn credentials(&self, shared: &Shared, origin: Origin) -> Option<Credential> {
        let name = self.credentials_secret.as_deref();
        let secret = name.map(|name| shared.client.secrets.bind(name, origin, destinations()));
        Credential::of(self.credentials_file.clone(), secret)
    }
}

/// The APIs that receive tokens.
fn destinations() -> Vec<SecretDestination> {
    let routing = RequestRouting::new(Vec::new(), None, true);
    let apis = ["bigquery", "compute", "monitoring", "sqladmin"];
    let urls = apis.map(|api| Url::parse(&format!("https://{api}.googleapis.com")));
    urls.iter().flatten().flat_map(|url| routing.destinations(url)).collect()
}

const SERVICE: &[Key] = &[
    service::NAME,
    Key::new("project", ValueType::Custom(&PROJECT), "One of the source's projects.").required(),
    service::NAMESPACE.required(),
    service::DIMENSIONS,
    service::METRICS,
    service::WINDOW,
    service::LABELS,
    service::OWN_THRESHOLDS,
];

impl Check for Declaration {
    const NAME: &'static str = "google";
    const ABOUT: &'static str =
        "Discovers resources in Google Cloud projects and reports their health and cost.";
    const EXAMPLE: &'static str = "\
sources:
  - google: { name: prod, projects: [shop-prod] }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "projects",
            ValueType::List(MAX_ACCOUNTS, &ValueType::Custom(&PROJECT)),
            "Project ids.",
        )
        .required(),
        Key::new(
            "zones",
            ValueType::List(100, &ValueType::Custom(&declared::REGION)),
            "Monitor only instances and volumes in these zones, which are listed individually.",
        ),
        Key::new(
            "credentials_file",
            ValueType::File(FileContent::Anything),
            "Service account key or Workload Identity Federation file. Default: Application Default Credentials.",
        ),
        Key::new(
            "credentials_secret",
            ValueType::Secret,
            "The secret to use instead of `credentials_file`, with the origin `https://*.googleapis.com`. A stored \
             secret must be a service account key.",
        ),
        declared::REGIONS,
        declared::RESOURCE_KINDS,
        declared::TARGETS,
        declared::TAGS,
        declared::REFRESH,
        declared::TTL,
        declared::CALLS_PER_SECOND,
        declared::LIMITS,
        declared::METRICS,
        Key::new(
            "services",
            ValueType::List(service::MAX_SERVICES, &ValueType::Object(SERVICE)),
            service::ABOUT,
        ),
        Key::new(
            "cost",
            ValueType::Object(&[
                Key::new(
                    "export",
                    ValueType::Custom(&TABLE),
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
    const RUNS_ON_AGENTS: bool = false;
    const SUPPORTS_COST: bool = true;

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        declared::validate(document, found);
        service::validate_each(document, found, |entry, found| {
            // The names are inserted into a filter.
            for (name, _) in service::entries(&entry["dimensions"]) {
                let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "._".contains(c));
                if !is_plain || !name.contains('.') {
                    let detail = format!(
                        "{name:?} is not a name such as `resource.labels.topic_id` or `metric.labels.state`"
                    );
                    found.add("dimensions", detail);
                }
            }
        });
        if document.contains_key("credentials_file") && document.contains_key("credentials_secret")
        {
            found.add("credentials_secret", "set this or `credentials_file`, not both");
        }
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        let pair = |to| Some((self.credentials_secret.clone()?, to));
        destinations().into_iter().filter_map(pair).collect()
    }
}

const PROJECT: CustomType = CustomType {
    read: |value| url_safe_name(value, "-.:", "a project id, such as shop-prod"),
    schema: string_schema,
};

/// A table name. It is inserted into a query, so characters that could end its quotes are not allowed.
const TABLE: CustomType = CustomType {
    read: |value| {
        const EXPECTED: &str =
            "a table such as billing-1.export.gcp_billing_export_resource_v1_0A1B2C";
        let table = url_safe_name(value, "-_.:", EXPECTED)?;
        let is_whole =
            cloud::json::text(&table).split('.').filter(|part| !part.is_empty()).count() >= 3;
        is_whole.then_some(table).ok_or_else(|| format!("expected {EXPECTED}"))
    },
    schema: string_schema,
};
