//! Three mock clouds on loopback: moto, gcplocal and our own Azure mock, each behind a fault-injecting proxy.

pub mod aws;
mod azure;
mod faults;
mod gaps;
mod messages;
mod proxy;
mod world;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    time::Duration,
};

use anyhow::Result;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

use self::{aws::Moto, azure::Azure, proxy::Backend};
pub use self::{
    faults::{Fault, Rule},
    proxy::{CallCounts, Proxy},
    world::{ACCOUNTS, PROJECT, SUBSCRIPTION, World},
};
use crate::{
    Client,
    component::{self, Missing},
    ports::free_port,
    process::Process,
};

/// Environment variables that direct every call to a cloud or metadata service to a closed loopback port.
pub const ISOLATED_ENV: [(&str, &str); 5] = [
    ("AWS_ENDPOINT_URL", "http://127.0.0.1:9"),
    ("AWS_EC2_METADATA_DISABLED", "true"),
    ("GOOGLE_ENDPOINT_URL", "http://127.0.0.1:9"),
    ("GCE_METADATA_HOST", "127.0.0.1:9"),
    ("AZURE_ENDPOINT_URL", "http://127.0.0.1:9"),
];
/// The node's AWS secret access key and its Azure client secret.
pub const SECRETS: [&str; 2] = ["aws-secret-of-the-node", "azure-secret-of-the-node"];
const START_TIMEOUT: Duration = Duration::from_secs(240);

/// A cloud provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Cloud {
    /// Amazon Web Services.
    Aws,
    /// Google Cloud.
    Google,
    /// Microsoft Azure.
    Azure,
}

impl Cloud {
    /// All providers.
    pub const ALL: [Self; 3] = [Self::Aws, Self::Google, Self::Azure];

    /// The source kind that discovers this cloud's resources.
    #[must_use]
    pub fn kind(self) -> &'static str {
        ["aws", "google", "azure"][self as usize]
    }
}

/// The paths of the moto and gcplocal executables.
pub struct Programs([PathBuf; 2]);

/// The running mock clouds. They stop on drop.
pub struct Clouds {
    /// A direct client for moto that bypasses the proxy.
    pub moto: Moto,
    /// The proxy that nodes connect to.
    pub proxy: Proxy,
    google: Client,
    azure: Arc<Azure>,
    directory: TempDir,
    _processes: [Process; 2],
}

impl Clouds {
    /// Locates moto and gcplocal, downloading them on first use.
    ///
    /// # Errors
    ///
    /// Fails if one is not available on this machine.
    pub async fn available() -> Result<Programs, Missing> {
        Ok(Programs([component::find("moto").await?, component::find("gcplocal").await?]))
    }

    /// Starts the clouds without any resources.
    ///
    /// # Errors
    ///
    /// Fails if one does not become ready.
    pub async fn start(Programs([moto, gcplocal]): Programs) -> Result<Self> {
        let directory = tempfile::Builder::new().prefix("bellwether-clouds-").tempdir()?;
        let aws = serve("moto", Command::new(moto), &[world::BUCKET], directory.path());
        let google = serve("gcplocal", Command::new(gcplocal), &[], directory.path());
        let ((moto, aws), (gcplocal, google)) = tokio::try_join!(aws, google)?;
        let azure = Arc::new(Azure::default());
        let proxy = Proxy::start([
            Backend::Server(aws.clone()),
            Backend::Server(google.clone()),
            Backend::Azure(Arc::clone(&azure)),
        ])
        .await?;
        let key = json!({"type": "authorized_user", "client_id": "monitor", "client_secret": "s", "refresh_token": "r",
            "token_uri": format!("{}/token", proxy.url(Cloud::Google))});
        fs::write(directory.path().join("google.json"), key.to_string())?;
        Ok(Self {
            moto: Moto::new(aws),
            proxy,
            google: Client::new(&google),
            azure,
            directory,
            _processes: [moto, gcplocal],
        })
    }

    /// Returns the environment variables that a node needs to reach the clouds and authenticate.
    #[must_use]
    pub fn environment(&self) -> Vec<(&'static str, String)> {
        let fixed = [
            ("AWS_ACCESS_KEY_ID", proxy::OWN_KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRETS[0]),
            ("AWS_EC2_METADATA_DISABLED", "true"),
            ("AZURE_TENANT_ID", "tenant"),
            ("AZURE_CLIENT_ID", "monitor"),
            ("AZURE_CLIENT_SECRET", SECRETS[1]),
        ];
        let urls = ["AWS_ENDPOINT_URL", "GOOGLE_ENDPOINT_URL", "AZURE_ENDPOINT_URL"]
            .into_iter()
            .zip(Cloud::ALL.map(|cloud| self.proxy.url(cloud)));
        let key = (
            "GOOGLE_APPLICATION_CREDENTIALS",
            self.directory.path().join("google.json").display().to_string(),
        );
        fixed
            .into_iter()
            .map(|(name, value)| (name, value.to_owned()))
            .chain(urls)
            .chain([key])
            .collect()
    }

    /// Returns the configuration of a source that discovers the resources of [`Clouds::populate`], extended with the
    /// keys in `more`.
    #[must_use]
    pub fn source(cloud: Cloud, more: &Value) -> Value {
        let mut keys = match cloud {
            Cloud::Aws => {
                json!({"regions": ["eu-west-1", "us-east-1"], "accounts": ACCOUNTS.map(aws::role)})
            }
            // gcplocal can only list one zone at a time.
            Cloud::Google => {
                json!({"projects": [PROJECT], "zones": ["europe-west1-b", "us-east1-c"]})
            }
            Cloud::Azure => json!({}),
        };
        more.as_object().into_iter().flatten().for_each(|(key, value)| keys[key] = value.clone());
        json!({cloud.kind(): keys})
    }
}

/// Starts a server whose first argument is its port, and returns the process and its URL.
async fn serve(
    name: &str,
    mut command: Command,
    more: &[&str],
    directory: &Path,
) -> Result<(Process, String)> {
    let port = free_port()?;
    let mut process =
        Process::start(name, command.arg(port.to_string()).args(more), &directory.join(name))?;
    let url = format!("http://127.0.0.1:{port}");
    let client = Client::new(&url);
    process.until_ready(START_TIMEOUT, async || client.get("/").await.is_ok()).await?;
    Ok((process, url))
}
