//! Test CAs, and the node credentials that they issue.

use std::{
    fs,
    path::PathBuf,
    time::{Duration, SystemTime},
};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType,
    ExtendedKeyUsagePurpose::{self, ClientAuth, ServerAuth},
    IsCa, KeyPair,
};
use tempfile::TempDir;

use crate::tls::{Credentials, TlsFiles};

const DAY: Duration = Duration::from_secs(86_400);

/// A CA for one test.
pub(crate) struct Pki(CertifiedIssuer<'static, KeyPair>);

/// A node's files.
pub(crate) struct Files(TempDir);

/// The contents of a certificate to issue.
pub(crate) struct CertificateSpec<'a> {
    pub(crate) names: &'a [&'a str],
    /// Start and end of the validity period, in days from now.
    pub(crate) from: i32,
    pub(crate) until: i32,
    pub(crate) usages: Vec<ExtendedKeyUsagePurpose>,
}

impl CertificateSpec<'_> {
    pub(crate) fn valid() -> Self {
        Self { names: &["n1"], from: -1, until: 1, usages: vec![ServerAuth, ClientAuth] }
    }
}

impl Pki {
    /// Creates a CA with the default name, which the CAs of all clusters share.
    pub(crate) fn new() -> Self {
        Self::named("Bellwether cluster CA")
    }

    pub(crate) fn named(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        let key = KeyPair::generate().unwrap();
        Self(CertifiedIssuer::self_signed(params, key).unwrap())
    }

    pub(crate) fn ca_pem(&self) -> String {
        self.0.pem()
    }

    /// Issues valid credentials for a node.
    pub(crate) fn node(&self, name: &str) -> Files {
        self.issue(&CertificateSpec { names: &[name], ..CertificateSpec::valid() })
    }

    pub(crate) fn issue(&self, spec: &CertificateSpec<'_>) -> Files {
        let files = Files(tempfile::tempdir().unwrap());
        files.write("ca.pem", &self.ca_pem());
        self.renew(&files, spec);
        files
    }

    /// Issues credentials whose certificate expires after `life`.
    pub(crate) fn node_for(&self, name: &str, life: Duration) -> Files {
        let files = Files(tempfile::tempdir().unwrap());
        files.write("ca.pem", &self.ca_pem());
        self.renew_until(
            &files,
            &CertificateSpec { names: &[name], ..CertificateSpec::valid() },
            SystemTime::now() + life,
        );
        files
    }

    /// Replaces the certificate and the key.
    pub(crate) fn renew(&self, files: &Files, spec: &CertificateSpec<'_>) {
        self.renew_until(files, spec, in_days(spec.until));
    }

    fn renew_until(&self, files: &Files, spec: &CertificateSpec<'_>, until: SystemTime) {
        let names: Vec<String> = spec.names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.not_before = in_days(spec.from).into();
        params.not_after = until.into();
        params.extended_key_usages = spec.usages.clone();
        let key = KeyPair::generate().unwrap();
        files.write("node.pem", &params.signed_by(&key, &*self.0).unwrap().pem());
        files.write("node.key", &key.serialize_pem());
    }
}

impl Files {
    pub(crate) fn paths(&self) -> TlsFiles {
        TlsFiles {
            ca: self.path("ca.pem"),
            cert: self.path("node.pem"),
            key: self.path("node.key"),
        }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    pub(crate) fn credentials(&self) -> Credentials {
        Credentials::load(self.paths()).unwrap()
    }

    /// Returns the error from loading the files.
    pub(crate) fn error(&self) -> String {
        Credentials::load(self.paths()).unwrap_err().to_string()
    }
}

fn in_days(days: i32) -> SystemTime {
    let span = DAY * days.unsigned_abs();
    if days < 0 { SystemTime::now() - span } else { SystemTime::now() + span }
}
