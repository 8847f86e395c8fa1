//! Routes and receivers in Alertmanager's format, in their own file or in the section `alerts`.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use alerts::{EscalationConfig, Matchers, Routing, Scope, TEAM_ESCALATION, template::Library};
use history::FileFinder;
use model::{
    Millis,
    decode::{Fields, texts, word},
    kind::Table,
};
use receivers::{ContactUse, Integration, ReceiverDecoder};
use serde_json::{Value, json};

use super::{
    ALERTMANAGER_KEYS, DeclaredTeam, OtherReceivers, Settings, SettingsContext,
    declared::INLINE_KEYS, no_match,
};

const FILE: &str = "alertmanager_config_file";
const DEFAULT_RECEIVER: &str = "default_receiver";
const MAX_REGULAR_EXPRESSIONS: usize = 32;

/// Contents of a configuration file in Alertmanager's format.
#[derive(Debug, Default)]
pub struct Alertmanager {
    /// Routing tree, inhibit rules and time intervals.
    pub routing: Routing,
    /// The integrations of each receiver.
    pub receivers: BTreeMap<String, Vec<Arc<Integration>>>,
    /// The receivers that have their own route, each with its matchers as written and parsed.
    matchers: BTreeMap<String, (Vec<String>, Matchers)>,
    /// The first integration of each receiver that can and may carry contact methods.
    carriers: BTreeMap<String, Arc<Integration>>,
    /// The receivers with `contacts: only`.
    contacts_only: BTreeSet<String>,
    /// The scope of each receiver that has the key.
    scopes: BTreeMap<String, Scope>,
    /// The receivers that routes and schedules may name although they are not declared.
    absent: BTreeSet<String>,
    resolve_timeout: Option<Millis>,
    redacted_config: Option<String>,
}

struct Reader<'a> {
    find_files: FileFinder<'a>,
    read_template: &'a dyn Fn(&Path) -> Result<String, String>,
    others: &'a OtherReceivers,
    /// The section `alerts` and the directory of its file, unless a file is read by itself.
    section: Option<(&'a Table<'a>, &'a Path)>,
}

impl Alertmanager {
    /// Decodes a file. Relative paths are resolved against its directory.
    pub fn decode(root: &mut Fields<'_>, file: &Path) -> Self {
        let reader = Reader {
            find_files: &history::files,
            read_template: &receivers::read,
            others: &OtherReceivers::default(),
            section: None,
        };
        reader.file(root, file)
    }

    /// Decodes the keys in the section `alerts`, and the file that it names.
    pub(super) fn of_section(table: &Table<'_>, context: &SettingsContext<'_>) -> Self {
        let base = (context.resolve_path)(&table.at("receivers"), "");
        let reader = Reader {
            find_files: context.find_files,
            read_template: context.read_template,
            others: context.receivers,
            section: Some((table, &base)),
        };
        let Some(written) = table.get::<String>(FILE) else {
            return reader.table(table, &base, None);
        };
        let inline = INLINE_KEYS.iter().map(|key| key.name).chain(["templates"]);
        for key in inline.filter(|key| *key != "receivers" && table.raw(key).is_some()) {
            table.problem(key, format!("cannot be combined with `{FILE}`; move it into that file"));
        }
        let file = (context.resolve_path)(&table.at(FILE), &written);
        let mut found = Self::default();
        for problem in (context.document)(&file, &mut |root| found = reader.file(root, &file)) {
            table.problem(FILE, problem);
        }
        found
    }

    /// `inherited` is all that `decoder` was built from.
    fn add_receivers(
        &mut self,
        root: &Table<'_>,
        decoder: &ReceiverDecoder<'_>,
        inherited: &Value,
        from_api: &BTreeSet<String>,
    ) {
        let library = Library::default();
        let mut isolated = ReceiverDecoder::new(Path::new(""), &library);
        isolated.share_mail_server(decoder);
        root.each("receivers", |table| {
            let name: String = table.value("name");
            let is_from_api = from_api.contains(&name);
            let own_route =
                table.parse("matchers", matchers).or(is_from_api.then(Default::default));
            // The decoder reports an invalid one.
            let scope = table.raw(Scope::KEY.name).and_then(|value| Scope::of_value(value).ok());
            if let (Some(scope), Some((_, matchers))) = (&scope, &own_route)
                && let Err(reason) = scope.check_matchers(&matchers.0)
            {
                table.problem("matchers", reason);
            }
            self.matchers.extend(own_route.map(|matchers| (name.clone(), matchers)));
            self.scopes.extend(scope.map(|scope| (name.clone(), scope)));
            let decoder = if is_from_api { &isolated } else { decoder };
            let integrations = table.cached("receiver", (inherited, is_from_api), || {
                decoder.integrations(table, &name)
            });
            let integrations = self.take_carrier(table, &name, integrations);
            self.receivers
                .insert(name, integrations)
                .map(|_| table.problem("name", "another receiver has this name"))
        });
    }

    /// Records how a receiver carries contact methods. Returns the integrations with which it notifies by itself.
    fn take_carrier(
        &mut self,
        table: &Table<'_>,
        name: &str,
        integrations: Vec<Arc<Integration>>,
    ) -> Vec<Arc<Integration>> {
        let usage = ContactUse::decode(table);
        let carrier = integrations.iter().find(|one| one.contact_hint().is_some());
        if let Some(carrier) = carrier.filter(|_| usage != ContactUse::Never) {
            self.carriers.insert(name.to_owned(), Arc::clone(carrier));
        }
        if usage != ContactUse::Only {
            return integrations;
        }
        if carrier.is_none() || integrations.len() > 1 {
            let detail = "`only` takes a receiver without a `scope`, with one integration: email, Twilio, Pushover, Telegram or ntfy";
            table.problem(ContactUse::KEY.name, detail);
        }
        if self.matchers.get(name).is_some_and(|(written, _)| !written.is_empty()) {
            table.problem(
                "matchers",
                "with `contacts: only`, it gets no alerts; remove one of the keys",
            );
        }
        self.contacts_only.insert(name.to_owned());
        Vec::new()
    }
}

impl Reader<'_> {
    fn file(&self, root: &mut Fields<'_>, file: &Path) -> Alertmanager {
        let root = Table::of(root, &ALERTMANAGER_KEYS);
        // As in Alertmanager: a truncated file must not silently change who is notified.
        root.require("route");
        self.table(&root, file.parent().unwrap_or(Path::new("")), self.section)
    }

    /// `more` is a table with further receivers, and the directory of its file.
    fn table(
        &self,
        root: &Table<'_>,
        base: &Path,
        more: Option<(&Table<'_>, &Path)>,
    ) -> Alertmanager {
        let library = self.templates(root, base);
        let mut decoder = ReceiverDecoder::new(base, &library);
        let global = root.section("global");
        decoder.globals(&global);
        let mut found = Alertmanager::default();
        let mut inherited = json!({"base": base.to_string_lossy(), "global": root.raw("global"), "templates": root.raw("templates")});
        found.add_receivers(root, &decoder, &inherited, &self.others.from_api);
        if let Some((section, base)) = more {
            let mut of_section = ReceiverDecoder::new(base, &library);
            of_section.share_mail_server(&decoder);
            inherited["section"] = base.to_string_lossy().into();
            found.add_receivers(section, &of_section, &inherited, &self.others.from_api);
        }
        // Routes need these names before the schedules, which refer to receivers, can be decoded.
        let schedules = self.schedule_names();
        found.absent = self.absent_names(root);
        found
            .absent
            .retain(|name| !schedules.contains(name) && !found.receivers.contains_key(name));
        let targets = found.receivers.keys().chain(&schedules).chain(&found.absent);
        let targets: Vec<_> = targets.map(String::as_str).collect();
        let mut displayed = json!({"global": {}, "receivers": targets.iter().map(|name| json!({"name": name})).collect::<Value>()});
        for key in ["route", "inhibit_rules", "mute_time_intervals", "time_intervals"] {
            displayed[key] = root.raw(key).cloned().unwrap_or_default();
        }
        let mut routing = Routing::decode(root, &targets);
        for (name, source) in routing.label_templates() {
            if let Err(reason) = library.compile(source, false) {
                root.problem("route", format!("the label `{name}`: {reason}"));
            }
        }
        for (name, scope) in &found.scopes {
            routing.set_scope(name, scope);
        }
        if let Some(scope) = routing.root_receiver().and_then(|name| found.scopes.get(name)) {
            let detail = format!(
                "its receiver gets only alerts in the scope {scope}; name one without a `scope` for all others"
            );
            root.warn("route", detail);
        }
        Alertmanager {
            routing,
            resolve_timeout: global.get("resolve_timeout"),
            redacted_config: root.raw("route").map(|_| format!("{displayed:#}")),
            ..found
        }
    }

    fn schedule_names(&self) -> Vec<String> {
        let all = self.section.and_then(|(section, _)| section.raw("schedules")?.as_array());
        all.into_iter().flatten().filter_map(|schedule| word(&schedule["name"]).ok()).collect()
    }

    fn absent_names(&self, root: &Table<'_>) -> BTreeSet<String> {
        let mut names: BTreeSet<String> = self.others.absent.iter().cloned().collect();
        if let Some((section, _)) = self.section.filter(|_| self.others.accepts_any) {
            let lists = ["schedules", "escalations", "fallbacks", DEFAULT_RECEIVER]
                .map(|key| section.raw(key));
            for value in lists.into_iter().chain([root.raw("route")]).flatten() {
                collect_words(value, &mut names);
            }
        }
        names
    }

    fn templates(&self, root: &Table<'_>, base: &Path) -> Library {
        let mut library = Library::default();
        for pattern in root.value::<Vec<String>>("templates") {
            let pattern = base.join(pattern);
            let added = (self.find_files)(&pattern).and_then(|found| {
                if found.is_empty() {
                    root.warn("templates", no_match(&pattern, "templates"));
                }
                found.iter().try_for_each(|file| {
                    library
                        .add(&(self.read_template)(file)?)
                        .map_err(|reason| format!("{}: {reason}", file.display()))
                })
            });
            if let Err(reason) = added {
                root.problem("templates", reason);
            }
        }
        library
    }
}

fn collect_words(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| collect_words(item, found)),
        Value::Object(map) => map.values().for_each(|item| collect_words(item, found)),
        scalar => found.extend(word(scalar)),
    }
}

fn matchers(list: &Value) -> Result<(Vec<String>, Matchers), String> {
    let written = texts(list)?;
    // Counted before parsing, because regular expressions are expensive to compile.
    if written.concat().matches('~').count() > MAX_REGULAR_EXPRESSIONS {
        return Err(format!("expected at most {MAX_REGULAR_EXPRESSIONS} regular expressions"));
    }
    let all: Vec<Matchers> = written.iter().map(|one| one.parse()).collect::<Result<_, _>>()?;
    Ok((written, Matchers(all.into_iter().flat_map(|one| one.0).collect())))
}

impl Settings {
    /// Returns settings that have only routes, receivers, and the escalation policies of `section` and the teams.
    pub(super) fn of_alertmanager(
        found: Alertmanager,
        section: &Table<'_>,
        teams: &[DeclaredTeam],
        context: &SettingsContext<'_>,
    ) -> Self {
        let mut settings = Self {
            resolve_timeout: found.resolve_timeout.unwrap_or_default(),
            // `amtool` rejects a configuration without a route.
            redacted_config: found.redacted_config.unwrap_or_else(|| {
                "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n".to_owned()
            }),
            ..Self::default()
        };
        let names: Vec<_> =
            found.receivers.keys().chain(&found.absent).map(String::as_str).collect();
        let scope_of = |name: &str| {
            let is_declared = found.receivers.contains_key(name);
            is_declared.then(|| found.scopes.get(name).cloned().unwrap_or_default())
        };
        settings.dispatch.escalation = EscalationConfig::decode_scoped(section, &names, &scope_of);
        settings.dispatch.routing = found.routing;
        for (name, schedule) in &settings.dispatch.escalation.schedules {
            settings.dispatch.routing.set_scope(name, &schedule.scope);
        }
        let dispatch = &settings.dispatch;
        let default_receiver = section.parse(DEFAULT_RECEIVER, |name| {
            let name = word(name)?;
            if !names.contains(&name.as_str()) && !dispatch.escalation.schedules.contains_key(&name)
            {
                Err(format!("there is no receiver or schedule {name:.80?}"))
            } else if dispatch.scope_of(&name).is_all() {
                Ok(name)
            } else {
                Err(format!("{name} has a `scope`; name one that may get the alerts of all teams"))
            }
        });
        if let Some(name) = default_receiver {
            settings.dispatch.routing.set_default_receiver(&name);
        }
        for (name, integrations) in found.receivers {
            settings.add_receiver(name, integrations);
        }
        settings.carriers = found.carriers;
        settings.dispatch.contacts_only = found.contacts_only;
        settings.add_teams(teams, context);
        settings.add_own_routes(found.matchers);
        let routed = settings.dispatch.routed();
        for name in
            settings.dispatch.contacts_only.iter().filter(|name| routed.contains(name.as_str()))
        {
            let detail = format!(
                "{name} has `contacts: only`, so the alerts that are sent to it reach no one; name another receiver"
            );
            section.warn("receivers", detail);
        }
        settings
    }

    fn add_teams(&mut self, teams: &[DeclaredTeam], context: &SettingsContext<'_>) {
        let others = context.receivers;
        let is_absent =
            |name: &str| others.accepts_any || others.absent.iter().any(|absent| absent == name);
        self.dispatch.routing.declare_teams(teams.iter().map(|team| team.scope.clone()));
        for DeclaredTeam { name, scope, escalation, pointer } in teams {
            self.teams.insert(name.clone(), scope.clone());
            let keys = TEAM_ESCALATION.value_type.keys();
            if !escalation.is_null()
                && let Some(table) = Table::new(keys, escalation, pointer, context.problems)
            {
                self.dispatch.add_team((name.as_str(), scope), &table, &is_absent);
            }
        }
    }

    pub(crate) fn add_receiver(&mut self, name: String, all: Vec<Arc<Integration>>) {
        self.dispatch.receivers.insert(name, all.iter().map(|one| one.channel.clone()).collect());
        self.integrations.extend(all.into_iter().map(|one| (one.channel.name.clone(), one)));
    }

    fn add_own_routes(&mut self, all: BTreeMap<String, (Vec<String>, Matchers)>) {
        for (name, (written, matchers)) in all {
            if !written.is_empty() {
                self.dispatch.routing.add_default(&name, matchers);
            }
            self.matchers.insert(name, written);
        }
        self.dispatch.add_default_routes();
        let assigned = self.dispatch.assigned();
        let unrouted = self.matchers.keys().filter(|name| !assigned.contains(name.as_str()));
        for name in unrouted.collect::<Vec<_>>() {
            self.dispatch.routing.add_default(name, Matchers::default());
        }
    }
}
