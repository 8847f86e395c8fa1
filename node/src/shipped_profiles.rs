//! The service profiles in `node/profiles/`.

use std::sync::{Arc, LazyLock};

use model::decode::{Fields, Problems};
use profiles::{Catalog, Profile, shipped::Shipped};

const FILES: &[&str] = include!(concat!(env!("OUT_DIR"), "/profiles.rs"));

pub(crate) static ALL: Shipped =
    LazyLock::new(|| FILES.iter().copied().filter_map(decode).collect());

/// Reports no problems, because the unit tests of each profile validate its file.
fn decode(text: &str) -> Option<Arc<Profile>> {
    let document = config::prometheus::parse_yaml(text.as_bytes()).ok()?;
    let problems = Problems::default();
    let mut fields = Fields::new(&document, "", &problems)?;
    Catalog::default().add(&mut fields, configuration::dashboard::validate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_is_a_profile_with_a_dashboard() {
        let complete = ALL.iter().filter(|profile| profile.document.contains_key("dashboard"));
        assert_eq!(complete.count(), FILES.len());
    }
}
