//! The profile that `profile: auto` applies to an exporter that no other profile recognizes.

use std::sync::{Arc, LazyLock};

use model::decode::{Fields, Problems};
use serde_json::json;
use series::Scope;

use crate::{AUTO, Profile};

/// The metrics by which exporters say whether they reach their service. `and up` leaves out a series with labels of its
/// own, such as `node_network_up`, which is about a part that may be down on purpose.
const VERDICTS: &str = r#"{__name__=~"probe_success|[a-zA-Z0-9_]+_up"} and up"#;

pub(crate) static PROFILE: LazyLock<Arc<Profile>> = LazyLock::new(|| {
    let document = json!({
        "title": "Service",
        "match": ["probe_success"],
        "resources": [{
            "kind": "service",
            "discover": VERDICTS,
            "name": "{{ $labels.job }} {{ $labels.instance }}",
            "rules": [{
                "name": "down",
                "expr": VERDICTS,
                "subject": ["__name__"],
                "critical": "== 0",
                "for": "1m",
                "reason": "the exporter reports that the service is down ({{ $labels.__name__ }} is 0)",
                "remedy": "Check that the service runs, and the address and credentials that the exporter uses.",
            }],
        }],
    });
    let problems = Problems::default();
    let mut fields = Fields::new(&document, "", &problems).expect("it is a mapping");
    let mut profile = Profile::decode(&mut fields, AUTO, &Scope::ALL, |_| ()).expect("it is valid");
    profile.recognition = profile.kinds[0].discover.clone();
    Arc::new(profile)
});
