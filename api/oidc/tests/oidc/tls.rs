//! Tests of verifying the provider's certificate.

use std::sync::Arc;

use bellwether_oidc::{AuthError, Provider, Settings};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{ServerConfig, crypto::aws_lc_rs, pki_types::PrivateKeyDer},
};

use super::{
    mock::Mock,
    settings,
    tokens::{Signer, claims},
};

#[tokio::test]
async fn provider_certificate_is_verified_against_ca_file() {
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(vec![own.cert.der().clone()], key).unwrap();
    let signer = Signer::new("a");
    let mock =
        Mock::start_with_tls(Some(TlsAcceptor::from(Arc::new(config))), &[signer.public()]).await;
    let token = signer.token(&claims(&mock.url));

    let directory = tempfile::tempdir().unwrap();
    let trusting = |name: &str, content: &str| {
        let ca_file = directory.path().join(name);
        std::fs::write(&ca_file, content).unwrap();
        Provider::new(Settings { ca_file: Some(ca_file), ..settings(&mock.url) }).unwrap()
    };
    trusting("own.pem", &own.cert.pem()).authenticate(&token).await.unwrap();
    let other = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let auth_error =
        trusting("other.pem", &other.cert.pem()).authenticate(&token).await.unwrap_err();
    assert!(auth_error.to_string().contains("certificate"), "{auth_error}");
    let auth_error = trusting("none.pem", "nothing").authenticate(&token).await.unwrap_err();
    assert!(matches!(auth_error, AuthError::Misconfigured(_)), "{auth_error:?}");
    assert!(
        auth_error.to_string().contains("none.pem contains no PEM certificate"),
        "{auth_error}"
    );
}
