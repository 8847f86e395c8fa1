//! What must hold of any bytes that a target of an HTTP check answers with.
//!
//! `make fuzz` drives this under coverage, the test below over the corpus and mutations. No
//! socket is opened and no time passes: the clock stands still until nothing else can happen.

use std::{cell::OnceCell, net::SocketAddr, sync::Arc, time::Duration};

use client::{Budget, Client, Phase, ProbeError, tls::Peer};
use kit::{Finding, Shared, conclude};
use model::{Miss, Outcome, outcome::clean, spec::Origin};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    runtime::{Builder, Runtime},
    time::Instant,
};

use super::{HttpCheck, HttpProbe, Measured, Readers, cookies::Jar, redirect::Route, version1};

/// The time that a check has; it passes only where the target leaves it unused.
const TIME: Duration = Duration::from_secs(10);
/// Holds the connection open after the answer.
const STAYS: u8 = 0x80;
const MAX_BODY: f64 = 1_048_576.0;

thread_local! {
    static BENCH: OnceCell<Bench> = const { OnceCell::new() };
}

/// Checks of each sort, and the runtime that they run in.
struct Bench {
    runtime: Runtime,
    probes: Vec<HttpProbe>,
}

/// Whatever a target sends, it is judged: within the time, in a clean reason, and never as a
/// fault of ours. The first byte chooses the check, and whether the connection stays open.
///
/// `pause` stops the clock. The caller supplies it so that this crate does not need tokio's `test-util` feature.
///
/// # Panics
/// Where that does not hold.
pub fn answer(bytes: &[u8], pause: fn(&mut Builder) -> &mut Builder) {
    let Some((choice, sent)) = bytes.split_first() else { return };
    BENCH.with(|bench| bench.get_or_init(|| Bench::new(pause)).judge(*choice, sent));
}

impl Bench {
    fn new(pause: fn(&mut Builder) -> &mut Builder) -> Self {
        let built = pause(Builder::new_current_thread().enable_all()).build();
        let runtime = built.expect("a runtime can be built");
        let _inside = runtime.enter();
        let shared = Arc::new(Shared::new(Client::unrestricted().expect("TLS can be set up")));
        let probe = |check| {
            let probe =
                HttpProbe::new(Arc::clone(&shared), Readers::default(), &check, Origin::Config);
            probe.unwrap_or_else(|why| panic!("{why}"))
        };
        let probes = checks().into_iter().map(probe).collect();
        Self { runtime, probes }
    }

    fn judge(&self, choice: u8, sent: &[u8]) {
        let probe = &self.probes[usize::from(choice & !STAYS) % self.probes.len()];
        let (finding, took) = self.runtime.block_on(async {
            let started = Instant::now();
            (examined(probe, sent, choice & STAYS != 0).await, started.elapsed())
        });
        assert!(took <= TIME, "took {took:?}");
        let (outcome, metrics) = match finding {
            Finding::Concluded { outcome, metrics } => (outcome, metrics),
            // We will not send a body where the target would have it.
            Finding::Missed { reason: Miss::Permission, .. } if sent.starts_with(b"HTTP/1.") => {
                return;
            }
            missed => panic!("the target's answer is called a fault of ours: {missed:?}"),
        };
        if let Outcome::Failed { reason, .. } = &outcome {
            assert!(!reason.is_empty() && *reason == clean(reason), "{reason:?}");
        }
        if let Some(status) = metrics.get("status_code") {
            assert!((100.0..1_000.0).contains(&status), "status {status}");
        }
        assert!(metrics.get("body_bytes").is_none_or(|bytes| bytes <= MAX_BODY));
    }
}

/// One check of each sort of look into the answer.
fn checks() -> [HttpCheck; 6] {
    let looks = [
        json!({"body_contains": "ok"}),
        json!({"body_regex": "^(a+)+$|o.?k"}),
        json!({"json_path": "$..status", "equals": "up"}),
        json!({"follow_redirects": 3}),
        json!({"method": "HEAD"}),
        json!({"method": "POST", "body": "x", "follow_redirects": 1}),
    ];
    looks.map(|mut check: Value| {
        check["url"] = json!("http://shop.example/a?b=c");
        check["headers"] = json!({"authorization": "secret"});
        serde_json::from_value(check).expect("it is a check")
    })
}

async fn examined(probe: &HttpProbe, sent: &[u8], stays: bool) -> Finding {
    let budget = Budget::until(Instant::now() + TIME);
    let (near, far) = duplex(64 * 1024);
    let asking = async {
        let mut measured = Measured::default();
        let result = asked(probe, near, budget, &mut measured).await;
        conclude(result, measured.metrics(budget))
    };
    let (finding, ()) = tokio::join!(asking, target(far, sent, stays));
    finding
}

async fn asked(
    probe: &HttpProbe,
    near: DuplexStream,
    budget: Budget,
    measured: &mut Measured,
) -> Result<Outcome, ProbeError> {
    let (plan, step) = (&probe.plan, probe.plan.first_step());
    let request = plan.request(&step, &plan.headers, None)?;
    let address: SocketAddr = ([127, 0, 0, 1], 80).into();
    let late = || ProbeError::timed_out(Phase::Waiting, address);
    let answer = version1::send(near, request, Peer::plain(address));
    let answer = budget.run(answer, late).await?;
    measured.status = Some(answer.status());
    let mut jar = Jar::default();
    jar.take(answer.headers(), &step);
    let mut route = Route::new(step, None, plan.redirects);
    match route.follow(&answer, |next| jar.header(&plan.headers, next)) {
        Ok(false) => probe.judge(answer, budget, measured).await,
        Ok(true) => {
            answer.finish(budget).await;
            leads_somewhere(probe, &route)
        }
        Err(fault) => {
            answer.finish(budget).await;
            Err(fault)
        }
    }
}

/// The next request can be made, and tells nobody else what was for the declared origin.
fn leads_somewhere(probe: &HttpProbe, route: &Route) -> Result<Outcome, ProbeError> {
    let step = route.step();
    assert!(matches!(step.url.scheme(), "http" | "https") && step.url.has_host());
    assert!(step.url.username().is_empty() && step.url.password().is_none());
    let request = probe.plan.request(step, &probe.plan.headers, None)?;
    let at_home = step.url.host() == probe.plan.first_step().url.host() && step.at_home;
    assert_eq!(request.headers().contains_key("authorization"), at_home, "{}", step.url);
    Ok(Outcome::passed())
}

/// Reads a request, sends the bytes, and closes or stays.
async fn target(mut far: DuplexStream, sent: &[u8], stays: bool) {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        match far.read_u8().await {
            Ok(byte) => head.push(byte),
            Err(_) => return,
        }
    }
    far.write_all(sent).await.ok();
    if stays {
        tokio::io::copy(&mut far, &mut tokio::io::sink()).await.ok();
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn any_answer_is_judged_in_time_and_cleanly() {
        mutate::short("http_answer", 10_000, |bytes| {
            super::answer(bytes, |runtime| runtime.start_paused(true));
        });
    }
}
