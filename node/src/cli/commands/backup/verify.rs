//! `bellwether backup verify`.

use std::path::Path;

use cli::{
    error::{CliError, Verdict},
    output::{Output, note},
};
use serde_json::json;

use super::{encryption::Identities, list::summary, pick, samples, store};

/// Reads every record, as a node would when it starts from the backup.
pub(super) async fn run(
    location: &str,
    identity: Option<&Path>,
    output: &Output,
) -> Result<Verdict, CliError> {
    let store = store::open(location)?;
    let (directory, manifest) = pick::newest(store.as_ref()).await?;
    let backup = store.display_path(&directory);
    let identities = Identities::load(identity, &backup, &manifest.age_recipients)?;
    let mut faults = Vec::new();
    for part in &manifest.files {
        let verified = match pick::part(store.as_ref(), &directory, part, &identities).await {
            Ok(packed) => packed.verify().map_err(|reason| {
                let file = store.display_path(&store::path(&directory, &part.name));
                format!("{file} cannot be restored: {reason}")
            }),
            Err(CliError::Failed(reason)) => Err(reason),
            Err(other) => return Err(other),
        };
        faults.extend(verified.err());
    }
    for file in manifest.blocks() {
        match samples::read(store.as_ref(), &directory, file, &identities, &mut |_| Ok(())).await {
            Err(CliError::Failed(reason)) => faults.push(reason),
            read => read?,
        }
    }
    let missing = super::restore::missing(&manifest);
    faults.extend(missing.map(|name| format!("the manifest has no {name}; use another backup")));
    let is_valid = faults.is_empty();
    faults.iter().for_each(|error| note(error));
    let value = json!({"backup": backup, "sound": is_valid, "faults": faults});
    let verdict = if is_valid { "can be restored" } else { "cannot be restored" };
    output.show(
        &value,
        |_| vec![backup.clone()],
        |_| format!("{backup} {verdict}\n{}\n", summary(&manifest)),
    )?;
    Ok(if is_valid { Verdict::Good } else { Verdict::Bad })
}
