//! `bellwether agent`: lists and revokes agents, and manages the tokens with which they enrol.

mod token;

use api_types::agents::AgentView;
use clap::Subcommand;

use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, find, names, or_dash},
    table::TableView,
    text::{age, now, printable},
};

const AGENTS: [&str; 3] = ["api", "v1", "agents"];

/// `bellwether agent`.
#[derive(Debug, Subcommand)]
pub enum AgentCommand {
    /// Create, list and delete the tokens with which agents enrol
    #[command(subcommand, alias = "tokens")]
    Token(token::AgentTokenCommand),
    /// List the enrolled agents and their connections
    #[command(after_help = "Example:\n  bellwether agent list")]
    List,
    /// Show one agent
    #[command(after_help = "Example:\n  bellwether agent get web1")]
    Get {
        /// Name of the agent
        name: String,
    },
    /// Revoke an agent, and remove its resources agent:NAME and host:NAME
    #[command(alias = "revoke", after_help = "Example:\n  bellwether agent delete web1")]
    Delete {
        /// Name of the agent
        #[arg(value_name = "NAME")]
        name: String,
    },
}

/// Runs a subcommand.
pub async fn run(
    command: &AgentCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        AgentCommand::Token(command) => token::run(command, client, output).await?,
        AgentCommand::List => {
            let json = client.get(&AGENTS, &[], &Query::new()).await?.body;
            let agents: Vec<AgentView> = decode(&json)?;
            output.show_table(&json, names(&agents, |agent| &agent.name), &table(&agents))?;
        }
        AgentCommand::Get { name } => {
            let all = client.get(&AGENTS, &[], &Query::new()).await?.body;
            let json = find(&all, "name", name, "agent")?;
            output.show_table(json, vec![name.clone()], &table(&[decode(json)?]))?;
        }
        AgentCommand::Delete { name } => {
            client.post(&AGENTS, &[name, "revoke"], &Query::new()).await?;
            note(&format!("{} is revoked", printable(name)));
        }
    }
    Ok(Verdict::Good)
}

fn table(agents: &[AgentView]) -> TableView {
    let now = now();
    let mut table = TableView::new(&["NAME", "STATE", "NODE", "VERSION", "CONNECTED", "ENROLLED"]);
    for agent in agents {
        let connection = agent.connection.as_ref();
        table.row([
            agent.name.as_str(),
            if connection.is_some() { "connected" } else { "disconnected" },
            &or_dash(connection.map(|connection| &connection.node)),
            &or_dash(connection.map(|connection| &connection.version)),
            &or_dash(connection.map(|connection| age(connection.since, now))),
            &age(agent.enrolled_at, now),
        ]);
    }
    table
}
