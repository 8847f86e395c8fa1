//! Where targets come from: a list, files, DNS, or the pods of a Kubernetes cluster.

mod dns;
mod pods;

use std::path::Path;

use serde_json::Value;
use series::Labels;

use super::target::ADDRESS;
use crate::{Endpoint, Settings};

const FILE: &str = "__meta_filepath";
/// The most bytes of a file of targets.
const LONGEST: u64 = 16 << 20;

#[derive(Debug, Clone)]
pub(crate) enum Discovery {
    Static(Vec<Labels>),
    /// A pattern of paths.
    Files(String),
    /// A name with SRV records.
    Services(String),
    /// A name, the port of its addresses, and whether those of IPv6 are meant.
    Addresses(String, u16, bool),
    Pods {
        server: Box<Endpoint>,
        /// All if there is none.
        namespaces: Vec<String>,
        /// Whether the `prometheus.io/…` annotations say which, and where.
        annotated: bool,
    },
}

impl Discovery {
    /// Brings `targets` up to date as far as it can, and says what went wrong.
    pub(super) async fn refresh(
        &self,
        settings: &Settings,
        targets: &mut Vec<Labels>,
    ) -> Result<(), String> {
        *targets = match self {
            Self::Static(targets) => Ok(targets.clone()),
            Self::Services(name) => {
                dns::find(name, None).await.map_err(|error| format!("{name}: {error}"))
            }
            Self::Addresses(name, port, is_v6) => dns::find(name, Some((*port, *is_v6)))
                .await
                .map_err(|error| format!("{name}: {error}")),
            Self::Pods { server, namespaces, annotated } => {
                pods::find(server, namespaces, *annotated).await
            }
            Self::Files(pattern) => {
                let (pattern, parse, known) =
                    (pattern.clone(), settings.parse_yaml, targets.clone());
                let read = tokio::task::spawn_blocking(move || files(&pattern, parse, &known));
                let outcome;
                (*targets, outcome) = read.await.map_err(|error| error.to_string())?;
                return outcome;
            }
        }?;
        Ok(())
    }

    /// The targets of `{targets: […], labels: {…}}`.
    pub(crate) fn group(group: &Value) -> Result<Vec<Labels>, String> {
        let keys = group.as_object().ok_or("expected `targets` and `labels`")?;
        if let Some(other) = keys.keys().find(|key| *key != "targets" && *key != "labels") {
            return Err(format!("unknown key `{other:.60}`; allowed are targets, labels"));
        }
        let labels = crate::settings::labels(&group["labels"])?;
        Ok(Self::labeled(&model::decode::texts(&group["targets"])?, &labels))
    }

    /// One target for each address, all with the same labels.
    pub(crate) fn labeled(addresses: &[String], labels: &Labels) -> Vec<Labels> {
        addresses.iter().map(|address| labels.with(ADDRESS, address.trim())).collect()
    }
}

/// A file that cannot be read keeps the targets that are `known` of it.
fn files(
    pattern: &str,
    parse: fn(&[u8]) -> Result<Value, String>,
    known: &[Labels],
) -> (Vec<Labels>, Result<(), String>) {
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
        Ok(all.iter().map(|labels| labels.with(FILE, &path.to_string_lossy())).collect())
    };
    let paths = match glob::glob(pattern) {
        Ok(paths) => paths,
        Err(error) => return (Vec::new(), Err(format!("{pattern}: {error}"))),
    };
    let (mut all, mut outcome) = (Vec::new(), Ok(()));
    for path in paths.flatten() {
        all.extend(read(&path).unwrap_or_else(|why| {
            outcome = Err(format!("{}: {why}", path.display()));
            known
                .iter()
                .filter(|labels| labels.get(FILE) == path.to_string_lossy())
                .cloned()
                .collect()
        }));
    }
    (all, outcome)
}
