//! Configuration of an `aws` source.

use cloud::{
    declared::{self, Common, MAX_ACCOUNTS, string_schema},
    json::{items, text},
    services::declared as service,
};
use model::kind::{Check, CustomType, Key, KeyProblems, Metric, ValueType};
use serde::Deserialize;
use serde_json::{Map, Value};

/// See [`Check::ABOUT`].
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Declaration {
    #[serde(default)]
    pub(crate) accounts: Vec<Role>,
    pub(crate) profile: Option<String>,
    #[serde(flatten)]
    pub(crate) common: Common,
}

/// The IAM role used to access an account.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Role {
    pub(crate) role_arn: String,
    pub(crate) external_id: Option<String>,
}

const SERVICE: &[Key] = &[
    service::NAME,
    Key::new("account", ValueType::Custom(&ACCOUNT), "One of the source's accounts.").required(),
    Key::new("region", ValueType::Custom(&declared::REGION), "Region of the metrics.").required(),
    service::NAMESPACE.required(),
    service::DIMENSIONS,
    service::METRICS,
    service::WINDOW,
    service::LABELS,
    service::OWN_THRESHOLDS,
];

impl Check for Declaration {
    const NAME: &'static str = "aws";
    const ABOUT: &'static str =
        "Discovers resources in AWS accounts and reports their health and cost.";
    const EXAMPLE: &'static str = "\
sources:
  - aws: { name: prod, regions: [eu-west-1], tags: env=prod }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "accounts",
            ValueType::List(
                MAX_ACCOUNTS,
                &ValueType::Object(&[
                    Key::new(
                        "role_arn",
                        ValueType::Custom(&ROLE),
                        "ARN of the IAM role to assume.",
                    )
                    .required(),
                    Key::new(
                        "external_id",
                        ValueType::Text(1_224),
                        "External id required by the role's trust policy.",
                    ),
                ]),
            ),
            "One IAM role per account, with `role_arn` and optionally `external_id`. Default: the account of the \
             credentials.",
        ),
        Key::new(
            "profile",
            ValueType::Text(200),
            "Profile in the node's AWS configuration to take credentials from.",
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
                    ValueType::Custom(&BUCKET),
                    "Location of the FOCUS files written by Data Exports: `s3://BUCKET/PREFIX`.",
                ),
                Key::new(
                    "region",
                    ValueType::Custom(&declared::REGION),
                    "Region of the bucket. Default: us-east-1, or the source's region in China, GovCloud and \
                     the European Sovereign Cloud.",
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
        let roles = document.get("accounts").map(items).unwrap_or_default();
        let accounts: Vec<&str> =
            roles.iter().filter_map(|role| account_of(text(&role["role_arn"]))).collect();
        if let Some((_, twice)) =
            accounts.iter().enumerate().find(|(n, one)| accounts[..*n].contains(one))
        {
            found.add("accounts", format!("account {twice} is listed twice"));
        }
    }
}

/// Extracts the account id from a role ARN.
pub(crate) fn account_of(arn: &str) -> Option<&str> {
    let ["arn", _, "iam", "", account, role] = arn.splitn(6, ':').collect::<Vec<_>>()[..] else {
        return None;
    };
    (is_account(account) && role.strip_prefix("role/").is_some_and(|name| !name.is_empty()))
        .then_some(account)
}

fn is_account(id: &str) -> bool {
    id.len() == 12 && id.bytes().all(|c| c.is_ascii_digit())
}

/// Splits an export URL into bucket and prefix.
pub(crate) fn bucket_of(url: &str) -> Option<(&str, &str)> {
    let rest = url.strip_prefix("s3://")?;
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let is_name = bucket.len() >= 3
        && bucket.bytes().all(|c| c.is_ascii_alphanumeric() || b".-".contains(&c));
    is_name.then_some((bucket, prefix))
}

pub(crate) const ROLE: CustomType = CustomType {
    read: |value| {
        let arn = model::decode::text(2_000)(value)?;
        account_of(&arn).map(|_| value.clone()).ok_or_else(|| {
            "expected a role ARN such as arn:aws:iam::123456789012:role/monitor".to_owned()
        })
    },
    schema: string_schema,
};

const ACCOUNT: CustomType = CustomType {
    read: |value| {
        let expected = || "expected 12 digits in quotes, such as \"123456789012\"".to_owned();
        is_account(text(value)).then(|| value.clone()).ok_or_else(expected)
    },
    schema: string_schema,
};

const BUCKET: CustomType = CustomType {
    read: |value| {
        let url = model::decode::text(2_000)(value)?;
        bucket_of(&url)
            .map(|_| value.clone())
            .ok_or_else(|| "expected s3://BUCKET/PREFIX".to_owned())
    },
    schema: string_schema,
};
