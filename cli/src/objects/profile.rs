//! `bellwether profile`: the verbs of objects, and the profiles that a node ships.

use clap::Subcommand;
use config::yaml::to_yaml;
use serde_json::Value;

use super::{Verb, kind::PROFILE, listed, run_verb};
use crate::{
    alerting::print_list,
    client::{Client, Query},
    error::{CliError, Verdict},
    output::Output,
    rows::{names, text},
    table::TableView,
};

const SHIPPED: [&str; 3] = ["api", "v1", "shipped-profiles"];

/// `bellwether profile`.
#[derive(Debug, Clone, Subcommand)]
pub enum ProfileCommand {
    /// The verbs for your own profiles and adjustments.
    #[command(flatten)]
    Verb(Verb),
    /// List the shipped profiles with their limits, or print one as YAML
    #[command(
        after_help = "Examples:\n  bellwether profile shipped\n  bellwether profile shipped haproxy"
    )]
    Shipped {
        /// Name of the profile
        name: Option<String>,
    },
}

pub(super) async fn run(
    command: &ProfileCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let name = match command {
        ProfileCommand::Verb(verb) => return run_verb(&PROFILE, verb, client, output).await,
        ProfileCommand::Shipped { name } => name,
    };
    let json = client.get(&SHIPPED, &[], &Query::new()).await?.body;
    let all = listed(&json);
    let Some(name) = name else {
        let names = names(all, |profile| text(profile, "name"));
        return print_list(&json, names, (&table(all), "The node ships no profiles."), output);
    };
    let found = all.iter().find(|profile| text(profile, "name") == name).and_then(Value::as_object);
    let mut profile = found.cloned().ok_or_else(|| {
        CliError::Failed(format!(
            "there is no shipped profile {name:?}; see `bellwether profile shipped`"
        ))
    })?;
    profile.retain(|key, _| !["managed_by", "declared_in", "version"].contains(&key.as_str()));
    let profile = Value::Object(profile);
    output.show(&profile, |_| vec![name.clone()], |_| to_yaml(&profile))?;
    Ok(Verdict::Good)
}

fn table(profiles: &[Value]) -> TableView {
    let mut table = TableView::new(&["NAME", "TITLE", "LIMITS"]);
    for profile in profiles {
        let limits = profile["limits"].as_object().into_iter().flatten();
        let limits: Vec<_> = limits.map(|(name, value)| format!("{name}={value}")).collect();
        table.push(vec![
            text(profile, "name").to_owned(),
            text(profile, "title").to_owned(),
            limits.join(" "),
        ]);
    }
    table
}
