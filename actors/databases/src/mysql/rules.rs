//! The health rules of `mysql` checks.

crate::rules::rules! {
    CONNECTIONS = "connections", Percent, "80", "95", "Share of the allowed connections in use, in percent.";
}
