//! `bellwether resource`.

mod bulk;
mod dismiss;

use clap::Subcommand;
use model::{Kinds, ResourceId, redact::REDACTED};
use serde_json::json;

use crate::{
    add::{self, AddArgs},
    args::{GetArgs, Spelling, selector},
    client::{Client, RESOURCES},
    describe,
    error::{CliError, Verdict},
    get,
    logs::{self, LogsArgs},
    machine,
    maintenance::pause,
    objects::{
        self, ApplyArgs, NameArgs, RESOURCE,
        edit::{self, EditArgs},
        export,
        settings::{Assignment, assign},
        store::{self, ABSENT, Change},
    },
    output::Output,
    rows::text,
    short_names::{self, Meaning},
};
pub(crate) use bulk::Selected;

/// `bellwether resource`.
#[derive(Debug, Subcommand)]
pub enum ResourceCommand {
    /// List resources and their health
    #[command(
        after_help = "Examples:\n  bellwether resource list\n  bellwether resource list endpoint -l team=shop -o json"
    )]
    List(GetArgs),
    /// Show one resource and its health
    Get(NameArgs),
    /// Monitor a URL, an address or a heartbeat; like `add`, but an exporter gets only a scrape job
    Create(AddArgs),
    /// Change a resource with flags, or in your editor
    Edit(EditArgs),
    /// Print resources as a configuration file
    Export {
        /// IDs or names of resources [default: all that the API owns]
        #[arg(value_name = "ID")]
        names: Vec<String>,
        /// Only resources with these labels
        #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector, conflicts_with = "names")]
        selector: Option<String>,
    },
    /// Create or replace resources from a YAML or JSON file
    Apply(ApplyArgs),
    /// Create a resource with the settings of another
    #[command(
        after_help = "Example:\n  bellwether resource clone shop 'Staging shop' --set url=https://staging.example/"
    )]
    Clone(CloneArgs),
    /// Set or remove labels of resources
    Label(bulk::LabelArgs),
    /// End the faults of a resource that can no longer be measured
    Dismiss(dismiss::DismissArgs),
    /// Show a resource's lines from the log stores, by default of the last hour
    #[command(after_help = "Example:\n  bellwether resource logs shop --since 15m")]
    Logs {
        /// ID or name of the resource
        #[arg(value_name = "ID")]
        name: String,
        /// The lines to show.
        #[command(flatten)]
        lines: LogsArgs,
    },
    /// The verbs that also work without the noun.
    #[command(flatten)]
    Shortcut(ResourceShortcut),
}

/// The verbs of `bellwether resource` that also work without the noun.
#[derive(Debug, Subcommand)]
pub enum ResourceShortcut {
    /// Show the details of a resource, with its recent events and coverage
    #[command(
        after_help = "Examples:\n  bellwether describe endpoint:shop\n  bellwether describe 'Web shop'"
    )]
    Describe {
        /// ID or name of the resource, or name of a machine
        #[arg(value_name = "ID")]
        id: ResourceId,
    },
    /// Delete resources that were created with the command line, the dashboard or the API
    #[command(
        after_help = "Examples:\n  bellwether resource delete shop\n  bellwether resource delete -l env=staging --yes"
    )]
    Delete(bulk::DeleteArgs),
    /// Stop the checks and health alerts of resources or machines until they are resumed
    #[command(
        after_help = "Examples:\n  bellwether resource pause shop\n  bellwether resource pause -l env=staging"
    )]
    Pause(bulk::Selection),
    /// Start the checks of paused resources again
    #[command(after_help = "Example:\n  bellwether resource resume shop")]
    Resume(bulk::Selection),
}

/// `bellwether resource clone`.
#[derive(Debug, clap::Args)]
pub struct CloneArgs {
    /// ID or name of the resource to copy
    original: String,
    /// Name of the copy
    name: String,
    /// Set a key of the copy; can be repeated
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<Assignment>,
}

/// Runs a subcommand. `kinds` declare the units and descriptions of metrics.
pub async fn run(
    command: &ResourceCommand,
    spelling: Spelling,
    kinds: Kinds,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        ResourceCommand::List(args) => get::run(args, client, output).await,
        ResourceCommand::Get(args) => get::one(&args.name, client, output).await,
        ResourceCommand::Create(args) => add::run(args, spelling, client, output).await,
        ResourceCommand::Edit(args) => edit::edit(&RESOURCE, args, client, output).await,
        ResourceCommand::Export { names, selector } if names.is_empty() => {
            let rows =
                short_names::select(selector.as_deref(), "resource_id,managed_by", client).await?;
            let ids = export::owned_by_api(&RESOURCE, &rows, "resource_id");
            export::print(&RESOURCE, &ids, client, output).await
        }
        ResourceCommand::Export { names, .. } => {
            export::print(&RESOURCE, names, client, output).await
        }
        ResourceCommand::Apply(args) => objects::apply(&RESOURCE, args, client, output).await,
        ResourceCommand::Clone(args) => clone(args, client, output).await,
        ResourceCommand::Label(args) => bulk::label(args, client, output).await,
        ResourceCommand::Dismiss(args) => dismiss::run(args, client).await,
        ResourceCommand::Logs { name, lines } => {
            let id = short_names::id_of(name, client).await?;
            logs::run(&RESOURCES, id.as_str(), lines, client, output).await
        }
        ResourceCommand::Shortcut(shortcut) => match shortcut {
            ResourceShortcut::Describe { id } => {
                match short_names::meaning_of(id.as_str(), client).await? {
                    Meaning::Resource(id) => describe::run(&id, kinds, client, output).await,
                    Meaning::Machine(found) => {
                        machine::show(&found.json, output).map(|()| Verdict::Good)
                    }
                }
            }
            ResourceShortcut::Delete(args) => bulk::delete(args, spelling, client, output).await,
            ResourceShortcut::Pause(selection) => {
                pause::start(&selection.fetch_with_machines(client).await?, client).await
            }
            ResourceShortcut::Resume(selection) => {
                pause::end(&selection.fetch_with_machines(client).await?, client).await
            }
        },
    }
}

async fn clone(args: &CloneArgs, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let original = store::read(&RESOURCE, &args.original, client).await?;
    let mut declaration = original.settings;
    declaration["name"] = json!(args.name);
    assign(&mut declaration, &args.set)?;
    let valid = store::validate(&mut declaration, &args.set, client).await?;
    // Version 0.4.0 rejects the parameter, so it is sent only if it is needed.
    let has_hidden_values = declaration["check"].to_string().contains(REDACTED);
    let mut change = Change::new(text(&valid, "id"), declaration, Some(ABSENT));
    change.clone_of = has_hidden_values.then_some(original.name);
    edit::save(&RESOURCE, change, &[], false, client, output).await
}
