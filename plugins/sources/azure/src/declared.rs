//! Configuration of an `azure` source.

use std::path::PathBuf;

use cloud::{
    Credential,
    declared::{self, Common, MAX_ACCOUNTS, string_schema, url_safe_name},
    json::text,
    services::declared as service,
};
use kit::{CheckContext, Shared};
use model::{
    kind::{Check, CustomType, FileContent, Key, KeyProblems, Metric, ValueType},
    origins::{RequestRouting, SecretDestination},
};
use reqwest::Url;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{identity::Identity, metrics::NO_PERCENTILES};

/// See [`Check::ABOUT`].
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Declaration {
    #[serde(default)]
    pub(crate) subscriptions: Vec<String>,
    identity: Option<String>,
    tenant_id: Option<String>,
    client_id: Option<String>,
    client_secret: Option<String>,
    client_secret_file: Option<PathBuf>,
    #[serde(flatten)]
    pub(crate) common: Common,
}

impl Declaration {
    /// Builds the source's identity.
    pub(crate) fn identity(&self, shared: &Shared, check_context: CheckContext<'_>) -> Identity {
        let secret = self.client_secret.as_deref().map(|name| {
            shared.client.secrets.bind(name, check_context.origin, secret_destinations())
        });
        Identity {
            method: self.identity.clone(),
            tenant: self.tenant_id.clone(),
            client: self.client_id.clone(),
            secret: Credential::of(self.client_secret_file.clone(), secret),
        }
    }
}

/// The destinations that a client secret is sent to.
fn secret_destinations() -> Vec<SecretDestination> {
    let login = Url::parse("https://login.microsoftonline.com").expect("the URL is valid");
    RequestRouting::new(Vec::new(), None, true).destinations(&login)
}

const SERVICE: &[Key] = &[
    service::NAME,
    Key::new("resource", ValueType::Custom(&RESOURCE), "Azure's id of the resource.").required(),
    service::NAMESPACE,
    service::DIMENSIONS,
    service::METRICS,
    service::WINDOW,
    service::LABELS,
    service::OWN_THRESHOLDS,
];

impl Check for Declaration {
    const NAME: &'static str = "azure";
    const ABOUT: &'static str =
        "Discovers resources in Azure subscriptions and reports their health and cost.";
    const EXAMPLE: &'static str = "\
sources:
  - azure: { name: prod, identity: managed }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "subscriptions",
            ValueType::List(MAX_ACCOUNTS, &ValueType::Custom(&ID)),
            "Subscription ids. Default: all that the identity can access.",
        ),
        Key::new(
            "identity",
            ValueType::OneOf("identity", &["secret", "workload", "managed", "cli"]),
            "Authentication method. Default: the first that the keys and the environment allow.",
        ),
        Key::new("tenant_id", ValueType::Custom(&ID), "Tenant id. Default: AZURE_TENANT_ID."),
        Key::new(
            "client_id",
            ValueType::Custom(&ID),
            "Client id of the application or user-assigned managed identity. Default: AZURE_CLIENT_ID.",
        ),
        Key::new(
            "client_secret",
            ValueType::Secret,
            "Entry in `secrets:` with the client secret. Default: AZURE_CLIENT_SECRET.",
        ),
        Key::new(
            "client_secret_file",
            ValueType::File(FileContent::Anything),
            "File with the client secret, instead of `client_secret`.",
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
                    ValueType::Custom(&CONTAINER),
                    "Location of the FOCUS files written by Cost Management: \
                     `https://ACCOUNT.blob.core.windows.net/CONTAINER/FOLDER`.",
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
            let mut metrics = service::entries(&entry["metrics"]);
            if metrics.any(|(_, metric)| text(&metric["statistic"]).starts_with('p')) {
                found.add("metrics", NO_PERCENTILES);
            }
        });
        if document.contains_key("client_secret") && document.contains_key("client_secret_file") {
            found.add("client_secret_file", "set this or `client_secret`, not both");
        }
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        secret_destinations()
            .into_iter()
            .filter_map(|place| Some((self.client_secret.clone()?, place)))
            .collect()
    }

    /// The secret always goes to the same server.
    fn has_same_destinations(&self, _: &Self) -> bool {
        true
    }
}

/// Splits an export URL into storage account, container and directory. Only Azure's host is accepted, so tokens go
/// nowhere else.
pub(crate) fn container_of(url: &str) -> Option<(&str, &str, &str)> {
    let (account, path) = url.strip_prefix("https://")?.split_once(".blob.core.windows.net/")?;
    let (container, dir) = path.split_once('/').unwrap_or((path, ""));
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-')
    };
    (is_name(account) && is_name(container) && !dir.contains('?'))
        .then_some((account, container, dir))
}

const ID: CustomType = CustomType {
    read: |value| {
        Ok(text(&url_safe_name(value, "-.", "an id such as 291bba3f-e0a5-47bc-a099-3bdcb2a50a05")?)
            .to_lowercase()
            .into())
    },
    schema: string_schema,
};

/// A resource id. It becomes the path of a URL, so it must not be able to leave its subscription.
const RESOURCE: CustomType = CustomType {
    read: |value| {
        let id = model::decode::text(2_000)(value)?.to_lowercase();
        let is_id = id.starts_with("/subscriptions/")
            && id.contains("/providers/")
            && !id.contains(['%', '\\'])
            && id.split('/').skip(1).all(|segment| !["", ".", ".."].contains(&segment));
        let expected = "expected /subscriptions/ID/resourceGroups/GROUP/providers/TYPE/NAME";
        is_id.then(|| value.clone()).ok_or_else(|| expected.to_owned())
    },
    schema: string_schema,
};

const CONTAINER: CustomType = CustomType {
    read: |value| {
        let url = model::decode::text(2_000)(value)?;
        let expected = || {
            "expected https://ACCOUNT.blob.core.windows.net/CONTAINER/FOLDER, without a SAS token"
                .to_owned()
        };
        container_of(&url).map(|_| value.clone()).ok_or_else(expected)
    },
    schema: string_schema,
};
