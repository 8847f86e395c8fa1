//! The push check: nothing is probed, results are reported over the API.

use std::sync::Arc;

use kit::{CheckContext, CheckKind, Idle, Probe, Prober, Shared};
use model::{
    Millis, Miss,
    check::RunsOn,
    kind::{Check, Key, Metric, ValueType},
    spec::MAX_TTL,
};
use serde::Deserialize;

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct PushCheck {
    ttl: Millis,
}

impl Check for PushCheck {
    const NAME: &'static str = "push";
    const ABOUT: &'static str = "Nothing is probed: results are reported over the API.";
    const EXAMPLE: &'static str = "\
resources:
  - type: SERVICE
    name: backup
    check:
      push: { ttl: 25h }
";
    const EXAMPLE_COMMAND: &'static str = r#"# Report a result with a POST request. The outcome is ok, warning or critical.
curl http://127.0.0.1:7420/api/v1/infrastructure/resources/service:backup/observations \
  -H 'Content-Type: application/json' \
  -d '{"outcome": "ok", "message": "backup complete", "metrics": {"files": 912}}'
"#;
    const KEYS: &'static [Key] = &[Key::new(
        "ttl",
        ValueType::Duration(Millis::from_secs(1), MAX_TTL),
        "UNKNOWN if no report arrives for this long; 1s to 366d.",
    )
    .required()];
    const METRICS: Option<&'static [Metric]> = None;

    fn runs(&self) -> RunsOn {
        RunsOn::Reported(self.ttl)
    }
}

/// The `push` check kind.
pub const KIND: CheckKind = CheckKind::of::<Push>();

/// A push check has nothing to probe: its results arrive through the API. Running its probe reports a missed check.
struct Push;

impl Prober for Push {
    type Check = PushCheck;

    fn new(_shared: Arc<Shared>) -> Self {
        Self
    }

    fn probe(
        &self,
        _check: PushCheck,
        _declared: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let detail = "results of this resource are pushed through the API".to_owned();
        Ok(Arc::new(Idle { reason: Miss::NoReport, detail }))
    }
}
