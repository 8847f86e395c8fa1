//! Configuration keys and metrics of `tcp` checks.

use client::timings;
use kit::{host_names, keys};
use model::kind::{Check, Findings, Key, Metric, Takes};
use serde::Deserialize;

/// Maximum size of `send`, in bytes.
const MOST_SENT: usize = 64 * 1024;

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct TcpCheck {
    pub(super) address: String,
    pub(super) send: Option<String>,
    pub(super) expect: Option<String>,
}

impl Check for TcpCheck {
    const NAME: &'static str = "tcp";
    const ABOUT: &'static str = "A TCP connection, optionally with text to send and to expect.";
    const KEYS: &'static [Key] = &[
        keys::ADDRESS,
        Key::new("send", Takes::Body(MOST_SENT), "Text to send."),
        Key::new(
            "expect",
            Takes::Body(1_000),
            "Text that the response must contain; without `send`, the server's greeting.",
        ),
    ];
    const METRICS: Option<&'static [Metric]> =
        Some(&[timings::DURATION, timings::RESOLVE, timings::CONNECT, timings::FIRST_BYTE]);

    fn concerns(&self, found: &mut Findings) {
        host_names::address(&self.address, found);
    }
}
