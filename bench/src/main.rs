//! `bellwether-bench`: lists and runs benchmarks, and writes their results into the manual.

use std::{
    io::{IsTerminal, Write},
    path::{Path, PathBuf},
    process::ExitCode,
    time::Instant,
};

use anyhow::{Context, Result, bail};
use bellwether_bench::{
    baseline,
    bench::{self, Bench, HEADLINE},
    page,
    plan::Plan,
    previous,
    report::{Report, render, to_json},
};
use clap::{Args, Parser, Subcommand};
use harness::stop::unless_stopped;

// A fast allocator, because the load generators and targets share the CPUs with the nodes.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Benchmark Bellwether against comparable systems, in paired runs on one machine
#[derive(Debug, Parser)]
#[command(name = "bellwether-bench", version, arg_required_else_help = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the benchmarks
    List,
    /// Run the headline benchmarks, or those named
    Run(RunArgs),
    /// Replace the manual's table of each headline benchmark that has results
    Page(PageArgs),
}

#[derive(Debug, Args)]
struct PageArgs {
    /// Directory with the JSON results
    #[arg(long, value_name = "DIRECTORY", default_value = "target/bench")]
    from: PathBuf,
    /// Page to update
    #[arg(long, value_name = "FILE", default_value = "docs/development/benchmarks.md")]
    page: PathBuf,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    bellwether-bench run --only checks --pairs 1 --quick\n  \
    bellwether-bench run --previous /usr/bin/bellwether")]
struct RunArgs {
    /// Run only the benchmarks with these numbers or names
    #[arg(long, value_name = "N,NAME", value_delimiter = ',')]
    only: Vec<String>,
    /// Number of paired runs of Bellwether and the peer [default: 3, or 1 for the longest benchmarks]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=100))]
    pairs: Option<u16>,
    /// Directory for the JSON results
    #[arg(long, value_name = "DIRECTORY", default_value = "target/bench")]
    out: PathBuf,
    /// Data directory of both sides, on the disk to measure [default: scratch in the --out directory]
    #[arg(long, value_name = "DIRECTORY")]
    scratch: Option<PathBuf>,
    /// Use shorter runs and smaller sizes; for a first look, not for publishing
    #[arg(long)]
    quick: bool,
    /// The `bellwether` binary to measure [default: the one beside this program]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// An older `bellwether` binary to run in the same pairs; shows where this build is over 5 % worse
    #[arg(long, value_name = "PATH")]
    previous: Option<PathBuf>,
}

fn main() -> ExitCode {
    let result = match Cli::parse().command {
        Command::List => list(),
        Command::Run(args) => block_on(run(args)),
        Command::Page(args) => update_page(&args),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // There is no way to report a failure to write to standard error.
            let _ = writeln!(std::io::stderr(), "error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn block_on(work: impl Future<Output = Result<()>>) -> Result<()> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?
        .block_on(unless_stopped(Box::pin(work)))
}

fn list() -> Result<()> {
    let mut out = std::io::stdout().lock();
    for bench in bench::all() {
        let set = if HEADLINE.contains(&bench.name) { "headline" } else { "" };
        writeln!(out, "{:>3}  {:<12}  {set:<8}  {}", bench.number, bench.name, bench.description)?;
    }
    Ok(())
}

fn update_page(args: &PageArgs) -> Result<()> {
    let names = page::update(&args.page, &args.from)?.join(", ");
    writeln!(std::io::stdout().lock(), "updated {}: {names}", args.page.display())?;
    Ok(())
}

/// Runs the selected benchmarks. Fails only if one cannot be measured; a missed target is just a result.
async fn run(args: RunArgs) -> Result<()> {
    let chosen = choose(&args.only)?;
    let scratch = args.scratch.clone().unwrap_or_else(|| args.out.join("scratch"));
    let mut plan = Plan::new(1, args.quick, scratch);
    plan.binary = args.binary;
    let older = args.previous.map(|binary| {
        let mut older = plan.clone();
        older.binary = Some(binary);
        older
    });
    if let Some(older) = &older {
        // A wrong path must fail now, and not after the first benchmark.
        older.version()?;
    }
    let mut broken = Vec::new();
    for bench in chosen {
        plan.pair_count = args.pairs.map_or_else(|| bench.default_pairs(), usize::from);
        let report = measure(&bench, &plan, older.as_ref()).await?;
        plan.progress_done();
        write_json(&args.out, &bench, &report)?;
        write!(std::io::stdout().lock(), "{}", framed(&render(&report)))?;
        if report.outcome.is_err() {
            broken.push(bench.name);
        }
    }
    if !broken.is_empty() {
        bail!("could not be measured: {}", broken.join(", "));
    }
    Ok(())
}

fn framed(text: &str) -> String {
    if std::io::stdout().is_terminal() { format!("\n{text}\n") } else { format!("{text}\n") }
}

fn choose(only: &[String]) -> Result<Vec<Bench>> {
    let all = bench::all();
    let is = |bench: &Bench, selector: &String| {
        bench.name == selector.as_str() || bench.number.to_string() == *selector
    };
    if let Some(unknown) = only.iter().find(|selector| !all.iter().any(|bench| is(bench, selector)))
    {
        bail!("unknown benchmark {unknown}; run `bellwether-bench list` to list the benchmarks");
    }
    if only.is_empty() {
        return Ok(all.into_iter().filter(|bench| HEADLINE.contains(&bench.name)).collect());
    }
    let wanted = |bench: &Bench| only.iter().any(|selector| is(bench, selector));
    Ok(all.into_iter().filter(wanted).collect())
}

async fn measure(bench: &Bench, plan: &Plan, older: Option<&Plan>) -> Result<Report> {
    let version = plan.version()?;
    plan.progress(&format!("{} {}: disk and loopback", bench.number, bench.name));
    let directory = plan.directory("baseline")?;
    let before = baseline::measure(directory.path()).await?;
    let started_at = Instant::now();
    let outcome = match older {
        Some(older) => previous::compare(bench, plan, older).await,
        None => (bench.run)(plan).await,
    };
    let took = started_at.elapsed();
    let after = baseline::measure(directory.path()).await?;
    Ok(Report {
        number: bench.number,
        name: bench.name,
        version,
        outcome: outcome.map_err(|error| format!("{error:#}")),
        before,
        after,
        took,
        pairs: plan.pair_count,
        quick: plan.quick,
    })
}

fn write_json(out: &Path, bench: &Bench, report: &Report) -> Result<()> {
    let path = out.join(bench.file_name());
    std::fs::create_dir_all(out)
        .and_then(|()| std::fs::write(&path, format!("{:#}\n", to_json(report))))
        .with_context(|| format!("cannot write {}", path.display()))
}
