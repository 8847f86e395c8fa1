//! Builds the dashboard with `scripts/ui`, and generates the table of embedded assets from its compressed files.

use std::{
    env, fs,
    io::{self, Write},
    path::{Path, PathBuf},
    process::Command,
};

/// The exit status of `scripts/ui` if Node.js, npm or the packages are unavailable.
const UNAVAILABLE: i32 = 3;
const INPUTS: [&str; 8] = [
    "src",
    "public",
    "index.html",
    "vite.config.ts",
    "tsconfig.json",
    "package.json",
    "package-lock.json",
    "../scripts/ui",
];

fn main() -> io::Result<()> {
    for input in INPUTS {
        watch(Path::new(input))?;
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    let pages = out.join("pages");
    build_dashboard(&pages)?;
    let mut files = Vec::new();
    for dir in ["", "assets/"] {
        files.extend(compressed(&pages, dir));
    }
    files.sort();
    let lines: String =
        files.iter().map(|(name, path)| format!("({name:?}, include_bytes!({path:?})),")).collect();
    fs::write(out.join("files.rs"), format!("&[{lines}]"))
}

/// Watches `src` file by file, because each type check rewrites a declaration file there, which would relink the node.
fn watch(path: &Path) -> io::Result<()> {
    if path.starts_with("src") && path.is_dir() {
        for entry in fs::read_dir(path)? {
            watch(&entry?.path())?;
        }
    } else if !path.ends_with("schemas.d.ts") {
        println!("cargo::rerun-if-changed={}", path.display());
    }
    Ok(())
}

/// Missing tools cause a warning, and an error in the dashboard's source fails the build.
fn build_dashboard(pages: &Path) -> io::Result<()> {
    let mut script = Command::new("bash");
    script.args(["../scripts/ui", "build"]).arg(pages);
    // The script caches nothing, but would require HOME without this.
    script.env("BELLWETHER_CACHE", pages);
    let output = match script.output() {
        Ok(output) => output,
        Err(error) => {
            warn(&format!("cannot run bash: {error}"));
            return Ok(());
        }
    };
    let log = String::from_utf8_lossy(&output.stderr);
    io::stderr().write_all(&output.stderr)?;
    match output.status.code() {
        Some(0) => {}
        Some(UNAVAILABLE) => warn(log.lines().last().unwrap_or("no reason given")),
        _ => return Err(io::Error::other("cannot build the dashboard")),
    }
    Ok(())
}

fn warn(reason: &str) {
    println!("cargo::warning=building the node without the dashboard: {reason}");
    println!("cargo::warning=after you fix that, use `make run` or `cargo install --force`");
}

/// Returns the URL path and the file path of each `.gz` file in a directory.
fn compressed(pages: &Path, dir: &str) -> impl Iterator<Item = (String, PathBuf)> {
    fs::read_dir(pages.join(dir)).into_iter().flatten().flatten().filter_map(move |entry| {
        let name = entry.file_name().into_string().ok()?;
        Some((format!("{dir}{}", name.strip_suffix(".gz")?), entry.path()))
    })
}
