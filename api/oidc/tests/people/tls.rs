//! Tests of verifying the provider's certificate.

use std::sync::Arc;

use bellwether_oidc::{Provider, Rejected, Settings};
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
async fn a_provider_is_believed_by_its_certificate() {
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(vec![own.cert.der().clone()], key).unwrap();
    let signer = Signer::new("a");
    let mock = Mock::behind(Some(TlsAcceptor::from(Arc::new(config))), &[signer.public()]).await;
    let token = signer.token(&claims(&mock.url));

    let directory = tempfile::tempdir().unwrap();
    let trusting = |name: &str, content: &str| {
        let ca_file = directory.path().join(name);
        std::fs::write(&ca_file, content).unwrap();
        Provider::new(Settings { ca_file: Some(ca_file), ..settings(&mock.url) }).unwrap()
    };
    trusting("own.pem", &own.cert.pem()).person(&token).await.unwrap();
    let other = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let rejected = trusting("other.pem", &other.cert.pem()).person(&token).await.unwrap_err();
    assert!(rejected.to_string().contains("certificate"), "{rejected}");
    let rejected = trusting("none.pem", "nothing").person(&token).await.unwrap_err();
    assert!(matches!(rejected, Rejected::Misconfigured(_)), "{rejected:?}");
    assert!(rejected.to_string().contains("none.pem contains no PEM certificate"), "{rejected}");
}
