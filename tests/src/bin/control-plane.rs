//! Runs a Kubernetes control plane with simulated nodes until SIGINT or SIGTERM. Prints the path of a kubeconfig once
//! all components are ready.

use std::io::Write;

use anyhow::Result;
use bellwether_tests::kubernetes::{ControlPlane, Part, User};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<()> {
    let (mut interrupted, mut terminated) =
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let plane = ControlPlane::start(ControlPlane::available().await?, &Part::ALL).await?;
    writeln!(std::io::stdout(), "{}", plane.kubeconfig(User::Admin, None)?.display())?;
    tokio::select! {
        _ = interrupted.recv() => {}
        _ = terminated.recv() => {}
    }
    Ok(())
}
