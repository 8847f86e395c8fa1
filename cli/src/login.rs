//! `bellwether login` and `bellwether logout`. The password is never an argument, which `ps` would show.

use std::{
    env, fs,
    io::{self, IsTerminal, Read},
};

use api_types::access::SessionView;
use clap::Args;
use reqwest::StatusCode;
use serde_json::json;

use crate::{
    args::Common,
    client::{Client, Query, is_loopback},
    error::{CliError, Verdict},
    output::{Output, note},
    prompt,
    rows::decode,
    session::SessionFile,
    text::printable,
    time::local,
};

/// Stops the reading of an endless input. The node has its own limit.
const MAX_INPUT_BYTES: u64 = 4_096;

/// `bellwether login`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether login ann --server https://monitor.example\n  bellwether login ann --password-stdin < password.txt\n\nLater commands for the same server use the session, unless BELLWETHER_TOKEN or --token-file gives a token. It is stored in $XDG_STATE_HOME/bellwether (by default in ~/.local/state)."
)]
pub struct LoginArgs {
    /// Name of the user [default: the variable USER]
    #[arg(value_name = "NAME")]
    name: Option<String>,
    /// Read the password from standard input instead of prompting for it
    #[arg(long)]
    password_stdin: bool,
}

/// Signs in with a password, and stores the session.
pub async fn login(
    args: &LoginArgs,
    common: &Common,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (file, client) = connect(common)?;
    let name = args.name.clone().or_else(|| env::var("USER").ok());
    let name =
        name.ok_or_else(|| CliError::Usage("name the user: bellwether login NAME".to_owned()))?;
    let server = client.display_url();
    if server.scheme() == "http" && !is_loopback(&server) {
        note(&format!("warning: {server} does not use TLS, so the password is sent unencrypted"));
    }
    let password = read_password(args, &format!("Password of {} at {server}: ", printable(&name)))?;
    let body = json!({"name": name, "password": password, "cookie": false});
    let response = match client.create(&["auth", "password"], &body).await {
        // The usual hint would recommend this command.
        Err(error) if is_unauthenticated(&error) => {
            return Err(CliError::Failed("the name or the password is wrong".to_owned()));
        }
        response => response?,
    };
    let SessionView { name, expires_at, token } = decode(&response.body)?;
    let token = token.ok_or_else(|| CliError::Failed(format!("{server} returned no session")))?;
    if file.read().is_some() {
        // The client still has the previous session, which `logout` could not end later. It may have expired.
        let _ = client.post(&["auth", "sign-out"], &[], &Query::new()).await;
    }
    file.write(&token).map_err(|error| {
        CliError::Failed(format!("cannot store the session in {}: {error}", file.path().display()))
    })?;
    output.show(
        &json!({"name": name, "expires_at": expires_at}),
        |_| vec![name.clone()],
        |_| format!("signed in to {server} as {} until {}\n", printable(&name), local(expires_at)),
    )?;
    if common.credentials.has_token() {
        note("warning: commands ignore the session while BELLWETHER_TOKEN or --token-file is set");
    }
    Ok(Verdict::Good)
}

/// Ends the stored session, and deletes it even if the node is unreachable.
pub async fn logout(common: &Common) -> Result<Verdict, CliError> {
    let (file, client) = connect(common)?;
    let server = client.display_url();
    if file.read().is_none() {
        note(&format!("no session is stored for {server}"));
        return Ok(Verdict::Good);
    }
    let ended = client.post(&["auth", "sign-out"], &[], &Query::new()).await;
    fs::remove_file(file.path()).map_err(|error| {
        CliError::Failed(format!("cannot delete {}: {error}", file.path().display()))
    })?;
    if let Err(error) = ended
        && !is_unauthenticated(&error)
    {
        note("the session is deleted from this machine, but it stays valid until it expires");
        return Err(error);
    }
    note(&format!("signed out of {server}"));
    Ok(Verdict::Good)
}

/// Returns the server's session file, and a client that sends no other token.
fn connect(common: &Common) -> Result<(SessionFile, Client), CliError> {
    let file = SessionFile::of(&common.server).ok_or_else(|| {
        let detail = "a session needs an http or https URL in --server, and HOME or XDG_STATE_HOME";
        CliError::Usage(detail.to_owned())
    })?;
    Ok((file, Client::new(common.server.clone(), &common.credentials.session_only())?))
}

fn read_password(args: &LoginArgs, question: &str) -> Result<String, CliError> {
    let line = if args.password_stdin {
        io::read_to_string(io::stdin().take(MAX_INPUT_BYTES))
    } else if io::stdin().is_terminal() {
        prompt::hidden(question)
    } else {
        let detail = "cannot prompt for the password without a terminal: use --password-stdin";
        return Err(CliError::Usage(detail.to_owned()));
    };
    let line =
        line.map_err(|error| CliError::Failed(format!("cannot read the password: {error}")))?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

fn is_unauthenticated(error: &CliError) -> bool {
    matches!(error, CliError::Api(response) if response.status == StatusCode::UNAUTHORIZED)
}
