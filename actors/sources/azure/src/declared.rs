//! What an `azure` source declares.

use std::path::PathBuf;

use cloud::{
    declared::{self, Common, MOST_ACCOUNTS, any_text, plain},
    json::text,
};
use kit::{Declared, Shared};
use model::{
    kind::{Check, Findings, Form, Holds, Key, Metric, Takes},
    origins::{Place, Reach},
};
use reqwest::Url;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::identity::Identity;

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
    /// Who the source is, if the secret may go to Microsoft.
    pub(crate) fn identity(
        &self,
        shared: &Shared,
        declared: Declared<'_>,
    ) -> Result<Identity, String> {
        let entry = self
            .client_secret
            .as_deref()
            .map(|name| shared.client.secrets.file(name, declared.origin, &places()));
        let secret_file =
            entry.transpose()?.map(PathBuf::from).or_else(|| self.client_secret_file.clone());
        Ok(Identity {
            sort: self.identity.clone(),
            tenant: self.tenant_id.clone(),
            client: self.client_id.clone(),
            secret_file,
        })
    }
}

/// Who reads a client's secret.
fn places() -> Vec<Place> {
    let login = Url::parse("https://login.microsoftonline.com").expect("it is a URL");
    Reach::new(Vec::new(), None, true).places(&login)
}

impl Check for Declaration {
    const NAME: &'static str = "azure";
    const ABOUT: &'static str = "Subscriptions of Microsoft Azure: finds their resources, and says how they are and what they cost.";
    const KEYS: &'static [Key] = &[
        Key::new(
            "subscriptions",
            Takes::List(MOST_ACCOUNTS, &Takes::Own(&ID)),
            "Their ids; all that the identity sees if absent.",
        ),
        Key::new(
            "identity",
            Takes::OneOf("identity", &["secret", "workload", "managed", "cli"]),
            "How to sign in; the first that the keys and the environment allow if absent.",
        ),
        Key::new("tenant_id", Takes::Own(&ID), "The tenant; AZURE_TENANT_ID if absent."),
        Key::new(
            "client_id",
            Takes::Own(&ID),
            "The application, or a user-assigned identity; AZURE_CLIENT_ID if absent.",
        ),
        Key::new(
            "client_secret",
            Takes::Secret,
            "The entry of `secrets:` that holds its secret; AZURE_CLIENT_SECRET if absent.",
        ),
        Key::new(
            "client_secret_file",
            Takes::File(Holds::Anything),
            "A file that holds it instead.",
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
                    Takes::Own(&CONTAINER),
                    "Where Cost Management writes FOCUS files: `https://ACCOUNT.blob.core.windows.net/CONTAINER/FOLDER`.",
                ),
                declared::FOLDER,
                declared::OWNER_TAG,
                declared::REREAD,
                declared::BUDGETS,
            ]),
            "The bill.",
        ),
    ];
    const METRICS: Option<&'static [Metric]> = Some(cloud::METRICS);
    const IS_SOURCE: bool = true;
    const KNOWS_COST: bool = true;

    fn refuse(document: &Map<String, Value>, found: &mut Findings) {
        declared::refuse(document, found);
        if document.contains_key("client_secret") && document.contains_key("client_secret_file") {
            found.add("client_secret_file", "set this or `client_secret`, not both");
        }
    }

    fn sends(&self) -> Vec<(String, Place)> {
        places()
            .into_iter()
            .filter_map(|place| Some((self.client_secret.clone()?, place)))
            .collect()
    }

    /// The secret always goes to the same server.
    fn reaches_as(&self, _: &Self) -> bool {
        true
    }
}

/// The storage account, the container and the folder of an export. Tokens go to no other host than Azure's.
pub(crate) fn container_of(url: &str) -> Option<(&str, &str, &str)> {
    let (account, path) = url.strip_prefix("https://")?.split_once(".blob.core.windows.net/")?;
    let (container, folder) = path.split_once('/').unwrap_or((path, ""));
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-')
    };
    (is_name(account) && is_name(container) && !folder.contains('?'))
        .then_some((account, container, folder))
}

const ID: Form = Form {
    read: |value| {
        Ok(text(&plain(value, "-.", "an id such as 291bba3f-e0a5-47bc-a099-3bdcb2a50a05")?)
            .to_lowercase()
            .into())
    },
    schema: any_text,
};

const CONTAINER: Form = Form {
    read: |value| {
        let url = model::decode::text(2_000)(value)?;
        let expected = || {
            "expected https://ACCOUNT.blob.core.windows.net/CONTAINER/FOLDER, without a signature"
                .to_owned()
        };
        container_of(&url).map(|_| value.clone()).ok_or_else(expected)
    },
    schema: any_text,
};
