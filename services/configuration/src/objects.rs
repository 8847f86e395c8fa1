//! Lists, reads, saves and deletes objects.
//!
//! Invariant: no method returns a credential or the value of a secret.

mod content;
mod secret_users;
mod selections;
mod write;

use alerts::{Person, TEAM_PREFIX};
use model::{decode::Problem, team::Teams};
use serde_json::{Map, Value, json};
use series::Scope;

use crate::{
    Active, Configuration, Editor, Error, Object, Owner,
    apply::needs_upgrade,
    dashboard,
    hidden::hide,
    kind::{self, Kind},
    stored, untrusted,
};
pub use write::{ObjectEdit, ObjectEdits};

/// The keys that a read adds, and that a write therefore tolerates.
pub const ADDED_KEYS: [&str; 5] = ["managed_by", "declared_in", "version", "nodes", "warnings"];
/// Checks cannot name a longer one.
const MAX_SECRET_NAME_BYTES: usize = 100;

/// The version that a write expects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Precondition {
    /// The write replaces any version.
    None,
    /// The object must not exist.
    Absent,
    /// The object must have this version.
    Version(String),
}

impl Owner {
    /// Returns `config`, `api`, or the id of a source, as for resources.
    #[must_use]
    pub fn managed_by(&self) -> &str {
        match self {
            Self::File(_) | Self::Applied => "config",
            Self::Api(_) => "api",
            Self::Source(id, _) => id,
        }
    }

    /// Returns the place to change the object, unless that is the API.
    #[must_use]
    pub fn declared_in(&self) -> Option<&str> {
        match self {
            Self::File(place) | Self::Source(_, place) => Some(place),
            Self::Applied => Some("config apply"),
            Self::Api(_) => None,
        }
    }

    /// Returns the version of an object that the API owns.
    #[must_use]
    pub fn version(&self) -> Option<&str> {
        match self {
            Self::Api(version) => Some(version),
            Self::File(_) | Self::Applied | Self::Source(..) => None,
        }
    }
}

impl Object {
    /// Returns the object as a file has it, without its name and with its credentials hidden.
    #[must_use]
    pub fn settings(&self) -> Map<String, Value> {
        let mut document = json!({});
        self.kind.items_mut(&mut document).push(Value::clone(&self.document));
        if self.kind != kind::SECRETS {
            document = hide(&document, model::Kinds::default());
        }
        let mut settings = self.kind.items(&document)[0].as_object().cloned().unwrap_or_default();
        settings.remove(self.kind.name_key);
        if self.kind == kind::TEAMS {
            settings.entry(Scope::KEY.name).or_insert_with(|| json!(self.scope()));
        }
        settings
    }

    /// Returns the title of a dashboard, unless this node cannot decode its record.
    #[must_use]
    pub fn title(&self) -> Option<&str> {
        self.document["title"].as_str()
    }

    /// Returns the error for a write to an object that the API does not own.
    #[must_use]
    pub fn not_writable(&self) -> Error {
        let place = self.owner.declared_in().unwrap_or_default();
        Error::Conflict(format!(
            "{} is declared in the configuration ({place}); change it there",
            self.name
        ))
    }
}

impl Configuration {
    /// Returns the configuration with every acknowledged change, or without a quorum that of the local replica.
    ///
    /// # Errors
    /// The node is stopping.
    pub async fn read(&self) -> Result<std::sync::Arc<Active>, Error> {
        let _ =
            tokio::time::timeout(std::time::Duration::from_secs(1), self.shards().meta_barrier())
                .await;
        self.blocking(Self::publish).await
    }

    /// Returns the objects of a kind that are within a scope, sorted by name.
    ///
    /// # Errors
    /// The node is stopping.
    pub async fn list(&self, scope: &Scope, kind: &'static Kind) -> Result<Vec<Object>, Error> {
        let active = self.read().await?;
        let mut all = self.blocking(move |this| this.objects_of(&active, kind)).await?;
        all.retain(|object| scope.contains(&object.scope()));
        Ok(all)
    }

    /// Returns one object.
    ///
    /// # Errors
    /// There is no such object within the scope.
    pub async fn get(
        &self,
        scope: &Scope,
        kind: &'static Kind,
        name: &str,
    ) -> Result<Object, Error> {
        let found = self.list(scope, kind).await?.into_iter().find(|object| object.name == name);
        found.ok_or_else(|| not_found(kind, name))
    }

    fn objects_of(&self, active: &Active, kind: &'static Kind) -> Vec<Object> {
        let mut all: Vec<_> = active.objects(kind).cloned().collect();
        if kind == kind::SECRETS {
            all = self.secrets_as_objects(active);
        } else if kind == kind::RULE_GROUPS {
            all.extend(self.custom_rule_groups());
        }
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }

    fn secrets_as_objects(&self, active: &Active) -> Vec<Object> {
        let own = self.files();
        let stored = active.layers.objects.iter().filter(|object| object.kind == kind::SECRETS);
        let stored = stored.filter(|object| !own.secrets.contains_key(&object.name));
        let stored =
            stored.map(|object| (&object.name, Owner::Api(object.version.clone()), object.scope()));
        let local = own.secrets.keys().map(|name| (name, Owner::File(own.name()), Scope::ALL));
        let object = |(name, owner, scope): (&String, Owner, Scope)| {
            let origins = active.secrets.get(name).into_iter().flat_map(|secret| &secret.origins);
            let mut document =
                json!({"origins": origins.map(ToString::to_string).collect::<Vec<_>>()});
            set_scope(&mut document, &scope);
            Object { kind: kind::SECRETS, name: name.clone(), owner, document: document.into() }
        };
        local.chain(stored).map(object).collect()
    }

    fn custom_rule_groups(&self) -> Vec<Object> {
        const PREFIX: &str = "PrometheusRule/";
        let mut all = Vec::new();
        for record in stored::CUSTOM_RESOURCES.records(self.shards(), PREFIX) {
            let (source, object) =
                record.name()[PREFIX.len()..].split_once('/').unwrap_or_default();
            let owner = Owner::Source(source.to_owned(), format!("{PREFIX}{object}"));
            let document = record.decode().unwrap_or_default();
            for group in document["spec"]["groups"].as_array().into_iter().flatten() {
                let name = kind::RULE_GROUPS.name_of(group).unwrap_or_default();
                all.push(Object {
                    kind: kind::RULE_GROUPS,
                    name,
                    owner: owner.clone(),
                    document: group.clone().into(),
                });
            }
        }
        all
    }

    /// Returns the object to store, if a token may declare it.
    fn screen(&self, kind: &'static Kind, name: &str, body: Value) -> Result<Value, Error> {
        let invalid = |pointer: &str, detail: String| {
            Error::Invalid(vec![Problem::new(pointer.to_owned(), detail)])
        };
        let Value::Object(mut keys) = body else {
            return Err(invalid("", "expected a mapping".to_owned()));
        };
        keys.retain(|key, _| !ADDED_KEYS.contains(&key.as_str()));
        if kind == kind::DASHBOARDS {
            return self.screen_dashboard(name, &Value::Object(keys));
        }
        for key in ["name", kind.name_key] {
            if keys
                .remove(key)
                .is_some_and(|other| model::decode::word(&other).as_deref() != Ok(name))
            {
                return Err(invalid(&format!("/{key}"), "must be the name in the path".to_owned()));
            }
        }
        keys.insert(kind.name_key.to_owned(), name.into());
        let document = Value::Object(keys);
        if document.to_string().len() > kind.max_bytes {
            return Err(invalid(
                "",
                format!("a {} may have at most {} bytes", kind.noun, kind.max_bytes),
            ));
        }
        let mut wrapped = json!({});
        kind.items_mut(&mut wrapped).push(document.clone());
        let is_too_old = self.shards().rules_version() < model::agent::AGENT_RULES;
        if !self.is_upgraded()
            && (kind != kind::RECEIVERS || is_too_old || needs_upgrade(self.0.build, &wrapped))
        {
            return Err(Error::older_nodes(&format!("this {} from the API", kind.noun)));
        }
        self.require_known_keys(&wrapped)?;
        // Only here: a file must still load after one of its exceptions has expired.
        if kind == kind::EXCEPTIONS
            && findings::parse_expiry(&document["expires"])
                .is_ok_and(|end| end <= self.shards().now())
        {
            return Err(invalid("/expires", "must be in the future".to_owned()));
        }
        if kind == kind::SECRETS {
            if name.len() > MAX_SECRET_NAME_BYTES {
                return Err(invalid(
                    "/name",
                    format!("may have at most {MAX_SECRET_NAME_BYTES} bytes"),
                ));
            }
            return stored::secret(&document).map(|_| document).map_err(Error::Invalid);
        }
        let mut problems = untrusted::rejected_keys(self.0.build.keys, &wrapped);
        for problem in &mut problems {
            problem.pointer =
                problem.pointer.trim_start_matches(&format!("{}/0", kind.list)).to_owned();
        }
        if problems.is_empty() { Ok(document) } else { Err(Error::Invalid(problems)) }
    }

    /// Ignores the name in the body, so that a dashboard that was read can be saved as a copy.
    fn screen_dashboard(&self, name: &str, body: &Value) -> Result<Value, Error> {
        let bytes = dashboard::encode(body).map_err(Error::Invalid)?;
        let max = kind::DASHBOARDS.max_bytes;
        if bytes.len() > max {
            return Err(Error::Limit(format!(
                "a dashboard may have at most {max} bytes; split it"
            )));
        }
        let mut document = dashboard::decode(&bytes).unwrap_or_default();
        // A node of version 0.3.0 would drop the scope when it saves the dashboard.
        if !document[Scope::KEY.name].is_null() && !self.is_upgraded() {
            let detail = "a dashboard with a scope needs this version on every node; finish the upgrade first";
            return Err(Error::Conflict(detail.to_owned()));
        }
        document["name"] = name.into();
        self.require_known_keys(&json!({"dashboards": [document]}))?;
        Ok(document)
    }

    /// Returns the scope of the object, if it exists. `all` are the objects of its kind.
    fn check_ownership(
        editor: &Editor,
        (active, all): (&Active, &[Object]),
        (kind, name): (&'static Kind, &str),
        version: Option<&str>,
        is_save: bool,
    ) -> Result<Option<Scope>, Error> {
        let previous = all.iter().find(|object| object.name == name).map(Object::scope);
        if previous.is_some() || version.is_some() {
            editor.check_existing((kind, name), &previous.clone().unwrap_or_default(), is_save)?;
        }
        let declared = all.iter().find(|object| object.name == name && !object.is_from_api(kind));
        // A record that the configuration shadows can still be deleted.
        if let Some(declared) = declared.filter(|_| is_save || version.is_none()) {
            return Err(declared.not_writable());
        }
        if version.is_some() {
            return Ok(previous);
        }
        if !is_save {
            return Err(not_found(kind, name));
        }
        // Routes name receivers and schedules alike.
        let targets = [kind::RECEIVERS, kind::SCHEDULES];
        let namesake = targets.iter().find_map(|other| active.composed.find(other, name));
        if let Some(other) = namesake.filter(|_| targets.contains(&kind)) {
            let noun =
                if editor.scope.contains(&other.scope()) { other.kind.noun } else { "object" };
            return Err(Error::Conflict(format!(
                "the {noun} {name} has this name; choose another"
            )));
        }
        // Steps and rotations would name it instead of another team's user.
        let prefix = [Person::PREFIX, TEAM_PREFIX].into_iter().find(|one| name.starts_with(*one));
        if let Some(prefix) = prefix.filter(|_| targets.contains(&kind) && !editor.is_admin) {
            return Err(Error::Conflict(format!(
                "names that start with `{prefix}` are reserved; choose another"
            )));
        }
        // An export refers to such names, so a team could take over the credentials of the adopted file.
        let is_exported =
            |other: &&Kind| other.is_sensitive && name.starts_with(&format!("{}.", other.plural));
        if kind == kind::SECRETS && !editor.is_admin && kind::LISTED.iter().any(is_exported) {
            return Err(Error::Conflict(format!(
                "the name {name} is reserved for exports; choose another"
            )));
        }
        Ok(None)
    }
}

/// Fails unless there is room for a new object beside `all` of its kind, and those `added` in the same change.
fn check_count(
    editor: &Editor,
    kind: &Kind,
    all: &[Object],
    added: usize,
    teams: &Teams,
) -> Result<(), Error> {
    let stored = all.iter().filter(|one| one.is_from_api(kind)).map(Object::scope);
    let scopes = stored.chain(std::iter::repeat_n(editor.scope.clone(), added));
    editor.check_count(kind, scopes.clone(), teams)?;
    if scopes.count() >= kind.max_count {
        let (count, noun) = (kind.max_count, kind.noun);
        if kind == kind::DASHBOARDS {
            return Err(Error::Limit(format!(
                "the limit of {count} {noun}s is reached; delete one"
            )));
        }
        return Err(Error::Conflict(format!(
            "the limit of {count} {noun}s from the API is reached; delete one"
        )));
    }
    Ok(())
}

fn set_scope(document: &mut Value, scope: &Scope) {
    let Some(keys) = document.as_object_mut() else { return };
    keys.remove(Scope::KEY.name);
    keys.extend((!scope.is_all()).then(|| (Scope::KEY.name.to_owned(), json!(scope))));
}

pub(crate) fn not_found(kind: &Kind, name: &str) -> Error {
    Error::NotFound(format!("there is no {} {name:?}", kind.noun))
}
