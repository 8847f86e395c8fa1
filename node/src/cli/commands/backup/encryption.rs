//! Encrypts the files of a backup in the [age](https://age-encryption.org/v1) format, piece by piece.

use std::{
    cell::RefCell,
    collections::VecDeque,
    fs::File,
    io::{self, BufReader, Read, Write},
    path::Path,
    rc::Rc,
};

use age::{
    Decryptor, Encryptor, Identity, IdentityFile, Recipient, pq,
    stream::{StreamReader, StreamWriter},
    x25519,
};
use cli::error::CliError;
use hyper::body::Bytes;

const MAX_RECIPIENTS: usize = 20;
/// The plaintext in one chunk of an age file.
const CHUNK_BYTES: usize = 64 << 10;
/// More than a header for [`MAX_RECIPIENTS`] and an encrypted chunk together.
const LOOKAHEAD_BYTES: usize = 4 * CHUNK_BYTES;

/// Takes the pieces of a file in order.
pub(super) type Take<'a> = dyn FnMut(&[u8]) -> Result<(), CliError> + 'a;

/// Validates public keys, and returns them in a form that is equal for equal sets.
///
/// # Errors
///
/// A key is invalid, or they cannot be combined. The message does not quote a key, which may be a private one.
pub(crate) fn normalize_recipients(written: &[String]) -> Result<Vec<String>, String> {
    if written.len() > MAX_RECIPIENTS {
        return Err(format!("expected at most {MAX_RECIPIENTS} recipients"));
    }
    let mut recipients = Vec::from_iter(written.iter().map(|key| key.trim().to_ascii_lowercase()));
    recipients.sort();
    recipients.dedup();
    if !recipients.is_empty() {
        encryptor(&recipients)?;
    }
    Ok(recipients)
}

fn encryptor(recipients: &[String]) -> Result<Encryptor, String> {
    let mut parsed: Vec<Box<dyn Recipient>> = Vec::new();
    for text in recipients {
        #[expect(
            deprecated,
            reason = "`age-keygen` makes these keys by default, so users have them"
        )]
        if let Ok(classic) = text.parse::<x25519::Recipient>() {
            parsed.push(Box::new(classic));
        } else if let Ok(post_quantum) = text.parse::<pq::Recipient>() {
            parsed.push(Box::new(post_quantum));
        } else {
            return Err(
                "expected a public key that starts with `age1`; `age-keygen -y FILE` prints it"
                    .to_owned(),
            );
        }
    }
    Encryptor::with_recipients(parsed.iter().map(|recipient| &**recipient as &dyn Recipient))
        .map_err(|_| "cannot encrypt to these keys; use only post-quantum keys, or none".to_owned())
}

/// Connects the blocking streams of `age` to asynchronous stores.
#[derive(Clone, Default)]
struct Pipe(Rc<RefCell<VecDeque<u8>>>);

impl Pipe {
    fn drain(&self) -> Bytes {
        Bytes::from(Vec::from(RefCell::take(&self.0)))
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for Pipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.borrow_mut().read(buffer)
    }
}

/// The encryption of one file.
pub(super) struct Encryption {
    writer: StreamWriter<Pipe>,
    output: Pipe,
}

impl Encryption {
    /// Starts a file. Returns `None` if there are no recipients.
    pub(super) fn start(recipients: &[String]) -> Result<Option<Self>, CliError> {
        if recipients.is_empty() {
            return Ok(None);
        }
        let output = Pipe::default();
        let writer = encryptor(recipients).map_err(CliError::Failed)?.wrap_output(output.clone());
        Ok(Some(Self { writer: writer.expect("a pipe takes any write"), output }))
    }

    /// Returns the ciphertext that `plaintext` completes, which may be none.
    pub(super) fn update(&mut self, plaintext: &[u8]) -> Bytes {
        self.writer.write_all(plaintext).expect("a pipe takes any write");
        self.output.drain()
    }

    /// Returns the rest of the ciphertext.
    pub(super) fn finish(self) -> Bytes {
        self.writer.finish().expect("a pipe takes any write").drain()
    }
}

/// The private keys for a backup; none if it is not encrypted.
pub(super) struct Identities(Vec<Box<dyn Identity + Send + Sync>>);

impl Identities {
    /// Reads the `--identity` for a backup that is encrypted to `recipients`.
    ///
    /// # Errors
    ///
    /// The backup is encrypted, and the file is absent, invalid or has other keys.
    pub(super) fn load(
        file: Option<&Path>,
        backup: &str,
        recipients: &[String],
    ) -> Result<Self, CliError> {
        if recipients.is_empty() {
            return Ok(Self(Vec::new()));
        }
        let wanted = Vec::from_iter(recipients.iter().map(|key| format!("{key:.62}"))).join(" or ");
        let Some(file) = file else {
            return Err(CliError::Failed(format!(
                "{backup} is encrypted; pass --identity FILE with the private key for {wanted}"
            )));
        };
        let name = file.display();
        let keys = File::open(file).map(BufReader::new).and_then(IdentityFile::from_buffer);
        let keys = keys.map_err(|error| {
            CliError::Failed(format!(
                "cannot read {name}: {error}; --identity needs an unencrypted file from `age-keygen`"
            ))
        })?;
        let mut public = Vec::new();
        let matches = keys.write_recipients_file(&mut public).is_ok()
            && String::from_utf8_lossy(&public)
                .lines()
                .any(|line| recipients.iter().any(|key| key.eq_ignore_ascii_case(line)));
        match keys.into_identities() {
            Ok(identities) if matches => Ok(Self(identities)),
            _ => Err(CliError::Failed(format!(
                "the identity in {name} cannot decrypt {backup}; use the private key for {wanted}"
            ))),
        }
    }

    /// Starts to decrypt the file that messages call `name`.
    pub(super) fn decrypt(&self, name: String) -> Decryption<'_> {
        Decryption { identities: self, name, input: Pipe::default(), reader: None }
    }

    /// Decrypts a file that is in memory.
    pub(super) fn decrypt_all(&self, name: String, stored: Vec<u8>) -> Result<Vec<u8>, CliError> {
        if self.0.is_empty() {
            return Ok(stored);
        }
        let mut plaintext = Vec::with_capacity(stored.len());
        let decryption = self.decrypt(name);
        *decryption.input.0.borrow_mut() = VecDeque::from(stored);
        decryption.finish(&mut |bytes| {
            plaintext.extend_from_slice(bytes);
            Ok(())
        })?;
        Ok(plaintext)
    }
}

/// The decryption of one file. Without identities, the bytes pass unchanged.
pub(super) struct Decryption<'a> {
    identities: &'a Identities,
    name: String,
    input: Pipe,
    reader: Option<StreamReader<Pipe>>,
}

impl Decryption<'_> {
    /// Passes on the plaintext of the next piece, except for an end that waits for more.
    pub(super) fn update(&mut self, stored: &[u8], take: &mut Take<'_>) -> Result<(), CliError> {
        if self.identities.0.is_empty() {
            return take(stored);
        }
        self.input.0.borrow_mut().extend(stored);
        // The reader would take an empty pipe for the end of the file.
        self.read_down_to(LOOKAHEAD_BYTES, take)
    }

    /// Passes on the rest, and checks that the file ends here.
    pub(super) fn finish(mut self, take: &mut Take<'_>) -> Result<(), CliError> {
        if self.identities.0.is_empty() {
            return Ok(());
        }
        self.read_down_to(0, take)
    }

    fn read_down_to(&mut self, reserve: usize, take: &mut Take<'_>) -> Result<(), CliError> {
        let mut plaintext = vec![0; CHUNK_BYTES];
        while self.input.0.borrow().len() >= reserve {
            let length = self.read_chunk(&mut plaintext).ok_or_else(|| {
                let name = &self.name;
                CliError::Failed(format!(
                    "{name} is damaged: it cannot be decrypted; use another backup"
                ))
            })?;
            if length == 0 {
                break;
            }
            take(&plaintext[..length])?;
        }
        Ok(())
    }

    fn read_chunk(&mut self, plaintext: &mut [u8]) -> Option<usize> {
        if self.reader.is_none() {
            let identities = self.identities.0.iter().map(|key| &**key as &dyn Identity);
            self.reader = Decryptor::new(self.input.clone()).ok()?.decrypt(identities).ok();
        }
        self.reader.as_mut()?.read(plaintext).ok()
    }
}

#[cfg(test)]
#[expect(deprecated, reason = "`age-keygen` makes these keys by default")]
mod tests {
    use age::secrecy::ExposeSecret as _;

    use super::*;

    fn encrypt(key: &x25519::Identity, plaintext: &[u8]) -> Vec<u8> {
        let mut encryption = Encryption::start(&[key.to_public().to_string()]).unwrap().unwrap();
        let mut stored = Vec::new();
        for piece in plaintext.chunks(50_000) {
            stored.extend(encryption.update(piece));
        }
        stored.extend(encryption.finish());
        stored
    }

    fn decrypt(key: &x25519::Identity, stored: &[u8]) -> Result<Vec<u8>, CliError> {
        let identities = Identities(vec![Box::new(key.clone())]);
        let mut decryption = identities.decrypt("file".to_owned());
        let mut plaintext = Vec::new();
        let mut take = |bytes: &[u8]| {
            plaintext.extend_from_slice(bytes);
            Ok::<_, CliError>(())
        };
        for piece in stored.chunks(30_000) {
            decryption.update(piece, &mut take)?;
        }
        decryption.finish(&mut take)?;
        Ok(plaintext)
    }

    #[test]
    fn files_are_standard_age_files_and_truncation_is_detected() {
        let key = x25519::Identity::generate();
        for length in [0, CHUNK_BYTES, LOOKAHEAD_BYTES + CHUNK_BYTES + 1] {
            let plaintext = Vec::from_iter((0..=250_u8).cycle().take(length));
            let stored = encrypt(&key, &plaintext);
            assert!(age::decrypt(&key, &stored).unwrap() == plaintext, "{length}");
            assert!(decrypt(&key, &stored).unwrap() == plaintext, "{length}");
            // For the longest file, this is exactly its last chunk: one byte and a tag.
            assert!(decrypt(&key, &stored[..stored.len() - 17]).is_err(), "{length}");
        }
    }

    #[test]
    fn a_private_key_is_rejected_as_a_recipient_without_being_quoted() {
        let private = x25519::Identity::generate().to_string().expose_secret().to_owned();
        let reason = normalize_recipients(&[private]).unwrap_err();
        assert!(reason.contains("public key") && !reason.to_lowercase().contains("secret-key"));
    }

    #[test]
    fn a_missing_or_wrong_identity_names_the_key_that_is_needed() {
        let recipients = [x25519::Identity::generate().to_public().to_string()];
        let other = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&other, x25519::Identity::generate().to_string().expose_secret()).unwrap();
        for (file, expected) in [(None, "pass --identity"), (Some(other.path()), "cannot decrypt")]
        {
            let reason = Identities::load(file, "b", &recipients).err().unwrap().to_string();
            assert!(reason.contains(expected) && reason.contains(&recipients[0]), "{reason}");
        }
    }
}
