//! Logging to standard error: readable text on a terminal, JSON lines otherwise.
//!
//! Invariant: each log entry is one line, and text from targets and peers cannot inject terminal control sequences,
//! even when the log is viewed later.

use std::io::{self, IsTerminal, Write};

use cli::text::log_line;
use traces::Context;
use tracing_subscriber::{EnvFilter, fmt, layer::SubscriberExt, util::SubscriberInitExt};

use model::terminal::escape_json;

/// The default filter. openraft logs every step at `info`, and the Kubernetes and SNMP clients log each failed request as
/// an error; the node logs the relevant events itself. Two modules of openraft log an error for each message that
/// arrives during shutdown.
const DEFAULT: &str = "info,openraft=error,ractor=warn,kube_client=off,async_snmp=off,\
    openraft::raft::raft_inner=off,openraft::core::heartbeat::worker=off";

/// Initialises logging. `RUST_LOG` sets the filter, such as `debug` or `bellwether_raft=debug,info`.
pub(crate) fn init() {
    let (filter, error) = match std::env::var("RUST_LOG") {
        Ok(text) if !text.is_empty() => match EnvFilter::try_new(&text) {
            Ok(filter) => (filter, None),
            Err(error) => (EnvFilter::new(DEFAULT), Some(error)),
        },
        _ => (EnvFilter::new(DEFAULT), None),
    };
    let terminal = io::stderr().is_terminal();
    let unwanted = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let layer =
        fmt::layer().with_writer(move || Lines { terminal }).with_ansi(terminal && !unwanted);
    let registry = tracing_subscriber::registry().with(filter);
    // A second call in the same process retains the first logger.
    let _ = if terminal {
        registry.with(layer.with_target(false)).try_init()
    } else {
        registry.with(layer.json().flatten_event(true)).try_init()
    };
    if let Some(error) = error {
        tracing::warn!(%error, "RUST_LOG is invalid; using the level info");
    }
}

/// Writes each sanitised line to standard error in a single call.
struct Lines {
    terminal: bool,
}

impl Lines {
    /// Appends the ids of the current span, if there is one.
    fn with_ids(&self, line: &str) -> Option<String> {
        let Context { trace_id, span_id, .. } = Context::current()?;
        if self.terminal {
            return Some(format!("{} trace_id={trace_id:032x}\n", line.strip_suffix('\n')?));
        }
        let ids = format!(r#""trace_id":"{trace_id:032x}","span_id":"{span_id:016x}""#);
        Some(format!("{},{ids}}}\n", line.strip_suffix("}\n")?))
    }
}

impl Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(line);
        let text = self.with_ids(&text).map_or(text, Into::into);
        let clean = if self.terminal { log_line(&text) } else { escape_json(&text) };
        io::stderr().lock().write_all(clean.as_bytes()).map(|()| line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}
