//! Database checks.
