//! Lists the compressed files that Vite has left in `built/pages`.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

fn main() -> io::Result<()> {
    // This folder is always there: if it were not, cargo would compile the node anew each time.
    println!("cargo::rerun-if-changed=built");
    let pages = env::current_dir()?.join("built/pages");
    let mut files = Vec::new();
    for folder in ["", "assets/"] {
        files.extend(packed(&pages, folder));
    }
    files.sort();
    let lines: String =
        files.iter().map(|(name, path)| format!("({name:?}, include_bytes!({path:?})),")).collect();
    let out = env::var_os("OUT_DIR").map(PathBuf::from).unwrap_or_default();
    fs::write(out.join("files.rs"), format!("&[{lines}]"))
}

/// What each compressed file of a folder is asked for by, and where it lies.
fn packed(pages: &Path, folder: &str) -> impl Iterator<Item = (String, PathBuf)> {
    fs::read_dir(pages.join(folder)).into_iter().flatten().flatten().filter_map(move |entry| {
        let name = entry.file_name().into_string().ok()?;
        Some((format!("{folder}{}", name.strip_suffix(".gz")?), entry.path()))
    })
}
