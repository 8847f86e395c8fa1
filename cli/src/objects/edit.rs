//! `create` and `edit`: the settings come from flags, from a file or from the user's editor.
//!
//! Invariant: text that was written in the editor is not lost if it cannot be saved.

use std::{
    env, fs,
    io::{self, IsTerminal},
    path::{Path, PathBuf},
    process::Command,
    slice,
};

use clap::Args;
use config::yaml::to_yaml;
use model::{Millis, WallTime};
use serde_json::{Value, json};

use super::{
    Kind,
    apply::{self, ApplyArgs, show_saved},
    batch,
    settings::{Assignment, SettingPath, assign, restore_text, unset},
    store::{self, ABSENT, Change},
};
use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    text::now,
};

/// The arguments of `create`.
#[derive(Debug, Clone, Args)]
pub struct CreateArgs {
    /// Name of the object. Without --set and --file, an example opens in $VISUAL or $EDITOR
    #[arg(required_unless_present = "file")]
    name: Option<String>,
    /// Set a key; dots separate keys and list indexes, and `[…]` and `{…}` are YAML; can be repeated
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<Assignment>,
    /// YAML or JSON file with one object or an export; - for standard input
    #[arg(short, long, value_name = "FILE", conflicts_with = "set")]
    file: Option<PathBuf>,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
}

/// The arguments of `edit`.
#[derive(Debug, Clone, Args)]
pub struct EditArgs {
    /// Name or ID. Without a flag that changes it, the object opens in $VISUAL or $EDITOR
    pub(crate) name: String,
    /// Set a key; dots separate keys and list indexes, and `[…]` and `{…}` are YAML; can be repeated
    #[arg(long, value_name = "PATH=VALUE")]
    pub(crate) set: Vec<Assignment>,
    /// Remove a key or list item, before --set applies; can be repeated
    #[arg(long, value_name = "PATH")]
    unset: Vec<SettingPath>,
    /// Replace all settings with those in this YAML or JSON file; - for standard input
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["set", "unset"])]
    file: Option<PathBuf>,
    /// Save only if it has this version, which for a resource is its generation [default: the version that was read]
    #[arg(long, value_name = "VERSION")]
    if_version: Option<String>,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
}

/// The arguments of `edit` for an object that ends.
#[derive(Debug, Clone, Args)]
#[command(mut_arg("dry_run", |flag| flag.hide(true)))]
pub struct EditPeriodArgs {
    #[command(flatten)]
    edit: EditArgs,
    /// End it this long from now
    #[arg(long = "for", value_name = "DURATION", conflicts_with_all = ["until", "file"])]
    lasts: Option<Millis>,
    /// New end, in local time ("2027-01-31 22:00") or RFC 3339
    #[arg(long, value_name = "TIME", value_parser = crate::time::parse, conflicts_with = "file")]
    until: Option<WallTime>,
}

impl EditPeriodArgs {
    /// Converts the new end to a `--set` of this key.
    pub(crate) fn with_end_in(&self, key: &str) -> EditArgs {
        let end = self.lasts.map(|span| now().plus(span)).or(self.until);
        let mut args = self.edit.clone();
        args.set.extend(end.map(|end| Assignment::new(key, &json!(end))));
        args
    }
}

pub(crate) async fn create(
    kind: &Kind,
    args: &CreateArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    if let Some(file) = &args.file {
        let args = ApplyArgs::create_only(args.name.clone(), file, args.dry_run);
        return apply::run(kind, &args, client, output).await;
    }
    let name = args.name.as_deref().expect("clap requires a name or a file");
    let mut change = Change::new(name, json!({}), Some(ABSENT));
    // A team is complete with its name.
    if args.set.is_empty() && !kind.is(&super::kind::TEAM) {
        let example =
            kind.example.create.iter().map(|text| text.parse().expect("it is PATH=VALUE"));
        assign(&mut change.body, &example.collect::<Vec<_>>())?;
        return save_from_editor(kind, &change, args.dry_run, client, output).await;
    }
    save(kind, change, &args.set, args.dry_run, client, output).await
}

pub(crate) async fn edit(
    kind: &Kind,
    args: &EditArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let stored = store::read_for_update(kind, &args.name, client).await?;
    if let Some(file) = &args.file {
        let args = ApplyArgs {
            name: Some(stored.name),
            file: file.clone(),
            if_version: args.if_version.clone(),
            dry_run: args.dry_run,
            ignore_others: false,
        };
        return apply::run(kind, &args, client, output).await;
    }
    let version = args.if_version.as_deref().or(stored.version.as_deref());
    let mut change = Change::new(&stored.name, stored.settings, version);
    if args.set.is_empty() && args.unset.is_empty() {
        return save_from_editor(kind, &change, args.dry_run, client, output).await;
    }
    unset(&mut change.body, &args.unset)?;
    save(kind, change, &args.set, args.dry_run, client, output).await
}

/// Applies assignments to one object, saves it unless this is a dry run, and prints the result.
pub(crate) async fn save(
    kind: &Kind,
    mut change: Change,
    assignments: &[Assignment],
    dry_run: bool,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    assign(&mut change.body, assignments)?;
    if change.body.get(kind.name_key).is_some() {
        return Err(CliError::Usage(format!(
            "`{}` identifies the {} and cannot be set",
            kind.name_key, kind.noun
        )));
    }
    let response = loop {
        let result = if dry_run {
            batch::preview(kind, slice::from_ref(&change), client).await
        } else {
            store::put(kind, &change, client).await
        };
        match result {
            Err(error) if restore_text(&mut change.body, assignments, &error) => {}
            result => break result?,
        }
    };
    if dry_run {
        return batch::show_preview(&response, output);
    }
    apply::warn_of_misspelt_metrics(kind, slice::from_ref(&change), client).await;
    show_saved(kind, &[change], &response, output)
}

async fn save_from_editor(
    kind: &Kind,
    change: &Change,
    dry_run: bool,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let failed =
        |error: io::Error| CliError::Failed(format!("cannot use a temporary file: {error}"));
    let is_new = change.if_version.as_deref() == Some(ABSENT);
    let mut document = change.body.clone();
    if !is_new {
        // With it, a later `edit --file` also detects a concurrent change.
        document["version"] = Value::from(change.if_version.clone());
    }
    let original = format!(
        "# The {} {:?}. To cancel, leave this file unchanged.\n{}",
        kind.noun,
        change.name,
        to_yaml(&document)
    );
    // Only its owner can read a temporary file.
    let file = tempfile::Builder::new().prefix("bellwether-").suffix(".yaml").tempfile();
    let file = file.map_err(failed)?.into_temp_path();
    fs::write(&file, &original).map_err(failed)?;
    let edited = run_editor(&file);
    if fs::read(&file).map_err(failed)? == original.as_bytes() {
        edited?;
        note("The file is unchanged, so nothing was saved.");
        return Ok(Verdict::Good);
    }
    let args = ApplyArgs {
        name: Some(change.name.clone()),
        file: file.to_path_buf(),
        if_version: change.if_version.clone(),
        dry_run,
        ignore_others: false,
    };
    let result = match edited {
        Ok(()) => apply::run(kind, &args, client, output).await,
        Err(error) => Err(error),
    };
    if (result.is_err() || dry_run)
        && let Ok(path) = file.keep()
    {
        let next = if result.is_err() { "correct it, and " } else { "to save it, " };
        let path = path.display();
        note(&format!("note: your text is kept; {next}repeat the command with -f {path}"));
    }
    result
}

fn run_editor(file: &Path) -> Result<(), CliError> {
    let variable = |name| env::var(name).ok().filter(|value| !value.trim().is_empty());
    let default = io::stdin().is_terminal().then(|| "vi".to_owned());
    let Some(editor) = variable("VISUAL").or_else(|| variable("EDITOR")).or(default) else {
        let detail = "there is no terminal for an editor; use --set PATH=VALUE or --file FILE";
        return Err(CliError::Usage(detail.to_owned()));
    };
    // As in Git, the variable is a shell command, so that it can have arguments.
    let script = format!("{editor} \"$1\"");
    let reason = match Command::new("sh").args(["-c", &script, "sh"]).arg(file).status() {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    Err(CliError::Failed(format!("the editor `{editor}` failed ({reason}), so nothing was saved")))
}
