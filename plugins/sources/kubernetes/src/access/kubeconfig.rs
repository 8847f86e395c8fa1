//! Finds, merges and reads kubeconfig files by kubectl's rules.
//!
//! Invariant: only the selected context, its cluster and its user are interpreted, so no other entry can cause an
//! error. A null or empty value is the same as a missing one.

use std::{
    env,
    ffi::OsStr,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD};
use serde_json::Value;

use super::yaml;

/// Maximum size of a kubeconfig and of each file that it names.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// The documents of all files. The first that defines a name wins.
pub(super) struct Kubeconfig(Vec<(Value, PathBuf)>);

/// A mapping in a kubeconfig, such as a cluster or a user.
#[derive(Clone, Copy)]
pub(super) struct Section<'a> {
    pub(super) value: &'a Value,
    /// The directory of its file, to which its paths are relative.
    pub(super) directory: &'a Path,
}

/// The selected context.
pub(super) struct Context<'a> {
    pub(super) name: &'a str,
    pub(super) cluster: Section<'a>,
    pub(super) user: Section<'a>,
}

/// Returns the files that kubectl reads, given the value of `KUBECONFIG`.
pub(super) fn default_paths(variable: &OsStr) -> Vec<PathBuf> {
    if variable.is_empty() {
        return vec![env::home_dir().unwrap_or_default().join(".kube/config")];
    }
    env::split_paths(variable).filter(|path| !path.as_os_str().is_empty()).collect()
}

/// Returns the existing files that kubectl would read, and their current context if it is valid. Runs no plugin and
/// opens no connection.
#[must_use]
pub fn find_kubeconfig() -> (Vec<PathBuf>, Option<String>) {
    let mut paths = default_paths(&env::var_os("KUBECONFIG").unwrap_or_default());
    paths.retain(|path| path.is_file());
    let context = Kubeconfig::read(&paths).and_then(|all| Ok(all.context(None)?.name.to_owned()));
    (paths, context.ok())
}

pub(super) fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    let mut contents = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut contents)?;
    if contents.len() as u64 > MAX_FILE_BYTES {
        return Err(io::Error::other("it is larger than 16 MiB"));
    }
    Ok(contents)
}

impl Kubeconfig {
    /// Reads the files, of which at least one must exist.
    pub(super) fn read(paths: &[PathBuf]) -> Result<Self, String> {
        let (mut documents, mut exists) = (Vec::new(), false);
        for path in paths {
            let name = path.display();
            let file = match read_file(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                read => {
                    read.map_err(|error| format!("the kubeconfig {name} cannot be read: {error}"))?
                }
            };
            let parsed = yaml::documents(&file)
                .map_err(|line| format!("the kubeconfig {name} is malformed in line {line}"))?;
            let directory = path.parent().unwrap_or(path);
            documents.extend(parsed.into_iter().map(|document| (document, directory.to_owned())));
            exists = true;
        }
        if !exists {
            let names: Vec<_> = paths.iter().map(|path| path.display().to_string()).collect();
            let names = names.join(" or ");
            return Err(format!("there is no kubeconfig at {names}; set `kubeconfig_file`"));
        }
        Ok(Self(documents))
    }

    /// Parses a kubeconfig that is not in a file, and so has no directory for its paths.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let parsed = yaml::documents(text.as_bytes())
            .map_err(|line| format!("the kubeconfig is malformed in line {line}"))?;
        Ok(Self(parsed.into_iter().map(|document| (document, PathBuf::new())).collect()))
    }

    /// Selects a context, by default the current one. A user that is not defined has no credentials.
    pub(super) fn context<'a>(&'a self, name: Option<&'a str>) -> Result<Context<'a>, String> {
        let current = || self.documents().find_map(|document| document.text("current-context"));
        let Some(name) = name.or_else(current) else {
            let available = self.available();
            return Err(format!(
                "the kubeconfig has no current context; set `context` ({available})"
            ));
        };
        let missing = || format!("the kubeconfig has no context {name:?} ({})", self.available());
        let context = self.find(("contexts", "context"), name).ok_or_else(missing)?;
        let [cluster, user] = ["cluster", "user"].map(|key| context.text(key).unwrap_or_default());
        let cluster = self.find(("clusters", "cluster"), cluster).ok_or_else(|| {
            format!(
                "the kubeconfig does not define the cluster {cluster:?} that its context refers to"
            )
        })?;
        let anonymous = Section { value: &Value::Null, ..cluster };
        Ok(Context { name, cluster, user: self.find(("users", "user"), user).unwrap_or(anonymous) })
    }

    fn documents(&self) -> impl Iterator<Item = Section<'_>> {
        self.0.iter().map(|(value, directory)| Section { value, directory })
    }

    fn find(&self, (list, key): (&str, &str), name: &str) -> Option<Section<'_>> {
        let mut entries = self.documents().flat_map(|document| document.list(list));
        entries
            .find(|entry| entry.text("name").unwrap_or_default() == name)
            .map(|entry| entry.get(key))
    }

    fn available(&self) -> String {
        let contexts = self.documents().flat_map(|document| document.list("contexts"));
        let names: Vec<_> = contexts.filter_map(|context| context.text("name")).collect();
        if names.is_empty() {
            return "it has no contexts".to_owned();
        }
        format!("available: {}", names.join(", "))
    }
}

impl<'a> Section<'a> {
    pub(super) fn get(self, key: &str) -> Self {
        Self { value: &self.value[key], ..self }
    }

    pub(super) fn list(self, key: &str) -> Vec<Self> {
        let items = self.value[key].as_array().into_iter().flatten();
        items.map(|value| Self { value, ..self }).collect()
    }

    /// Returns this scalar as it was written.
    pub(super) fn as_str(self) -> &'a str {
        match self.value {
            Value::Bool(true) => "true",
            Value::Bool(false) => "false",
            other => other.as_str().unwrap_or_default(),
        }
    }

    pub(super) fn text(self, key: &str) -> Option<&'a str> {
        Some(self.get(key).as_str()).filter(|text| !text.is_empty())
    }

    /// Reads a boolean of YAML 1.1.
    pub(super) fn flag(self, key: &str) -> bool {
        let text = self.get(key).as_str();
        ["true", "yes", "y", "on"].iter().any(|word| text.eq_ignore_ascii_case(word))
    }

    /// Returns the base64 data in `KEY-data`, or else the contents of the file in `KEY`.
    pub(super) fn data(self, key: &str) -> Result<Option<Vec<u8>>, String> {
        if let Some(encoded) = self.text(&format!("{key}-data")) {
            let bare = encoded.replace(|c: char| c.is_whitespace() || c == '=', "");
            let invalid = |_| format!("`{key}-data` in the kubeconfig is not valid base64");
            return STANDARD_NO_PAD.decode(bare).map(Some).map_err(invalid);
        }
        let Some(path) = self.text(key).map(|path| self.directory.join(path)) else {
            return Ok(None);
        };
        read_file(&path).map(Some).map_err(|error| {
            format!("the kubeconfig's `{key}` {} cannot be read: {error}", path.display())
        })
    }
}
