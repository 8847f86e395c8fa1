//! The `redis` check.

mod rules;

use client::{
    Budget, ProbeError,
    timings::{self, Timings},
};
use kit::{CheckKind, keys};
use model::kind::{Key, Metric};

use crate::{
    collection::Sections,
    driver::Driver,
    probe::Database,
    rules::Rule,
    settings,
    target::{Target, rejected},
};

/// The `redis` check kind.
pub const KIND: CheckKind = CheckKind::of::<Database<Redis>>();

#[derive(Default)]
struct Redis;

impl Driver for Redis {
    const NAME: &'static str = "redis";
    const ABOUT: &'static str = "A Redis server.";
    const EXAMPLE: &'static str = "";
    const KEYS: &'static [Key] = &[
        keys::ADDRESS,
        settings::USER,
        settings::PASSWORD_FILE,
        settings::PASSWORD_SECRET,
        settings::TLS,
        settings::VERIFY,
        keys::CA_FILE,
        settings::SERVER_NAME,
        keys::CLIENT_CERT_FILE,
        keys::CLIENT_KEY_FILE,
        rules::RULES_KEY,
    ];
    const METRICS: &'static [Metric] =
        &[timings::DURATION, timings::RESOLVE, timings::CONNECT, timings::TLS];
    const RULES: &'static [Rule] = rules::RULES;
    const PREFIX: &'static str = "redis";

    type Connection = ();

    async fn connect(&mut self, _: &Target, _: Budget, _: &mut Timings) -> Result<(), ProbeError> {
        Err(rejected("this build has no driver"))
    }

    async fn collect(
        &mut self,
        _: &mut (),
        _: &Target,
        _: Budget,
        _: &mut Sections,
    ) -> Result<(), ProbeError> {
        Err(rejected("this build has no driver"))
    }

    fn is_usable(_: &()) -> bool {
        false
    }

    async fn close(_: ()) {}
}
