//! Evaluates the grants that [`strowger_api::ops`] declares. `docs/reference/permissions.md` shows them.

use strowger_api::ops::{self, Access, Flag, Grant, Operation};
use strowger_core::security::access::Role;

use super::access_scope::AccessScope;

/// An operation's grants in terms of roles and scopes, which the API crate does not know.
pub trait Permissions {
    /// How far a role may use it.
    fn grant(&self, role: Role) -> Grant;

    /// True if a token may use it for at least one object.
    fn permits(&self, role: Role, scope: &AccessScope) -> bool {
        match self.grant(role) {
            Grant::No => false,
            Grant::All => scope.is_unrestricted(),
            Grant::House => !scope.is_client_scope(),
            Grant::Client => scope.is_client_scope(),
            Grant::OrClient => scope.is_unrestricted() || scope.is_client_scope(),
            Grant::ClientAdmin => scope.is_client_admin(),
            Grant::Yes | Grant::Queues | Grant::Own => true,
        }
    }
}

impl Permissions for Operation {
    fn grant(&self, role: Role) -> Grant {
        match (role, self.access) {
            (Role::Admin, _) | (_, Access::Public) => Grant::Yes,
            (Role::Supervisor, Access::Roles([grant, _, _]))
            | (Role::Reader, Access::Roles([_, grant, _]))
            | (Role::Agent, Access::Roles([_, _, grant])) => grant,
            (Role::User, _) if self.flags.contains(&Flag::Portal) => Grant::Own,
            (Role::User, _) | (_, Access::PerCommand) => Grant::No,
        }
    }
}

/// Everything that has grants: the operations that need a token, and each command.
pub fn all() -> impl Iterator<Item = &'static Operation> {
    ops::all()
        .filter(|one| matches!(one.access, Access::Roles(_)))
        .chain(ops::COMMANDS)
}

/// The operations of a method and path: several for commands, otherwise one, or none if it is
/// unknown here.
pub fn for_request(method: &str, path: &str) -> impl Iterator<Item = &'static Operation> {
    // A HEAD request is answered like a GET, without the body.
    let method = if method == "HEAD" { "GET" } else { method };
    all().filter(move |one| one.method == method && one.path == path)
}

/// The operation of a command, by its type.
pub fn for_command(command: &str) -> Option<&'static Operation> {
    ops::COMMANDS
        .iter()
        .find(|one| one.command == Some(command))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The table of the documentation, in Markdown.
    fn table() -> String {
        let mut text = String::from(
            "| Operation | HTTP | Supervisor | Reader | Agent | User |\n|---|---|---|---|---|---|\n",
        );
        for one in all() {
            let command = one.command.map(|command| format!(" `{command}`"));
            let command = command.unwrap_or_default();
            let [supervisor, reader, agent, user] =
                [Role::Supervisor, Role::Reader, Role::Agent, Role::User]
                    .map(|role| one.grant(role).label());
            let (name, method, path) = (one.name, one.method, one.standard_path());
            text.push_str(&format!(
                "| {name} | `{method} {path}`{command} | {supervisor} | {reader} | {agent} | {user} |\n"
            ));
        }
        text
    }

    #[test]
    fn the_page_shows_the_table() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../docs/reference/permissions.md"
        );
        let page = std::fs::read_to_string(path).expect("the page");
        let (before, shown) = page.split_once("| Operation |").expect("it has the table");
        let end = shown.find("\n\n").map_or(shown.len(), |end| end + 1);
        if std::env::var_os("STROWGER_RECORD").is_some() {
            let page = format!("{before}{}{}", table(), &shown[end..]);
            return std::fs::write(path, page).expect("the repository is writable");
        }
        let shown = format!("| Operation |{}", &shown[..end]);
        assert!(
            shown == table(),
            "docs/reference/permissions.md is out of date: \
             STROWGER_RECORD=1 cargo test -p strowger-service the_page_shows"
        );
    }

    #[test]
    fn an_operation_is_there_once() {
        let key = |one: &Operation| (one.method, one.path, one.command);
        for (place, one) in all().enumerate() {
            let other = all().take(place).find(|other| key(other) == key(one));
            assert!(other.is_none(), "{one:?}");
        }
    }
}
