//! Three clouds on loopback: moto, gcplocal and an Azure of our own, each behind a proxy that makes faults.

mod answers;
pub mod aws;
mod azure;
mod faults;
mod gaps;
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

use self::{aws::Moto, azure::Azure, proxy::Behind};
pub use self::{
    faults::{Fault, Rule},
    proxy::{Count, Proxy},
    world::{ACCOUNTS, PROJECT, SUBSCRIPTION, World},
};
use crate::{
    Client,
    component::{self, Missing},
    ports::free_port,
    process::Process,
};

/// An environment in which every call to a cloud or a metadata service goes to a port of loopback that is closed.
pub const NOWHERE: [(&str, &str); 5] = [
    ("AWS_ENDPOINT_URL", "http://127.0.0.1:9"),
    ("AWS_EC2_METADATA_DISABLED", "true"),
    ("GOOGLE_ENDPOINT_URL", "http://127.0.0.1:9"),
    ("GCE_METADATA_HOST", "127.0.0.1:9"),
    ("AZURE_ENDPOINT_URL", "http://127.0.0.1:9"),
];
/// What a node has to sign with at AWS, and its secret at Azure.
pub const SECRETS: [&str; 2] = ["aws-secret-of-the-node", "azure-secret-of-the-node"];
const START: Duration = Duration::from_secs(90);

/// One of the three.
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
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Aws, Self::Google, Self::Azure];

    /// The kind of source that watches it.
    #[must_use]
    pub fn kind(self) -> &'static str {
        ["aws", "google", "azure"][self as usize]
    }
}

/// The programs of moto and gcplocal.
pub struct Programs([PathBuf; 2]);

/// See the module. Everything ends with the value.
pub struct Clouds {
    /// Asks moto itself, past the proxy.
    pub moto: Moto,
    /// What nodes ask.
    pub proxy: Proxy,
    google: Client,
    azure: Arc<Azure>,
    directory: TempDir,
    _processes: [Process; 2],
}

impl Clouds {
    /// Whether this machine can have them; fetches them once.
    ///
    /// # Errors
    /// Says why it cannot.
    pub async fn available() -> Result<Programs, Missing> {
        Ok(Programs([component::find("moto").await?, component::find("gcplocal").await?]))
    }

    /// Starts them, empty.
    ///
    /// # Errors
    /// One of them does not come up.
    pub async fn start(Programs([moto, gcplocal]): Programs) -> Result<Self> {
        let directory = tempfile::Builder::new().prefix("bellwether-clouds-").tempdir()?;
        let aws = serve("moto", Command::new(moto), &[world::BUCKET], directory.path());
        let google = serve("gcplocal", Command::new(gcplocal), &[], directory.path());
        let ((moto, aws), (gcplocal, google)) = tokio::try_join!(aws, google)?;
        let azure = Arc::new(Azure::default());
        let proxy = Proxy::start([
            Behind::Server(aws.clone()),
            Behind::Server(google.clone()),
            Behind::Azure(Arc::clone(&azure)),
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

    /// What a node needs to reach them, and to be let in.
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

    /// The keys of a source that watches what [`Clouds::populate`] makes, with more of them.
    #[must_use]
    pub fn source(cloud: Cloud, more: &Value) -> Value {
        let mut keys = match cloud {
            Cloud::Aws => {
                json!({"regions": ["eu-west-1", "us-east-1"], "accounts": ACCOUNTS.map(aws::role)})
            }
            // gcplocal lists zone by zone.
            Cloud::Google => {
                json!({"projects": [PROJECT], "zones": ["europe-west1-b", "us-east1-c"]})
            }
            Cloud::Azure => json!({}),
        };
        more.as_object().into_iter().flatten().for_each(|(key, value)| keys[key] = value.clone());
        json!({cloud.kind(): keys})
    }
}

/// Starts a program that takes its port first, and returns its URL.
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
    process.until_ready(START, async || client.get("/").await.is_ok()).await?;
    Ok((process, url))
}
