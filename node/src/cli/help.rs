//! The top-level help, with commands grouped by task, and hints for commands that users often guess.

use std::ffi::OsString;

use clap::{
    CommandFactory, Error, Parser,
    error::{ContextKind, ContextValue, ErrorKind},
};
use cli::text::printable;

use super::args::Cli;

/// The headings of the top-level help, each with its commands. A command that is in no group is hidden.
const DESCRIBED: &[(&str, &[&str])] = &[
    ("Shortcuts", &["run", "status", "get", "describe", "add", "adjust", "query", "explain"]),
    (
        "Monitoring",
        &["resource", "maintenance", "event", "dashboard", "report", "status-page", "config"],
    ),
    ("Alerting", &["incident", "alert", "silence", "rule", "receiver", "schedule"]),
];

/// The groups of commands that are needed less often. Each has one line in the help.
const BRIEF: &[(&str, &[&str])] = &[
    (
        "Collection",
        &[
            "machine",
            "agent",
            "source",
            "scrape-job",
            "profile",
            "series",
            "history",
            "dependency",
            "port",
        ],
    ),
    (
        "Response",
        &[
            "adjustment",
            "change",
            "finding",
            "exception",
            "objective",
            "route",
            "action",
            "sink",
            "subscription",
        ],
    ),
    (
        "Access",
        &[
            "auth", "login", "logout", "whoami", "team", "user", "token", "secret", "approval",
            "audit",
        ],
    ),
    (
        "Operation",
        &["cluster", "backup", "certs", "import", "analyze", "bench", "completion", "version"],
    ),
];

/// Returns the heading and the commands of every group.
pub(crate) fn groups() -> impl Iterator<Item = &'static (&'static str, &'static [&'static str])> {
    DESCRIBED.iter().chain(BRIEF)
}

pub(super) fn hide_unless_listed(command: clap::Command) -> clap::Command {
    let is_listed = groups().any(|(_, names)| names.contains(&command.get_name()));
    command.hide(!is_listed)
}

/// Parses the command line. The error is the help, or a usage error with a hint.
pub(super) fn try_parse(arguments: &[OsString]) -> Result<Cli, Error> {
    Cli::try_parse_from(arguments).map_err(|error| match error.kind() {
        // Parse again with the template, so that other commands do not pay for rendering it.
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            let command = Cli::command().help_template(template());
            command.try_get_matches_from(arguments).err().unwrap_or(error)
        }
        _ => with_hint(error, arguments),
    })
}

/// Builds the help template. Clap cannot group subcommands, so this reorders the list that it has aligned and wrapped.
fn template() -> String {
    let mut command = Cli::command().help_template("Commands:\n{subcommands}");
    let list = command.render_help().to_string();
    let bold = command.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in DESCRIBED {
        template.push_str(&format!("\n{bold}{heading}:{bold:#}\n"));
        for name in *names {
            let mut lines = list.lines().skip_while(|line| {
                line.strip_prefix("  ").and_then(|entry| entry.split(' ').next()) != Some(*name)
            });
            let first = lines.next();
            for line in first.into_iter().chain(lines.take_while(|line| line.starts_with("   "))) {
                template.push_str(line);
                template.push('\n');
            }
        }
    }
    template.push_str(&format!("\n{bold}More:{bold:#}\n"));
    for (_, names) in BRIEF {
        template.push_str(&format!("  {}\n", names.join(", ")));
    }
    template.push_str(&format!("\n{bold}Options:{bold:#}\n"));
    template + "{options}{after-help}"
}

/// Replaces clap's suggestion, which is based on spelling, if there is a hint for the rejected word.
fn with_hint(mut error: Error, arguments: &[OsString]) -> Error {
    let rejected = match error.kind() {
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand),
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        _ => None,
    };
    let Some(ContextValue::String(word)) = rejected else { return error };
    let partial = Cli::command().ignore_errors(true).try_get_matches_from(arguments);
    let Ok(partial) = partial else { return error };
    let parent = partial.subcommand();
    if parent.is_some_and(|(_, inner)| inner.subcommand().is_some()) {
        return error;
    }
    if let Some(tip) = hint(parent.map(|(name, _)| name), &printable(word)) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// Returns the advice for `word`, typed at the top level or after the command `parent`.
fn hint(parent: Option<&str>, word: &str) -> Option<String> {
    let tip = match (parent, word) {
        _ if word.starts_with('-') => return None,
        (Some("run"), _) => {
            return Some(format!("to load a configuration, run `bellwether run --config {word}`"));
        }
        (Some("check"), _) if word.contains(['.', '/']) => {
            return Some(format!(
                "to validate a configuration, run `bellwether config validate {word}`"
            ));
        }
        (
            Some("check"),
            "list" | "get" | "create" | "edit" | "delete" | "describe" | "clone" | "pause"
            | "resume",
        ) => {
            return Some(format!(
                "a check is part of a resource: run `bellwether resource {word}`"
            ));
        }
        (None, "checks" | "monitor" | "monitors")
        | (Some("check"), "ls" | "show" | "add" | "rm") => {
            "a check is part of a resource: see `bellwether resource list` and `bellwether resource --help`"
        }
        (None, "problem" | "problems") => {
            "to see what is wrong, run `bellwether status` or `bellwether incident list`"
        }
        (None, "create") => "to monitor a URL or address, run `bellwether add URL`",
        (None, "remove" | "rm") => "to delete a resource, run `bellwether resource delete ID`",
        (Some("describe" | "get"), _) => {
            "name one resource with one word: its ID, such as `endpoint:shop`, or its short name, such as `shop`"
        }
        (None, "edit") => "name the noun first, as in `bellwether resource edit ID`",
        (Some("reload"), _) => {
            "`bellwether config reload` reads the files that the node was started with; for another file, run \
             `bellwether config apply FILE`"
        }
        (Some("status"), _) => {
            return Some(format!("to show one resource, run `bellwether describe {word}`"));
        }
        (Some("silence"), _) => {
            "run `bellwether silence create ID --for 1h`, `silence list` or `silence delete SILENCE`"
        }
        (None, "mute") => {
            "to mute notifications, run `bellwether silence create ID --for 1h`; for planned work, run \
             `bellwether maintenance create ID --for 1h`"
        }
        (None, "init") => {
            "`bellwether config init` prints a starter configuration, and `bellwether cluster init` creates a \
             cluster"
        }
        (None, "validate") | (Some("config"), "check") => {
            "to validate a configuration, run `bellwether config validate FILE`"
        }
        (None, "list" | "ls") => "to list resources, run `bellwether get`",
        (None, "start" | "serve") => "to start a node, run `bellwether run`",
        (None, "logs") => {
            "`bellwether resource logs ID` searches your log stores, and `bellwether event tail` follows health \
             changes; the node writes its own log to standard error (with systemd, run `journalctl -u bellwether`)"
        }
        (None, "ack") => "to acknowledge an incident, run `bellwether incident ack NAME`",
        (None, "apply") => "to apply a configuration, run `bellwether config apply FILE`",
        (Some("import"), "prometheus" | "history") => {
            "to copy the samples of a Prometheus server, run `bellwether history import URL`"
        }
        (None, "restore") => "to restore a backup, run `bellwether backup restore DIR-OR-URL`",
        _ => return None,
    };
    Some(tip.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the exit code and the text of a command line that does not parse.
    fn printed(line: &str) -> (i32, String) {
        let words = ["bellwether"].into_iter().chain(line.split_whitespace());
        let error = try_parse(&words.map(OsString::from).collect::<Vec<_>>()).unwrap_err();
        (error.exit_code(), error.to_string())
    }

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let command = Cli::command();
        let visible = command.get_subcommands().filter(|one| !one.is_hide_set());
        let mut visible: Vec<&str> = visible.map(clap::Command::get_name).collect();
        let mut grouped: Vec<&str> =
            groups().flat_map(|(_, names)| names.iter().copied()).collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    #[test]
    fn top_level_help_lists_commands_under_their_headings() {
        for (line, expected) in [("--help", 0), ("-h", 0), ("help", 0), ("", 2)] {
            let (code, help) = printed(line);
            assert_eq!(code, expected, "{help}");
            for (heading, names) in DESCRIBED {
                let (_, rest) = help.split_once(&format!("\n{heading}:")).expect(heading);
                let section = rest.split("\n\n").next().unwrap();
                for name in *names {
                    assert!(section.contains(&format!("\n  {name}")), "{name}: {help}");
                }
            }
            for part in ["Usage: bellwether", "Run a node", "--server", "Exit codes"] {
                assert!(help.contains(part), "{part}: {help}");
            }
        }
        assert!(!printed("cluster --help").1.contains("Alerting:"));
    }

    #[test]
    fn guessed_commands_are_usage_errors_with_a_hint() {
        for (line, tip) in [
            ("create", "`bellwether add URL`"),
            ("rm shop", "`bellwether resource delete ID`"),
            ("mute shop", "`bellwether maintenance create"),
            ("describe endpoint shop", "`endpoint:shop`"),
            ("get endpoint shop", "`endpoint:shop`"),
            ("-o json status shop", "`bellwether describe shop`"),
            ("edit shop", "`bellwether resource edit ID`"),
            ("reload my.yaml", "`bellwether config apply FILE`"),
            ("silence shop", "`bellwether silence create"),
            ("init", "`bellwether config init`"),
            ("config check", "`bellwether config validate FILE`"),
            ("validate", "`bellwether config validate FILE`"),
            ("check my.yaml", "`bellwether config validate my.yaml`"),
            ("check list", "`bellwether resource list`"),
            ("check delete shop", "`bellwether resource delete`"),
            ("checks", "`bellwether resource list`"),
            ("problems", "`bellwether incident list`"),
            ("run my.yaml", "`bellwether run --config my.yaml`"),
            ("list", "`bellwether get`"),
            ("ls", "`bellwether get`"),
            ("start", "`bellwether run`"),
            ("serve", "`bellwether run`"),
            ("logs", "`bellwether event tail`"),
            ("ack 12", "`bellwether incident ack"),
            ("apply my.yaml", "`bellwether config apply"),
            ("restore", "`bellwether backup restore"),
        ] {
            let (code, text) = printed(line);
            assert!(code == 2 && text.contains(tip) && !text.contains("similar"), "{line}: {text}");
        }
        assert!(printed("check confg").1.contains("'config'"));
        for line in ["token add", "run --nope", "check routes a.yml b.yml"] {
            assert!(!printed(line).1.contains("`bellwether"), "{line}");
        }
    }

    #[test]
    fn wait_to_restart_keeps_its_former_name() {
        for name in ["wait-to-restart", "turn"] {
            Cli::try_parse_from(["bellwether", "cluster", name, "n3", "--wait", "1m"]).unwrap();
        }
        let (_, help) = printed("cluster --help");
        assert!(help.contains("\n  wait-to-restart") && !help.contains("\n  turn"), "{help}");
    }
}
