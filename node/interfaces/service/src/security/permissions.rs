//! Evaluates the grants that [`strowger_api::ops`] declares. `docs/reference/permissions.md` shows them.

use strowger_api::ops::{self, Access, Flag, Grant, Operation};
use strowger_model::security::access::Role;

use super::access_scope::AccessScope;

/// The supervisor operations that a team lead has, by name or first word. Each must confine itself to team members
/// and the statistics of their queues.
#[rustfmt::skip]
const TEAM_LEAD: &[&str] = &[
    "agent list", "agent show", "agent sign-in", "agent sign-out", "agent pause", "agent ready", "agent extend",
    "agent wrap-up end", "agent skip-fields", "agent help seen", "agent message", "shift list", "shift adherence",
    "call list", "call show", "call listen", "call hangup", "call outcome", "call note", "call history page", "cdr",
    "interaction list", "interaction show", "interaction transcript", "interaction attachment", "interaction preview",
    "case list", "case show", "case open", "case edit", "case count", "case kinds", "appointment",
    "review", "recording", "summary", "transcript show", "transcript search", "training call", "training list", "training report",
    "figures", "overview", "board", "console updates", "queue list", "alarm list", "events", "search", "faq list",
    "queue show", "report html", "report page", "report saved", "report run",
    "cluster show", "clock show", "ca export", "node addresses", "description of the interface",
];

/// The operations on one's own login.
const OWN_LOGIN: &[&str] = &["session", "account", "logout"];

/// Operations that an auditor has in addition to a supervisor's `GET` operations.
#[rustfmt::skip]
const AUDITOR_EXTRA: &[&str] = &["audit", "site show", "token list", "certificate show", "job status", "query"];

/// The `GET` operations that an auditor lacks: they report presence, or show drafts, voicemail or PINs.
#[rustfmt::skip]
const AUDITOR_EXCEPT: &[&str] = &[
    "agent desk", "interaction inbox", "interaction draft", "mailbox", "customer data", "site get",
];

fn is_listed(names: &[&str], operation: &Operation) -> bool {
    let noun = operation.name.split(' ').next().unwrap_or_default();
    names.contains(&operation.name) || names.contains(&noun)
}

/// An operation's grants in terms of roles and scopes, which the API crate does not know.
pub trait Permissions {
    /// The extent to which a role may use the operation.
    fn grant(&self, role: Role) -> Grant;

    /// True if a team lead may use it for team members.
    fn is_for_team_leads(&self) -> bool;

    /// True if a token may use it for at least one object.
    fn permits(&self, role: Role, scope: &AccessScope) -> bool {
        if scope.teams().is_some() && !self.is_for_team_leads() {
            return false;
        }
        match self.grant(role) {
            Grant::No => false,
            Grant::All => scope.is_unrestricted(),
            Grant::Internal => !scope.is_client_scope(),
            Grant::Client => scope.is_client_scope(),
            Grant::OrClient => scope.is_unrestricted() || scope.is_client_scope(),
            Grant::ClientAdmin => scope.is_client_admin(),
            Grant::Yes | Grant::Queues | Grant::Own => true,
        }
    }
}

impl Permissions for Operation {
    fn is_for_team_leads(&self) -> bool {
        let is_scoped = matches!(self.grant(Role::Supervisor), Grant::Yes | Grant::Queues | Grant::Internal);
        self.access == Access::Public || is_scoped && (is_listed(TEAM_LEAD, self) || is_listed(OWN_LOGIN, self))
    }

    fn grant(&self, role: Role) -> Grant {
        match (role, self.access) {
            (Role::Admin, _) | (_, Access::Public) => Grant::Yes,
            (Role::Supervisor, Access::Roles([grant, _, _]))
            | (Role::Reader, Access::Roles([_, grant, _]))
            | (Role::Agent, Access::Roles([_, _, grant])) => grant,
            (Role::Auditor, Access::Roles([supervisor, _, _])) => {
                let is_read = self.method == "GET" && !is_listed(AUDITOR_EXCEPT, self);
                let is_shared = supervisor != Grant::No && (is_read || is_listed(OWN_LOGIN, self));
                if is_shared || is_listed(AUDITOR_EXTRA, self) { Grant::Yes } else { Grant::No }
            }
            (Role::User, _) if self.flags.contains(&Flag::Portal) => Grant::Own,
            (Role::User, _) | (_, Access::PerCommand) => Grant::No,
        }
    }
}

/// Everything that has grants: the operations that need a token, and each command.
pub fn all() -> impl Iterator<Item = &'static Operation> {
    ops::all().filter(|operation| matches!(operation.access, Access::Roles(_))).chain(ops::COMMANDS)
}

/// The operations of a method and path: several for commands, otherwise one, or none if it is
/// unknown here.
pub fn for_request(method: &str, path: &str) -> impl Iterator<Item = &'static Operation> {
    // A HEAD request is answered like a GET, without the body.
    let method = if method == "HEAD" { "GET" } else { method };
    all().filter(move |operation| operation.method == method && operation.path == path)
}

/// The operation of a command, by its type.
pub fn for_command(command: &str) -> Option<&'static Operation> {
    ops::COMMANDS.iter().find(|operation| operation.command == Some(command))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The permissions table for the documentation, in Markdown.
    fn table() -> String {
        let mut text = String::from(
            "| Operation | HTTP | Supervisor | Reader | Agent | User | Team lead | Auditor |\n|---|---|---|---|---|---|---|---|\n",
        );
        for operation in all() {
            let command = operation.command.map(|command| format!(" `{command}`"));
            let command = command.unwrap_or_default();
            let [supervisor, reader, agent, user, auditor] =
                [Role::Supervisor, Role::Reader, Role::Agent, Role::User, Role::Auditor]
                    .map(|role| operation.grant(role).label());
            let (name, method, path) = (operation.name, operation.method, operation.standard_path());
            let lead = if operation.is_for_team_leads() { "teams" } else { "–" };
            text.push_str(&format!(
                "| {name} | `{method} {path}`{command} | {supervisor} | {reader} | {agent} | {user} | {lead} | {auditor} |\n"
            ));
        }
        text
    }

    #[test]
    fn permissions_page_is_up_to_date() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/reference/permissions.md");
        let page = std::fs::read_to_string(path).expect("readable permissions page");
        let (before, documented) = page.split_once("| Operation |").expect("the page contains the table");
        let end = documented.find("\n\n").map_or(documented.len(), |end| end + 1);
        if std::env::var_os("STROWGER_RECORD").is_some() {
            let page = format!("{before}{}{}", table(), &documented[end..]);
            return std::fs::write(path, page).expect("the repository is writable");
        }
        let documented = format!("| Operation |{}", &documented[..end]);
        assert!(documented == table(), "run `make record WHAT=docs`");
    }

    #[test]
    fn role_lists_name_existing_operations() {
        for name in [TEAM_LEAD, OWN_LOGIN, AUDITOR_EXTRA, AUDITOR_EXCEPT].concat() {
            assert!(all().any(|operation| is_listed(&[name], operation)), "{name}");
        }
    }

    #[test]
    fn auditor_can_change_only_own_login() {
        for operation in
            all().filter(|operation| operation.method != "GET" && operation.grant(Role::Auditor) != Grant::No)
        {
            let harmless = ["/v1/session/", "/v1/logout", "/v1/query"];
            assert!(harmless.iter().any(|path| operation.path.starts_with(path)), "{operation:?}");
        }
    }

    #[test]
    fn operations_are_unique() {
        let key = |operation: &Operation| (operation.method, operation.path, operation.command);
        for (index, operation) in all().enumerate() {
            let other = all().take(index).find(|other| key(other) == key(operation));
            assert!(other.is_none(), "{operation:?}");
        }
    }
}
