//! Generates the table of embedded assets from the compressed files that Vite writes to `built/pages`.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

fn main() -> io::Result<()> {
    // Watch `built`, which always exists. A missing path would make Cargo rebuild the node every time.
    println!("cargo::rerun-if-changed=built");
    let pages = env::current_dir()?.join("built/pages");
    let mut files = Vec::new();
    for dir in ["", "assets/"] {
        files.extend(compressed(&pages, dir));
    }
    files.sort();
    let lines: String =
        files.iter().map(|(name, path)| format!("({name:?}, include_bytes!({path:?})),")).collect();
    let out = env::var_os("OUT_DIR").map(PathBuf::from).unwrap_or_default();
    fs::write(out.join("files.rs"), format!("&[{lines}]"))
}

/// Returns the URL path and the file path of each `.gz` file in a directory.
fn compressed(pages: &Path, dir: &str) -> impl Iterator<Item = (String, PathBuf)> {
    fs::read_dir(pages.join(dir)).into_iter().flatten().flatten().filter_map(move |entry| {
        let name = entry.file_name().into_string().ok()?;
        Some((format!("{dir}{}", name.strip_suffix(".gz")?), entry.path()))
    })
}
