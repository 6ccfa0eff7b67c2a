//! Checks that every `strowger` command in the docs parses.

use clap::error::ErrorKind;
use strowger_tests::commands;

#[test]
fn commands_in_the_documents_can_be_parsed() {
    let all = commands::documented("strowger");
    assert!(all.len() > 100, "found only {} commands", all.len());
    let mut command = super::help::command();
    let wrong = all.into_iter().filter_map(|one| {
        let error = command.try_get_matches_from_mut(&one.words).err()?;
        let is_fine = match error.kind() {
            ErrorKind::DisplayHelp => true,
            ErrorKind::MissingRequiredArgument
            | ErrorKind::MissingSubcommand
            | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => one.is_mention,
            _ => false,
        };
        (!is_fine).then(|| format!("{}: {error}", one.place))
    });
    let wrong: Vec<String> = wrong.collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
