//! What others may try with a node on a network, each with what answers; and what its users do instead.

mod audit;
mod credentials;
mod requests;
mod resets;
mod secrets;
mod secured;
mod series;
mod sign_in;
mod slow;
mod tls;

use anyhow::{Context, Result};
use bellwether_tests::{Client, Config, Node};
use serde_json::Value;

/// A node that asks everybody for credentials.
struct Guarded {
    node: Node,
    /// The token of its administrator.
    admin: String,
}

impl Guarded {
    async fn start(config: &Config) -> Result<Self> {
        let node = Node::start(config).await?;
        let admin = token(&node, &["--role", "admin", "ann"])?;
        Ok(Self { node, admin })
    }

    fn admin(&self) -> Result<Client> {
        self.node.client().with_token(&self.admin)
    }
}

/// Has a node make a token.
fn token(node: &Node, wanted: &[&str]) -> Result<String> {
    let made = node.locally(&[&["token", "create", "-o", "json"], wanted].concat())?;
    let made: Value = serde_json::from_str(&made)?;
    Ok(made["token"].as_str().context("no token")?.to_owned())
}
