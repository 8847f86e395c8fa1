//! The kinds of object that have one life cycle: declared in a configuration, or edited over the API.

use serde_json::{Value, json};

/// A kind of named object.
#[derive(Debug, PartialEq, Eq)]
pub struct Kind {
    /// Its segment in the API's paths, and in the keys of its records.
    pub plural: &'static str,
    /// Its name in messages.
    pub noun: &'static str,
    /// The pointer of its list in a file.
    pub(crate) list: &'static str,
    /// The key of its name in a file.
    pub(crate) name_key: &'static str,
    /// True if it can contain credentials, so that it is encrypted.
    pub(crate) is_sensitive: bool,
    /// The maximum number from the API.
    pub(crate) max_count: usize,
    /// The maximum size of one from the API, as JSON.
    pub(crate) max_bytes: usize,
}

const fn plain(
    plural: &'static str,
    noun: &'static str,
    list: &'static str,
    max_count: usize,
) -> Kind {
    Kind {
        plural,
        noun,
        list,
        name_key: "name",
        is_sensitive: false,
        max_count,
        max_bytes: 256 << 10,
    }
}

/// Groups of alerting and recording rules.
pub const RULE_GROUPS: &Kind = &plain("rule-groups", "rule group", "/alerts/rule_groups", 1_000);
/// Receivers of notifications.
pub const RECEIVERS: &Kind = &Kind {
    is_sensitive: true,
    max_bytes: 32 << 10,
    ..plain("receivers", "receiver", "/alerts/receivers", 1_000)
};
/// On-call schedules.
pub const SCHEDULES: &Kind = &plain("schedules", "schedule", "/alerts/schedules", 500);
/// Service level objectives.
pub const OBJECTIVES: &Kind = &plain("objectives", "objective", "/alerts/objectives", 500);
/// Scrape jobs.
pub const SCRAPE_JOBS: &Kind = &Kind {
    name_key: "job_name",
    is_sensitive: true,
    ..plain("scrape-jobs", "scrape job", "/history/scrape_configs", 500)
};
/// Service profiles, and adjustments of them.
pub const PROFILES: &Kind = &plain("profiles", "profile", "/profiles", profiles::MAX_ENTRIES);
/// Accepted security findings.
pub const EXCEPTIONS: &Kind = &plain("exceptions", "exception", "/findings/exceptions", 2_000);
/// Public status pages.
pub const STATUS_PAGES: &Kind = &plain("status-pages", "status page", "/status_pages", 50);
/// Dashboards. The API stores them itself, because no service runs them.
pub const DASHBOARDS: &Kind = &plain("dashboards", "dashboard", "/dashboards", 200);
/// Secrets. A file has them in a map, which is local.
pub const SECRETS: &Kind = &Kind {
    is_sensitive: true,
    max_bytes: 96 << 10,
    ..plain("secrets", "secret", "/secrets", 1_000)
};

/// The kinds that are lists in the shared configuration.
pub(crate) const LISTED: [&Kind; 9] = [
    RULE_GROUPS,
    RECEIVERS,
    SCHEDULES,
    OBJECTIVES,
    SCRAPE_JOBS,
    PROFILES,
    STATUS_PAGES,
    DASHBOARDS,
    EXCEPTIONS,
];

impl Kind {
    /// Returns the objects that a document declares.
    pub(crate) fn items<'a>(&self, document: &'a Value) -> &'a [Value] {
        document.pointer(self.list).and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    /// Returns the list in a document, after creating it if it is missing or is something else.
    pub(crate) fn items_mut<'a>(&self, document: &'a mut Value) -> &'a mut Vec<Value> {
        let mut value = document;
        for key in self.list.split('/').skip(1) {
            if !value.is_object() {
                *value = json!({});
            }
            value = &mut value[key];
        }
        if !value.is_array() {
            *value = json!([]);
        }
        value.as_array_mut().expect("it was just made a list")
    }

    pub(crate) fn name_of(&self, item: &Value) -> Option<String> {
        model::decode::word(&item[self.name_key]).ok()
    }
}
