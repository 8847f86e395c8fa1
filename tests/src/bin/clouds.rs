//! Runs three mock clouds with sample resources until SIGINT or SIGTERM. Once they are ready, prints the shell exports
//! needed to reach them.

use std::io::Write;

use anyhow::Result;
use bellwether_tests::clouds::Clouds;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<()> {
    let (mut interrupted, mut terminated) =
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let clouds = Clouds::start(Clouds::available().await?).await?;
    clouds.populate().await?;
    let exports =
        clouds.environment().into_iter().map(|(name, value)| format!("export {name}='{value}'\n"));
    write!(std::io::stdout(), "{}", exports.collect::<String>())?;
    tokio::select! {
        _ = interrupted.recv() => {}
        _ = terminated.recv() => {}
    }
    Ok(())
}
