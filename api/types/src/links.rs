//! Links to other systems.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A link to another system, from the `links` section of the configuration.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ExternalLink)]
pub struct LinkView {
    /// Text of the link.
    pub name: String,
    /// HTTP or HTTPS URL.
    pub url: String,
}
