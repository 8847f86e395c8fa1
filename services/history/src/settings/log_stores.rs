//! The list `history.log_stores`.

use std::sync::Arc;

use logquery::{Dialect, Index};
use model::{
    Millis,
    decode::word,
    kind::{Key, Table, ValueType},
};
use series::Scope;
use tail::Redactor;

use super::{MINUTE, SettingsContext, access, distinct};
use crate::LogStore;

const NAME: ValueType = ValueType::Text(200);
const INDEX_KEYS: [&str; 3] = ["index", "time_field", "message_field"];

pub(super) const KEY: Key = Key::new(
    "log_stores",
    ValueType::List(50, &ValueType::Object(KEYS)),
    "VictoriaLogs, Loki or Elasticsearch servers, for rules and for the lines of incidents and resources.",
);

const KEYS: &[Key] = access::with_http_keys![
    Key::new("name", NAME, "The name by which a rule group selects it.").required(),
    Key::new(
        "type",
        ValueType::OneOf("type", Dialect::NAMES),
        "Its API. For OpenSearch, use `elasticsearch`."
    )
    .required(),
    access::URL,
    Key::new(
        "lines",
        ValueType::List(20, &ValueType::Text(4_096)),
        "Queries for the lines of a resource or an incident, with the placeholders of `links` in double quotes. The first whose placeholders all have values is used.",
    ),
    Scope::KEY,
    Key::new(
        "fields",
        ValueType::Map(64, &NAME),
        "The field of a line for each label in the selectors of teams. Defaults to the label's name.",
    ),
    Key::new(
        "redact",
        ValueType::Text(2_000),
        "Regular expression for text to hide, in addition to common secrets.",
    ),
    // It takes 5 s until another node tries a server that drops packets.
    Key::new(
        "timeout",
        ValueType::Duration(Millis::from_secs(10), MINUTE.times(2)),
        "Timeout of a query."
    )
    .defaults_to("20s"),
    Key::new("index", NAME, "Elasticsearch, required: the indices, such as `logs-*`."),
    Key::new("time_field", NAME, "Elasticsearch: the field with a line's time.")
        .defaults_to("@timestamp"),
    Key::new("message_field", NAME, "Elasticsearch: the field with a line's text.")
        .defaults_to("message"),
];

pub(super) fn decode(section: &Table<'_>, context: &SettingsContext<'_>) -> Vec<Arc<LogStore>> {
    let all = section.each(KEY.name, |table| store(table, context).map(Arc::new));
    distinct(section, KEY.name, all.iter().map(|store| &store.name));
    all
}

fn store(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<LogStore> {
    let dialect = Dialect::from_name(&table.get::<String>("type")?)?;
    if dialect == Dialect::Elasticsearch {
        table.require("index");
    } else {
        for key in INDEX_KEYS.into_iter().filter(|key| table.raw(key).is_some()) {
            table.problem(key, "applies only to `type: elasticsearch`; remove it");
        }
    }
    let redactor = Redactor::new(table.get::<String>("redact").as_deref());
    let redactor = redactor.map_err(|reason| table.problem("redact", reason));
    Some(LogStore {
        dialect,
        index: Index {
            pattern: table.value("index"),
            time_field: table.value("time_field"),
            message_field: table.value("message_field"),
        },
        lines: table.list("lines", |_, text| word(text)?.parse()),
        scope: Scope::decode(table),
        fields: table.value("fields"),
        timeout: table.value("timeout"),
        endpoint: access::endpoint(table, context)?,
        name: table.get("name")?,
        redactor: redactor.ok()?,
        traffic: Arc::default(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::settings::testing::section;

    #[test]
    fn an_invalid_store_is_rejected() {
        let valid = json!({"name": "a", "type": "loki", "url": "http://store/"});
        assert!(section(&json!({"log_stores": [valid]})).1.is_empty());
        assert!(!section(&json!({"log_stores": [valid, valid]})).1.is_empty());
        for (key, value) in [
            ("type", json!("elasticsearch")),
            ("index", json!("logs-*")),
            ("redact", json!("(")),
            ("lines", json!(["{app=${name}}"])),
        ] {
            let mut store = valid.clone();
            store[key] = value;
            assert_eq!(section(&json!({"log_stores": [store]})).1.len(), 1, "{store}");
        }
    }
}
