//! The `inventory` source: declares a resource with its own check for each item of a JSON list, such as NetBox's
//! devices. Ids are `inventory:SOURCE:ID`.

mod declared;
mod listing;
mod page;
mod removal;
mod source;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use config::message_templates::Renderer;
use kit::{CheckContext, CheckKind, Probe, Prober, Shared, SourceProbe};
use parking_lot::Mutex;

use self::{declared::Declaration, page::PageReader, source::Inventory};

/// The `inventory` source kind.
pub const KIND: CheckKind = CheckKind::of::<Factory>();

struct Factory(Arc<Shared>);

impl Prober for Factory {
    type Check = Declaration;

    fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    fn probe(
        &self,
        check: Declaration,
        context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let reader = PageReader {
            source: context.spec.name.clone(),
            format: check.format,
            renderer: Renderer::new(context.spec, self.0.kinds),
        };
        let inventory = Inventory {
            shared: Arc::clone(&self.0),
            origin: context.origin,
            request: check.request,
            refresh: check.refresh.as_duration(),
            max_resources: check.max_resources.unwrap_or(declared::MAX_ITEMS),
            reader: Arc::new(reader),
            unwritten: Mutex::default(),
            status: Mutex::default(),
        };
        Ok(Arc::new(SourceProbe::new(Arc::new(inventory), Inventory::check)))
    }
}
