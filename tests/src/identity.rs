//! An OpenID Connect provider for one test, on loopback, and a minimal browser that signs in to it.

mod browser;

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Result, ensure};
use rustix::process::Signal;

pub use browser::Browser;

use crate::{
    component::{self, Missing},
    ports::free_port,
    process::Process,
    wait::eventually,
};

/// Timeout for startup and key rotation, with headroom for a busy machine.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// A running provider. It is killed on drop, and when this process exits.
///
/// Its accounts are `admin`, `operator`, `viewer` and `guest`. All but `guest` are in the group `everybody` and in a
/// group named after the account, such as `admins`.
#[derive(Debug)]
pub struct IdentityProvider {
    process: Process,
    issuer: String,
    _directory: tempfile::TempDir,
}

impl IdentityProvider {
    /// The id of the only registered client.
    pub const CLIENT_ID: &str = "bellwether";
    /// That client's secret.
    pub const CLIENT_SECRET: &str = "a secret of the tests";

    /// Returns the path of the provider, downloading it on first use.
    ///
    /// # Errors
    ///
    /// Fails if it is not available on this machine.
    pub async fn available() -> Result<PathBuf, Missing> {
        component::find("oidc-provider").await
    }

    /// Starts a provider that accepts this redirect URI, on any port.
    ///
    /// # Errors
    ///
    /// Fails if it does not become ready.
    pub async fn start(program: &Path, redirect_uri: &str) -> Result<Self> {
        let (port, directory) = (free_port()?, tempfile::tempdir()?);
        let mut command = Command::new(program);
        command.args([&port.to_string(), redirect_uri]);
        let log = directory.path().join("output");
        let process = Process::start("the identity provider", &mut command, &log)?;
        let issuer = format!("http://127.0.0.1:{port}");
        let mut started = Self { process, issuer, _directory: directory };
        let url = started.jwks_url();
        started.process.until_ready(READY_TIMEOUT, async || text(&url).await.is_ok()).await?;
        Ok(started)
    }

    /// The issuer URL.
    #[must_use]
    pub fn issuer(&self) -> &str {
        &self.issuer
    }

    /// Rotates the signing key without a restart. The previous key stays published.
    ///
    /// # Errors
    ///
    /// Fails if the published keys do not change.
    pub async fn rotate_keys(&mut self) -> Result<()> {
        let url = self.jwks_url();
        let previous = text(&url).await?;
        self.process.signal(Signal::HUP)?;
        eventually("the identity provider has a new key", READY_TIMEOUT, async || {
            ensure!(text(&url).await? != previous, "the keys are unchanged");
            anyhow::Ok(())
        })
        .await
    }

    /// Kills the provider.
    ///
    /// # Errors
    ///
    /// Fails if waiting for the process fails.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()
    }

    fn jwks_url(&self) -> String {
        format!("{}/jwks", self.issuer)
    }
}

async fn text(url: &str) -> Result<String> {
    let http = reqwest::Client::builder().no_proxy().timeout(READY_TIMEOUT).build()?;
    Ok(http.get(url).send().await?.error_for_status()?.text().await?)
}
