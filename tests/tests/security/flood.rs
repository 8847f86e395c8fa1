//! Rate limiting of a client that floods the node.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node, eventually,
    flood::{CONNECTIONS, Flood, PATH},
};

/// Requests per second per token. The burst size is a tenth of this.
const RATE: u64 = 20;
/// The minimum delay of a 429 response is half a second.
const REJECTIONS_PER_SECOND: u64 = 2;

#[tokio::test(flavor = "multi_thread")]
async fn a_flooding_client_is_throttled_and_others_are_served() -> Result<()> {
    let config = Config::new().extra(&format!("auth: {{ calls_per_second: {RATE} }}"));
    let node = Node::start(&config).await?;
    // The limit applies to these commands too, and a fast machine runs both within one burst.
    let create = async |name| {
        let attempt = async || node.token(&["--role", "viewer", name]);
        eventually("a token is created", Duration::from_secs(60), attempt).await
    };
    let client = node.client().with_token(&create("polite").await?)?;
    let token = create("flooding").await?;

    let began = Instant::now();
    let flood = Flood::start(&node.address(), &token).await?;
    eventually("the flood is rate-limited", Duration::from_secs(60), async || {
        ensure!(flood.limited() >= CONNECTIONS, "{} responses with 429", flood.limited());
        Ok(())
    })
    .await?;
    for _ in 0..30 {
        client.get(PATH).await?.success()?;
        // Keeps this client at half of its own limit.
        tokio::time::sleep(Duration::from_millis(2_000 / RATE)).await;
    }

    // Upper bounds only, so a slow machine cannot fail them.
    let (served, limited) = (flood.served(), flood.limited());
    let seconds = began.elapsed().as_secs() + 2;
    ensure!(served <= RATE * seconds, "{served} requests were served within {seconds} s");
    let max_limited = CONNECTIONS * REJECTIONS_PER_SECOND * seconds;
    ensure!(
        limited <= max_limited,
        "{limited} rejections within {seconds} s: they are not delayed"
    );
    Ok(())
}
