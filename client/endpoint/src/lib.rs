//! HTTP requests with the options of Prometheus's `http_config`, which nodes and agents share.

pub mod keys;
pub mod scrape;

mod access;
mod decode;
mod oauth2;
mod response;

pub use access::HttpAccess;
use access::{Auth, Secret};
pub use decode::{Files, decode, decode_oauth2, proxy_headers, tls_options};
pub use oauth2::{Grant, OAuth2, Token};
pub use response::{Failure, body, describe_error, too_long};
