//! Loads `history.prometheus_config_file`. Its jobs and endpoints have the same decoders as those of `history`.
//!
//! Invariant: the only files read here are configuration. Credentials and target files may appear at run time.

mod compatibility;
mod global;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
};

use model::{
    Millis,
    decode::{Problems, word},
    kind::{Key, SCALAR, Table, ValueType},
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{
    DAY, MAX_ENTRIES, MAX_RETENTION, MAX_SIZE, MINUTE, REMOTE_WRITE, Settings, SettingsContext,
    access, discovery, otlp, receiver, scrape,
};
use crate::{
    alertmanagers::Alertmanagers,
    scrape::{Discovery, relabel::Relabel},
};
use compatibility::adapt;
use global::Global;

/// The key of `history` that names the file.
pub(super) const KEY: &str = "prometheus_config_file";

const PATTERNS: ValueType = ValueType::List(MAX_ENTRIES, &SCALAR);

const SCRAPE_CONFIGS: Key = Key::new(
    "scrape_configs",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(scrape::JOB)),
    "Jobs.",
);

const ROOT: &[Key] = &[
    Key::new("global", ValueType::Any, "Defaults for the other sections."),
    Key::new("rule_files", PATTERNS, "Rule files. Wildcards are allowed."),
    Key::new("scrape_config_files", PATTERNS, "Files with more jobs. Wildcards are allowed."),
    Key::new("alerting", ValueType::Object(ALERTING), "Destinations of alerts."),
    Key::new("storage", ValueType::Object(STORAGE), "Retention and late samples."),
    Key::new("otlp", ValueType::Object(otlp::KEYS), "Default for `history.otlp`."),
    SCRAPE_CONFIGS,
    Key::new("remote_write", ValueType::List(8, &ValueType::Object(REMOTE_WRITE)), "Endpoints."),
];

const ALERT_RELABEL_CONFIGS: Key =
    Key::new("alert_relabel_configs", scrape::RELABEL, "Steps that change or drop alerts.");

const ALERTING: &[Key] = &[
    Key::new(
        "alertmanagers",
        ValueType::List(20, &ValueType::Object(ALERTMANAGER)),
        "Alertmanagers that receive all alerts.",
    ),
    ALERT_RELABEL_CONFIGS,
];

const ALERTMANAGER: &[Key] = discovery::with_target_keys![
    Key::new("scheme", ValueType::OneOf("scheme", &["http", "https"]), "URL scheme.")
        .defaults_to("http"),
    Key::new("path_prefix", ValueType::Text(2_048), "URL path before /api/v2/alerts."),
    Key::new("timeout", ValueType::Duration(Millis(1), DAY), "Timeout of a request.")
        .defaults_to("10s");
    Key::new("relabel_configs", scrape::RELABEL, "Steps that change or drop Alertmanagers."),
    ALERT_RELABEL_CONFIGS
];

const STORAGE: &[Key] = &[Key::new("tsdb", ValueType::Object(TSDB), "Storage of samples.")];

const TSDB: &[Key] = &[
    Key::new(
        "out_of_order_time_window",
        ValueType::Duration(Millis(0), DAY.times(366)),
        "Default for `history.late`.",
    ),
    Key::new("retention", ValueType::Object(RETENTION), "Limits of the stored samples."),
];

const RETENTION: &[Key] = &[
    Key::new(
        "time",
        ValueType::Duration(MINUTE, MAX_RETENTION),
        "Default for `history.retention`.",
    ),
    Key::new("size", ValueType::Size(1, MAX_SIZE), "Default for `history.disk`."),
];

/// The parts of a `prometheus.yml` that the alerting service applies.
#[derive(Debug, Clone, Default)]
pub struct Alerting {
    /// The files that `rule_files` matches.
    pub rule_files: Vec<PathBuf>,
    /// Evaluation interval of their groups that set none.
    pub evaluation_interval: Option<Millis>,
    /// Query offset of their groups that set none.
    pub query_offset: Option<Millis>,
    /// Labels added to alerts.
    pub external_labels: BTreeMap<String, String>,
    /// The entries of `alerting.alertmanagers`.
    pub alertmanagers: Vec<Arc<Alertmanagers>>,
}

/// Expands a glob pattern. A path without wildcards is returned as is, so that a missing file gets reported.
///
/// # Errors
///
/// Fails if the pattern is invalid or a directory cannot be read.
pub fn files(pattern: &Path) -> Result<Vec<PathBuf>, String> {
    let text = pattern.to_string_lossy();
    if pattern.exists() || !text.contains(['*', '?', '[']) {
        return Ok(vec![pattern.to_owned()]);
    }
    let found = glob::glob(&text).map_err(|reason| format!("{text}: {reason}"))?;
    found.map(|file| file.map_err(|reason| reason.to_string())).collect()
}

/// Like [`files`], without directories and missing files. An inaccessible file stays, so that reading it fails.
///
/// # Errors
///
/// As for [`files`].
pub fn existing_files(pattern: &Path) -> Result<Vec<PathBuf>, String> {
    let mut found = files(pattern)?;
    found.retain(|file| file.try_exists().unwrap_or(true) && !file.is_dir());
    Ok(found)
}

struct Loader<'a> {
    /// The `history` section, at whose key all errors are reported.
    history: &'a Table<'a>,
    context: &'a SettingsContext<'a>,
    settings: &'a mut Settings,
}

/// Adds the content of the file that `history` names, if any, to `settings`.
pub(super) fn load(history: &Table<'_>, context: &SettingsContext<'_>, settings: &mut Settings) {
    let Some(written) = history.get::<String>(KEY) else { return };
    let file = (context.resolve_path)(&history.at(KEY), &written);
    let (mut loader, mut global, mut included) =
        (Loader { history, context, settings }, Global::default(), Vec::new());
    loader.read(&file, |loader, value, context, problems| {
        global =
            Global::decode(value.get_mut("global").map(Value::take).unwrap_or_default(), problems);
        if let Some(root) = open(ROOT, value, &global, problems) {
            included = matches(&root, "scrape_config_files", context, problems);
            loader.settings.alerting = alerting(&root, &global, context, problems);
            loader.root(&root, context);
        }
    });
    for file in included {
        loader.read(&file, |loader, value, context, problems| {
            if let Some(root) = open(&[SCRAPE_CONFIGS], value, &global, problems) {
                loader.jobs(&root, context);
            }
        });
    }
}

fn open<'a>(
    keys: &'static [Key],
    value: &'a mut Value,
    global: &Global,
    problems: &'a Problems,
) -> Option<Table<'a>> {
    if value.is_null() {
        *value = json!({});
    }
    adapt(keys, value, "", problems);
    global.apply(value);
    Table::new(keys, value, "", problems)
}

impl Loader<'_> {
    /// Reads a file, in which relative paths start at its own directory.
    fn read(
        &mut self,
        file: &Path,
        mut decode: impl FnMut(&mut Self, &mut Value, &SettingsContext<'_>, &Problems),
    ) {
        let (directory, history) = (file.parent().unwrap_or(Path::new("")), self.history);
        let resolve_path = |_: &str, written: &str| directory.join(written);
        let context = SettingsContext {
            resolve_path: &resolve_path,
            is_prometheus_file: true,
            ..*self.context
        };
        let mut read =
            |value: &mut Value, problems: &Problems| decode(self, value, &context, problems);
        for problem in (context.read_file)(file, &mut read) {
            history.problem(KEY, problem);
        }
    }

    fn root(&mut self, root: &Table<'_>, context: &SettingsContext<'_>) {
        self.jobs(root, context);
        self.remote_write(root, context);
        match root.table("otlp").map(|table| otlp::decode(&table)) {
            Some(_) if self.history.raw("otlp").is_some() => {
                root.warn("otlp", "`otlp` has no effect, because `history.otlp` is set");
            }
            Some(options) => self.settings.otlp = options,
            None => {}
        }
        let (history, tsdb) = (self.history, root.section("storage").section("tsdb"));
        let retention = tsdb.section("retention");
        raise(&mut self.settings.late, (history, "late"), (&tsdb, "out_of_order_time_window"));
        raise(&mut self.settings.retention, (history, "retention"), (&retention, "time"));
        raise(&mut self.settings.disk, (history, "disk"), (&retention, "size"));
    }

    fn jobs(&mut self, root: &Table<'_>, context: &SettingsContext<'_>) {
        let jobs = &mut self.settings.scrape_configs;
        root.each("scrape_configs", |one| {
            let job = scrape::job(one, context)?;
            if jobs.iter().any(|other| other.name == job.name) {
                one.problem("job_name", format!("another job is named {:?}", job.name));
            }
            jobs.push(job);
            Some(())
        });
    }

    fn remote_write(&mut self, root: &Table<'_>, context: &SettingsContext<'_>) {
        let all = &mut self.settings.remote_write;
        root.each("remote_write", |one| {
            let mut target = receiver(one, context)?;
            let is_taken = |name: &str| all.iter().any(|other| other.name == name);
            if is_taken(&target.name) && one.raw("name").is_some() {
                one.problem("name", format!("another endpoint is named {:?}", target.name));
            } else if is_taken(&target.name) {
                // Prometheus allows several entries for one URL, such as one per tenant.
                let mut numbered = (2..).map(|number| format!("{}#{number}", target.name));
                target.name = numbered.find(|name| !is_taken(name))?;
            }
            all.push(target);
            Some(())
        });
    }
}

/// Applies a storage limit only if it exceeds the default, so that adding the file never deletes or rejects samples.
fn raise<T: Ord + DeserializeOwned>(
    current: &mut T,
    (history, own_key): (&Table<'_>, &str),
    (table, key): (&Table<'_>, &str),
) {
    match table.get::<T>(key) {
        Some(wanted) if wanted > *current && history.raw(own_key).is_none() => *current = wanted,
        Some(wanted) if wanted != *current => table.warn(
            key,
            format!("`{key}` has no effect: it can only raise the default of `history.{own_key}`"),
        ),
        _ => {}
    }
}

/// Expands a list of patterns. As in Prometheus, a pattern that matches nothing is no error.
fn matches(
    root: &Table<'_>,
    key: &str,
    context: &SettingsContext<'_>,
    problems: &Problems,
) -> Vec<PathBuf> {
    let found = root.list(key, |at, written| {
        let pattern = (context.resolve_path)(at, &word(written)?);
        let found = (context.find_files)(&pattern)?;
        if found.is_empty() {
            problems.warn(at, format!("{} matches no file; fix or remove it", pattern.display()));
        }
        Ok(found)
    });
    let mut seen = BTreeSet::new();
    found.into_iter().flatten().filter(|file| seen.insert(file.clone())).collect()
}

fn alerting(
    root: &Table<'_>,
    global: &Global,
    context: &SettingsContext<'_>,
    problems: &Problems,
) -> Alerting {
    let (section, mut numbers) = (root.section("alerting"), 0..);
    let shared = scrape::relabel(&section, "alert_relabel_configs");
    let alertmanagers = section.each("alertmanagers", |one| {
        let own = scrape::relabel(one, "alert_relabel_configs");
        let group = Alertmanagers {
            name: format!("alerting.alertmanagers[{}]", numbers.next()?),
            scheme: one.value("scheme"),
            path_prefix: one.value("path_prefix"),
            timeout: one.value("timeout"),
            access: access::access(one, context),
            discoveries: discovery::discoveries(one, context),
            relabel: scrape::relabel(one, "relabel_configs"),
            alert_relabel: Relabel([shared.0.clone(), own.0].concat()),
        };
        // The example file of Prometheus has an entry whose only target is commented out.
        let is_empty = |one: &Discovery| matches!(one, Discovery::Static(all) if all.is_empty());
        (!group.discoveries.iter().all(is_empty)).then(|| Arc::new(group))
    });
    Alerting {
        rule_files: matches(root, "rule_files", context, problems),
        evaluation_interval: global.evaluation_interval,
        query_offset: global.query_offset,
        external_labels: global.external_labels.clone(),
        alertmanagers,
    }
}
