//! `config rollback`: makes the content of an earlier version a new one.
//!
//! Invariant: a rollback introduces no action, SQL, path, key or source that the nodes' files do not have now.

use std::collections::BTreeMap;

use config::canonical::digest;
use model::{Kinds, ResourceSpec, redact::is_hidden, spec::Origin};
use serde_json::{Value, json};

use crate::{
    ApplyOptions, Change, Configuration, Error,
    apply::Trial,
    error::located,
    files::{overlay, settings_digest},
    hidden::{fill, hide},
    rollout::Rollout,
    version::{APPLIED, AppliedLayer, Author, Part, Version},
};

const KEYS_STAY: &str = "that version has other credentials, or other URLs that count as credentials, such as a \
    webhook's. They were not restored; to restore them, apply or reload the earlier file";
const DELETES_ADOPTED: &str = "since that version, the configuration has adopted things from the API while a node ran \
    version 0.4.0, and a rollback deletes them instead of returning them to the API";
/// Maximum number of names in a warning.
const MAX_NAMED: usize = 20;

/// The parts of a version that a rollback restores.
struct Restored {
    rollout: Rollout,
    trial: Trial,
    has_other_keys: bool,
}

impl Configuration {
    /// Validates a return to a version, by default the newest one that differs from the active one.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn prepare_rollback(
        &self,
        wanted: Option<u64>,
        mut options: ApplyOptions,
    ) -> Result<Change, Error> {
        let (survey, number, present) = self.begin_change(&options).await?;
        let retained = self.shards().config_history().await?;
        let found = match (wanted, retained.first()) {
            (Some(wanted), _) => retained.iter().find(|one| one.version == wanted),
            (None, active) => {
                retained.iter().find(|one| active.is_some_and(|active| one.digest != active.digest))
            }
        };
        let gone = || {
            let versions: Vec<String> =
                retained.iter().map(|one| one.version.to_string()).collect();
            let retained =
                if versions.is_empty() { "none".to_owned() } else { versions.join(", ") };
            let wanted =
                wanted.map_or_else(|| "previous version".to_owned(), |n| format!("version {n}"));
            Error::NotFound(format!("the history has no {wanted}; retained versions: {retained}"))
        };
        let stored = self
            .shards()
            .config_version(found.ok_or_else(gone)?.version)
            .await?
            .ok_or_else(gone)?;
        options.file = Author::of(&stored.file, stored.applied_by.as_ref()).file;
        // Naming the version is consent to its choice of layers.
        options.replace_file = true;
        let undoes_adoption = Some(stored.version) <= present.before_adoption;
        let is_guarded = !options.allow_removals && !options.dry_run;
        let key = self.encryption_key(&survey)?;
        let restore = move |this: &Self| {
            let mut restored =
                this.restore((number, &present), Version::parse(&stored), key.as_deref())?;
            let returned =
                this.plan_undo(stored.version, &mut restored.rollout, &mut restored.trial)?;
            let with_old_keys = this.with_replaced_keys(&restored.rollout, &restored.trial);
            Ok::<_, Error>((restored, returned, with_old_keys, present))
        };
        let (restored, returned, with_old_keys, present) = self.blocking(restore).await??;
        let old_keys = format!(
            "these would return to the API with a key that has been replaced since: {:.500}",
            with_old_keys.join(", ")
        );
        if !with_old_keys.is_empty() && is_guarded {
            return Err(Error::Conflict(format!(
                "{old_keys}; nothing was changed. Retry with `allow_removals=true` (`--allow-removals`), and then enter \
                 their present keys"
            )));
        }
        let mut change = self
            .check_change(&present, (restored.rollout, restored.trial), None, survey, options)
            .await?;
        if restored.has_other_keys {
            change.warn(KEYS_STAY);
        }
        if !with_old_keys.is_empty() {
            change.warn(&old_keys);
        }
        if !returned.is_empty() {
            change.warn(&describe_returned(&returned));
        }
        if undoes_adoption && change.removes_anything() {
            if is_guarded {
                return Err(Error::Conflict(format!(
                    "{DELETES_ADOPTED}; nothing was changed. Preview it with `--dry-run`, or retry with \
                     `allow_removals=true` (`--allow-removals`)"
                )));
            }
            change.warn(DELETES_ADOPTED);
        }
        Ok(change)
    }

    fn restore(
        &self,
        (number, present): (u64, &Version),
        earlier: Version,
        key: Option<&str>,
    ) -> Result<Restored, Error> {
        let own = self.files();
        let mut next = present.clone();
        let mut trial = Trial { applied: Some(json!({})), ..Trial::default() };
        next.applied = None;
        let mut has_other_keys = false;
        if let Some(layer) = &earlier.applied {
            let settings = own.keyring.open(APPLIED, &layer.settings);
            let mut settings = settings.map_err(|reason| {
                Error::Conflict(format!("that version cannot be read: {reason}"))
            })?;
            let active =
                present.applied.as_ref().map(|now| own.keyring.open(APPLIED, &now.settings));
            if let Some(Ok(active)) = active {
                keep_present_keys(&mut settings, &active, self.0.build.kinds);
            }
            let seal = |settings| own.keyring.seal(key, APPLIED, settings);
            let (resources, problems) = self.with_latest_keys(layer);
            if let Some(problem) = problems.first() {
                return Err(Error::Conflict(format!("that version cannot be restored: {problem}")));
            }
            let mut document = settings.clone();
            overlay(&mut document, resources);
            let restored = AppliedLayer::new(document, layer.author.clone(), seal);
            has_other_keys = restored.digest != layer.digest;
            next.applied = Some(restored);
            trial.applied = Some(settings);
        }
        let mut restored = |document: &Value, digest: String, earlier: &Part, present: &Part| {
            let mut part = Part::new(document, digest, self.0.build.kinds);
            has_other_keys |= !earlier.keys.is_empty() && part.keys != earlier.keys;
            part.agreed.clone_from(&present.agreed);
            Some(part)
        };
        // A part that the earlier version does not have was empty, unless that release did not store it.
        let empty = || Part::new(&json!({}), digest(json!({})), self.0.build.kinds);
        let differ = |part: Option<Part>, present: &Option<Part>| {
            let part = part.or_else(|| (!earlier.is_first_format).then(empty));
            part.zip(present.clone()).filter(|(earlier, present)| earlier.digest != present.digest)
        };
        if let Some((earlier, present)) = differ(earlier.files.settings, &present.files.settings) {
            let document = self.restore_settings(&earlier, &present)?;
            next.files.settings =
                restored(&document, settings_digest(&document), &earlier, &present);
            trial.files = Some(document);
        }
        let mut specs = None;
        let mut has_other_text = false;
        if let Some((earlier, present)) = differ(earlier.files.resources, &present.files.resources)
        {
            let (document, decoded) = self.restore_resources(&earlier, &present, &next)?;
            let filled = digest(document.clone());
            has_other_text = !earlier.keys.is_empty() && filled != earlier.digest;
            next.files.resources = restored(&document, filled, &earlier, &present);
            specs = next.applied_resources().is_none().then_some(decoded);
        }
        has_other_keys |= has_other_text;
        Ok(Restored { rollout: self.plan((number, present), next, specs)?, trial, has_other_keys })
    }

    fn restore_settings(&self, earlier: &Part, present: &Part) -> Result<Value, Error> {
        let files = self.settings_with_digest(&present.agreed).ok_or_else(|| self.stale_files())?;
        let mut document = earlier.document();
        document.as_object_mut().map(|sections| sections.remove("actions"));
        require_none(
            fill(&mut document, &files.document, self.0.build.kinds)
                .iter()
                .map(|at| located(at, "a key or a path")),
        )?;
        if let Some(actions) = files.document.get("actions") {
            document["actions"] = actions.clone();
        }
        Ok(document)
    }

    fn restore_resources(
        &self,
        earlier: &Part,
        present: &Part,
        next: &Version,
    ) -> Result<(Value, Vec<ResourceSpec>), Error> {
        let (own, kinds) = (self.files(), self.0.build.kinds);
        if own.resources_ballot.digest != present.agreed {
            return Err(self.stale_files());
        }
        let (files, mut document) = (own.resources(), earlier.document());
        config::applied::remove_short_keys(&mut document, kinds);
        require_none(fill(&mut document, &files, kinds).iter().map(|at| located(at, "a key")))?;
        let decode = |document| self.decode_file_resources(document, next, Origin::Config);
        let specs = decode(&document)
            .map_err(|problems| cannot_restore(Error::Invalid(problems).into_lines()))?;
        let current = decode(&files).map_err(Error::Invalid)?;
        let current: BTreeMap<_, _> = current.iter().map(|spec| (&spec.id, &spec.check)).collect();
        let is_privileged = |spec: &&ResourceSpec| {
            kinds.of(&spec.check).is_some_and(|kind| {
                kind.is_source || kind.section.is_some() || kind.names_file(&spec.check)
            })
        };
        let introduced = specs
            .iter()
            .filter(is_privileged)
            .filter(|spec| current.get(&spec.id) != Some(&&spec.check));
        require_none(
            introduced.map(|spec| format!("{}: a source, a command, a file or a query", spec.id)),
        )?;
        Ok((document, specs))
    }
}

fn describe_returned(names: &[String]) -> String {
    let more = if names.len() > MAX_NAMED { ", …" } else { "" };
    let named = names[..names.len().min(MAX_NAMED)].join(", ");
    format!("these return to the API, as they were before their adoption: {named}{more}")
}

/// Replaces each key in earlier settings that the present ones have in the same place, because it may have been rotated.
fn keep_present_keys(earlier: &mut Value, present: &Value, kinds: Kinds) {
    fn replace(earlier: &mut Value, filled: &Value) {
        match earlier {
            Value::Array(items) => {
                items
                    .iter_mut()
                    .enumerate()
                    .for_each(|(index, item)| replace(item, &filled[index]));
            }
            Value::Object(keys) => {
                keys.iter_mut().for_each(|(key, value)| replace(value, &filled[key]));
            }
            _ if filled.is_null() || filled.as_str().is_some_and(is_hidden) => {}
            _ => earlier.clone_from(filled),
        }
    }
    let mut filled = hide(earlier, kinds);
    fill(&mut filled, present, kinds);
    replace(earlier, &filled);
}

fn require_none(missing: impl Iterator<Item = String>) -> Result<(), Error> {
    let missing: Vec<_> = missing.collect();
    if missing.is_empty() { Ok(()) } else { Err(cannot_restore(missing)) }
}

fn cannot_restore(mut missing: Vec<String>) -> Error {
    missing.truncate(10);
    Error::Conflict(format!(
        "that version needs things that only the nodes' files can have, and that they no longer do ({}); restore them in \
         the files, and reload",
        missing.join("; ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_applied_receiver_keeps_its_rotated_key_and_a_removed_one_returns_with_its_own() {
        let receiver = |name: &str, key: &str, severity: &str| json!({"name": name, "pagerduty_configs": [{"routing_key": key, "severity": severity}]});
        let settings = |receivers: &[Value]| json!({"alerts": {"receivers": receivers}});
        let mut earlier =
            settings(&[receiver("gone", "own", "info"), receiver("ops", "old", "error")]);
        keep_present_keys(
            &mut earlier,
            &settings(&[receiver("ops", "new", "info")]),
            Kinds::default(),
        );
        assert_eq!(
            earlier,
            settings(&[receiver("gone", "own", "info"), receiver("ops", "new", "error")])
        );
    }
}
