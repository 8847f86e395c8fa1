//! Scrapes the target of a job once, before the job is saved, and stores nothing.

use std::{collections::HashSet, sync::Arc};

use endpoint::scrape::{Page, PageRequest};
use model::Millis;
use serde_json::Value;
use series::NAME;
use wire::exposition::{self, Line};

use super::{Discovered, Plan, ScrapeRequest, fetch::decompress, request::max_bytes, target};
use crate::{History, Settings, failover::Outbound};

/// Leaves time for an agent's transit within the 10 s of an API request.
const MAX_TIMEOUT: Millis = Millis::from_secs(6);

/// The reason that a preview has no metrics.
#[derive(Debug, thiserror::Error)]
pub enum PreviewError {
    /// No page was received. The saved job may still work.
    #[error("{0}")]
    NoPage(String),
    /// The target is not an exporter.
    #[error("the response has no metrics in a Prometheus format")]
    NoMetrics,
}

impl History {
    /// Returns the metric names of a job's first target. `on_agent` gets an agent's name, and has it fetch the page.
    ///
    /// # Errors
    ///
    /// See [`PreviewError`].
    pub async fn preview<F: Future<Output = Result<Page, String>>>(
        &self,
        settings: &Settings,
        name: &str,
        on_agent: impl FnOnce(String, Value, PageRequest) -> F,
    ) -> Result<HashSet<String>, PreviewError> {
        let missing = || PreviewError::NoPage("the job has no target".to_owned());
        let job =
            settings.scrape_configs.iter().find(|job| job.name == name).ok_or_else(missing)?;
        let job = Arc::new(job.clone());
        let mut found = Discovered::default();
        found.refresh(name, &job.discoveries, None).await;
        let (targets, _) = target::plan(&job, found.targets(), 1);
        let (target, mut plan) = targets.into_iter().next().ok_or_else(missing)?;
        plan.authorize(&self.0.shards);
        plan.timeout = plan.timeout.min(MAX_TIMEOUT);
        let request = ScrapeRequest { target, plan };
        let page = match request.plan.agent() {
            Some(agent) => on_agent(agent.into(), job.written_access.clone(), request.page()).await,
            None => {
                let fetched = request.send(&self.0).await;
                fetched.map(|fetched| fetched.page).map_err(|failure| failure.to_string())
            }
        };
        let page = page.map_err(PreviewError::NoPage)?;
        let _decoder = self.0.threads.decoders.acquire().await;
        let names = self.0.blocking(move |_| metric_names(page, &request.plan)).await;
        names.map_err(|error| PreviewError::NoPage(error.0))?
    }
}

fn metric_names(mut page: Page, plan: &Plan) -> Result<HashSet<String>, PreviewError> {
    decompress(&mut page, max_bytes(plan)).map_err(PreviewError::NoPage)?;
    let protocols = &plan.job.protocols;
    let format = protocols.format(page.content_type.as_deref());
    let mut names = HashSet::new();
    let parsed = exposition::parse(&page.bytes, (format, protocols.histograms), |line| {
        if let Line::Sample(sample) = line {
            let name = sample.labels.into_iter().find(|(label, _)| label == NAME);
            names.extend(name.map(|(_, name)| name.into_owned()));
        }
        Ok(())
    });
    match parsed {
        _ if names.is_empty() => Err(PreviewError::NoMetrics),
        Err(error) => Err(PreviewError::NoPage(error.to_string())),
        Ok(()) => Ok(names),
    }
}
