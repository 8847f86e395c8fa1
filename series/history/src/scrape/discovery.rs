//! Where targets come from: a list, files, DNS, or the pods of a Kubernetes cluster.

mod dns;
mod pods;

use std::path::Path;

use serde_json::Value;
use series::Labels;

use super::target::ADDRESS;
use crate::{Endpoint, Settings};

/// The most bytes of a file of targets.
const LONGEST: u64 = 16 << 20;

#[derive(Debug, Clone)]
pub(crate) enum Discovery {
    Static(Vec<Labels>),
    /// A pattern of paths.
    Files(String),
    /// A name, and the port of its addresses; without one its SRV records are asked for.
    Dns(String, Option<u16>),
    Pods {
        server: Box<Endpoint>,
        /// All if there is none.
        namespaces: Vec<String>,
        /// Whether the `prometheus.io/…` annotations say which, and where.
        annotated: bool,
    },
}

impl Discovery {
    pub(super) async fn find(&self, settings: &Settings) -> Result<Vec<Labels>, String> {
        match self {
            Self::Static(targets) => Ok(targets.clone()),
            Self::Dns(name, port) => {
                dns::find(name, *port).await.map_err(|error| format!("{name}: {error}"))
            }
            Self::Pods { server, namespaces, annotated } => {
                pods::find(server, namespaces, *annotated).await
            }
            Self::Files(pattern) => {
                let (pattern, parse) = (pattern.clone(), settings.parse_yaml);
                tokio::task::spawn_blocking(move || files(&pattern, parse))
                    .await
                    .map_err(|error| error.to_string())?
            }
        }
    }

    /// The targets of `{targets: […], labels: {…}}`.
    pub(crate) fn group(group: &Value) -> Result<Vec<Labels>, String> {
        let keys = group.as_object().ok_or("expected `targets` and `labels`")?;
        if let Some(other) = keys.keys().find(|key| *key != "targets" && *key != "labels") {
            return Err(format!("unknown key `{other:.60}`; allowed are targets, labels"));
        }
        let labels = crate::settings::labels(&group["labels"])?;
        let addresses = crate::settings::texts(&group["targets"])?;
        Ok(addresses.iter().map(|address| labels.with(ADDRESS, address.trim())).collect())
    }
}

fn files(pattern: &str, parse: fn(&[u8]) -> Result<Value, String>) -> Result<Vec<Labels>, String> {
    let read = |path: &Path| -> Result<Vec<Labels>, String> {
        let size = path.metadata().map_err(|error| error.to_string())?.len();
        let bytes = if size > LONGEST {
            Err("it is longer than 16 MiB".to_owned())
        } else {
            std::fs::read(path).map_err(|error| error.to_string())
        };
        let groups = parse(&bytes?)?;
        // An empty file is one that is being written; `[]` says that there is no target.
        let groups =
            groups.as_array().ok_or("expected a list of groups with `targets` and `labels`")?;
        let all = groups.iter().map(Discovery::group).collect::<Result<Vec<_>, _>>()?.concat();
        Ok(all
            .iter()
            .map(|labels| labels.with("__meta_filepath", &path.to_string_lossy()))
            .collect())
    };
    let mut all = Vec::new();
    for path in glob::glob(pattern).map_err(|error| format!("{pattern}: {error}"))? {
        let path = path.map_err(|error| error.to_string())?;
        all.extend(read(&path).map_err(|why| format!("{}: {why}", path.display()))?);
    }
    Ok(all)
}
