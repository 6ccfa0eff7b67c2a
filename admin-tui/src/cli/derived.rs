//! Subcommands (verbs) generated from an API operation. The operation's path parameters become the arguments, and its
//! response is printed.
//!
//! A subcommand that needs options, a request body, several requests or its own timeout is instead written by hand, as
//! a variant of the clap enum of its command group (family).

mod table;

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, Subcommand};
use serde_json::{Value, json};
use strowger_api::ops::{self, Content, Operation};

use self::table::VERBS;
use super::Session;
use super::args::Verb;
use super::listing::{self, GenericListArgs};
use crate::error::{Exit, Failure};
use crate::render::Shape;

#[derive(Debug)]
struct DerivedVerb {
    family: &'static str,
    name: &'static str,
    about: &'static str,
    operation: &'static Operation,
    args: &'static [(&'static str, &'static str)],
    print: Print,
    alias: Option<&'static str>,
    visible_alias: Option<&'static str>,
    after: Option<&'static str>,
}

#[derive(Clone, Copy, Debug)]
enum Print {
    /// Prints a list that supports `--find`, `--sort` and `--watch`.
    Filtered(&'static Shape),
    /// Prints a list or a single object, depending on the operation's response type.
    Shaped(&'static Shape),
    /// Prints this fixed confirmation, in every output format.
    Line(&'static str),
    /// Prints the response's `count`, followed by this label.
    Count(&'static str),
    With(fn(&Session, Value) -> Result<Exit, Failure>),
}

/// Declares a verb. `args` has the value name and help of each path parameter; a wrong count fails the build.
const fn verb(
    family: &'static str,
    name: &'static str,
    about: &'static str,
    operation: &'static Operation,
    args: &'static [(&'static str, &'static str)],
    print: Print,
) -> DerivedVerb {
    assert!(args.len() == operation.parameters.len());
    DerivedVerb { family, name, about, operation, args, print, alias: None, visible_alias: None, after: None }
}

impl DerivedVerb {
    const fn alias(mut self, alias: &'static str) -> Self {
        self.alias = Some(alias);
        self
    }

    const fn visible_alias(mut self, alias: &'static str) -> Self {
        self.visible_alias = Some(alias);
        self
    }

    /// Places this verb after the named hand-written verb in `--help`. By default it follows the previous derived verb
    /// of the same command group.
    const fn after(mut self, verb: &'static str) -> Self {
        self.after = Some(verb);
        self
    }

    fn command(&self) -> Command {
        let mut command = Command::new(self.name);
        if matches!(self.print, Print::Filtered(_)) {
            command = GenericListArgs::augment_args(command);
        }
        for &(name, help) in self.args {
            command = command.arg(Arg::new(name).value_name(name).help(help).required(true));
        }
        command.about(self.about).aliases(self.alias).visible_aliases(self.visible_alias)
    }

    fn parse(&'static self, matches: &ArgMatches) -> Result<Invocation, clap::Error> {
        let mut path = self.operation.path.to_owned();
        for ((parameter, ..), (arg, _)) in self.operation.parameters.iter().zip(self.args) {
            let value: &String = matches.get_one(arg).expect("the argument is required");
            path = path.replace(&format!("{{{parameter}}}"), &ops::percent_encode(value));
        }
        let list = if matches!(self.print, Print::Filtered(_)) {
            GenericListArgs::from_arg_matches(matches)?
        } else {
            GenericListArgs::default()
        };
        Ok(Invocation { verb: self, path, list })
    }
}

#[derive(Debug)]
pub struct Invocation {
    verb: &'static DerivedVerb,
    path: String,
    list: GenericListArgs,
}

impl Invocation {
    pub fn run(&self, session: &Session) -> Result<Exit, Failure> {
        let (operation, path, body) = (self.verb.operation, &self.path, Some(&json!({})));
        let send = || session.client.request::<Value>(operation.method, path, body);
        match self.verb.print {
            Print::Filtered(shape) => listing::list_generic(session, (path, shape), &self.list),
            Print::Shaped(shape) if matches!(operation.response, Content::List(_)) => {
                session.print_sorted(shape, session.client.request(operation.method, path, body)?)
            }
            Print::Shaped(shape) => session.print_item(shape, &send()?),
            Print::Line(line) => send().and_then(|_| session.print(&format!("{line}\n"))),
            Print::Count(label) => session.print(&format!("{} {label}\n", send()?["count"])),
            Print::With(print) => print(session, send()?),
        }
    }
}

/// Parses the hand-written and the derived verbs.
#[derive(Debug)]
pub struct AnyVerb(pub Verb);

impl Subcommand for AnyVerb {
    fn augment_subcommands(root: Command) -> Command {
        Verb::augment_subcommands(root).mut_subcommands(add_verbs)
    }

    fn augment_subcommands_for_update(root: Command) -> Command {
        Self::augment_subcommands(root)
    }

    fn has_subcommand(name: &str) -> bool {
        Verb::has_subcommand(name)
    }
}

impl FromArgMatches for AnyVerb {
    fn from_arg_matches(root: &ArgMatches) -> Result<Self, clap::Error> {
        for verb in VERBS {
            let family = root.subcommand_matches(verb.family);
            if let Some(matches) = family.and_then(|family| family.subcommand_matches(verb.name)) {
                return Ok(Self(Verb::Derived(verb.parse(matches)?)));
            }
        }
        Verb::from_arg_matches(root).map(Self)
    }

    fn update_from_arg_matches(&mut self, root: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(root).map(|parsed| *self = parsed)
    }
}

/// Inserts a command group's derived verbs among its hand-written ones.
fn add_verbs(mut family: Command) -> Command {
    let noun = family.get_name().to_owned();
    let mut index = 0;
    for verb in VERBS.iter().filter(|verb| verb.family == noun) {
        if let Some(after) = verb.after {
            let position = family.get_subcommands().position(|command| command.get_name() == after);
            index = position.expect("`after` names a subcommand in this group") + 1;
        }
        // Clap can only append subcommands, so append a placeholder, then put the new verb at `index` and shift the
        // later ones down.
        family = family.subcommand(Command::default());
        let mut carried = verb.command();
        for (order, slot) in family.get_subcommands_mut().enumerate().skip(index) {
            carried = std::mem::replace(slot, carried.display_order(order));
        }
        family = family.subcommand_required(true).arg_required_else_help(true);
        index += 1;
    }
    family
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_derived_verb_is_a_subcommand() {
        let root = crate::cli::help::command();
        for DerivedVerb { family, name, .. } in VERBS {
            let found = root.find_subcommand(family).and_then(|family| family.find_subcommand(name));
            assert!(found.is_some(), "{family} {name}");
        }
    }
}
