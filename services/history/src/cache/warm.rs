//! Keeps the charts of dashboards in the cache.
//!
//! Only the browser resolves variables. A chart that has some is therefore warmed as it was last viewed.
//! Invariant: no timer runs without a chart, and warming takes at most a twentieth of the time.

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};

use promql::Steps;
use regex::Regex;
use series::{DAY, Scope};
use tokio::time::sleep;

use super::memory::Key;
use crate::{History, QueryContext, Shared, query::LOOKBACK};

const INTERVAL: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE_FACTOR: u32 = 19;
/// The view with which a dashboard opens, and its built-in variables (`ui/src/api/promql.ts`).
const DEFAULT_VIEW: Steps = Steps { start: 0, end: 3_600_000, step: 15_000 };
const BUILT_IN: [(&str, &str); 3] =
    [("__rate_interval", "60s"), ("__interval", "15s"), ("__range", "3600s")];

static VARIABLE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\$[A-Za-z_][A-Za-z0-9_]*|\$\{[A-Za-z_][^}]*\}|\[\[[A-Za-z_][^\]]*\]\]")
        .expect("the pattern is valid")
});

impl History {
    /// Replaces the queries of the dashboards' line charts. Each has the scope of the team whose view is warmed.
    pub fn set_charts(&self, queries: Vec<(String, Scope)>) {
        self.0.cache.charts.send_replace(queries);
    }
}

pub(crate) async fn run_warming(shared: Arc<Shared>) {
    let settings = &shared.settings;
    if !settings.cache.enabled || !settings.cache.warm || settings.read_url.is_some() {
        return;
    }
    let mut charts = shared.cache.charts.subscribe();
    while charts.wait_for(|queries| !queries.is_empty()).await.is_ok() {
        for (key, length) in shared.blocking(views).await.unwrap_or_default() {
            let started = Instant::now();
            let work = move |shared: &Shared, context: QueryContext<'_>| {
                warm(shared, &context, &key, length);
            };
            // The scope of the key applies. This one only selects the queue.
            let _ = shared.execute(&Scope::ALL, started + TIMEOUT, work).await;
            sleep(started.elapsed() * PAUSE_FACTOR).await;
        }
        sleep(INTERVAL).await;
    }
}

fn warm(shared: &Shared, context: &QueryContext<'_>, key: &Key, length: i64) {
    let (cache, now) = (&shared.cache, shared.now());
    let mut memory = cache.memory.lock();
    let is_useful = match memory.get(key, 0) {
        Some(known) => known.extent.dependence.is_per_step,
        None => memory.bytes < memory.capacity / 2,
    };
    drop(memory);
    let end = now - (now - key.phase).rem_euclid(key.step);
    let steps = Steps { start: end - length, end, step: key.step };
    if is_useful
        && promql::Query::parse(&key.query).is_ok_and(|query| context.is_local_query(&query, steps))
        && let Some(version) = context.store.version()
        && let Ok((entry, _)) = cache.compute(context, key, steps, (version, now))
    {
        cache.store(key, entry, (0, now));
        cache.counts.warmed.fetch_add(1, Relaxed);
    }
}

/// Returns the queries to warm, each with the length of its range.
fn views(shared: &Shared) -> HashMap<Key, i64> {
    let saved = shared.cache.charts.borrow().clone();
    let templates: Vec<_> = saved.iter().map(|(query, _)| Template::new(query)).collect();
    let mut viewed = shared.cache.memory.lock().live_views(shared.now() - DAY);
    viewed.retain(|(key, _)| Template::any_matches(&templates, &key.query));
    let defaults = saved.iter().filter_map(|(query, scope)| {
        let key = Key::new(&with_defaults(query)?, scope, DEFAULT_VIEW, LOOKBACK, 0);
        Some((key, DEFAULT_VIEW.end))
    });
    defaults.chain(viewed).collect()
}

/// Expands the built-in variables. Returns `None` if there are others.
fn with_defaults(query: &str) -> Option<String> {
    let values = VARIABLE.find_iter(query).map(|found| {
        let name = found.as_str().trim_matches(['$', '{', '}', '[', ']']);
        BUILT_IN.iter().find(|(known, _)| *known == name).map(|(_, value)| *value)
    });
    let parts = VARIABLE.split(query).zip(values.chain([Some("")]));
    parts.map(|(text, value)| Some([text, value?].concat())).collect()
}

/// The text between the variables of a saved query.
struct Template(Vec<String>);

impl Template {
    /// The browser turns `=` into `=~` for a variable with several values.
    const IGNORED: [char; 2] = ['=', '~'];

    fn new(query: &str) -> Self {
        Self(VARIABLE.split(query).map(|text| text.replace(Self::IGNORED, "")).collect())
    }

    fn any_matches(all: &[Self], query: &str) -> bool {
        let query = query.replace(Self::IGNORED, "");
        all.iter().any(|template| match &template.0[..] {
            [first, middle @ .., last] => query
                .strip_prefix(first)
                .and_then(|rest| {
                    middle.iter().try_fold(rest, |rest, text| Some(rest.split_once(text)?.1))
                })
                .is_some_and(|rest| rest.ends_with(last)),
            only => only.contains(&query),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_query_matches_any_values_of_its_variables() {
        let saved = r#"rate(m{a="$a",b!="${b:regex}"}[$__rate_interval])"#;
        let all = [saved, "up"].map(Template::new);
        let matches = |query| Template::any_matches(&all, query);
        assert!(matches(r#"rate(m{a=~"(x|y)",b!~"z"}[240s])"#) && matches("up"));
        assert!(!matches(r#"rate(m{a="x"}[240s])"#) && !matches("up + 1"));
        assert_eq!(with_defaults(saved), None);
        assert_eq!(with_defaults("rate(m[${__rate_interval}])").unwrap(), "rate(m[60s])");
    }
}
