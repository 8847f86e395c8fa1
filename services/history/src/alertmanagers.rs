//! The Alertmanagers of a `prometheus.yml`. They are found and relabeled like scrape targets, and the alerting service
//! sends to them.

use std::collections::{BTreeMap, BTreeSet};

use model::Millis;
use reqwest::{Method, RequestBuilder};
use series::Labels;
use tokio::{sync::watch, time::sleep};
use url::Url;

use crate::{
    History,
    endpoint::HttpAccess,
    scrape::{Discovered, Discovery, Failover, Owner, relabel::Relabel},
};

/// Maximum number of servers of one entry.
const MAX_SERVERS: usize = 100;
const REFRESH_INTERVAL: Millis = Millis::from_secs(10);

/// An entry of `alerting.alertmanagers`.
#[derive(Debug)]
pub struct Alertmanagers {
    /// Identifies the entry in logs and alerts.
    pub name: String,
    pub(crate) scheme: String,
    pub(crate) path_prefix: String,
    /// Timeout of each request.
    pub timeout: Millis,
    pub(crate) access: HttpAccess,
    pub(crate) discoveries: Vec<Discovery>,
    pub(crate) relabel: Relabel,
    pub(crate) alert_relabel: Relabel,
}

impl Alertmanagers {
    /// Publishes the URL for alerts of each server after every refresh. Never returns.
    pub async fn discover(&self, history: &History, urls: watch::Sender<BTreeSet<Url>>) {
        let mut found = Discovered::default();
        let failover = Failover { shared: &history.0, owner: Owner::Alertmanagers };
        loop {
            found.refresh(&self.name, &self.discoveries, Some(failover)).await;
            urls.send_replace(self.urls(&found));
            sleep(found.pause(REFRESH_INTERVAL)).await;
        }
    }

    /// Returns the URL for alerts of each server that this node finds now.
    pub async fn discover_once(&self) -> BTreeSet<Url> {
        let mut found = Discovered::default();
        found.refresh(&self.name, &self.discoveries, None).await;
        self.urls(&found)
    }

    fn urls(&self, found: &Discovered) -> BTreeSet<Url> {
        let all: BTreeSet<_> = found.targets().filter_map(|labels| self.url(labels)).collect();
        all.into_iter().take(MAX_SERVERS).collect()
    }

    fn url(&self, found: &Labels) -> Option<Url> {
        let path = format!("{}/api/v2/alerts", self.path_prefix.trim_end_matches('/'));
        let defaults = [("__scheme__", &*self.scheme), ("__alerts_path__", &*path)];
        let all = self.relabel.labels(Labels::of(found.iter().chain(defaults)).view())?;
        let address = Some(all.get("__address__")).filter(|address| !address.is_empty())?;
        let path = all.get("__alerts_path__").trim_start_matches('/');
        Url::parse(&format!("{}://{address}/{path}", all.get("__scheme__"))).ok()
    }

    /// Applies `alert_relabel_configs`. Returns `None` if the alert is dropped.
    #[must_use]
    pub fn relabel_alert(
        &self,
        labels: &BTreeMap<String, String>,
    ) -> Option<BTreeMap<String, String>> {
        let labels = Labels::of(labels.iter().map(|(name, value)| (&**name, &**value)));
        let labels = self.alert_relabel.labels(labels.view())?;
        Some(labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// Builds a POST request with the credentials and the timeout.
    ///
    /// # Errors
    ///
    /// Fails if a file is unusable. The error names the file.
    pub async fn request(&self, url: Url) -> Result<RequestBuilder, String> {
        Ok(self.access.request(Method::POST, url).await?.timeout(self.timeout.as_duration()))
    }

    /// Discards the cached OAuth 2.0 token, so that the next request gets a new one.
    pub fn expire_token(&self) {
        self.access.expire_token();
    }
}
