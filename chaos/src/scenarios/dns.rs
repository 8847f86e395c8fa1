//! Row 20: DNS resolution fails, is slow or is spoofed. That is a fault of the monitor, whereas a name that does not
//! exist is a failure of the target (SEMANTICS 4).

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::targets::{Protocol, Targets};
use rand::RngExt;
use serde_json::{Value, json};

use crate::{
    history::Moment,
    mechanism::resolver::{Mode, RESOLVER, Resolver},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
    workload::{CustomTarget, since},
};

pub(super) const DNS: Scenario = Scenario {
    row: 20,
    name: "dns",
    fault: "DNS servers fail, refuse queries, hang, are slow, return NXDOMAIN, or are spoofed",
    invariants: "AEPGCMU",
    gap: 1_500,
    needs: &[RESOLVER],
    begin,
    ..Scenario::DEFAULTS
};

/// Number of targets addressed by name, and of DNS checks.
const NAMES: usize = 5;
/// A resource is stale after three intervals, and must be reported within one more.
const OUTAGE: Duration = Duration::from_millis(5_500);
const MODES: [Mode; 6] = [
    Mode::Failing,
    Mode::Refusing,
    Mode::Silent,
    Mode::Poisoned,
    Mode::NoSuchName,
    Mode::Slow(Duration::from_millis(150)),
];

struct Dns {
    resolver: Arc<Resolver>,
    explicit_server: Arc<Resolver>,
    names: Vec<String>,
}

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    let (resolver, explicit_server) =
        (Arc::new(Resolver::start(0)?), Arc::new(Resolver::start(1)?));
    let dir = setup.node().dir().to_owned();
    resolver.make_only_resolver(setup.node().launcher(), &dir)?;
    Ok(Box::new(Dns { resolver, explicit_server, names: Vec::new() }))
}

impl Fault for Dns {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            if self.names.is_empty() {
                self.declare(testbed).await?;
            }
            testbed.run(Duration::from_millis(1_200)).await?;
            // Cycle through the modes, starting at one that depends on the seed.
            let round =
                testbed.round() as usize + usize::from(testbed.history.seed.to_le_bytes()[0]);
            let mode = MODES[round % MODES.len()];
            let jitter = testbed.random().random_range(0..1_000);
            testbed.record_fault(format!("name servers: {mode:?}"));
            self.resolver.set_mode(mode);
            testbed.run(OUTAGE + Duration::from_millis(jitter)).await?;
            let expected = self.names.iter().map(|id| (id.clone(), health(mode)));
            testbed.record_health(&format!("{mode:?}"), &expected.collect()).await?;
            self.resolver.set_mode(Mode::Healthy);
            Ok(())
        }
        .boxed()
    }
}

impl Dns {
    async fn declare(&mut self, testbed: &mut Testbed) -> Result<()> {
        let targets = Arc::new(Targets::start(Protocol::Http, NAMES).await?);
        for n in 0..NAMES {
            let (resolver, targets) = (Arc::clone(&self.resolver), Arc::clone(&targets));
            let named_target = NamedTarget { n, targets, resolver };
            let dns_check = DnsCheck { n, resolver: Arc::clone(&self.resolver), server: None };
            let server = Some(Arc::clone(&self.explicit_server));
            let given = DnsCheck { n, resolver: Arc::clone(&self.explicit_server), server };
            self.names.extend([named_target.id(), dns_check.id()]);
            testbed.watch(Arc::new(named_target)).await?;
            testbed.watch(Arc::new(dns_check)).await?;
            testbed.watch(Arc::new(given)).await?;
        }
        Ok(())
    }
}

fn health(mode: Mode) -> &'static str {
    match mode {
        Mode::Healthy | Mode::Slow(_) => "HEALTHY",
        Mode::Failing | Mode::Refusing | Mode::Silent | Mode::Poisoned => "UNKNOWN",
        Mode::NoSuchName => "CRITICAL",
    }
}

fn host(n: usize) -> String {
    format!("t{n}.chaos.test")
}

/// An HTTP target that is addressed by name.
struct NamedTarget {
    n: usize,
    targets: Arc<Targets>,
    resolver: Arc<Resolver>,
}

impl CustomTarget for NamedTarget {
    fn id(&self) -> String {
        format!("named:{}", self.n)
    }

    fn check(&self) -> Value {
        let port = self.targets.address(0).port();
        json!({"http": {"url": format!("http://{}:{port}/t/{}", host(self.n), self.n)}})
    }

    fn probes(&self, started_at: Instant) -> Vec<(Moment, bool)> {
        let probes = self.targets.target(self.n).log();
        let denied =
            self.resolver.answers_for(&host(self.n)).into_iter().filter(|answers| !answers.exists);
        let denied = denied.map(|answers| (since(started_at, answers.at), false));
        let probes = probes.iter().map(|probe| (since(started_at, probe.at), probe.up));
        // Sort by time.
        let mut all: Vec<_> = probes.chain(denied).collect();
        all.sort_unstable();
        all
    }

    fn is_up(&self) -> bool {
        self.resolver.mode() != Mode::NoSuchName
    }
}

/// A DNS check, against the system resolver or a server that the check specifies.
struct DnsCheck {
    n: usize,
    resolver: Arc<Resolver>,
    server: Option<Arc<Resolver>>,
}

impl DnsCheck {
    fn name(&self) -> String {
        format!("q{}.chaos.test", self.n)
    }
}

impl CustomTarget for DnsCheck {
    fn id(&self) -> String {
        let kind = if self.server.is_some() { "given" } else { "asked" };
        format!("{kind}:{}", self.n)
    }

    fn check(&self) -> Value {
        let mut check = BTreeMap::from([
            ("name", json!(self.name())),
            ("type", json!("A")),
            ("expect", json!(["127.0.0.1"])),
        ]);
        if let Some(server) = &self.server {
            check.insert("server", json!(server.address().ip().to_string()));
        }
        json!({"dns": check})
    }

    fn probes(&self, started_at: Instant) -> Vec<(Moment, bool)> {
        let answers = self.resolver.answers_for(&self.name());
        answers.iter().map(|answers| (since(started_at, answers.at), answers.exists)).collect()
    }

    fn is_up(&self) -> bool {
        self.resolver.mode() != Mode::NoSuchName
    }

    fn is_affected(&self) -> bool {
        self.server.is_none()
    }
}
