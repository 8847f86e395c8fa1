//! `bellwether backup verify`.

use serde_json::json;

use super::{list::summary, pick, store};
use crate::cli::{
    error::{CliError, Verdict},
    output::{Output, note},
};

/// Reads every record, as a node would when it starts from the backup.
pub(super) async fn run(place: &str, output: &Output) -> Result<Verdict, CliError> {
    let store = store::open(place)?;
    let (folder, manifest) = pick::newest(store.as_ref()).await?;
    let mut faults = Vec::new();
    for part in &manifest.files {
        let whole = match pick::part(store.as_ref(), &folder, part).await {
            Ok(packed) => packed.verify().map_err(|why| {
                let file = store.shown(&store::path(&folder, &part.name));
                format!("{file} cannot be restored: {why}")
            }),
            Err(CliError::Failed(why)) => Err(why),
            Err(other) => return Err(other),
        };
        faults.extend(whole.err());
    }
    let missing = super::restore::missing(&manifest);
    faults.extend(missing.map(|name| format!("the manifest has no {name}; use another backup")));
    let (backup, sound) = (store.shown(&folder), faults.is_empty());
    faults.iter().for_each(|fault| note(fault));
    let value = json!({"backup": backup, "sound": sound, "faults": faults});
    let verdict = if sound { "can be restored" } else { "cannot be restored" };
    output.show(
        &value,
        |_| vec![backup.clone()],
        |_| format!("{backup} {verdict}\n{}\n", summary(&manifest)),
    )?;
    Ok(if sound { Verdict::Good } else { Verdict::Bad })
}
