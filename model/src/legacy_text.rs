//! Text matching for what older versions stored or send. No other code decides on the text of our own messages.

pub mod attempts;
pub(crate) mod overdue;
pub mod peer_calls;
pub mod problems;
pub mod reasons;
pub mod subjects;
