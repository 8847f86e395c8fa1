//! Text matching for what older versions stored or send. No other code decides on the text of our own messages.
//!
//! The texts of old alerts and incidents are read in `alerts::legacy_text`, which needs that crate's types.

pub mod attempts;
pub mod moves;
pub(crate) mod overdue;
pub mod peer_calls;
pub mod plans;
pub mod problems;
pub mod reasons;
pub mod subjects;
