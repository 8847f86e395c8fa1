use reqwest::Method;

use super::*;
use crate::{
    Service, TokenCache,
    calls::CallLimits,
    testing::{MockResponse, Server, http},
};

const SERVICE: Service = Service { name: "API", per_second: 1_000.0, is_shared: false };

#[tokio::test]
async fn calls_are_recorded_but_not_those_that_fetch_credentials() {
    let server = Server::start(|request| {
        MockResponse::new(200, json!({"status": request.path.trim_start_matches('/')}))
    })
    .await;
    let http = http();
    let limits = CallLimits::new(1_000.0);
    let recorder = limits.recorder.get_or_init(Arc::default);
    let caller = limits.caller("account", "region");
    let get = |path: &str| http.send(http.request(Method::GET, server.url.join(path).unwrap()));
    let cache = TokenCache::default();
    let attempt = || async {
        let fetch = async {
            let reply = caller.call(SERVICE, || get("assumed")).await;
            reply.map(|_| ((), std::time::Duration::ZERO))
        };
        cache.get(fetch).await?;
        get("listed").await
    };
    caller.call(SERVICE, attempt).await.unwrap();

    let report = recorder.report();
    assert_eq!(report["responses"].as_array().unwrap().len(), 1, "{report}");
    assert_eq!(report["responses"][0]["body"], json!({"status": "listed"}));
}
