//! Every operation of the interface with the roles that may use it: the only place where that is
//! said. Requests are checked against it, and `docs/reference/permissions.md` shows it.
//!
//! An operation that is missing here can be used by administrators only.

use Grant::{All, Client, ClientAdmin, House, No, OrClient, Own, Queues, Yes};
use strowger_core::security::access::Role;

use super::access_scope::AccessScope;

/// How far a role may use an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// Not at all.
    No,
    /// For everything, whatever the token is limited to.
    Yes,
    /// For everything; not with a token that is limited to queues or to a client company.
    All,
    /// For everything; with a token that is limited to queues or to a client company, for these.
    Queues,
    /// As [`Grant::Queues`], but not with a token that is limited to a client company.
    House,
    /// Only with a token that is limited to a client company, for what belongs to it.
    Client,
    /// Unscoped tokens for everything, and client-scoped ones for their client.
    OrClient,
    /// Only a client's administrator, for that client.
    ClientAdmin,
    /// For the agent's own state, calls and customer.
    Own,
}

impl Grant {
    /// As the documentation shows it.
    pub fn word(self) -> &'static str {
        match self {
            Self::No => "–",
            Self::Yes => "yes",
            Self::All => "all",
            Self::Queues => "queues",
            Self::House => "internal",
            Self::Client => "client",
            Self::OrClient => "all or client",
            Self::ClientAdmin => "client admin",
            Self::Own => "own",
        }
    }
}

/// An operation of the interface.
#[derive(Debug)]
pub struct Operation {
    /// Its name, which is that of the operators' command if there is one. The audit trail uses it.
    pub name: &'static str,
    /// HTTP method.
    pub method: &'static str,
    /// Path, with names in braces for its variable parts.
    pub path: &'static str,
    /// For `POST /v1/commands`: the type of the command.
    pub command: Option<&'static str>,
    /// Grants of supervisors, readers and agents.
    grants: [Grant; 3],
}

impl Operation {
    /// How far a role may use it.
    pub fn grant(&self, role: Role) -> Grant {
        let [supervisor, reader, agent] = self.grants;
        match role {
            Role::Admin => Grant::Yes,
            Role::Supervisor => supervisor,
            Role::Reader => reader,
            Role::Agent => agent,
        }
    }

    /// True if a token may use it for something at least.
    pub fn permits(&self, role: Role, scope: &AccessScope) -> bool {
        match self.grant(role) {
            Grant::No => false,
            Grant::All => scope.is_everything(),
            Grant::House => !scope.is_clients(),
            Grant::Client => scope.is_clients(),
            Grant::OrClient => scope.is_everything() || scope.is_clients(),
            Grant::ClientAdmin => scope.is_client_admin(),
            Grant::Yes | Grant::Queues | Grant::Own => true,
        }
    }
}

/// The operations of a method and path: several for commands, otherwise one, or none if it is
/// unknown here.
pub fn of_request(method: &str, path: &str) -> impl Iterator<Item = &'static Operation> {
    // A HEAD request is answered like a GET, without the body.
    let method = if method == "HEAD" { "GET" } else { method };
    let all = OPERATIONS.iter();
    all.filter(move |one| one.method == method && one.path == path)
}

/// The operation of a command, by its type.
pub fn of_command(command: &str) -> Option<&'static Operation> {
    OPERATIONS.iter().find(|one| one.command == Some(command))
}

const fn op(
    name: &'static str,
    method: &'static str,
    path: &'static str,
    grants: [Grant; 3],
) -> Operation {
    Operation {
        name,
        method,
        path,
        command: None,
        grants,
    }
}

const fn act(name: &'static str, command: &'static str, grants: [Grant; 3]) -> Operation {
    Operation {
        name,
        method: "POST",
        path: "/v1/commands",
        command: Some(command),
        grants,
    }
}

/// All operations. The grants are those of supervisors, readers and agents.
///
/// Only somebody who sees all customers may say which customer a call is with: the card of that
/// customer can be read afterwards. Agents choose among those with the caller's number or, once
/// connected, those of the call's client.
#[rustfmt::skip]
pub static OPERATIONS: &[Operation] = &[
    op("agent list", "GET", "/v1/agents", [Queues, Queues, Own]),
    op("agent show", "GET", "/v1/agents/{id}", [Queues, Queues, Own]),
    act("agent sign-in", "agent_sign_in", [Queues, No, Own]),
    act("agent sign-out", "agent_sign_out", [Queues, No, Own]),
    act("agent pause", "agent_pause", [Queues, No, Own]),
    act("agent ready", "agent_ready", [Queues, No, Own]),
    act("agent extend", "agent_extend_wrap_up", [Queues, No, Own]),
    act("agent extend", "wrap_up_more", [Queues, No, Own]),
    act("agent wrap-up end", "wrap_up_done", [Queues, No, Own]),
    act("agent help", "help", [Queues, No, Own]),
    act("agent help seen", "help_seen", [Queues, No, Own]),
    act("agent message", "message", [Queues, No, No]),
    op("agent desk", "GET", "/v1/desk", [House, No, Own]),
    op("agent directory", "GET", "/v1/desk/directory", [No, No, Own]),
    op("agent history", "GET", "/v1/desk/history", [No, No, Own]),
    op("customer search", "GET", "/v1/desk/customers", [No, No, Own]),
    op("interaction screen pop", "GET", "/v1/interactions/{id}/desk", [No, No, Own]),
    op("agent phone", "POST", "/v1/desk/phone", [No, No, Own]),
    op("faq list", "GET", "/v1/faq", [Queues, Queues, Yes]),
    act("faq opened", "faq_opened", [House, No, Yes]),
    op("call list", "GET", "/v1/calls", [Queues, Queues, Own]),
    op("call show", "GET", "/v1/calls/{id}", [Queues, Queues, Own]),
    act("call dial", "call_dial", [Queues, No, Own]),
    act("call answer", "answer", [No, No, Own]),
    act("call decline", "decline", [No, No, Own]),
    act("call hangup", "call_hangup", [Queues, No, Own]),
    act("call hold", "hold", [Queues, No, Own]),
    act("call resume", "resume", [Queues, No, Own]),
    act("call leg control", "call_leg", [Queues, No, Own]),
    act("call connect", "call_connect", [Queues, No, Own]),
    act("call transfer", "call_transfer", [Queues, No, Own]),
    act("call complete", "call_complete", [Queues, No, Own]),
    act("call reconnect", "call_reconnect", [Queues, No, Own]),
    act("call join", "call_join", [Queues, No, Own]),
    act("call listen", "call_listen", [Queues, No, No]),
    act("call record, pause, resume", "call_record", [Queues, No, Own]),
    act("call secret", "call_secret", [Queues, No, Own]),
    act("call park", "call_park", [Queues, No, Own]),
    act("call prioritize", "call_prioritize", [Queues, No, No]),
    act("call prefer", "call_prefer", [Queues, No, No]),
    act("call data", "call_data", [Queues, No, Own]),
    act("call customer", "call_customer", [All, No, Own]),
    act("call outcome", "outcome", [Queues, No, Own]),
    act("call note", "note", [Queues, No, Own]),
    act("call offer", "offer", [Queues, No, Own]),
    act("call script", "script", [Queues, No, Own]),
    act("call end-talk", "end_talk", [House, No, Own]),
    act("call key-field", "key_field", [All, No, Own]),
    act("call confirm", "confirm", [All, No, Own]),
    act("call lead", "lead", [House, No, Own]),
    act("lead call", "lead_call", [No, No, Own]),
    op("products for a lead", "GET", "/v1/desk/products", [House, No, Own]),
    op("why", "GET", "/v1/calls/{id}/why", [Queues, Queues, No]),
    op("why", "GET", "/v1/calls/{id}/sentence", [Queues, Queues, No]),
    op("call ladder", "GET", "/v1/calls/{id}/ladder", [No, No, No]),
    op("trunk trace", "GET", "/v1/trunks/{name}/trace", [No, No, No]),
    op("extension trace", "GET", "/v1/extensions/{number}/trace", [No, No, No]),
    op("interaction list", "GET", "/v1/interactions", [Queues, Queues, Own]),
    op("interaction show", "GET", "/v1/interactions/{id}", [Queues, Queues, Own]),
    op("interaction transcript", "GET", "/v1/interactions/{id}/messages", [Queues, Client, Own]),
    op("interaction attachment", "GET", "/v1/interactions/{id}/attachments/{attachment}", [Queues, Client, Own]),
    op("interaction send", "POST", "/v1/interactions", [Queues, No, Own]),
    op("interaction reply", "POST", "/v1/interactions/{id}/messages", [Queues, No, Own]),
    op("interaction upload", "POST", "/v1/attachments", [House, No, Own]),
    op("interaction upload", "POST", "/v1/interactions/{id}/attachments", [Queues, No, Own]),
    op("interaction draft", "GET", "/v1/interactions/{id}/draft", [Queues, No, Own]),
    op("interaction draft", "PUT", "/v1/interactions/{id}/draft", [No, No, Own]),
    op("interaction command", "POST", "/v1/interactions/{id}/commands", [Queues, No, Own]),
    op("interaction delete", "DELETE", "/v1/interactions/{id}", [No, No, No]),
    op("interaction problems", "GET", "/v1/message-problems", [Queues, Queues, Own]),
    op("interaction inbox", "GET", "/v1/agents/{id}/inbox", [Queues, No, Own]),
    op("cdr list", "GET", "/v1/cdrs", [Queues, Queues, Own]),
    op("cdr list", "GET", "/v1/cdrs/page", [Queues, Queues, Own]),
    op("cdr show", "GET", "/v1/cdrs/{id}", [Queues, Queues, Own]),
    op("transcript search", "GET", "/v1/transcripts", [Queues, Client, No]),
    op("transcript show", "GET", "/v1/recordings/{id}/transcript", [Queues, Client, No]),
    op("transcript request", "POST", "/v1/recordings/{id}/transcript", [House, No, No]),
    op("training call", "POST", "/v1/training/calls", [House, No, Own]),
    op("training list", "GET", "/v1/training/calls", [House, House, Own]),
    op("training report", "GET", "/v1/training/report", [House, House, Own]),
    op("recording list", "GET", "/v1/recordings", [Queues, Client, Own]),
    op("recording show", "GET", "/v1/recordings/{id}", [Queues, Client, Own]),
    op("recording export", "GET", "/v1/recordings/{id}/sound", [Queues, Client, No]),
    op("recording link", "POST", "/v1/recordings/{id}/link", [Queues, No, No]),
    op("recording play", "POST", "/v1/recordings/{id}/play", [Queues, No, No]),
    op("recording mark", "PUT", "/v1/recordings/{id}/review", [Queues, No, No]),
    op("recording hold, release", "PUT", "/v1/recordings/{id}/hold", [No, No, No]),
    op("recording remove", "DELETE", "/v1/recordings/{id}", [No, No, No]),
    op("mailbox list", "GET", "/v1/mailboxes", [Queues, No, Own]),
    op("mailbox show", "GET", "/v1/mailboxes/{name}", [Queues, No, Own]),
    op("mailbox export", "GET", "/v1/messages/{id}/sound", [Queues, No, Own]),
    op("mailbox play", "POST", "/v1/messages/{id}/play", [Queues, No, Own]),
    op("mailbox forward", "POST", "/v1/messages/{id}/forward", [Queues, No, Own]),
    op("mailbox delete", "DELETE", "/v1/messages/{id}", [Queues, No, Own]),
    op("review list", "GET", "/v1/reviews", [Queues, Client, Own]),
    op("review show", "GET", "/v1/reviews/{id}", [Queues, Client, Own]),
    op("review playback", "GET", "/v1/reviews/{id}/audio", [Queues, Client, Own]),
    op("review transcript", "GET", "/v1/reviews/{id}/transcript", [Queues, Client, Own]),
    op("review add", "POST", "/v1/reviews", [Queues, No, No]),
    op("review score", "POST", "/v1/reviews/{id}/evaluations", [Queues, No, No]),
    op("review comment", "POST", "/v1/reviews/{id}/comments", [Queues, No, No]),
    op("review remove comment", "DELETE", "/v1/reviews/{id}/comments/{comment}", [Queues, No, No]),
    op("review reply", "POST", "/v1/reviews/{id}/replies", [Queues, No, Own]),
    op("review close", "POST", "/v1/reviews/{id}/close", [Queues, No, No]),
    op("review remove", "DELETE", "/v1/reviews/{id}", [Queues, No, No]),
    op("review scores", "GET", "/v1/quality/scores", [Queues, Queues, Own]),
    op("review context", "GET", "/v1/quality", [Queues, Client, Own]),
    op("queue list", "GET", "/v1/queues", [Queues, Queues, No]),
    op("queue show", "GET", "/v1/queues/{name}", [Queues, Queues, No]),
    op("queue log", "GET", "/v1/queue-log", [Queues, Queues, No]),
    op("queue add-agent", "POST", "/v1/loans", [Queues, No, No]),
    op("queue remove-agent", "DELETE", "/v1/loans/{queue}/{agent}", [Queues, No, No]),
    op("callback list", "GET", "/v1/callbacks", [Queues, Queues, No]),
    act("callback cancel", "callback_cancel", [Queues, No, No]),
    act("callback take", "callback_take", [Queues, No, No]),
    op("callback cancel", "DELETE", "/v1/callbacks/{id}", [Queues, No, No]),
    op("figures", "GET", "/v1/figures", [Queues, Queues, No]),
    op("figures", "GET", "/v1/figures/intervals", [Queues, Queues, No]),
    op("figures", "GET", "/v1/figures/file", [Queues, Queues, No]),
    op("forecast", "GET", "/v1/forecast", [Queues, Queues, No]),
    op("shift list", "GET", "/v1/shifts", [Queues, Queues, Own]),
    op("shift import", "POST", "/v1/shifts", [Queues, No, No]),
    op("shift remove", "DELETE", "/v1/shifts", [Queues, No, No]),
    op("shift coverage", "GET", "/v1/shifts/coverage", [Queues, Queues, No]),
    op("shift adherence", "GET", "/v1/shifts/adherence", [Queues, Queues, Own]),
    op("report list", "GET", "/v1/reports", [All, All, No]),
    op("report html", "GET", "/v1/reports/html", [Queues, Queues, No]),
    op("report page", "GET", "/reports", [Queues, Queues, No]),
    op("call history page", "GET", "/reports/calls", [Queues, Queues, No]),
    op("statement show", "GET", "/v1/clients/{client}/statements/{month}", [Queues, Queues, No]),
    op("statement export", "GET", "/v1/clients/{client}/statements/{month}/file", [Queues, Queues, No]),
    op("overview", "GET", "/v1/overview", [Queues, Queues, No]),
    op("alarm list", "GET", "/v1/alarms", [Queues, Queues, No]),
    op("board", "GET", "/v1/board", [Queues, Queues, No]),
    op("callback unreached", "GET", "/v1/unreached", [Queues, Queues, No]),
    op("events", "GET", "/v1/events", [Queues, Queues, Own]),
    op("customer list", "GET", "/v1/customers", [All, No, No]),
    op("customer show", "GET", "/v1/customers/{id}", [House, No, Own]),
    op("customer create", "POST", "/v1/customers", [All, No, No]),
    op("customer edit", "PUT", "/v1/customers/{id}", [All, No, No]),
    op("customer edit", "PATCH", "/v1/customers/{id}", [All, No, No]),
    op("customer remove", "DELETE", "/v1/customers/{id}", [All, No, No]),
    op("customer merge", "POST", "/v1/customers/{id}/merge", [All, No, No]),
    op("customer import", "POST", "/v1/customers/import", [All, No, No]),
    op("import check", "POST", "/v1/imports/check", [OrClient, No, No]),
    op("imports of customers", "GET", "/v1/imports", [All, No, No]),
    op("imports of customers", "GET", "/v1/imports/{id}", [All, No, No]),
    op("imports of customers", "GET", "/v1/imports/{id}/rejects", [All, No, No]),
    op("import list", "GET", "/v1/import-runs", [All, No, No]),
    op("import show", "GET", "/v1/import-runs/{id}", [All, No, No]),
    op("import spared", "GET", "/v1/import-runs/{id}/spared", [All, No, No]),
    op("import undo", "POST", "/v1/import-runs/{id}/undo", [All, No, No]),
    op("customer fetch", "GET", "/v1/card", [No, No, No]),
    op("calls not written yet", "GET", "/v1/unwritten", [All, No, No]),
    op("customer history", "GET", "/v1/customers/{id}/history", [All, No, No]),
    op("segment list", "GET", "/v1/segments", [All, All, No]),
    op("segment try", "GET", "/v1/segments/try", [All, No, No]),
    op("customer steps", "GET", "/v1/steps", [All, All, No]),
    op("record kinds", "GET", "/v1/kinds", [House, House, Yes]),
    op("record list", "GET", "/v1/records/{kind}", [House, No, Own]),
    op("record show", "GET", "/v1/records/{kind}/{id}", [House, No, Own]),
    op("record create", "POST", "/v1/records/{kind}", [All, No, No]),
    op("record set", "PUT", "/v1/records/{kind}/{id}", [All, No, No]),
    op("record set", "PATCH", "/v1/records/{kind}/{id}", [All, No, No]),
    op("record delete", "DELETE", "/v1/records/{kind}/{id}", [All, No, No]),
    op("record import", "POST", "/v1/records/{kind}/import", [All, No, No]),
    op("record history", "GET", "/v1/records/{kind}/{id}/history", [All, No, No]),
    op("case list", "GET", "/v1/cases", [Queues, Client, Own]),
    op("case show", "GET", "/v1/cases/{id}", [Queues, Client, Own]),
    op("case open", "POST", "/v1/cases", [House, No, Own]),
    op("case edit", "PATCH", "/v1/cases/{id}", [House, No, Own]),
    act("case call", "case_call", [No, No, Own]),
    op("case delete", "DELETE", "/v1/cases/{id}", [No, No, No]),
    op("case history", "GET", "/v1/cases/{id}/history", [All, No, No]),
    op("case count", "GET", "/v1/cases/count", [Queues, Queues, No]),
    op("case kinds", "GET", "/v1/cases/kinds", [House, House, Yes]),
    op("campaign list", "GET", "/v1/campaigns", [Queues, Queues, Own]),
    op("campaign show", "GET", "/v1/campaigns/{name}", [Queues, Queues, Own]),
    op("campaign try", "GET", "/v1/campaigns/{name}/try", [All, No, No]),
    op("campaign compliance", "GET", "/v1/campaigns/{name}/compliance", [Queues, Queues, No]),
    op("campaign pause", "POST", "/v1/campaigns/{name}/pause", [Queues, No, No]),
    op("campaign resume", "POST", "/v1/campaigns/{name}/resume", [Queues, No, No]),
    op("task import", "POST", "/v1/campaigns/{name}/import", [All, No, No]),
    op("task list", "GET", "/v1/tasks", [Queues, No, No]),
    op("task show", "GET", "/v1/tasks/{id}", [Queues, No, No]),
    op("task add", "POST", "/v1/tasks", [All, No, No]),
    op("task edit", "PATCH", "/v1/tasks/{id}", [Queues, No, No]),
    op("task convert", "POST", "/v1/tasks/{id}/conversion", [Queues, No, No]),
    op("task drop", "DELETE", "/v1/tasks/{id}", [Queues, No, No]),
    act("task next", "task_next", [Queues, No, Own]),
    act("task again", "task_again", [Queues, No, Own]),
    act("call opt-out", "opt_out", [Queues, No, Own]),
    op("optout list", "GET", "/v1/optouts", [OrClient, No, No]),
    op("optout add", "POST", "/v1/optouts", [OrClient, No, No]),
    op("optout remove", "DELETE", "/v1/optouts/{number}", [OrClient, No, No]),
    op("customer data", "GET", "/v1/person/data", [All, No, No]),
    op("customer erase", "POST", "/v1/erasures", [No, No, No]),
    op("customer erasures", "GET", "/v1/erasures", [All, No, No]),
    op("customer copies", "GET", "/v1/copies", [All, No, No]),
    op("customer copy", "POST", "/v1/copies/{name}/run", [All, No, No]),
    op("hours list", "GET", "/v1/hours", [All, All, No]),
    op("hours show", "GET", "/v1/hours/{name}", [All, All, No]),
    op("hours show", "GET", "/v1/hours/{name}/days/{date}", [All, All, No]),
    act("hours open, close, follow", "hours_override", [All, No, No]),
    op("trunk list", "GET", "/v1/trunks", [All, All, No]),
    op("trunk show", "GET", "/v1/trunks/{name}", [All, All, No]),
    act("trunk off, on", "trunk_use", [All, No, No]),
    op("route test", "GET", "/v1/route", [All, All, No]),
    op("blocklist list", "GET", "/v1/blocklist", [All, No, No]),
    op("blocklist add", "POST", "/v1/blocklist", [All, No, No]),
    op("blocklist remove", "DELETE", "/v1/blocklist/{caller}", [All, No, No]),
    op("fax lines", "GET", "/v1/fax-lines", [Queues, Queues, Own]),
    op("fax list", "GET", "/v1/faxes", [Queues, Queues, Own]),
    op("fax show", "GET", "/v1/faxes/{id}", [Queues, Queues, Own]),
    op("fax send", "POST", "/v1/faxes", [Queues, No, Own]),
    op("outage list", "GET", "/v1/outages", [Queues, Queues, No]),
    op("outage start", "POST", "/v1/outages", [Queues, No, No]),
    op("outage end", "DELETE", "/v1/outages/{id}", [Queues, No, No]),
    op("target list", "GET", "/v1/targets", [House, House, No]),
    op("target show", "GET", "/v1/targets/{name}", [House, House, No]),
    op("target history", "GET", "/v1/targets/{name}/days", [House, House, No]),
    op("canary list", "GET", "/v1/canaries", [House, House, No]),
    op("canary show", "GET", "/v1/canaries/{name}", [All, All, No]),
    op("canary rollback", "POST", "/v1/canaries/{name}/rollback", [All, No, No]),
    op("canary restart", "POST", "/v1/canaries/{name}/restart", [All, No, No]),
    op("demo history", "POST", "/v1/demo/history", [No, No, No]),
    op("limit list", "GET", "/v1/limits", [OrClient, OrClient, No]),
    op("limit show", "GET", "/v1/limits/{of}", [All, All, No]),
    op("alarm acknowledge", "POST", "/v1/alarms/{code}/acknowledge", [All, No, No]),
    op("certificate show", "GET", "/v1/certificate", [No, No, No]),
    op("certificate install", "PUT", "/v1/certificate", [No, No, No]),
    op("certificate remove", "DELETE", "/v1/certificate", [No, No, No]),
    op("dead-letter list", "GET", "/v1/dead-letters", [No, No, No]),
    op("dead-letter resend", "POST", "/v1/dead-letters/{selector}/resend", [No, No, No]),
    op("dead-letter discard", "DELETE", "/v1/dead-letters/{selector}", [No, No, No]),
    op("restore status", "GET", "/v1/restore-holds", [All, All, No]),
    op("restore resume", "POST", "/v1/restore-holds/{id}/resume", [No, No, No]),
    op("restore discard", "POST", "/v1/restore-holds/{id}/discard", [No, No, No]),
    op("ban list", "GET", "/v1/bans", [All, All, No]),
    op("ban add", "POST", "/v1/bans", [All, No, No]),
    op("ban lift", "DELETE", "/v1/bans/{source}", [All, No, No]),
    op("flow test", "GET", "/v1/flow", [No, No, No]),
    op("look-up test", "GET", "/v1/look-up", [No, No, No]),
    op("say", "GET", "/v1/say", [No, No, No]),
    op("say", "POST", "/v1/say", [No, No, No]),
    op("registration list", "GET", "/v1/registrations", [All, All, No]),
    op("extension list", "GET", "/v1/extensions", [All, All, No]),
    op("extension show", "GET", "/v1/extensions/{number}", [All, All, No]),
    op("extension import", "POST", "/v1/extensions/import", [No, No, No]),
    act("extension forward", "extension_forward", [Queues, No, Own]),
    act("extension dnd", "extension_dnd", [Queues, No, Own]),
    op("phone list", "GET", "/v1/phones", [All, All, No]),
    op("phone show", "GET", "/v1/phones/{mac}", [All, All, No]),
    op("phone add", "POST", "/v1/phones", [No, No, No]),
    op("phone import", "POST", "/v1/phones/import", [No, No, No]),
    op("phone renew", "POST", "/v1/phones/{mac}/renew", [No, No, No]),
    op("phone remove", "DELETE", "/v1/phones/{mac}", [No, No, No]),
    op("metrics", "GET", "/metrics", [All, All, No]),
    op("clock show", "GET", "/v1/clock", [Yes, Yes, No]),
    op("clock confirm", "POST", "/v1/clock/confirm", [No, No, No]),
    op("cluster show", "GET", "/v1/cluster", [Yes, Yes, No]),
    op("actor list", "GET", "/v1/actors", [All, All, No]),
    op("actor crash", "POST", "/v1/actors/{kind}/{id}/crash", [No, No, No]),
    op("node list", "GET", "/v1/nodes", [House, House, No]),
    op("node show", "GET", "/v1/nodes/{id}", [House, House, No]),
    op("node addresses", "GET", "/v1/nodes/addresses", [Yes, Yes, Yes]),
    op("node invite", "POST", "/v1/nodes/invite", [No, No, No]),
    act("node drain", "node_drain", [No, No, No]),
    act("node undrain", "node_undrain", [No, No, No]),
    act("node remove", "node_remove", [No, No, No]),
    op("site apply", "POST", "/v1/site", [No, No, No]),
    op("site show", "GET", "/v1/site", [No, No, No]),
    op("site check", "POST", "/v1/site/check", [No, No, No]),
    op("user list", "GET", "/v1/users", [Queues, No, No]),
    op("user add", "POST", "/v1/users", [Queues, No, No]),
    op("user reset", "POST", "/v1/users/{name}/reset", [Queues, No, No]),
    op("user pin", "PUT", "/v1/users/{name}/pin", [Queues, No, No]),
    op("user logout", "POST", "/v1/users/{name}/logout", [Queues, No, No]),
    op("user remove", "DELETE", "/v1/users/{name}", [Queues, No, No]),
    op("session show", "GET", "/v1/session", [Yes, Yes, Yes]),
    op("session token", "POST", "/v1/session/token", [Yes, Yes, Yes]),
    op("account password", "PUT", "/v1/session/password", [Yes, Yes, Yes]),
    op("account totp", "POST", "/v1/session/totp", [Yes, Yes, Yes]),
    op("account totp", "PUT", "/v1/session/totp", [Yes, Yes, Yes]),
    op("account pin", "PUT", "/v1/session/pin", [No, No, Own]),
    op("logout", "POST", "/v1/logout", [Yes, Yes, Yes]),
    op("site get", "GET", "/v1/site/objects/{section}", [Queues, No, No]),
    op("site get", "GET", "/v1/site/objects/{section}/{name}", [Queues, No, No]),
    op("site add", "POST", "/v1/site/objects/{section}", [Queues, No, No]),
    op("site set", "PATCH", "/v1/site/objects/{section}/{name}", [Queues, No, No]),
    op("site remove", "DELETE", "/v1/site/objects/{section}/{name}", [Queues, No, No]),
    op("site set", "POST", "/v1/site/edits", [Queues, No, No]),
    op("site history", "GET", "/v1/site/history", [Yes, No, No]),
    op("site rollback", "POST", "/v1/site/rollback", [Queues, No, No]),
    op("token create", "POST", "/v1/tokens", [ClientAdmin, No, No]),
    op("token list", "GET", "/v1/tokens", [ClientAdmin, No, No]),
    op("token revoke", "DELETE", "/v1/tokens/{id}", [ClientAdmin, No, No]),
    op("token renew-admin", "POST", "/v1/tokens/renew-admin", [No, No, No]),
    op("audit", "GET", "/v1/audit", [No, No, No]),
    op("audit findings", "GET", "/v1/audit/findings", [No, No, No]),
    op("backup", "GET", "/v1/backup", [No, No, No]),
    op("description of the interface", "GET", "/v1/openapi.json", [Yes, Yes, Yes]),
];

/// The table of the documentation, in Markdown.
pub fn table() -> String {
    let mut text =
        String::from("| Operation | HTTP | Supervisor | Reader | Agent |\n|---|---|---|---|---|\n");
    for one in OPERATIONS {
        let command = one.command.map(|command| format!(" `{command}`"));
        let command = command.unwrap_or_default();
        let [supervisor, reader, agent] = one.grants.map(Grant::word);
        let (name, method, path) = (one.name, one.method, one.path);
        text.push_str(&format!(
            "| {name} | `{method} {path}`{command} | {supervisor} | {reader} | {agent} |\n"
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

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
        for (place, one) in OPERATIONS.iter().enumerate() {
            let other = OPERATIONS[..place]
                .iter()
                .find(|other| key(other) == key(one));
            assert!(other.is_none(), "{one:?}");
        }
    }
}
