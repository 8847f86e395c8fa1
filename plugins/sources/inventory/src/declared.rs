//! Configuration of an `inventory` source.

use checks::http::{HttpCheck, http_key};
use config::message_templates;
use model::{
    Millis,
    kind::{Check, Key, KeyProblems, Metric, ValueType},
    origins::SecretDestination,
};
use serde::Deserialize;
use serde_json::{Map, Value};

/// As many resources as a `kafka` source may have.
pub(crate) const MAX_ITEMS: usize = 10_000;
/// A path such as `role.slug`.
const FIELD: ValueType = ValueType::Text(200);

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub(crate) struct Declaration {
    pub(crate) refresh: Millis,
    pub(crate) max_resources: Option<usize>,
    #[serde(flatten)]
    pub(crate) format: Format,
    #[serde(flatten)]
    pub(crate) request: HttpCheck,
}

/// The keys that turn a response into resources.
#[derive(Deserialize)]
pub(crate) struct Format {
    #[serde(default)]
    pub(crate) templates: Map<String, Value>,
    pub(crate) template_field: Option<String>,
    pub(crate) id_field: String,
    pub(crate) items_field: String,
    pub(crate) next_field: String,
    pub(crate) total_field: String,
}

impl Check for Declaration {
    const NAME: &'static str = "inventory";
    const ABOUT: &'static str =
        "Declares a resource for each item of a JSON list, such as the devices in NetBox.";
    const EXAMPLE: &'static str = r#"sources:
  - inventory:
      name: netbox
      url: https://netbox.example/api/dcim/devices/?status=active&has_primary_ip=true&ordering=id
      templates:
        default: { type: HOST, name: "${name}", check: { icmp: { host: "${primary_ip.address}" } } }
"#;
    const KEYS: &'static [Key] = &[
        Key::new("url", ValueType::Url, "The URL of the list's first page.").required(),
        Key {
            about: "The resource to declare for an item, such as `default`: `{ type: HOST, name: \"${name}\", check: \
                    { icmp: { host: \"${primary_ip.address}\" } } }`. In a file, defaults to the top-level templates \
                    that have a variable.",
            ..message_templates::KEY
        },
        Key::new(
            "template_field",
            FIELD,
            "The field that names an item's template, such as `role.slug`. Other items get the template `default`.",
        ),
        Key::new("id_field", FIELD, "The field that identifies an item.").defaults_to("id"),
        Key::new("items_field", FIELD, "The field with the items, unless the response is a list.")
            .defaults_to("results"),
        Key::new("next_field", FIELD, "The field with the next page's URL.").defaults_to("next"),
        Key::new("total_field", FIELD, "The field with the number of items on all pages.")
            .defaults_to("count"),
        Key::new(
            "refresh",
            ValueType::Duration(Millis::from_secs(1), Millis::from_secs(86_400)),
            "How often the list is read.",
        )
        .defaults_to("1m"),
        Key { value_type: ValueType::Integer(1, MAX_ITEMS as u64), ..kit::source::MAX_RESOURCES },
        http_key("headers"),
        http_key("bearer_token_file"),
        http_key("bearer_token_secret"),
        http_key("basic_auth"),
        http_key("verify"),
        http_key("ca_file"),
        http_key("ca_secret"),
        http_key("client_cert_file"),
        http_key("client_cert_secret"),
        http_key("client_key_file"),
        http_key("client_key_secret"),
        http_key("proxy_url"),
        http_key("proxy_auth"),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("items", "", "Items in the list."),
        Metric::new("invalid_items", "", "Items that could not be declared."),
    ]);
    const IS_SOURCE: bool = true;
    const RUNS_ON_AGENTS: bool = false;

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        HttpCheck::validate(document, found);
        match document.get("templates").and_then(Value::as_object).map_or(0, Map::len) {
            0 => found.add("templates", "add a template, which declares the resource of an item"),
            2.. if !document.contains_key("template_field") => found.add(
                "templates",
                "there are several; list only one here, or set `template_field` to choose among them",
            ),
            _ => {}
        }
    }

    fn normalize(document: &mut Map<String, Value>) {
        HttpCheck::normalize(document);
    }

    fn warnings(&self, found: &mut KeyProblems) {
        self.request.warnings(found);
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        self.request.secrets_used()
    }

    fn has_same_destinations(&self, previous: &Self) -> bool {
        self.request.has_same_destinations(&previous.request)
    }
}
