//! Parses certificate and key files leniently: with surrounding text, any line ending, indentation, a byte order mark,
//! or in UTF-16 as PowerShell writes it. Certificates may also be DER.

use rustls::pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{Error, PemObject},
};

/// Parses all certificates in a file. Returns `None` if there is none or one is malformed.
pub(super) fn certificates(file: &[u8]) -> Option<Vec<CertificateDer<'static>>> {
    let pem = normalize(file);
    if !pem.contains("-----BEGIN ") && file.first() == Some(&0x30) {
        // The tag of a sequence in DER.
        return Some(vec![CertificateDer::from(file.to_vec())]);
    }
    strict_certificates(pem.as_bytes()).ok()
}

/// Parses all certificates of well-formed PEM.
///
/// # Errors
/// One is malformed, or there is none ([`Error::NoItemsFound`]).
pub fn strict_certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, Error> {
    let found: Vec<_> = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>()?;
    if found.is_empty() { Err(Error::NoItemsFound) } else { Ok(found) }
}

/// Returns true if a file appears to contain certificates, usable or not.
#[must_use]
pub fn has_certificates(file: &[u8]) -> bool {
    normalize(file).contains("-----BEGIN CERTIFICATE-----") || certificates(file).is_some()
}

/// Parses the first private key in a file: PKCS #1, PKCS #8 or SEC 1.
pub(super) fn key(file: &[u8]) -> Result<PrivateKeyDer<'static>, String> {
    let pem = normalize(file);
    if pem.contains("BEGIN ENCRYPTED PRIVATE KEY") || pem.contains("Proc-Type: 4,ENCRYPTED") {
        return Err(
            "contains a key protected by a passphrase; store it without one (openssl pkey)"
                .to_owned(),
        );
    }
    PrivateKeyDer::from_pem_slice(pem.as_bytes())
        .map_err(|_| "contains no PEM private key".to_owned())
}

fn normalize(file: &[u8]) -> String {
    let (text, _, _) = encoding_rs::UTF_8.decode(file);
    text.split(['\r', '\n']).map(str::trim).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    #[test]
    fn common_file_variants_are_parsed() {
        let key_pair = KeyPair::generate().expect("keys can be made");
        let certificate = CertificateParams::new(["shop.example".to_owned()])
            .and_then(|params| params.self_signed(&key_pair))
            .expect("it can sign itself");
        let pem = format!("{}{}", certificate.pem(), key_pair.serialize_pem());
        let indented = pem.lines().map(|line| format!("    {line}\n")).collect::<String>();
        let utf_16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let forms: [Vec<u8>; 6] = [
            pem.clone().into_bytes(),
            pem.replace('\n', "\r\n").into_bytes(),
            format!("\u{feff}{pem}").into_bytes(),
            format!("Subject: CN=shop\n\n{pem}\nand more").into_bytes(),
            indented.into_bytes(),
            utf_16(&format!("\u{feff}{pem}")),
        ];
        for form in forms {
            let displayed = String::from_utf8_lossy(&form).into_owned();
            assert_eq!(
                certificates(&form).as_deref(),
                Some(&[certificate.der().clone()][..]),
                "{displayed}"
            );
            assert!(has_certificates(&form), "{displayed}");
            assert_eq!(
                key(&form).map(|key| key.secret_der().to_vec()),
                Ok(key_pair.serialize_der())
            );
        }
        assert!(certificates(certificate.der()).is_some(), "in DER");
        assert_eq!(certificates(b"no certificate"), None);
        assert!(has_certificates(certificate.der()) && !has_certificates(b"no certificate"));
    }

    #[test]
    fn encrypted_key_error_suggests_the_fix() {
        let encrypted = b"-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAAAA\n-----END RSA PRIVATE KEY-----";
        assert!(key(encrypted).is_err_and(|reason| reason.contains("passphrase")));
    }
}
