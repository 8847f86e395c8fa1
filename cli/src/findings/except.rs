//! `bellwether finding except`.

use api_types::findings::State;
use clap::Args;
use model::{Millis, ResourceId, WallTime};
use serde_json::json;
use sha2::{Digest, Sha256};

use super::list::{ListArgs, fetch};
use crate::{
    args::selector,
    client::Client,
    error::{CliError, Verdict},
    objects::{
        kind::EXCEPTION,
        store::{Change, put},
    },
    output::{Output, note},
    short_names,
    text::{now, printable},
    time::{self, local},
};

/// `bellwether finding except`.
#[derive(Debug, Args)]
pub struct ExceptArgs {
    /// Rule ID from `finding list`
    rule: String,
    /// The resource whose findings are accepted [default: all]
    #[arg(value_name = "ID")]
    resource: Option<ResourceId>,
    /// Labels of the resources, instead of one ID
    #[arg(short = 'l', long, value_parser = selector)]
    selector: Option<String>,
    /// Only findings with this subject, such as one user of a cluster
    #[arg(long)]
    subject: Option<String>,
    /// The person or team that is responsible
    #[arg(long)]
    owner: String,
    /// The justification
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Its end: a duration such as 90d, a date (00:00 UTC) or a time
    #[arg(long, value_name = "WHEN", value_parser = expiry)]
    expires: WallTime,
    /// Name of the exception [default: derived from its rule and target, so that repeating the command renews it]
    #[arg(long)]
    name: Option<String>,
}

pub(super) async fn run(
    mut args: ExceptArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    short_names::resolve(args.resource.as_mut_slice(), client).await?;
    let ExceptArgs { rule, resource, selector, subject, owner, reason, expires, name } = args;
    let name = name.unwrap_or_else(|| {
        let digest = Sha256::digest(json!([resource, selector, subject]).to_string());
        format!("{rule}-{}", model::hexadecimal(&digest[..4]))
    });
    let mut body = json!({"rule": rule, "resource_id": resource, "selector": selector,
        "subject": subject, "owner": owner, "reason": reason, "expires": expires.to_string()});
    body.as_object_mut().expect("it is a mapping").retain(|_, value| !value.is_null());

    let state = vec![State::Fail, State::Excepted];
    let filter = ListArgs { selector, resource, rule: Some(rule), state, ..ListArgs::default() };
    let mut covered = fetch(&filter, client).await?.items;
    covered.retain(|one| subject.as_ref().is_none_or(|subject| *subject == one.subject));
    let saved = put(&EXCEPTION, &Change::new(&name, body, None), client).await?;
    if covered.is_empty() {
        note("warning: no finding matches it now; compare it with `bellwether finding list`");
    }
    let line = format!(
        "Saved exception {name} until {}; findings that it covers: {}",
        local(expires),
        covered.len()
    );
    output.show(&saved, |_| vec![name.clone()], |_| printable(&line) + "\n")?;
    Ok(Verdict::Good)
}

fn expiry(text: &str) -> Result<WallTime, &'static str> {
    let after = Millis::parse_prometheus(text).map(|span| now().plus(span));
    after
        .or_else(|| WallTime::parse_rfc3339(&format!("{text}T00:00:00Z")))
        .or_else(|| time::parse(text).ok())
        .ok_or("expected a duration such as 90d, a date such as 2027-06-30, or a time")
}
