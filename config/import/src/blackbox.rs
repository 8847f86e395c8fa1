//! Converts the modules of blackbox exporter: to a resource for each of their targets, or else to a template.

mod assertions;
mod jobs;
mod module;
mod tcp;

use std::collections::{BTreeMap, BTreeSet};

use model::Millis;
use serde_json::Value;

use crate::{
    draft::{Conversion, Draft, Role, display_target},
    input::{Settings, find},
};
pub use jobs::ReadTargets;

/// The size limit of the section `templates`.
const MAX_TEMPLATES: usize = 1_000;

/// A target, and the module that probes it.
#[derive(Debug, Clone)]
pub struct Target {
    module: String,
    address: String,
    /// The parameter `hostname`, which overrides the `Host` header.
    hostname: Option<String>,
    interval: Millis,
    timeout: Millis,
    labels: BTreeMap<String, String>,
}

impl Target {
    /// Creates a target with the default interval and timeout of Prometheus.
    #[must_use]
    pub fn new(module: &str, address: &str) -> Self {
        Self {
            module: module.to_owned(),
            address: address.trim().to_owned(),
            hostname: None,
            interval: Millis::from_secs(60),
            timeout: Millis::from_secs(10),
            labels: BTreeMap::new(),
        }
    }
}

/// Converts the modules in the parsed files, for `targets` and for the targets of the scrape jobs in those files.
///
/// # Errors
/// The files contain no modules, or an embedded file is not YAML.
pub fn convert(
    files: &[Value],
    mut targets: Vec<Target>,
    read: ReadTargets<'_>,
) -> Result<Conversion, String> {
    let (mut modules, mut conversion) = (BTreeMap::new(), Conversion::default());
    for file in files {
        for root in find(file, |value| value["modules"].is_object())? {
            let others = Settings(root.clone()).rest(1).into_iter().filter(|key| key != "modules");
            conversion.lost.extend(others.map(|key| format!("`{key}`, next to `modules`")));
            for (name, module) in root["modules"].as_object().into_iter().flatten() {
                if modules
                    .insert(name.clone(), module.clone())
                    .is_some_and(|other| other != *module)
                {
                    return Err(format!(
                        "the module `{name}` has two definitions; import them separately"
                    ));
                }
            }
        }
        targets.extend(jobs::targets(file, read, &mut conversion.lost)?);
    }
    if modules.is_empty() {
        return Err("expected a blackbox exporter configuration with `modules`; pass prometheus.yml with --prometheus".to_owned());
    }
    let used: BTreeSet<&String> = targets.iter().map(|target| &target.module).collect();
    for (name, settings) in modules.iter().filter(|(name, _)| !used.contains(name)) {
        if conversion.drafts.len() == MAX_TEMPLATES {
            conversion
                .lost
                .push(format!("the module `{name}`: the limit is {MAX_TEMPLATES} templates"));
            continue;
        }
        let (key, example) = module::example(settings);
        let draft = Draft { role: Role::Template(key), ..Draft::new(name.clone()) };
        conversion.drafts.push(module::convert(
            draft,
            Settings(settings.clone()),
            &Target::new(name, example),
        ));
    }
    for target in &targets {
        let mut draft = Draft::new(display_target(&target.address).chars().take(100).collect());
        if let Some(settings) = modules.get(&target.module) {
            draft = module::convert(draft, Settings(settings.clone()), target);
        } else {
            draft.blockers.push(format!("there is no module `{}`", target.module));
        }
        conversion.drafts.push(draft);
    }
    Ok(conversion)
}
