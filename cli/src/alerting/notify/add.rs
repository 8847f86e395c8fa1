//! `bellwether receiver create`: builds a receiver from a URL. Errors never quote the URL, which is usually the secret.

use std::{io::Read, path::PathBuf};

use alerts::Matchers;
use clap::Args;
use model::decode::nearest;
use reqwest::Url;
use serde_json::{Value, json};

use crate::{
    alerting::matcher_texts,
    args::matchers,
    client::Client,
    error::{CliError, Verdict},
    objects::{
        self, ApplyArgs, batch,
        kind::RECEIVER,
        store::{self, ABSENT, Change},
    },
    output::Output,
};

const MAX_URL_BYTES: u64 = 8_192;
/// The domains of hosted services, and their kinds.
const SERVICES: [(&str, &str); 7] = [
    ("hooks.slack.com", "slack"),
    ("discord.com", "discord"),
    ("discordapp.com", "discord"),
    ("chat.googleapis.com", "googlechat"),
    ("logic.azure.com", "msteamsv2"),
    ("api.powerplatform.com", "msteamsv2"),
    ("ntfy.sh", "ntfy"),
];

/// `bellwether receiver create`.
#[derive(Debug, Clone, Default, Args)]
#[command(
    after_help = "Examples:\n  bellwether receiver create me https://ntfy.sh/TOPIC\n  bellwether receiver create shop - -l team=shop < slack.url\n  bellwether receiver create pager --kind pagerduty --set routing_key=KEY"
)]
pub struct AddArgs {
    /// Receiver name
    #[arg(required_unless_present = "file")]
    name: Option<String>,
    /// URL of a webhook or an ntfy topic; `-` reads it from standard input
    #[arg(required_unless_present_any = ["kind", "file"])]
    url: Option<String>,
    /// Kind of receiver, such as slack [default: from the URL's host, or else webhook]
    #[arg(long)]
    kind: Option<String>,
    /// Set a key that `bellwether explain KIND` lists; repeatable
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Only alerts whose labels match, such as team=shop; repeatable
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = matchers)]
    selector: Vec<Matchers>,
    /// The former spelling of --selector
    #[arg(long = "match", hide = true, value_name = "MATCHER")]
    matchers: Vec<String>,
    /// Whether users' contact methods may send through it; with `only`, it gets no alerts itself
    #[arg(long, value_name = "USE", value_parser = ["true", "false", "only"])]
    contacts: Option<String>,
    /// Replace the receiver if it exists
    #[arg(long)]
    replace: bool,
    /// YAML or JSON file with the receiver instead; - for standard input
    #[arg(short, long, value_name = "FILE",
        conflicts_with_all = ["url", "kind", "set", "selector", "matchers", "contacts", "replace"])]
    file: Option<PathBuf>,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(
    args: &AddArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    if let Some(file) = &args.file {
        let args = ApplyArgs::create_only(args.name.clone(), file, args.dry_run);
        return objects::apply(&RECEIVER, &args, client, output).await;
    }
    let name = args.name.as_deref().expect("clap requires a name or a file");
    let (kind, settings) = integration(args).map_err(CliError::Failed)?;
    let matchers = [matcher_texts(&args.selector), args.matchers.clone()].concat();
    let mut body = json!({format!("{kind}_configs"): [settings], "matchers": matchers});
    if let Some(contacts) = &args.contacts {
        body["contacts"] = contacts.parse::<bool>().map_or_else(|_| json!(contacts), Value::Bool);
    }
    let change = Change::new(name, body, (!args.replace).then_some(ABSENT));
    if args.dry_run {
        return batch::show_preview(&batch::preview(&RECEIVER, &[change], client).await?, output);
    }
    let json = store::put(&RECEIVER, &change, client).await?;
    let next = if args.contacts.as_deref() == Some("only") {
        format!("To use it, run `bellwether user contact set NAME --via {name} --to ADDRESS`")
    } else {
        format!("To test it, run `bellwether receiver test {name}`")
    };
    let text = format!("Saved the {kind} receiver {name}. {next}.\n");
    output.show(&json, |_| vec![name.to_owned()], |_| text)?;
    Ok(Verdict::Good)
}

fn read_url(argument: &str) -> Result<Url, String> {
    let text = match argument {
        "-" => std::io::read_to_string(std::io::stdin().take(MAX_URL_BYTES))
            .map_err(|error| format!("cannot read the URL from standard input: {error}"))?,
        _ => argument.to_owned(),
    };
    let scheme = if text.contains("://") || text.contains('@') { "" } else { "https://" };
    let url = Url::parse(&format!("{scheme}{}", text.trim())).ok();
    url.filter(|url| matches!(url.scheme(), "http" | "https")).ok_or_else(|| {
        "expected an http:// or https:// URL; for email and other kinds, use --kind and --set"
            .to_owned()
    })
}

fn guess_kind(url: Option<&Url>) -> &'static str {
    let host = format!(".{}", url.and_then(Url::host_str).unwrap_or_default());
    let found = SERVICES.iter().find(|(domain, _)| host.ends_with(&format!(".{domain}")));
    found.map_or("webhook", |(_, kind)| kind)
}

/// Returns the kind and the settings of the receiver's only integration.
fn integration(args: &AddArgs) -> Result<(&'static str, Value), String> {
    let url = args.url.as_deref().map(read_url).transpose()?;
    let (forms, kind) =
        (receivers::forms(), args.kind.as_deref().unwrap_or(guess_kind(url.as_ref())));
    let form = forms.iter().find(|form| form.kind.eq_ignore_ascii_case(kind)).ok_or_else(|| {
        let known: Vec<_> = forms.iter().map(|form| form.kind).collect();
        format!("unknown kind {kind:?}{}", nearest(kind, &known))
    })?;
    // A recovery is not worth a phone call at night.
    let (kind, mut settings) = (form.kind, json!({"send_resolved": form.kind != "twilio"}));
    if let Some(mut url) = url {
        let path = url.path().trim_end_matches('/').to_owned();
        if let Some((base, topic)) = path.rsplit_once('/').filter(|_| kind == "ntfy") {
            settings["topic"] = json!(topic);
            url.set_path(base);
        }
        let token = url.query_pairs().into_owned().find(|(name, _)| name == "token");
        if let Some((_, token)) = token.filter(|_| kind == "gotify") {
            settings["token"] = json!(token);
            url.set_query(None);
        }
        // `url` is last, because Pushover's is a link in the message.
        let key = ["api_url", "webhook_url", "homeserver_url", "url"]
            .into_iter()
            .find(|key| form.fields.iter().any(|field| field.path == *key));
        settings[key.ok_or_else(|| format!("{kind} takes no URL; use --set"))?] =
            json!(url.as_str());
    }
    for pair in &args.set {
        let (key, text) = pair.split_once('=').ok_or("--set expects KEY=VALUE")?;
        if key == "contacts" {
            return Err(format!("cannot set {key:?}; use --contacts {text}"));
        }
        let field = form.fields.iter().find(|field| field.path == key).ok_or_else(|| {
            format!("cannot set {key:?}; `bellwether explain {kind}` lists the keys, and those that name a file work only in a configuration file")
        })?;
        *key.split('.').fold(&mut settings, |parent, part| &mut parent[part]) = match field.input {
            "json" => serde_json::from_str(text).map_err(|_| format!("{key} expects JSON"))?,
            _ => json!(text),
        };
    }
    Ok((kind, settings))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_and_its_keys_follow_from_the_url() {
        let of =
            |url: &str| integration(&AddArgs { url: Some(url.to_owned()), ..AddArgs::default() });
        let ntfy = json!({"send_resolved": true, "topic": "Shop", "url": "https://ntfy.sh/"});
        assert_eq!(of(" NTFY.sh/Shop/ "), Ok(("ntfy", ntfy)));
        assert_eq!(of("https://hooks.slack.com.example/a").unwrap().0, "webhook");
        assert!(of("ops@example.com").unwrap_err().contains("--kind"));
        for (kind, key, expected) in
            [("gotify", "token", "t"), ("pushover", "api_url", "https://a.example/?token=t")]
        {
            let (url, kind) = (Some("a.example?token=t".to_owned()), Some(kind.to_owned()));
            assert_eq!(
                integration(&AddArgs { url, kind, ..AddArgs::default() }).unwrap().1[key],
                expected
            );
        }
        let misplaced = AddArgs { set: vec!["contacts=only".to_owned()], ..AddArgs::default() };
        assert!(integration(&misplaced).unwrap_err().ends_with("use --contacts only"));
        for (domain, kind) in SERVICES {
            assert_eq!(of(&format!("{domain}/a")).unwrap().0, kind);
        }
    }
}
