//! `bellwether secret set`. The value is never an argument, which the shell's history and `ps` would show.

use std::{
    fs::File,
    io::{self, IsTerminal, Read},
    path::PathBuf,
};

use clap::Args;
use serde_json::json;

use super::{
    SECRET,
    apply::{Change, put, show_saved},
};
use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::Output,
    prompt,
};

/// Stops the reading of an endless input. The node has its own limit.
const MAX_VALUE_BYTES: u64 = 1 << 20;

/// `bellwether secret set`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether secret set shop-token --origin https://shop.example\n  bellwether secret set shop-token --origin https://shop.example < token.txt\n  bellwether secret set shop-token --origin https://shop.example https://api.example --from-file token.txt\n\nLine breaks at the end of the value are removed."
)]
pub struct SetArgs {
    /// Name by which keys such as password_secret refer to it
    name: String,
    /// The only origins that the value may be sent to, such as `https://shop.example`; can be repeated
    #[arg(long = "origin", value_name = "URL", required = true, num_args = 1..)]
    origins: Vec<String>,
    /// Read the value from this file [default: standard input, or a prompt on a terminal]
    #[arg(long, value_name = "FILE")]
    from_file: Option<PathBuf>,
    /// Selector of the team that may use and change it [default: unchanged, or your own]
    #[arg(long, value_name = "SELECTOR", value_parser = crate::args::selector)]
    scope: Option<String>,
    /// Set it only if it has this version, or with `none` only if it does not exist
    #[arg(long, value_name = "VERSION")]
    if_version: Option<String>,
}

pub(super) async fn set(
    args: &SetArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let mut body = json!({"value": value(args)?, "origins": args.origins});
    if let Some(scope) = &args.scope {
        body["scope"] = json!(scope);
    }
    let change = Change {
        name: args.name.clone(),
        body,
        if_version: args.if_version.clone(),
        pointer: String::new(),
    };
    let response = put(&SECRET, &change, client).await?;
    show_saved(&SECRET, &[change], &response, output)
}

fn value(args: &SetArgs) -> Result<String, CliError> {
    let (source, value) = match args.from_file.as_ref().filter(|path| path.as_os_str() != "-") {
        Some(path) => (path.display().to_string(), File::open(path).and_then(read_value)),
        None if io::stdin().is_terminal() => {
            let line = prompt::hidden(&format!("Value of {}: ", args.name));
            ("the terminal".to_owned(), line.and_then(|line| read_value(line.as_bytes())))
        }
        None => ("standard input".to_owned(), read_value(io::stdin())),
    };
    value.map_err(|error| CliError::Failed(format!("cannot read the value from {source}: {error}")))
}

/// Reads a value without the line break that editors and `echo` append.
pub(super) fn read_value(input: impl Read) -> io::Result<String> {
    let text = io::read_to_string(input.take(MAX_VALUE_BYTES + 1))?;
    if text.len() as u64 > MAX_VALUE_BYTES {
        return Err(io::Error::other(format!("it is larger than {} MiB", MAX_VALUE_BYTES >> 20)));
    }
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(io::Error::other("it is empty")),
        value => Ok(value.to_owned()),
    }
}
