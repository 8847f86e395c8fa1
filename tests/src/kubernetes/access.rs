//! API server credentials: a certificate, a token for each user, and kubeconfig files.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

use anyhow::Result;
use rcgen::{CertificateParams, KeyPair};
use serde_json::json;

use super::Api;

/// A user with a static token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum User {
    /// Has all permissions.
    Admin,
    /// Has no permissions until [`ControlPlane::allow`](super::ControlPlane::allow) grants some.
    Reader,
}

impl User {
    const ALL: [Self; 2] = [Self::Admin, Self::Reader];

    fn name(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::Reader => "reader",
        }
    }

    /// The user's group. RBAC grants `system:masters` everything.
    fn group(self) -> &'static str {
        match self {
            Self::Admin => "system:masters",
            Self::Reader => "readers",
        }
    }
}

/// The credentials of one API server, and the directory that holds them.
#[derive(Debug)]
pub(super) struct Access {
    directory: PathBuf,
    server: SocketAddr,
    certificate: String,
    /// The tokens, in the order of [`User::ALL`].
    tokens: [String; 2],
}

impl Access {
    /// Writes all credential files for a server that will listen on this loopback port.
    pub(super) fn new(directory: &Path, port: u16) -> Result<Self> {
        let directory = directory.join("access");
        fs::create_dir(&directory)?;
        let key = KeyPair::generate()?;
        let certificate = CertificateParams::new(["127.0.0.1".to_owned()])?.self_signed(&key)?;
        let tokens = User::ALL.map(|_| format!("{:032x}", rand::random::<u128>()));
        let server = (Ipv4Addr::LOCALHOST, port).into();
        let this = Self { directory, server, certificate: certificate.pem(), tokens };
        this.write("cert.pem", &this.certificate)?;
        this.write("key.pem", &key.serialize_pem())?;
        this.write("tokens.csv", &this.list())?;
        this.write("token", this.token(User::Admin))?;
        this.write("kubeconfig", &this.config_of(User::Admin, server))?;
        Ok(this)
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        Ok(fs::write(self.directory.join(name), text)?)
    }

    fn token(&self, user: User) -> &str {
        &self.tokens[user as usize]
    }

    /// Renders the static token file: token, user name, user id and groups.
    fn list(&self) -> String {
        let line =
            |user: User| format!("{},{},{1},{}\n", self.token(user), user.name(), user.group());
        User::ALL.map(line).concat()
    }

    fn config_of(&self, user: User, server: SocketAddr) -> String {
        self.config((user.name(), self.token(user)), server)
    }

    /// Renders a kubeconfig like `~/.kube/config`; JSON is valid YAML.
    fn config(&self, (user, token): (&str, &str), server: SocketAddr) -> String {
        let authority = self.directory.join("cert.pem");
        let cluster =
            json!({"server": format!("https://{server}"), "certificate-authority": authority});
        let config = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": user, "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": user}}],
            "current-context": "test",
        });
        config.to_string()
    }

    /// The admin kubeconfig, which connects directly to the server.
    pub(super) fn kubeconfig(&self) -> PathBuf {
        self.directory.join("kubeconfig")
    }

    /// The admin token file and the server's certificate.
    pub(super) fn credentials(&self) -> (PathBuf, &str) {
        (self.directory.join("token"), &self.certificate)
    }

    /// Writes a kubeconfig for `user`, optionally through another address.
    pub(super) fn kubeconfig_via(&self, user: User, proxy: Option<SocketAddr>) -> Result<PathBuf> {
        let server = proxy.unwrap_or(self.server);
        let name = format!("{}-{}.kubeconfig", user.name(), server.port());
        self.write(&name, &self.config_of(user, server))?;
        Ok(self.directory.join(name))
    }

    /// Writes a kubeconfig for the given token.
    pub(super) fn kubeconfig_with(&self, name: &str, token: &str) -> Result<PathBuf> {
        let file = format!("{name}.kubeconfig");
        self.write(&file, &self.config((name, token), self.server))?;
        Ok(self.directory.join(file))
    }

    pub(super) fn api(&self, user: User) -> Result<Api> {
        Api::new(format!("https://{}", self.server), self.token(user), &self.certificate)
    }

    fn file(&self, setting: &str, name: &str) -> String {
        format!("--{setting}={}", self.directory.join(name).display())
    }

    /// The flags that make a component serve TLS with the certificate.
    pub(super) fn certificate(&self) -> [String; 2] {
        [self.file("tls-cert-file", "cert.pem"), self.file("tls-private-key-file", "key.pem")]
    }

    /// The API server's flags. The TLS key also signs service account tokens.
    pub(super) fn server_flags(&self) -> Vec<String> {
        let mut settings = self.certificate().to_vec();
        settings.extend([
            self.file("token-auth-file", "tokens.csv"),
            self.file("service-account-key-file", "cert.pem"),
            self.file("service-account-signing-key-file", "key.pem"),
            "--service-account-issuer=https://kubernetes.default.svc".to_owned(),
        ]);
        settings
    }
}
