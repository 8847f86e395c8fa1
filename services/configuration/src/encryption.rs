//! Encrypts stored documents with AES-256-GCM-SIV, which tolerates the collisions of random nonces.
//!
//! Invariant: a ciphertext is bound to the name of its record, so it cannot be moved to another.

use std::{fmt, path::PathBuf};

use aws_lc_rs::aead::{AES_256_GCM_SIV, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use base64::{Engine, prelude::BASE64_STANDARD};
use model::kind::{FileContent, Key, Table, ValueType};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

/// The keys of `encryption.key_file`, in its order. It is empty without that section.
#[derive(Clone, Default)]
pub struct Keyring(Vec<(String, [u8; 32])>);

/// A stored document, in plain text or encrypted.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Content {
    #[serde(skip_serializing_if = "Value::is_null")]
    document: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    encrypted: Option<Encrypted>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Encrypted {
    key_id: String,
    /// The nonce, the ciphertext and the tag, in base64.
    data: String,
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.ids()).finish()
    }
}

impl Keyring {
    /// The declaration of the section `encryption`.
    pub const KEY: Key = Key::new(
        "encryption",
        ValueType::Object(&[Key::new(
            "key_file",
            ValueType::File(FileContent::Anything),
            "File with one key per line, each from `openssl rand -base64 32`. The first encrypts, and all decrypt.",
        )
        .required()]),
        "Encryption of stored secrets, and of receivers and scrape jobs from the API, in the data directory and in backups.",
    );

    /// Decodes the section from the table that contains [`Self::KEY`], and reads its file.
    #[must_use]
    pub fn decode(root: &Table<'_>, resolve_path: &dyn Fn(&str, &str) -> PathBuf) -> Self {
        let read = |table: Table<'_>| {
            let file = resolve_path(&table.at("key_file"), &table.get::<String>("key_file")?);
            config::secrets::check_readable(&file, None)
                .map_err(|error| table.invalid("key_file", error))
                .ok()?;
            let text = pager::read_template(&file);
            text.and_then(|text| Self::parse(&text))
                .map_err(|detail| table.problem("key_file", detail))
                .ok()
        };
        root.table(Self::KEY.name).and_then(read).unwrap_or_default()
    }

    fn parse(text: &str) -> Result<Self, String> {
        let lines = text
            .lines()
            .map(str::trim)
            .zip(1..)
            .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
        let key = |(line, number): (&str, usize)| {
            let key = BASE64_STANDARD
                .decode(line)
                .ok()
                .and_then(|bytes| <[u8; 32]>::try_from(bytes).ok());
            let key = key.ok_or_else(|| {
                format!("line {number} is not 32 bytes in base64; create a key with `openssl rand -base64 32`")
            })?;
            let id = Sha256::digest([b"bellwether key id".as_slice(), &key].concat());
            Ok((model::hexadecimal(&id[..4]), key))
        };
        let keys: Vec<_> = lines.map(key).collect::<Result<_, String>>()?;
        if keys.is_empty() { Err("the file has no key".to_owned()) } else { Ok(Self(keys)) }
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(id, _)| id.as_str())
    }

    fn key(&self, id: &str) -> Option<LessSafeKey> {
        let (_, key) = self.0.iter().find(|(known, _)| known == id)?;
        UnboundKey::new(&AES_256_GCM_SIV, key).ok().map(LessSafeKey::new)
    }

    /// Encrypts a document with one of these keys, or leaves it in plain text for `None`.
    pub(crate) fn seal(&self, key_id: Option<&str>, name: &str, document: Value) -> Content {
        let Some(key_id) = key_id else { return Content::plain(document) };
        let key = self.key(key_id).expect("the id is one of this keyring's");
        let mut nonce = [0; NONCE_LEN];
        aws_lc_rs::rand::fill(&mut nonce).expect("the system has a random number generator");
        let mut data = document.to_string().into_bytes();
        key.seal_in_place_append_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::from(name),
            &mut data,
        )
        .expect("a document is far below the algorithm's limit");
        let data = BASE64_STANDARD.encode([nonce.as_slice(), &data].concat());
        Content {
            document: Value::Null,
            encrypted: Some(Encrypted { key_id: key_id.to_owned(), data }),
        }
    }

    pub(crate) fn open(&self, name: &str, content: &Content) -> Result<Value, String> {
        let Some(Encrypted { key_id, data }) = &content.encrypted else {
            return Ok(content.document.clone());
        };
        let key = self.key(key_id).ok_or_else(|| {
            format!("it is encrypted with the key {key_id}, which is not in `encryption.key_file`; add that key")
        })?;
        let decrypt = || {
            let mut data = BASE64_STANDARD.decode(data).ok()?;
            let (nonce, ciphertext) = data.split_first_chunk_mut::<NONCE_LEN>()?;
            let text = key
                .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(name), ciphertext)
                .ok()?;
            serde_json::from_slice(text).ok()
        };
        decrypt().ok_or_else(|| "it cannot be decrypted; store it again".to_owned())
    }
}

impl Content {
    pub(crate) fn plain(document: Value) -> Self {
        Self { document, encrypted: None }
    }

    pub(crate) fn key_id(&self) -> Option<&str> {
        self.encrypted.as_ref().map(|encrypted| encrypted.key_id.as_str())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn keyring(seeds: &[u8]) -> Keyring {
        let lines = seeds.iter().map(|seed| BASE64_STANDARD.encode([*seed; 32]) + "\r\n");
        Keyring::parse(&lines.collect::<String>()).unwrap()
    }

    #[test]
    fn a_document_opens_only_with_its_key_and_under_its_name() {
        let (old, document) = (keyring(&[1]), json!({"value": "k3y"}));
        let content = old.seal(old.ids().next(), "secrets/a", document.clone());
        assert!(!json!(content).to_string().contains("k3y"));
        assert_eq!(keyring(&[2, 1]).open("secrets/a", &content), Ok(document));
        assert!(old.open("secrets/b", &content).is_err());
        assert!(
            keyring(&[2])
                .open("secrets/a", &content)
                .unwrap_err()
                .contains("not in `encryption.key_file`")
        );
    }

    #[test]
    fn an_invalid_key_is_named_by_its_line_and_is_not_quoted() {
        let error = Keyring::parse("# ours\nhunter2\n").unwrap_err();
        assert!(error.contains("line 2") && !error.contains("hunter2"), "{error}");
        assert!(Keyring::parse("# none yet").is_err());
    }
}
