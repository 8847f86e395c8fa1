//! Decodes the shared sections other than resources. This is the only validator of them.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use client::secrets::Secret;
use config::{ConfigProblem, Context};
use model::{
    adjustment::{self, Adjustment},
    decode::{Cache, Fields, Problems},
    kind::{Key, Table, ValueType},
    spec::Defaults,
    team::{self, Teams},
};
use pager::OtherReceivers;
use profiles::Catalog;
use serde_json::{Value, json};

use crate::{
    Build, dashboard,
    included::{self, Included, Reader, Section},
    kind, named_teams,
    secrets::{JobBindings, Resolver, UNAVAILABLE},
};

/// The settings of the node's services.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Storage, scraping and remote write of samples.
    pub history: history::Settings,
    /// Alerting rules and routing.
    pub alerts: Arc<pager::Settings>,
    /// The operations that people, alerts and schedules can trigger.
    pub actions: Arc<[actions::Action]>,
    /// Forecasts, anomalies and recommendations.
    pub analysis: analyzer::Settings,
    /// The service profiles, and the jobs that ask for them.
    pub profiles: Arc<Catalog>,
    /// The changes to the limits of faults. Their `resources` may still be names.
    pub adjustments: Arc<Vec<Adjustment>>,
    /// The entries of `teams` and `quotas`. Services read them from [`raft::Shards::teams`].
    pub teams: Arc<Teams>,
    /// Security findings and their exceptions.
    pub findings: Arc<findings::Settings>,
    /// The public status pages.
    pub status_pages: Vec<status::StatusPage>,
    /// The declared maintenance windows, each with its first occurrence.
    pub maintenance: Vec<model::maintenance::Definition>,
    /// The links to logs and traces.
    pub links: Vec<config::links::Link>,
    /// Defaults for keys that a resource does not set.
    pub defaults: Defaults,
}

/// The objects outside a node's files that those may refer to.
#[derive(Debug, Clone, Default)]
pub struct Stored {
    /// The stored secrets.
    pub secrets: BTreeMap<String, Secret>,
    /// The names of receivers and schedules.
    pub receivers: Vec<String>,
    /// True if every name is valid, because the cluster cannot be queried.
    pub accepts_any: bool,
}

/// The result of [`read_settings`].
#[derive(Debug, Clone)]
pub struct FileSettings {
    /// The settings of the files alone.
    pub settings: Settings,
    /// Warnings about the included files.
    pub warnings: Vec<ConfigProblem>,
    pub(crate) included: Included,
    pub(crate) places: Places,
    /// The files of the document itself, which include those of its dashboards.
    pub(crate) files: Vec<PathBuf>,
}

/// The main file or the file in `conf.d` that declares each object, by its kind and name.
pub(crate) type Places = BTreeMap<(&'static str, String), String>;

/// The kind under which [`Places`] has the ids of resources and sources.
pub(crate) const RESOURCES: &str = "resources";

pub(crate) struct Decoder<'a> {
    pub(crate) build: &'static Build,
    pub(crate) included: &'a Reader,
    pub(crate) secrets: Resolver<'a>,
    pub(crate) receivers: &'a OtherReceivers,
    pub(crate) default_url: &'a str,
    pub(crate) policy: Option<&'a pager::Policy>,
    pub(crate) cache: &'a Cache,
}

/// Returns the declarations of the sections of [`Settings`], given that of `actions`.
#[must_use]
pub fn keys(actions: Key) -> Vec<Key> {
    let history = "Storage, scraping and remote write of samples. Must be the same on all nodes.";
    let alerts = "Alerting: receivers, routing, rules, on-call schedules and objectives.";
    vec![
        Key::new("history", ValueType::Object(history::KEYS), history),
        analyzer::KEY,
        findings::KEY,
        status::StatusPage::KEY,
        crate::windows::KEY,
        dashboard::KEY,
        profiles::KEY,
        adjustment::decode::KEY,
        config::links::KEY,
        team::decode::QUOTAS,
        named_teams::KEY,
        Key::new("alerts", ValueType::Object(&pager::KEYS), alerts),
        actions,
    ]
}

/// Decodes the shared sections of a node's files. `local` are the secrets in them, and `default_url` is the node's own
/// address.
pub fn read_settings(
    root: &mut Fields<'_>,
    context: &Context<'_>,
    build: &'static Build,
    (local, stored): (&BTreeMap<String, config::Secret>, &Stored),
    default_url: &str,
) -> FileSettings {
    let names = build.keys.iter().map(|key| key.name).chain(["defaults"]);
    let sections: serde_json::Map<_, _> =
        names.filter_map(|name| Some((name.to_owned(), root.raw(name)?.clone()))).collect();
    let mut secrets = stored.secrets.clone();
    secrets.extend(crate::files::local_secrets(local));
    let accepts_any = stored.accepts_any;
    let included = Reader::recording(context.base());
    let decoder = Decoder {
        build,
        included: &included,
        secrets: Resolver {
            secrets: &secrets,
            accepts_any,
            is_of_file: &|_| true,
            may_use: &|_, _| true,
        },
        receivers: &OtherReceivers {
            absent: stored.receivers.clone(),
            accepts_any,
            ..OtherReceivers::default()
        },
        default_url,
        policy: None,
        cache: &Cache::default(),
    };
    let document = Value::Object(sections);
    let mut places = places(&document, context);
    places.extend(resource_places(root, context));
    crate::preserve::reject_hidden_credentials(root, build.kinds, context.problems);
    let settings = decoder.decode(document, context);
    let (included, warnings) = included.finish();
    FileSettings { settings, warnings, included, places, files: context.files() }
}

fn places(document: &Value, context: &Context<'_>) -> Places {
    let mut all = Places::new();
    for kind in kind::LISTED {
        for (index, item) in kind.items(document).iter().enumerate() {
            let file = std::path::absolute(context.file_of(&format!("{}/{index}", kind.list)));
            let key = kind.name_of(item).map(|name| (kind.plural, name));
            all.extend(key.zip(file.ok().map(|file| file.display().to_string())));
        }
    }
    all
}

/// Omits the resources of the main file, of which there can be very many.
fn resource_places(root: &mut Fields<'_>, context: &Context<'_>) -> Places {
    let directory = context.base().join("conf.d");
    let mut all = Places::new();
    for list in crate::files::RESOURCE_LISTS {
        let id_of =
            if list == RESOURCES { config::declared_id } else { config::declared_source_id };
        let items = root.raw(list).and_then(Value::as_array).into_iter().flatten();
        for (index, item) in items.enumerate() {
            let file = PathBuf::from(context.file_of(&format!("/{list}/{index}")));
            if file.starts_with(&directory)
                && let Some(id) = id_of(item)
                && let Ok(file) = std::path::absolute(file)
            {
                all.insert((RESOURCES, id.to_string()), file.display().to_string());
            }
        }
    }
    all
}

/// Returns the context for decoding `history`, or an endpoint with its keys, without included files.
#[must_use]
pub fn history_context<'a>(
    build: &Build,
    resolve_path: &'a dyn Fn(&str, &str) -> PathBuf,
) -> history::SettingsContext<'a> {
    history::SettingsContext {
        resolve_path,
        parse_yaml: config::prometheus::parse_yaml,
        read_file: &|_, _| Vec::new(),
        find_files: &|_| Ok(Vec::new()),
        ec2: build.ec2,
        is_prometheus_file: false,
    }
}

impl Decoder<'_> {
    /// Reports every problem to the context. An invalid value counts as absent. An unchanged section keeps its `Arc`, so
    /// that its service keeps running.
    pub(crate) fn decode(&self, mut document: Value, context: &Context<'_>) -> Settings {
        let problems = context.problems;
        problems.use_cache(self.cache);
        let written_jobs = document["history"]["scrape_configs"].clone();
        let bindings = self.secrets.resolve(self.build.keys, &mut document, problems);
        let mut root = Fields::new(&document, "", problems).expect("settings are a mapping");
        let table = Table::of(&mut root, self.build.keys);
        let mut history = self.history(&table, context, bindings);
        history.retain_written_access(&written_jobs);
        dashboard::validate_all(&mut root);
        let teams = problems.cached("teams", [&document["teams"], &document["quotas"]], || {
            Arc::new(team::decode::sections(&table))
        });
        let alerts = || {
            let declared = named_teams::declared(&teams, &document);
            Arc::new(self.alerts(&table, context, &history, &declared))
        };
        let actions = || Arc::from(actions::decode(&table, context, self.build.actions));
        let findings = || Arc::new(findings::Settings::decode(&table));
        let profiles = (&document["profiles"], profile_jobs(&history));
        let settings = Settings {
            alerts: problems.cached("alerts", self.alerts_input(&document), alerts),
            actions: problems.cached("actions", &document["actions"], actions),
            analysis: analyzer::Settings::decode(&table),
            findings: problems.cached("findings", &document["findings"], findings),
            status_pages: status::StatusPage::decode_all(&table),
            maintenance: crate::windows::decode_all(&mut root, problems),
            profiles: problems.cached("profiles", profiles, || {
                Arc::new(catalog(&mut root, &document, &history, problems))
            }),
            adjustments: problems.cached("adjustments", &document["adjustments"], || {
                Arc::new(adjustment::decode::section(&table))
            }),
            teams,
            links: config::links::decode(&table),
            defaults: context.defaults(&mut root),
            history,
        };
        drop_follow_up_warnings(problems);
        settings
    }

    fn history(
        &self,
        root: &Table<'_>,
        context: &Context<'_>,
        bindings: JobBindings,
    ) -> history::Settings {
        let resolve_path = |pointer: &str, written: &str| context.path(pointer, written);
        let context = history::SettingsContext {
            read_file: &|file, decode| self.included.document(Section::History, file, decode),
            find_files: &|pattern| self.included.find(pattern, history::existing_files),
            ..history_context(self.build, &resolve_path)
        };
        let section = root.section("history");
        let mut settings =
            section.cached("history", (), || history::Settings::decode(&section, &context));
        for (job, secrets) in bindings {
            settings.bind_job(&job, secrets);
        }
        settings
    }

    /// Returns all that [`Self::alerts`] reads, apart from the environment of the cache.
    fn alerts_input<'a>(&'a self, document: &'a Value) -> impl serde::Serialize {
        // Alertmanager's file can name stored secrets, which change without it.
        let files = document[included::KEY]["alerts"].as_object().into_iter().flatten();
        let resolved = |(_, file): (&String, &Value)| {
            let mut file = file.get("route").map(|_| file.clone())?;
            self.resolve_included(&mut file, &Problems::default());
            Some(file)
        };
        let history = &document["history"];
        (
            [&document["alerts"], &history["log_stores"], &history["prometheus_config_file"]],
            files.filter_map(resolved).collect::<Vec<_>>(),
            // A team's description and quota must not restart the rules.
            named_teams::alerting_keys(document),
            &self.receivers.from_api,
            &self.receivers.contacts,
            self.policy.is_some(),
        )
    }

    fn resolve_included(&self, file: &mut Value, problems: &Problems) {
        let resolver = Resolver { is_of_file: &|_| true, may_use: &|_, _| true, ..self.secrets };
        resolver.resolve(&pager::ALERTMANAGER_KEYS, file, problems);
    }

    fn alerts(
        &self,
        root: &Table<'_>,
        context: &Context<'_>,
        history: &history::Settings,
        teams: &[pager::DeclaredTeam],
    ) -> pager::Settings {
        let document = |file: &Path, decode: &mut dyn FnMut(&mut Fields<'_>)| {
            self.included.document(Section::Alerts, file, &mut |value, problems| {
                if value.is_null() {
                    *value = json!({});
                }
                problems.use_cache(self.cache);
                self.resolve_included(value, problems);
                if let Some(fields) = Fields::new(value, "", problems) {
                    fields.decode_all(&mut *decode);
                }
                drop_follow_up_warnings(problems);
            })
        };
        let context = pager::SettingsContext {
            problems: context.problems,
            resolve_path: &|pointer, written| context.path(pointer, written),
            document: &document,
            find_files: &|pattern| self.included.find(pattern, history::files),
            read_template: &|file| self.included.template(file),
            receivers: self.receivers,
            default_url: self.default_url.to_owned(),
            prometheus: &history.alerting,
            log_stores: &history.log_stores,
        };
        let mut settings =
            pager::Settings::decode_with_teams(&root.section("alerts"), teams, &context);
        if let Some(policy) = self.policy {
            settings.restrict_receivers(policy.clone());
        }
        settings
    }
}

/// Returns all that [`catalog`] reads of the scrape jobs.
fn profile_jobs(history: &history::Settings) -> Vec<Value> {
    let mut jobs = Vec::new();
    for (name, profile, scope) in history.jobs_with_profile() {
        jobs.push(json!([name, profile, scope, history.overrides_target_labels(name)]));
    }
    jobs
}

fn catalog(
    root: &mut Fields<'_>,
    document: &Value,
    history: &history::Settings,
    problems: &Problems,
) -> Catalog {
    let mut catalog = Catalog::decode(root, problems, dashboard::validate);
    for (name, profile, scope) in history.jobs_with_profile() {
        if profile == profiles::AUTO {
            // The first use decodes them, which takes 0.2 s. Later, that would block a thread of the async runtime.
            let _ = profiles::shipped::all();
        } else if let Err(reason) = catalog.find(scope, profile) {
            let jobs = kind::SCRAPE_JOBS;
            let index = jobs
                .items(document)
                .iter()
                .position(|job| jobs.name_of(job).as_deref() == Some(name));
            match index {
                Some(index) => problems.report(format!("{}/{index}/profile", jobs.list), reason),
                None => problems.report("/history", format!("the job {name}: {reason}")),
            }
        }
        let job = profiles::Job {
            profile: profile.to_owned(),
            scope: scope.clone(),
            overrides_labels: history.overrides_target_labels(name),
        };
        catalog.jobs.insert(name.to_owned(), job);
    }
    catalog
}

/// An unavailable secret has its own error, so the warning about its substitute adds nothing.
fn drop_follow_up_warnings(problems: &Problems) {
    for warning in problems.take_warnings() {
        if !warning.detail.contains(UNAVAILABLE) {
            problems.warn(warning.pointer, warning.detail);
        }
    }
}
