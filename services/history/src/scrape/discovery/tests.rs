//! Tests of HTTP discovery and refresh intervals, and a mock server for all discovery tests.

use std::{
    io::{BufRead, BufReader, Write},
    net::TcpListener,
};

use parking_lot::Mutex;
use serde_json::json;

use super::*;
use crate::settings::testing::job;

/// The request targets that a mock server has received.
pub(super) type Requests = Arc<Mutex<Vec<String>>>;

/// Serves JSON by request target, and returns the base URL. `null` is sent as status 403.
pub(super) fn serve(respond: impl Fn(&str) -> Value + Send + 'static) -> (String, Requests) {
    let (listener, requests) = (TcpListener::bind("127.0.0.1:0").unwrap(), Requests::default());
    let (url, log) = (format!("http://{}", listener.local_addr().unwrap()), Arc::clone(&requests));
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let target = head[0].split(' ').nth(1).unwrap();
            log.lock().push(target.to_owned());
            let body = respond(target);
            let status = if body.is_null() { 403 } else { 200 };
            write!(stream, "HTTP/1.1 {status} X\r\nConnection: close\r\n\r\n{body}").unwrap();
        }
    });
    (url, requests)
}

#[tokio::test]
async fn http_discovery_obeys_its_interval_and_keeps_its_targets_if_the_server_fails() {
    let body = Arc::new(Mutex::new(json!([{"targets": ["a:1"], "labels": {"team": "shop"}}])));
    let served = Arc::clone(&body);
    let (url, requests) = serve(move |_| served.lock().clone());
    let config = json!({"url": format!("{url}/sd"), "refresh_interval": "1h"});
    let discoveries = job(json!({"http_sd_configs": [config]})).discoveries;
    let origin = format!("{url}/sd");
    let expected = Labels::of([(ADDRESS, "a:1"), ("team", "shop"), ("__meta_url", &origin)]);
    let mut found = Discovered::default();
    found.refresh("j", &discoveries, None).await;
    found.refresh("j", &discoveries, None).await;
    assert_eq!(*requests.lock(), ["/sd"]);
    for broken in [Value::Null, json!({"targets": []}), json!([{"target": []}])] {
        (*body.lock(), found.0[0].due) = (broken, None);
        found.refresh("j", &discoveries, None).await;
        assert_eq!(found.targets().collect::<Vec<_>>(), [&expected]);
        assert!(found.0[0].error.is_some());
        assert!(found.0[0].due.unwrap() <= Instant::now() + MAX_PAUSE, "a failure is retried soon");
    }
    (*body.lock(), found.0[0].due) = (json!([]), None);
    found.refresh("j", &discoveries, None).await;
    assert_eq!(found.targets().count(), 0);
}

#[tokio::test]
async fn a_changed_job_retains_the_targets_of_a_failing_server_that_it_still_uses() {
    let body = Arc::new(Mutex::new(Value::Null));
    let served = Arc::clone(&body);
    let (url, _) = serve(move |_| served.lock().clone());
    let version = |path: &str| job(json!({"http_sd_configs": [{"url": format!("{url}/{path}")}]}));
    for (path, expected) in [("sd", 1), ("other", 0)] {
        let (old, new) = (version("sd"), version(path));
        *body.lock() = json!([{"targets": ["a:1"]}]);
        let mut found = Discovered::default();
        found.refresh("j", &old.discoveries, None).await;
        *body.lock() = Value::Null;
        let mut found = found.carry_over(&old, &new);
        found.refresh("j", &new.discoveries, None).await;
        assert!(found.error().is_some());
        assert_eq!(found.targets().count(), expected, "{path}");
    }
}
