//! The configured pages and their rendered documents.
//!
//! Invariant: the number of visitors does not affect how often a page is built, even if building fails.

use std::{
    fmt,
    io::{self, Write},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::Duration,
};

use api_types::status::StatusPageView;
use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use parking_lot::RwLock;
use raft::Shards;
use series::Scope;
use tokio::{
    sync::Mutex,
    task::{spawn_blocking, yield_now},
    time::Instant,
};
use tracing::{debug, error};

use crate::{StatusPage, atom, badge, collect::Inputs, html, records, view::PageView};

const MIN_TTL: Duration = Duration::from_secs(5);
const MAX_TTL: Duration = Duration::from_secs(60);
/// A large page is cached for this many times the time that it took to build.
const TTL_FACTOR: u32 = 20;

/// The status pages of a node. Clones share them.
#[derive(Clone, Default)]
pub struct StatusPages(Arc<RwLock<Vec<Arc<Page>>>>);

impl StatusPages {
    /// Replaces all pages, and drops their cached documents.
    pub fn configure(&self, pages: &[StatusPage]) {
        let page = |settings| {
            Arc::new(Page { settings, cached: Arc::default(), is_outdated: false.into() })
        };
        *self.0.write() = pages.iter().cloned().map(page).collect();
    }

    /// Describes the pages for operators, with their incidents and the likely mistakes in their settings.
    pub async fn list(&self, shards: &Shards, scope: &Scope) -> Vec<StatusPageView> {
        let mut pages = self.0.read().clone();
        pages.retain(|page| scope.contains(&page.settings.scope));
        let mut views = Vec::new();
        for page in pages {
            let (components, warnings) = page.settings.resolve(shards);
            views.push(StatusPageView {
                name: page.settings.name.clone(),
                title: page.settings.title.clone(),
                components: components.into_iter().map(|one| one.name).collect(),
                incidents: records::incidents(shards, &page.settings.name),
                warnings,
                managed_by: "config".to_owned(),
                declared_in: None,
                scope: None,
                version: None,
            });
            yield_now().await;
        }
        views
    }

    /// Returns the scope of a page. One that does not exist belongs to no team.
    #[must_use]
    pub fn scope_of(&self, name: &str) -> Scope {
        self.find(name).map(|page| page.settings.scope.clone()).unwrap_or_default()
    }

    /// Returns the names of the pages.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.read().iter().map(|page| page.settings.name.clone()).collect()
    }

    /// Returns the page with this name.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<Arc<Page>> {
        self.0.read().iter().find(|page| page.settings.name == name).cloned()
    }
}

impl fmt::Debug for StatusPages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StatusPages").finish_non_exhaustive()
    }
}

/// A configured page.
pub struct Page {
    pub(crate) settings: StatusPage,
    cached: Arc<Mutex<Cached>>,
    is_outdated: AtomicBool,
}

#[derive(Default)]
struct Cached {
    expires: Option<Instant>,
    rendered: Option<Arc<Rendered>>,
}

/// The documents of a page at one time.
pub struct Rendered {
    view: PageView,
    /// The page for browsers.
    pub html: Document,
    /// Its content as JSON.
    pub json: Document,
    /// Its Atom feed.
    pub atom: Document,
}

/// A response body, compressed in advance so that a request costs almost no CPU.
pub struct Document {
    /// The uncompressed body.
    pub plain: Bytes,
    /// The body in gzip format.
    pub gzip: Bytes,
}

impl Document {
    fn new(text: String) -> io::Result<Self> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text.as_bytes())?;
        Ok(Self { gzip: encoder.finish()?.into(), plain: text.into() })
    }
}

impl Rendered {
    fn new(view: PageView, cluster: &str) -> io::Result<Self> {
        Ok(Self {
            html: Document::new(html::render(&view))?,
            json: Document::new(serde_json::to_string(&view)?)?,
            atom: Document::new(atom::render(&view, cluster))?,
            view,
        })
    }

    /// Returns the name of the page.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.view.name
    }

    /// Renders an SVG badge with the status of the whole page.
    #[must_use]
    pub fn badge(&self) -> String {
        badge::status(&self.view.title, self.view.status)
    }

    /// Renders an SVG badge with the status of a component, if the page has it.
    #[must_use]
    pub fn status_badge(&self, component: &str) -> Option<String> {
        Some(badge::status(component, self.view.component(component)?.status))
    }

    /// Renders an SVG badge with the uptime of a component, if the page has it.
    #[must_use]
    pub fn uptime_badge(&self, component: &str) -> Option<String> {
        Some(badge::uptime(component, self.view.component(component)?.uptime_percent))
    }
}

impl Page {
    pub(crate) fn invalidate(&self) {
        self.is_outdated.store(true, SeqCst);
    }

    /// Returns the documents, or `None` if the store cannot be read.
    pub async fn rendered(self: Arc<Self>, shards: &Shards) -> Option<Arc<Rendered>> {
        let mut cached = Arc::clone(&self.cached).lock_owned().await;
        if !self.is_outdated.swap(false, SeqCst) && cached.expires > Some(Instant::now()) {
            return cached.rendered.clone();
        }
        let shards = shards.clone();
        // A separate task finishes the build even if this visitor disconnects.
        let build = tokio::spawn(async move {
            *cached = self.build(shards).await;
            cached.rendered.clone()
        });
        build.await.ok().flatten()
    }

    async fn build(self: Arc<Self>, shards: Shards) -> Cached {
        let name = self.settings.name.clone();
        let inputs = Inputs::read(&shards).await;
        let started = Instant::now();
        let built = spawn_blocking(move || {
            let view = inputs.view(&shards, &self.settings)?;
            Rendered::new(view, &shards.cluster().id.to_string())
        });
        let built = built.await.map_err(io::Error::other).flatten();
        let ttl = (started.elapsed() * TTL_FACTOR).clamp(MIN_TTL, MAX_TTL);
        match &built {
            Ok(_) => debug!(page = name, ?ttl, "built a status page"),
            Err(error) => error!(%error, "cannot build a status page"),
        }
        Cached { expires: Some(Instant::now() + ttl), rendered: built.ok().map(Arc::new) }
    }
}
