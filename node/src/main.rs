//! The node and the CLI, in one binary.

mod backup;
mod cli;
mod config;
mod kinds;
mod run;
mod shipped_profiles;
mod telemetry;

#[cfg(feature = "chaos")]
use std::io::Write;
use std::process::ExitCode;

use accounting_allocator::AccountingAlloc;
use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: AccountingAlloc<MiMalloc> = AccountingAlloc::with_allocator(MiMalloc);

fn main() -> ExitCode {
    // Where the kernel enables huge pages for all processes, they double the memory of a small node. If this fails, they
    // only stay enabled.
    let _ = nix::sys::prctl::set_thp_disable(true);
    // Two crypto providers may be compiled in, so the process must choose one. An error only means that a provider is
    // already installed.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    #[cfg(feature = "chaos")]
    if let Err(problem) = raft::chaos::arm(&std::env::var("FAILPOINTS").unwrap_or_default()) {
        let _ = writeln!(std::io::stderr(), "FAILPOINTS: {problem}");
        return ExitCode::from(2);
    }
    #[cfg(feature = "chaos")]
    kit::chaos::set_hook(raft::chaos::strike);
    profiles::shipped::register(&shipped_profiles::SHIPPED);
    cli::main()
}
