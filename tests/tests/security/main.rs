//! Security tests: how a node responds to hostile requests, and how legitimate users authenticate.

mod actions;
mod audit;
mod credentials;
mod editor;
mod flood;
mod requests;
mod resets;
mod secrets;
mod secured;
mod series;
mod sign_in;
mod slow;
mod tls;

use anyhow::Result;
use bellwether_tests::{Client, Config, Node};

/// A node that requires authentication.
struct SecuredNode {
    node: Node,
    /// An admin token.
    admin: String,
}

impl SecuredNode {
    async fn start(config: &Config) -> Result<Self> {
        let node = Node::start(config).await?;
        let admin = node.token(&["--role", "admin", "ann"])?;
        Ok(Self { node, admin })
    }

    fn admin(&self) -> Result<Client> {
        self.node.client().with_token(&self.admin)
    }
}
