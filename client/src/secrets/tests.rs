//! Tests of stored secrets, and of replacing secrets at run time.

use std::time::Duration;

use tokio::time::Instant;

use super::*;
use crate::dial::Endpoint;

fn destinations(address: &str) -> Vec<SecretDestination> {
    Endpoint::parse(address).unwrap().destinations()
}

fn stored(value: &str, origins: &[&str]) -> BTreeMap<String, Secret> {
    let origins = origins.iter().map(|origin| origin.parse().unwrap()).collect();
    [("db".to_owned(), Secret { value: SecretValue::Stored(value.into()), origins })].into()
}

async fn read(secrets: &Secrets, address: &str) -> Result<Vec<u8>, String> {
    let secret = SecretRef::Named("db".to_owned());
    let budget = Budget::until(Instant::now() + Duration::from_secs(10));
    let found = secrets.read(&secret, Origin::Config, &destinations(address), budget).await;
    found.map_err(ProbeError::into_detail)
}

#[tokio::test]
async fn clones_see_added_and_rotated_secrets() {
    let secrets = Secrets::default();
    let user = secrets.clone();
    let bound = user.bind("db", Origin::Api, destinations("db.example:5432"));
    let watch = bound.watch();
    assert_eq!(bound.value(), Err("there is no secret `db`".to_owned()));
    for value in ["first", "second"] {
        secrets.replace(stored(value, &["db.example:5432"]));
        assert_eq!(read(&user, "db.example:5432").await.unwrap(), value.as_bytes());
        assert_eq!(bound.value(), Ok(SecretValue::Stored(value.into())));
        assert!(watch.take_change());
        secrets.replace(stored(value, &["db.example:5432"]));
        assert!(!watch.take_change());
    }
    assert_eq!(user.names(), BTreeSet::from(["db".to_owned()]));
    assert!(!format!("{user:?}").contains("second"));
}

#[tokio::test]
async fn stored_secret_is_bound_to_its_origins_even_for_the_configuration() {
    for origins in [&[][..], &["db.example:5432"][..]] {
        let secrets: Secrets = stored("s3cret", origins).into_iter().collect();
        let denied = "the `origins` of the secret `db` do not include other.example:5432";
        assert_eq!(read(&secrets, "other.example:5432").await.unwrap_err(), denied);
        let bound = secrets.bind("db", Origin::Config, destinations("other.example:5432"));
        assert_eq!(bound.value().unwrap_err(), denied);
    }
}
