//! Decodes the `secrets:` map and checks that the files named in a configuration are readable.

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use model::{
    Kinds, ResourceSpec,
    decode::{Fields, Problems, child, word},
    kind::{Holds, Key, Table, Takes},
    origins::AllowedOrigin,
};

/// The maximum size of a secret or certificate file, in bytes.
const MAX_FILE: u64 = 1 << 20;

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
    Takes::Map(1_000, &Takes::Object(SECRET)),
    "Secrets that checks refer to by name.",
);

const SECRET: &[Key] = &[
    Key::new("file", Takes::File(Holds::Anything), "File that contains the secret.").required(),
    Key::new(
        "origins",
        Takes::List(100, &Takes::Text(300)),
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
            if let Err(detail) = readable(&file, None) {
                table.problem("file", detail);
            }
            secrets.insert(name.to_owned(), Secret { file, origins });
        }
    }
    secrets
}

/// Reports checks that would send a secret outside its `origins`. Such checks never run.
pub(crate) fn outside(
    kinds: Kinds,
    specs: &[(String, ResourceSpec)],
    secrets: &BTreeMap<String, Secret>,
    found: &Problems,
) {
    for (pointer, spec) in specs {
        for (name, place) in kinds.sends(&spec.check) {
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

/// Reports secrets without `origins`. No check can send them in a multi-node cluster, where all checks are declared
/// over the API.
pub fn unsendable(secrets: &BTreeMap<String, Secret>, found: &Problems) {
    for (name, _) in secrets.iter().filter(|(_, secret)| secret.origins.is_empty()) {
        let detail = "is never sent: in a multi-node cluster, checks are declared over the API and may only send a secret to \
         its `origins`; set `origins`";
        found.report(child("/secrets", name), detail);
    }
}

/// Resolves the paths of the files that checks refer to, and caches the result of validating each file.
pub(crate) struct NamedFiles {
    kinds: Kinds,
    seen: HashMap<(PathBuf, Holds), Option<String>>,
}

impl NamedFiles {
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
        let check = format!("{pointer}/check/{}", spec.check.kind());
        let kinds = self.kinds;
        kinds.files(&mut spec.check, |key, holds, path| {
            self.one((path, holds), &format!("{check}{key}"), place, problems);
        });
    }

    fn one(
        &mut self,
        (written, holds): (&mut String, Holds),
        pointer: &str,
        place: &dyn Fn(&str, &str) -> PathBuf,
        problems: &Problems,
    ) {
        let path = place(pointer, written);
        let result = self.seen.entry((path.clone(), holds)).or_insert_with(|| match holds {
            Holds::Authorities => authorities(&path).err(),
            Holds::Certificates => readable(&path, Some(PEM_CERTIFICATE)).err(),
            Holds::PrivateKey => readable(&path, Some(PEM_KEY)).err(),
            Holds::Anything => readable(&path, None).err(),
            Holds::Files => std::fs::read_dir(&path)
                .err()
                .map(|why| format!("cannot read the directory {}: {why}", path.display())),
            Holds::Output => None,
        });
        if let Some(detail) = result {
            problems.report(pointer, detail.clone());
        }
        *written = path.to_string_lossy().into_owned();
    }
}

/// Validates a file by reading all of it, as the check will.
///
/// # Errors
///
/// The file is unreadable, empty, too large, or does not contain `marker`.
pub fn readable(path: &Path, marker: Option<&str>) -> Result<(), String> {
    let content = content(path)?;
    match marker {
        Some(marker) if !String::from_utf8_lossy(&content).contains(marker) => {
            let what = if marker == PEM_CERTIFICATE { "certificate" } else { "private key" };
            Err(format!("{} contains no PEM {what}", path.display()))
        }
        _ => Ok(()),
    }
}

/// Validates the CA file of a check. Checks accept more certificate formats than other users of CA files.
fn authorities(path: &Path) -> Result<(), String> {
    let is_fit = client::tls::has_certificates(&content(path)?);
    is_fit.then_some(()).ok_or_else(|| format!("{} contains no PEM certificate", path.display()))
}

fn content(path: &Path) -> Result<Vec<u8>, String> {
    let failed = |e: std::io::Error| format!("cannot read {}: {e}", path.display());
    if !std::fs::metadata(path).map_err(failed)?.is_file() {
        return Err(format!("{} is not a file", path.display()));
    }
    let mut content = Vec::new();
    File::open(path)
        .map_err(failed)?
        .take(MAX_FILE + 1)
        .read_to_end(&mut content)
        .map_err(failed)?;
    if content.len() as u64 > MAX_FILE {
        return Err(format!("{} is larger than {MAX_FILE} bytes", path.display()));
    }
    if content.trim_ascii().is_empty() {
        return Err(format!("{} is empty", path.display()));
    }
    Ok(content)
}
