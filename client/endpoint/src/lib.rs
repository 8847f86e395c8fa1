//! HTTP requests with the options of Prometheus's `http_config`, which nodes and agents share.

pub mod keys;
pub mod scrape;

mod access;
mod decode;
mod oauth2;
mod response;

pub use access::HttpAccess;
use access::{Auth, Secret};
pub use decode::{Files, decode};
use oauth2::OAuth2;
pub use response::{Failure, body, describe_error, too_long};
