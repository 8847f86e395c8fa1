//! Grouping of the alerts that a node sends without a quorum.

use model::Millis;

use crate::{DispatchConfig, NAME};

/// The label of an unconfirmed alert. Its value is the name of the node that raised it.
pub const UNCONFIRMED_BY: &str = "unconfirmed_by";
/// Long enough to collect simultaneous failures, and short because these pages are already a minute late.
const GROUP_WAIT: Millis = Millis::from_secs(5);
const GROUP_INTERVAL: Millis = Millis::from_secs(10);

impl DispatchConfig {
    /// Returns the same routes, with simultaneous outages in one notification, and with group keys of their own.
    #[must_use]
    pub fn for_unconfirmed(&self) -> Self {
        let mut config = self.clone();
        config.routing.merges_outages = true;
        for route in &mut config.routing.routes {
            route.group_wait = GROUP_WAIT;
            route.group_interval = GROUP_INTERVAL;
            // A templated address may depend on any of the group's labels.
            if !self.possible_channels(&route.receiver).any(|channel| channel.is_templated) {
                let names = route.group_by.get_or_insert_default();
                names.retain(|name| name != "resource_id" && name != "instance");
            }
            if let Some(names) = &mut route.group_by {
                names.extend([NAME, UNCONFIRMED_BY].map(str::to_owned));
            }
        }
        config
    }
}
