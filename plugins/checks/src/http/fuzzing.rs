//! Fuzz target for HTTP responses.
//!
//! `make fuzz` runs it with coverage guidance; the test below runs it on the corpus and mutations of it. It opens no
//! socket, and the paused clock advances only when the runtime is idle.

use std::{cell::OnceCell, net::SocketAddr, sync::Arc, time::Duration};

use client::{Budget, Client, Phase, ProbeError, graceful_close::CloseOnDrop, tls::Peer};
use kit::{ProbeResult, Shared, conclude};
use model::{Miss, Outcome, outcome::sanitize, spec::Origin};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    runtime::{Builder, Runtime},
    time::Instant,
};

use super::{
    BodyThreads, HttpCheck, HttpProbe, Measurements, cookies::CookieJar, http1,
    redirect::RedirectChain, steps::capture::unescape_html,
};

/// The check's timeout. Time passes only while the target is idle.
const TIME: Duration = Duration::from_secs(10);
/// Flag in the first byte: keep the connection open after the response.
const KEEP_OPEN: u8 = 0x80;
const MAX_BODY: f64 = 1_048_576.0;

thread_local! {
    static BENCH: OnceCell<Harness> = const { OnceCell::new() };
}

/// One probe per type of check, and their runtime.
struct Harness {
    runtime: Runtime,
    probes: Vec<HttpProbe>,
}

/// Checks that any response is evaluated in time, with a sanitized reason, and never causes a miss. The first byte
/// selects the check and whether the connection stays open.
///
/// `pause` stops the clock. The caller supplies it so that this crate does not need tokio's `test-util` feature.
///
/// # Panics
///
/// If the property is violated.
pub fn answer(bytes: &[u8], pause: fn(&mut Builder) -> &mut Builder) {
    let Some((choice, sent)) = bytes.split_first() else { return };
    let text = String::from_utf8_lossy(sent);
    assert!(unescape_html(&text).len() <= text.len(), "decoding made the text longer");
    BENCH.with(|harness| harness.get_or_init(|| Harness::new(pause)).check_response(*choice, sent));
}

impl Harness {
    fn new(pause: fn(&mut Builder) -> &mut Builder) -> Self {
        let built = pause(Builder::new_current_thread().enable_all()).build();
        let runtime = built.expect("a runtime can be built");
        let _inside = runtime.enter();
        let shared = Arc::new(Shared::new(Client::unrestricted().expect("TLS can be set up")));
        let probe = |check| {
            let probe =
                HttpProbe::new(Arc::clone(&shared), BodyThreads::default(), &check, Origin::Config);
            probe.unwrap_or_else(|reason| panic!("{reason}"))
        };
        let probes = checks().into_iter().map(probe).collect();
        Self { runtime, probes }
    }

    fn check_response(&self, choice: u8, sent: &[u8]) {
        let probe = &self.probes[usize::from(choice & !KEEP_OPEN) % self.probes.len()];
        let (result, took) = self.runtime.block_on(async {
            let started = Instant::now();
            (run_probe(probe, sent, choice & KEEP_OPEN != 0).await, started.elapsed())
        });
        assert!(took <= TIME, "took {took:?}");
        let (outcome, metrics) = match result {
            ProbeResult::Concluded { outcome, metrics } => (outcome, metrics),
            // The probe does not forward a request body to a redirect target on another server.
            ProbeResult::Missed { reason: Miss::Permission, .. }
                if sent.to_ascii_lowercase().windows(8).any(|name| name == b"location") =>
            {
                return;
            }
            missed => panic!("the target's response was classified as a miss: {missed:?}"),
        };
        if let Outcome::Failed { reason, .. } = &outcome {
            assert!(!reason.is_empty() && *reason == sanitize(reason), "{reason:?}");
        }
        if let Some(status) = metrics.get("status_code") {
            assert!((100.0..1_000.0).contains(&status), "status {status}");
        }
        let is_stored = !probe.plan.assertions.is_empty();
        assert!(!is_stored || metrics.get("body_bytes").is_none_or(|bytes| bytes <= MAX_BODY));
    }
}

/// Returns one check for each way to evaluate a response.
fn checks() -> [HttpCheck; 7] {
    let variants = [
        json!({"body_contains": "ok"}),
        json!({"body_regex": "^(a+)+$|o.?k"}),
        json!({"json_path": "$..status", "equals": "up"}),
        json!({"follow_redirects": 3}),
        json!({"method": "HEAD"}),
        json!({"method": "POST", "body": "x", "follow_redirects": 1}),
        json!({"assert": [{"header": "Age", "below": 60, "optional": true, "metric": "age"},
            {"body": {"not_contains": "error"}}, {"json": "$..depth", "not_matches": "^-", "above": 0}]}),
    ];
    variants.map(|mut check: Value| {
        check["url"] = json!("http://shop.example/a?b=c");
        check["headers"] = json!({"authorization": "secret"});
        serde_json::from_value(check).expect("it is a check")
    })
}

async fn run_probe(probe: &HttpProbe, sent: &[u8], keep_open: bool) -> ProbeResult {
    let budget = Budget::until(Instant::now() + TIME);
    let (near, far) = duplex(64 * 1024);
    let asking = async {
        let mut measurements = Measurements::default();
        let result = exchange(probe, near, budget, &mut measurements).await;
        conclude(result, measurements.metrics(budget))
    };
    let (finding, ()) = tokio::join!(asking, target(far, sent, keep_open));
    finding
}

async fn exchange(
    probe: &HttpProbe,
    near: DuplexStream,
    budget: Budget,
    measurements: &mut Measurements,
) -> Result<Outcome, ProbeError> {
    let (plan, step) = (&probe.plan, probe.plan.first_step());
    let request = plan.request(&step, &plan.headers, None)?;
    let address: SocketAddr = ([127, 0, 0, 1], 80).into();
    let late = || ProbeError::timed_out(Phase::Waiting, address);
    let (near, _) = super::sniff::SniffingStream::new(CloseOnDrop::new(near));
    let response = http1::send(near, request, Peer::plain(address));
    let response = budget.run(response, late).await?;
    measurements.status = Some(response.status());
    let mut cookie_jar = CookieJar::default();
    cookie_jar.store(response.headers(), &step);
    let mut redirect_chain = RedirectChain::new(step, None, plan.redirects);
    match redirect_chain.follow(&response, |next| cookie_jar.header(&plan.headers, next)) {
        Ok(false) => probe.evaluate(redirect_chain.step(), response, budget, measurements).await,
        Ok(true) => {
            response.finish(budget).await;
            check_next_request(probe, &redirect_chain)
        }
        Err(error) => {
            response.finish(budget).await;
            Err(error)
        }
    }
}

/// Asserts that the next request is valid and leaks nothing meant for the configured origin.
fn check_next_request(
    probe: &HttpProbe,
    redirect_chain: &RedirectChain,
) -> Result<Outcome, ProbeError> {
    let step = redirect_chain.step();
    assert!(matches!(step.url.scheme(), "http" | "https") && step.url.has_host());
    assert!(step.url.username().is_empty() && step.url.password().is_none());
    let request = probe.plan.request(step, &probe.plan.headers, None)?;
    let at_home = step.url.host() == probe.plan.first_step().url.host() && step.on_configured_host;
    assert_eq!(request.headers().contains_key("authorization"), at_home, "{}", step.url);
    Ok(Outcome::passed())
}

/// Reads a request and sends the bytes, then closes the connection or keeps it open.
async fn target(mut far: DuplexStream, sent: &[u8], keep_open: bool) {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        match far.read_u8().await {
            Ok(byte) => head.push(byte),
            Err(_) => return,
        }
    }
    far.write_all(sent).await.ok();
    if keep_open {
        tokio::io::copy(&mut far, &mut tokio::io::sink()).await.ok();
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn any_response_is_evaluated_in_time_with_a_sanitized_reason() {
        mutate::short("http_answer", 10_000, |bytes| {
            super::answer(bytes, |runtime| runtime.start_paused(true));
        });
    }
}
