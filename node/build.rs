//! Lists the files in `profiles/`, so that a new profile needs no Rust.

use std::{env, error::Error, fs, path::Path};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=profiles");
    let mut items = Vec::new();
    for entry in fs::read_dir("profiles")? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".yaml") {
            items.push(format!(
                r#"include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/profiles/{name}"))"#
            ));
        }
    }
    items.sort();
    let list = format!("&[{}]", items.join(", "));
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("profiles.rs"), list)?)
}
