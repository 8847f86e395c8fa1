//! Forms, guesses, test runs and exports of the check editor.

use std::collections::BTreeMap;

use model::{
    HealthStatus,
    kind::{Absent, Key, ValueType, schema},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use utoipa::ToSchema;

use crate::schema::health_status_schema;

/// A declaration without the keys that have their default value.
#[derive(Serialize, ToSchema)]
pub struct ExportedDeclaration {
    /// Resource id.
    pub id: String,
    /// The declaration, with secrets redacted.
    #[schema(value_type = std::collections::BTreeMap<String, Value>)]
    pub declaration: Map<String, Value>,
    /// The same as a configuration file.
    pub yaml: String,
    /// The configuration file that declares the resource, if one does.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub file: Option<String>,
}

/// A schema has its keys in alphabetical order. These common ones come first instead.
const LEADING: [&str; 10] = [
    "labels",
    "description",
    "timeout",
    "failures",
    "successes",
    "type",
    "thresholds",
    "depends_on",
    "warning",
    "critical",
];

/// The forms of the check editor.
#[derive(Serialize, ToSchema)]
pub struct CheckForms {
    /// The kinds of check and source in this build.
    pub kinds: Vec<CheckForm>,
    /// The keys of a resource, other than its check.
    pub resource: Vec<FormField>,
    /// The labels that a new resource needs to be in the caller's scope.
    pub labels: BTreeMap<String, String>,
}

/// The form for one kind of check.
#[derive(Serialize, ToSchema)]
pub struct CheckForm {
    /// The kind.
    pub name: &'static str,
    /// A one-sentence description.
    pub about: &'static str,
    /// The usual type of resources with this check.
    pub resource_type: &'static str,
    /// True if the kind discovers resources.
    pub is_source: bool,
    /// The default interval.
    pub interval: String,
    /// The keys of the check.
    pub fields: Vec<FormField>,
}

/// One key of a declaration.
#[derive(Default, Serialize, ToSchema)]
pub struct FormField {
    /// The key.
    pub name: String,
    /// Help text.
    pub about: String,
    /// The control: `text`, `multiline`, `number`, `choice`, `list`, `map`, `object`, `header` for text or a secret,
    /// or `any` for JSON or text.
    pub input: &'static str,
    /// True if the key must be set.
    pub required: bool,
    /// True if the key names the target of the check.
    pub is_target: bool,
    /// True if the value is a file or code, which the API does not accept for a check that a node runs.
    pub needs_agent: bool,
    /// The default value as text; empty if there is none.
    pub placeholder: String,
    /// The values of a `choice`.
    pub choices: Vec<Value>,
    /// The keys of an `object`, or one field that describes the items of a `list` or `map`.
    #[schema(no_recursion)]
    pub fields: Vec<FormField>,
}

impl FormField {
    /// Builds the field for a key of a check kind.
    pub fn of_key(key: &Key) -> Self {
        let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        Self {
            name: key.name.to_owned(),
            about: key.about.to_owned(),
            required: key.absent == Absent::Required,
            is_target: key.is_target,
            placeholder: key.default().map(text).unwrap_or_default(),
            ..Self::of_type(&key.value_type)
        }
    }

    /// Adds what the JSON Schema does not have: the order of keys, and the meaning of strings.
    fn of_type(value_type: &ValueType) -> Self {
        let mut field = Self::of_schema("", &schema::of_value(value_type));
        match value_type {
            ValueType::Body(_) | ValueType::Code(_) => field.input = "multiline",
            ValueType::Headers => field.fields = vec![Self { input: "header", ..Self::default() }],
            ValueType::Object(keys) => field.fields = keys.iter().map(Self::of_key).collect(),
            ValueType::List(_, item) | ValueType::Map(_, item) => {
                field.fields = vec![Self { required: true, ..Self::of_type(item) }];
            }
            _ => {}
        }
        field.needs_agent = matches!(value_type, ValueType::File(_) | ValueType::Code(_))
            || field.fields.iter().any(|inner| inner.required && inner.needs_agent);
        field
    }

    /// Builds the field for a value with the given JSON Schema.
    pub fn of_schema(name: &str, schema: &Value) -> Self {
        let about = schema["description"].as_str().unwrap_or_default().to_owned();
        let schema = without_off_switch(schema);
        let types =
            schema["type"].as_array().map_or(std::slice::from_ref(&schema["type"]), Vec::as_slice);
        let types: Vec<&str> =
            types.iter().filter_map(Value::as_str).filter(|name| *name != "null").collect();
        let mut choices = schema["enum"].as_array().cloned().unwrap_or_default();
        let (input, fields) = match (&types[..], schema["properties"].as_object()) {
            _ if !choices.is_empty() => ("choice", Vec::new()),
            (["boolean"], _) => {
                choices = vec![true.into(), false.into()];
                ("choice", Vec::new())
            }
            (["string"], _) => ("text", Vec::new()),
            (["integer" | "number"], _) => ("number", Vec::new()),
            (["array"], _) => ("list", vec![Self::of_schema("", &schema["items"])]),
            (["object"], Some(keys)) => {
                let mut fields: Vec<_> =
                    keys.iter().map(|(name, key)| Self::of_schema(name, key)).collect();
                fields.sort_by_key(|field| {
                    LEADING.iter().position(|name| *name == field.name).unwrap_or(LEADING.len())
                });
                ("object", fields)
            }
            (["object"], None) => {
                ("map", vec![Self::of_schema("", &schema["additionalProperties"])])
            }
            _ => ("any", Vec::new()),
        };
        Self { name: name.to_owned(), about, input, choices, fields, ..Self::default() }
    }
}

/// Returns the settings of a schema that accepts either them or `false`.
fn without_off_switch(schema: &Value) -> &Value {
    let options = schema["anyOf"].as_array().or_else(|| schema["oneOf"].as_array());
    match options.map(Vec::as_slice) {
        Some([off, .., settings]) if off["const"] == false => settings,
        _ => schema,
    }
}

/// Text that names something to monitor.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GuessRequest {
    /// A URL, a host name, an IP address or `host:port`.
    #[schema(min_length = 1, max_length = 2000, examples("shop.example"))]
    pub target: String,
}

/// A proposed resource.
#[derive(Serialize, ToSchema)]
pub struct CheckGuess {
    /// The declaration. Its check can still be missing a required key, such as the `user` of a database.
    #[schema(value_type = std::collections::BTreeMap<String, Value>)]
    pub declaration: Value,
    /// The host in ASCII, with an IPv6 address in brackets.
    pub host: String,
    /// The port; null if the target has none.
    #[schema(required)]
    pub port: Option<u16>,
    /// True if the target had a password. It is discarded: a check names an entry of `secrets` instead.
    pub password_removed: bool,
    /// True if the URL has the usual path of an exporter, such as `/metrics`.
    pub is_exporter: bool,
}

/// The scrape job for the URL of an HTTP check, and what one scrape of it found.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct RecognizedExporter {
    /// The name of the job.
    pub name: String,
    /// The body for `PUT /api/v1/scrape-jobs/{name}`.
    #[schema(value_type = std::collections::BTreeMap<String, Value>)]
    pub job: Value,
    /// The same as a configuration file.
    pub yaml: String,
    /// The titles of the profiles that recognize the exporter.
    pub products: Vec<String>,
    /// The number of metric names.
    pub metrics: usize,
    /// The reason why the scrape failed. The job then recognizes the product once it responds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub error: Option<String>,
}

/// The result of one run of a check.
#[derive(Serialize, ToSchema)]
pub struct CheckTest {
    /// The health that this result leads to if it persists. UNKNOWN if the monitor could not run the check.
    #[schema(schema_with = health_status_schema)]
    pub health_status: HealthStatus,
    /// The reason for the health status; may be empty.
    pub reason: String,
    /// The measurements.
    pub metrics: BTreeMap<String, f64>,
}
