//! Authentication and authorization, shared by REST and gRPC.
//!
//! Without `auth:` in the configuration, every caller may do everything. With it, callers may do only what [`table`]
//! grants them.

mod admit;
mod asked;
mod audit;
mod brake;
mod caller;
mod deed;
pub(crate) mod me;
mod pace;
mod people;
mod reach;
mod shares;
mod sign_in;
mod table;
mod token;
pub(crate) mod tokens;

pub(crate) use admit::{admit, guard};
pub(crate) use asked::Asked;
pub(crate) use audit::*;
pub(crate) use brake::Brake;
pub(crate) use caller::{Caller, Peer, Who};
pub(crate) use deed::Object;
pub(crate) use me::*;
pub(crate) use pace::Pace;
pub use people::{Group, People};
pub(crate) use reach::Reach;
pub(crate) use shares::Share;
pub(crate) use sign_in::*;
pub(crate) use table::{Call, Needs};
pub(crate) use tokens::*;
