//! The files that the settings include: rules, routes, notification templates and `prometheus.yml`. A node records them
//! while it loads its own files, and every node later decodes the recording.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use config::ConfigProblem;
use model::decode::{Problems, child};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    error::located,
    kind::{self, Kind},
};

/// The key of the recording in a document of settings.
pub(crate) const KEY: &str = "included";

/// The content of included files, by absolute path on the node that read them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Included {
    /// The directory of that node's main file.
    pub(crate) base: PathBuf,
    /// Rule files and Alertmanager's file.
    pub(crate) alerts: BTreeMap<String, Value>,
    pub(crate) history: BTreeMap<String, Value>,
    pub(crate) templates: BTreeMap<String, String>,
    /// The matches of each pattern.
    pub(crate) patterns: BTreeMap<String, Vec<PathBuf>>,
}

#[derive(Clone, Copy)]
pub(crate) enum Section {
    Alerts,
    History,
}

/// Reads included files from the disk, or from a recording.
pub(crate) struct Reader {
    base: PathBuf,
    is_recording: bool,
    included: RefCell<Included>,
    warnings: RefCell<Vec<ConfigProblem>>,
}

fn key(path: &Path) -> String {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    absolute.to_string_lossy().into_owned()
}

impl Included {
    pub(crate) fn of(document: &Value) -> Self {
        Self::deserialize(&document[KEY]).unwrap_or_default()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.patterns.is_empty() && self.alerts.is_empty() && self.history.is_empty()
    }
}

/// A place in an included file that may have a list of objects.
pub(crate) struct ObjectList {
    pub(crate) kind: &'static Kind,
    /// The path of the file.
    pub(crate) file: String,
    /// The pointer of the list in the document of settings.
    pub(crate) pointer: String,
}

/// Finds the lists of objects in the files that a document of settings includes.
pub(crate) fn object_lists(document: &Value) -> Vec<ObjectList> {
    let has_alertmanager_file = document["alerts"]["alertmanager_config_file"].is_string();
    let mut lists = Vec::new();
    for section in ["alerts", "history"] {
        for (file, content) in document[KEY][section].as_object().into_iter().flatten() {
            let root = child(&format!("/{KEY}/{section}"), file);
            let mut add = |kind: &'static Kind, pointer: String| {
                lists.push(ObjectList { kind, file: file.clone(), pointer });
            };
            for pointer in rule_group_lists(content, &root) {
                add(kind::RULE_GROUPS, pointer);
            }
            add(kind::SCRAPE_JOBS, child(&root, "scrape_configs"));
            if has_alertmanager_file {
                add(kind::RECEIVERS, child(&root, "receivers"));
            }
        }
    }
    lists
}

/// A rule file is plain, a `PrometheusRule`, or a list of these. Several documents are parsed as a list.
fn rule_group_lists(content: &Value, at: &str) -> Vec<String> {
    let mut pointers = vec![format!("{at}/groups"), format!("{at}/spec/groups")];
    for (index, item) in content["items"].as_array().into_iter().flatten().enumerate() {
        pointers.extend(rule_group_lists(item, &format!("{at}/items/{index}")));
    }
    pointers
}

impl Reader {
    pub(crate) fn recording(base: &Path) -> Self {
        let base = PathBuf::from(key(&base.join(".")));
        let included = Included { base: base.clone(), ..Included::default() };
        Self { is_recording: true, ..Self::replaying(&base, included) }
    }

    pub(crate) fn replaying(base: &Path, included: Included) -> Self {
        let (included, warnings) = (RefCell::new(included), RefCell::default());
        Self { base: base.to_owned(), is_recording: false, included, warnings }
    }

    /// Returns the recording, and the warnings about the files.
    pub(crate) fn finish(self) -> (Included, Vec<ConfigProblem>) {
        (self.included.into_inner(), self.warnings.into_inner())
    }

    /// Passes a YAML file to a decoder, and returns the errors.
    pub(crate) fn document(
        &self,
        section: Section,
        file: &Path,
        decode: &mut dyn FnMut(&mut Value, &Problems),
    ) -> Vec<String> {
        if self.is_recording {
            let (errors, warnings) = config::prometheus::values(file, &mut |value, problems| {
                // Before the recording, so that nodes of older versions can decode it too.
                if matches!(section, Section::Alerts) {
                    pager::remove_empty_settings(value);
                }
                let mut included = self.included.borrow_mut();
                match section {
                    Section::Alerts => included.alerts.insert(key(file), value.clone()),
                    Section::History => included.history.insert(key(file), value.clone()),
                };
                drop(included);
                decode(value, problems);
            });
            self.warnings.borrow_mut().extend(warnings);
            return errors.iter().map(ToString::to_string).collect();
        }
        let recorded = self.recorded(file, |included| match section {
            Section::Alerts => &included.alerts,
            Section::History => &included.history,
        });
        // A file that was found under two names is recorded under one.
        let Some(mut value) = recorded else { return Vec::new() };
        let problems = Problems::default();
        decode(&mut value, &problems);
        let errors = problems.into_vec().into_iter();
        errors
            .map(|error| format!("{}: {}", file.display(), located(&error.pointer, &error.detail)))
            .collect()
    }

    pub(crate) fn template(&self, file: &Path) -> Result<String, String> {
        if !self.is_recording {
            return Ok(self.recorded(file, |included| &included.templates).unwrap_or_default());
        }
        let text = pager::read_template(file)?;
        self.included.borrow_mut().templates.insert(key(file), text.clone());
        Ok(text)
    }

    pub(crate) fn find(
        &self,
        pattern: &Path,
        on_disk: fn(&Path) -> Result<Vec<PathBuf>, String>,
    ) -> Result<Vec<PathBuf>, String> {
        if !self.is_recording {
            return Ok(self.recorded(pattern, |included| &included.patterns).unwrap_or_default());
        }
        let found = on_disk(pattern)?;
        let absolute = found.iter().map(|file| key(file).into()).collect();
        self.included.borrow_mut().patterns.insert(key(pattern), absolute);
        Ok(found)
    }

    /// Looks up a path. One that was written relative to the main file starts at this node's directory.
    fn recorded<T: Clone>(
        &self,
        path: &Path,
        map: impl Fn(&Included) -> &BTreeMap<String, T>,
    ) -> Option<T> {
        let included = self.included.borrow();
        let there = path.strip_prefix(&self.base).map(|relative| included.base.join(relative));
        let all = map(&included);
        all.get(&key(path)).or_else(|| all.get(&key(&there.ok()?))).cloned()
    }
}
