//! Decodes the `secrets:` map and checks that the files named in a configuration are readable.

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use model::{
    Kinds, ResourceSpec,
    decode::{Fields, InvalidValue, ProblemCode, Problems, word},
    kind::{FileContent, Key, Table, ValueType},
    origins::AllowedOrigin,
};

/// The maximum size of a secret or certificate file, in bytes.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The PEM header of a certificate.
pub const PEM_CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----";
/// The end of the PEM header of any kind of private key.
pub const PEM_KEY: &str = "PRIVATE KEY-----";

/// A reference to a secret. The value is read on use and is never stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Secret {
    /// The file that contains the secret.
    pub file: PathBuf,
    /// The origins that the secret may be sent to. If empty, those that the checks in the configuration file send it
    /// to.
    pub origins: Vec<AllowedOrigin>,
}

/// The section `secrets`.
pub const KEY: Key = Key::new(
    "secrets",
    ValueType::Map(1_000, &ValueType::Object(SECRET)),
    "Secrets in files of this machine, which keys such as `password_secret` refer to by name.",
);

const SECRET: &[Key] = &[
    Key::new("file", ValueType::File(FileContent::Anything), "File that contains the secret.")
        .required(),
    Key::new(
        "origins",
        ValueType::List(100, &ValueType::Text(300)),
        "Origins that the secret may be sent to, such as `https://api.example.org`, `https://*.shop.example:8443` or \
         `proxy.example:3128` (any protocol). Defaults to those that the checks in this file send it to.",
    ),
];

/// Decodes the map. `place` resolves relative paths.
pub(crate) fn decode(
    root: &mut Fields<'_>,
    place: &dyn Fn(&str, &str) -> PathBuf,
) -> BTreeMap<String, Secret> {
    let mut secrets = BTreeMap::new();
    for (name, table) in Table::of(root, &[KEY]).entries(KEY.name) {
        let origins =
            table.list("origins", |_, origin| word(origin)?.parse().map_err(str::to_owned));
        if name.is_empty() || name.len() > 100 {
            table.reject("the name of a secret must be 1 to 100 bytes long");
        } else if let Some(path) = table.get::<String>("file") {
            let file = place(&table.at("file"), &path);
            if let Err(error) = check_readable(&file, None) {
                table.invalid("file", error);
            }
            secrets.insert(name.to_owned(), Secret { file, origins });
        }
    }
    secrets
}

/// Reports checks that would send a secret outside its `origins`. Such checks never run.
pub(crate) fn report_disallowed_origins(
    kinds: Kinds,
    specs: &[(String, ResourceSpec)],
    secrets: &BTreeMap<String, Secret>,
    found: &Problems,
) {
    for (pointer, spec) in specs.iter().filter(|(_, spec)| spec.probe_agent.is_none()) {
        for (name, place) in kinds.secrets_used(&spec.check) {
            let origins = secrets.get(&name).map(|secret| &secret.origins);
            let is_bound = origins.is_some_and(|origins| !origins.is_empty());
            if is_bound && !origins.into_iter().flatten().any(|origin| origin.allows(&place)) {
                let detail = format!(
                    "`secrets.{name}.origins` does not allow this secret to be sent to {place}"
                );
                found.report(format!("{pointer}/check/{}", spec.check.kind()), detail);
            }
        }
    }
}

/// Resolves the paths of the files that checks refer to, and caches the result of validating each file.
pub(crate) struct FileValidator {
    kinds: Kinds,
    seen: HashMap<(PathBuf, FileContent), Option<InvalidValue>>,
}

impl FileValidator {
    /// Creates a validator for checks of these kinds.
    pub(crate) fn of(kinds: Kinds) -> Self {
        Self { kinds, seen: HashMap::new() }
    }

    /// Resolves and checks the files of one resource.
    pub(crate) fn resolve(
        &mut self,
        spec: &mut ResourceSpec,
        pointer: &str,
        place: &dyn Fn(&str, &str) -> PathBuf,
        problems: &Problems,
    ) {
        // The files are on the agent's machine.
        if spec.probe_agent.is_some() {
            return;
        }
        let check = format!("{pointer}/check/{}", spec.check.kind());
        let kinds = self.kinds;
        kinds.files(&mut spec.check, |key, file_content, path| {
            self.resolve_file((path, file_content), &format!("{check}{key}"), place, problems);
        });
    }

    fn resolve_file(
        &mut self,
        (written, file_content): (&mut String, FileContent),
        pointer: &str,
        place: &dyn Fn(&str, &str) -> PathBuf,
        problems: &Problems,
    ) {
        let path = place(pointer, written);
        let result =
            self.seen.entry((path.clone(), file_content)).or_insert_with(|| match file_content {
                FileContent::CaCertificates => check_ca_file(&path).err(),
                FileContent::Certificates => check_readable(&path, Some(PEM_CERTIFICATE)).err(),
                FileContent::PrivateKey => check_readable(&path, Some(PEM_KEY)).err(),
                FileContent::Anything => check_readable(&path, None).err(),
                FileContent::Directory => std::fs::read_dir(&path).err().map(|reason| {
                    unreadable(&format!("the directory {}", path.display()), &reason)
                }),
                FileContent::Output | FileContent::Runtime => None,
            });
        if let Some(error) = result {
            problems.add(error.clone().at(pointer));
        }
        *written = path.to_string_lossy().into_owned();
    }
}

/// Validates a file by reading all of it, as the check will.
///
/// # Errors
///
/// The file is unreadable, empty, too large, or does not contain `marker`.
pub fn check_readable(path: &Path, marker: Option<&str>) -> Result<(), InvalidValue> {
    let content = content(path)?;
    match marker {
        Some(marker) if !String::from_utf8_lossy(&content).contains(marker) => {
            let what = if marker == PEM_CERTIFICATE { "certificate" } else { "private key" };
            Err(format!("{} contains no PEM {what}", path.display()).into())
        }
        _ => Ok(()),
    }
}

/// Validates the CA file of a check. Checks accept more certificate formats than other users of CA files.
fn check_ca_file(path: &Path) -> Result<(), InvalidValue> {
    let is_valid = client::tls::has_certificates(&content(path)?);
    is_valid
        .then_some(())
        .ok_or_else(|| format!("{} contains no PEM certificate", path.display()).into())
}

fn unreadable(what: &str, reason: &std::io::Error) -> InvalidValue {
    InvalidValue::new(ProblemCode::UnreadableFile, format!("cannot read {what}: {reason}"))
}

fn content(path: &Path) -> Result<Vec<u8>, InvalidValue> {
    let failed = |reason: std::io::Error| unreadable(&path.display().to_string(), &reason);
    if !std::fs::metadata(path).map_err(failed)?.is_file() {
        return Err(format!("{} is not a file", path.display()).into());
    }
    let mut content = Vec::new();
    File::open(path)
        .map_err(failed)?
        .take(MAX_FILE_BYTES + 1)
        .read_to_end(&mut content)
        .map_err(failed)?;
    if content.len() as u64 > MAX_FILE_BYTES {
        return Err(format!("{} is larger than {MAX_FILE_BYTES} bytes", path.display()).into());
    }
    if content.trim_ascii().is_empty() {
        return Err(format!("{} is empty", path.display()).into());
    }
    Ok(content)
}
