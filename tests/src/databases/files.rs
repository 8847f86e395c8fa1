//! The files of a server: certificates, copies of directories, and the programs that create them.

use std::{fs, os::unix::fs::PermissionsExt, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

use super::Server;

impl Server {
    pub(super) fn write_certificates(&self) -> Result<()> {
        let (ca_key, key) = (KeyPair::generate()?, KeyPair::generate()?);
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.distinguished_name.push(DnType::CommonName, "Test CA");
        fs::write(self.ca_file(), ca.self_signed(&ca_key)?.pem())?;
        let server = CertificateParams::new(["127.0.0.1".to_owned(), "localhost".to_owned()])?;
        fs::write(self.path("cert.pem"), server.signed_by(&key, &Issuer::new(ca, ca_key))?.pem())?;
        fs::write(self.path("key.pem"), key.serialize_pem())?;
        make_private(&self.path("key.pem"))
    }

    pub(super) fn copy_certificates(&self, from: &Self) -> Result<()> {
        for name in ["ca.pem", "cert.pem", "key.pem"] {
            fs::copy(from.path(name), self.path(name))?;
        }
        Ok(())
    }
}

/// Removes the permissions of the group and others, as PostgreSQL demands for its key and its data.
pub(super) fn make_private(path: &Path) -> Result<()> {
    let mode = fs::metadata(path)?.permissions().mode() & 0o700;
    Ok(fs::set_permissions(path, fs::Permissions::from_mode(mode))?)
}

/// Reads a log, which is empty if it does not exist.
pub(super) fn read(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

/// Copies the contents of a directory with these options of `cp`.
pub(super) async fn copy(options: &str, from: &Path, to: &Path) -> Result<()> {
    let mut command = Command::new("cp");
    command.arg(options).arg(from.join(".")).arg(to);
    complete(command).await
}

/// Runs a program to its end, and fails with its output if it fails.
pub(super) async fn complete(mut command: Command) -> Result<()> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = tokio::task::spawn_blocking(move || command.output()).await?;
    let output = output.with_context(|| format!("cannot start {program}"))?;
    let printed = [output.stdout, output.stderr].concat();
    ensure!(output.status.success(), "{program} failed: {}", String::from_utf8_lossy(&printed));
    Ok(())
}
