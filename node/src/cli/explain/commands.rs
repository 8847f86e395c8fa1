//! Generates docs/reference/cli.md from the command definitions. It does not use clap's rendered help, which depends on
//! the terminal width and shows the values of environment variables.

use clap::{Arg, Command, CommandFactory};

use super::markdown::{cell, code_block};
use crate::cli::{args::Cli, help::groups};

const HEAD: &str = "# Command reference

`bellwether COMMAND --help` prints the same information for one command. `make fix` generates this page.
";

/// The help heading of the options that every command has.
const COMMON: &str = "Common options";

/// Renders the page.
pub(super) fn page() -> String {
    let mut root = Cli::command();
    root.build();
    let mut text = HEAD.to_owned() + &after_help(&root);
    text += &format!("\n## {COMMON}\n\nEvery command accepts these options.\n");
    text += &options(&root, true);
    for (title, names) in groups() {
        text += &format!("\n## {title}\n");
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            text += &section(command, "bellwether");
        }
    }
    text
}

/// Renders a command, followed by its subcommands.
fn section(command: &Command, parent: &str) -> String {
    if command.is_hide_set() || command.get_name() == "help" {
        return String::new();
    }
    let path = format!("{parent} {}", command.get_name());
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string);
    let mut text = format!("\n### {path}\n\n{}", sentence(&about.unwrap_or_default()));
    for alias in command.get_visible_aliases() {
        text += &format!(" Alias: `{parent} {alias}`.");
    }
    let usage = command.clone().render_usage().to_string();
    let usage: String =
        usage.trim_start_matches("Usage:").lines().flat_map(|line| [line.trim(), "\n"]).collect();
    text += &format!("\n{}", code_block("text", &usage));
    text += &options(command, false);
    text += &after_help(command);
    text.extend(command.get_subcommands().map(|subcommand| section(subcommand, &path)));
    text
}

/// Renders the table of the common options, or of a command's own arguments and options.
fn options(command: &Command, common: bool) -> String {
    let is_listed = |argument: &&Arg| {
        let is_common = argument.get_help_heading() == Some(COMMON);
        is_common == common && !argument.is_hide_set() && argument.get_id() != "help"
    };
    let rows: String = command.get_arguments().filter(is_listed).map(option).collect();
    if rows.is_empty() {
        return rows;
    }
    format!("\n| option | default | description |\n|---|---|---|\n{rows}")
}

fn option(argument: &Arg) -> String {
    let name = match (argument.get_short(), argument.get_long()) {
        (Some(short), Some(_)) => format!("-{short}, {argument}"),
        _ => argument.to_string(),
    };
    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string);
    let help = help.unwrap_or_default();
    // A default that clap does not know is written at the end of the help text.
    let described = help.strip_suffix(']').and_then(|help| help.rsplit_once(" [default: "));
    // Several defaults make sense only within their sentence.
    let described = described.filter(|(rest, _)| !rest.contains(" [default: "));
    let (help, default) = described.unwrap_or((help.as_str(), ""));
    let (mut help, mut default) = (sentence(help), default.to_owned());
    if argument.get_action().takes_values() && !argument.get_default_values().is_empty() {
        let values = argument.get_default_values().iter();
        let values: Vec<_> = values.map(|value| format!("`{}`", value.to_string_lossy())).collect();
        default = values.join(", ");
    }
    let choices = argument.get_possible_values();
    let choices = choices.iter().filter(|choice| !choice.is_hide_set());
    let choices: Vec<_> = choices.map(|choice| format!("`{}`", choice.get_name())).collect();
    if !choices.is_empty() {
        help += &format!(" One of {}.", choices.join(", "));
    }
    if let Some(variable) = argument.get_env() {
        help += &format!(" Environment variable: `{}`.", variable.to_string_lossy());
    }
    format!("| `{}` | {} | {} |\n", cell(&name), cell(&default), cell(&help))
}

/// Renders the examples and remarks of a command. Indented lines become code blocks.
fn after_help(command: &Command) -> String {
    let text = command.get_after_long_help().or(command.get_after_help());
    let text = text.map(ToString::to_string).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    let is_code = |line: &str| line.starts_with("  ");
    let render = |lines: &[&str]| {
        if is_code(lines[0]) {
            let code: String = lines.iter().flat_map(|line| [&line[2..], "\n"]).collect();
            return code_block("text", &code);
        }
        match lines.join("\n").trim() {
            "" => String::new(),
            prose => format!("\n{prose}\n"),
        }
    };
    lines.chunk_by(|one, next| is_code(one) == is_code(next)).map(render).collect()
}

/// Joins the paragraphs of a help text into one line, and restores the full stops that clap removes.
fn sentence(text: &str) -> String {
    let paragraphs = text.split("\n\n").filter(|paragraph| !paragraph.trim().is_empty());
    let one_line = |paragraph: &str| {
        let words: Vec<&str> = paragraph.split_whitespace().collect();
        format!("{}.", words.join(" ").trim_end_matches('.'))
    };
    paragraphs.map(one_line).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(feature = "core")]
    #[test]
    fn the_command_reference_is_up_to_date() {
        let written = include_str!("../../../../docs/reference/cli.md");
        assert_eq!(page(), written, "`make fix` regenerates docs/reference/cli.md");
    }

    #[test]
    fn every_command_and_common_option_is_listed_once() {
        let (page, root) = (page(), Cli::command());
        let visible = root.get_subcommands().filter(|command| !command.is_hide_set());
        for name in visible.map(Command::get_name).chain(["event list"]) {
            assert_eq!(page.matches(&format!("\n### bellwether {name}\n")).count(), 1, "{name}");
        }
        assert_eq!(page.matches("| `--server <URL>` |").count(), 1);
        assert!(!page.contains("`--page`") && !page.contains(" help\n\nPrint this message"));
    }

    #[test]
    fn a_section_has_options_and_examples_but_no_values_from_the_environment() {
        let size = Arg::new("size").short('s').long("size").value_name("A|B").env("PATH");
        let mut command = Command::new("fit")
            .about("Fit it")
            .arg(size.help("The size [default: all]"))
            .after_help("Example:\n  tool fit -s 3\n\nExits 1 on failure.");
        command.build();
        let expected = "\n### tool fit\n\nFit it.\n\n```text\nfit [OPTIONS]\n```\n\n\
            | option | default | description |\n|---|---|---|\n\
            | `-s, --size <A\\|B>` | all | The size. Environment variable: `PATH`. |\n\n\
            Example:\n\n```text\ntool fit -s 3\n```\n\nExits 1 on failure.\n";
        assert_eq!(section(&command, "tool"), expected);
    }
}
