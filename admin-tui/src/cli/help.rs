//! Groups the commands of `strowger --help` by task.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::CommandFactory;

use super::args::Args;

const GROUPS: [(&str, &str); 9] = [
    ("Getting started", "login logout console site completions"),
    ("PBX", "call extension phone registration trunk number route voicemail fax blocklist"),
    ("IVR", "ivr canary hours lookup say"),
    ("Contact centre", "queue agent interaction callback outage why recording review transcript training faq"),
    ("CRM and outbound", "customer record import case appointment segment campaign list task dnc"),
    ("Reporting", "stats target cdr search replay report query statement"),
    ("Workforce planning", "forecast staffing shift"),
    ("Security", "user token audit ban limit"),
    (
        "Operations",
        "cluster clock node ca certificate doctor alarm explain actor events job dead-letter restore reporting",
    ),
];

pub fn command() -> clap::Command {
    build(&|_| true)
}

/// Builds the parser for one command line. For faster startup, the shared conventions are applied only to the commands
/// that appear in the line.
pub fn command_for(line: &[OsString]) -> clap::Command {
    build(&|noun| {
        let mut names = noun.get_all_aliases().chain([noun.get_name()]);
        names.any(|name| line.iter().any(|word| word.to_str() == Some(name)))
    })
}

fn build(is_needed: &dyn Fn(&clap::Command) -> bool) -> clap::Command {
    let command = super::grammar::apply(Args::command(), is_needed);
    let mut list = String::new();
    for (title, names) in GROUPS {
        let _ = writeln!(list, " {title}:");
        for verb in names.split(' ').filter_map(|name| command.find_subcommand(name)) {
            let _ = writeln!(list, "  {:<14}{}", verb.get_name(), verb.get_about().cloned().unwrap_or_default());
        }
    }
    command.help_template(format!("{{about}}\n\nUsage: {{usage}}\n\nCommands:\n{list}\nOptions:\n{{options}}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_listed_once() {
        let help = command().render_help().to_string();
        for verb in command().get_subcommands().filter(|verb| !verb.is_hide_set()) {
            let name = verb.get_name();
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "add {name} to GROUPS");
        }
    }
}
