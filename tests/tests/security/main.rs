//! What others may try with a node on a network, each with what answers; and what its users do instead.

mod audit;
mod credentials;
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

/// A node that asks everybody for credentials.
struct Guarded {
    node: Node,
    /// The token of its administrator.
    admin: String,
}

impl Guarded {
    async fn start(config: &Config) -> Result<Self> {
        let node = Node::start(config).await?;
        let admin = node.token(&["--role", "admin", "ann"])?;
        Ok(Self { node, admin })
    }

    fn admin(&self) -> Result<Client> {
        self.node.client().with_token(&self.admin)
    }
}
