//! Runs every operation against the first client's rows, under every role and scope.

use serde_json::{Value, json};
use strowger_api::ops::{self, Access, Class};
use strowger_model::command::{Command, Reply};
use strowger_model::ids::NodeId;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::ban::{BanReason, Suspect};
use strowger_service::security::permissions::{self, Permissions};

use super::fixture::Fixture;
use super::requests::{Request, Template, Values, items};
use super::snapshot::Snapshot;
use super::{PEOPLE, SUBJECT, assert_none};

/// An agent who serves both clients, and is therefore hidden from each client's users.
const SHARED_AGENT: &str = "zorro";

#[tokio::test(flavor = "multi_thread")]
async fn every_request_is_valid_for_an_administrator() {
    let fixture = Fixture::seed("").await;
    let admin = fixture.bench.token(json!({"role": "admin", "name": "root"})).await;
    let mut errors = Vec::new();
    for template in templates(&fixture, 0) {
        let token = template.setting("$token").as_str().unwrap_or(&admin);
        let (mut is_reached, mut first) = (false, None);
        for request in template.requests() {
            let (status, response) = fixture.send(token, &request).await;
            let is_expected = template.setting("$error").as_str().is_some_and(|error| response.contains(error));
            // A 409 also counts: a conflict with an object's state is detected only after validation and lookup.
            is_reached |= status < 300 || status == 409 || is_expected;
            let outcome = format!("{request}: {status} {response:.300}");
            if status >= 300 && ![404, 409].contains(&status) && !is_expected {
                errors.push(format!("fix requests.txt for {outcome}"));
            }
            first.get_or_insert(outcome);
        }
        errors.extend(first.filter(|_| !is_reached).map(|outcome| format!("fix requests.txt for {outcome}")));
    }
    assert_none(errors);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_crosses_clients() {
    let fixture = Fixture::seed("").await;
    super::events::assert_catalogue_is_scoped(&fixture).await;
    let mut principals = ["reader", "agent", "supervisor", "admin"].map(|role| {
        let agent = (role == "agent").then(|| fixture.variables[2].get("agent"));
        Principal::out_of_scope(&fixture, json!({"role": role, "client": "acme", "agent": agent}))
    });
    for principal in &mut principals {
        principal.hidden.push(SHARED_AGENT.to_owned());
    }
    assert_none(check_all_operations(&fixture, &mut principals).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_exceeds_a_queue_agent_or_extension_scope() {
    let fixture = Fixture::seed("").await;
    let [queue, agent] = ["queue", "agent"].map(|name| fixture.variables[2].get(name));
    let scopes = [
        json!({"role": "reader", "queues": [queue]}),
        json!({"role": "agent", "agent": agent}),
        json!({"role": "user", "extension": "1032"}),
        json!({"role": "team_lead", "teams": [format!("{agent}-team")]}),
        json!({"role": "supervisor", "queues": [queue]}),
    ];
    assert_none(
        check_all_operations(&fixture, &mut scopes.map(|access| Principal::out_of_scope(&fixture, access))).await,
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_exposes_history_of_reused_agent_id() {
    let fixture = Fixture::seed("").await;
    fixture.end_live_calls().await;
    let (agent, queue) = (fixture.variables[0].get("agent"), fixture.variables[2].get("queue"));
    let without = fixture.site.replace(&agent, "zeta1-replacement");
    fixture.apply(&without).await;
    fixture.apply(&format!("{without}[[agent]]\nid = '{agent}'\nextension = '1900'\nqueues = ['{queue}']\n")).await;
    let scopes = [json!({"role": "agent", "agent": agent}), json!({"role": "supervisor", "client": "acme"})];
    let mut principals =
        scopes.map(|access| Principal { agent: agent.clone(), ..Principal::out_of_scope(&fixture, access) });
    // Sequentially, because the supervisor may remove the agent.
    for principal in principals.chunks_mut(1) {
        assert_none(check_all_operations(&fixture, principal).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_reveals_masked_data() {
    let fixture = Fixture::seed("[privacy]\nsupervisor = 'last 4'\nagent = 'last 4'\n").await;
    // Password guessing can name any account, including a customer's number.
    let suspect = Suspect {
        source: [198, 51, 100, 8].into(),
        account: Some(SUBJECT.number.to_owned()),
        cause: BanReason::BruteForce,
        count: 5,
    };
    let ban = Command::Suspects { node: NodeId(1), suspects: vec![suspect] };
    assert_eq!(crate::privacy::propose(&fixture.bench, ban).await, Reply::Done);
    let agent = fixture.variables[0].get("agent");
    let scopes = [
        json!({"role": "reader"}),
        json!({"role": "reader", "client": SUBJECT.client}),
        json!({"role": "agent", "agent": agent}),
        json!({"role": "auditor"}),
        json!({"role": "supervisor"}),
    ];
    let mut principals = scopes.map(|access| Principal {
        access,
        token: String::new(),
        masked_responses: 0,
        agent: agent.clone(),
        // The seeded notes use the second format.
        hidden: PEOPLE
            .iter()
            .map(|person| person.subscriber_number())
            .chain(["9944 9944"])
            .map(str::to_owned)
            .collect(),
        is_out_of_scope: false,
    });
    // A wallboard shows neither names nor content.
    principals[0].hidden.extend(PEOPLE.map(|person| person.marker.to_owned()));
    assert_none(check_all_operations(&fixture, &mut principals).await);
    for principal in principals {
        assert!(principal.masked_responses >= 10, "{} received too few masked responses", principal.access);
    }
}

struct Principal {
    /// The request body that creates its token.
    access: Value,
    token: String,
    /// An agent in its scope.
    agent: String,
    /// The markers that it may not see.
    hidden: Vec<String>,
    /// The first client's rows are outside its scope.
    is_out_of_scope: bool,
    masked_responses: usize,
}

impl Principal {
    fn out_of_scope(fixture: &Fixture, access: Value) -> Self {
        Self {
            access,
            token: String::new(),
            masked_responses: 0,
            agent: fixture.variables[2].get("agent"),
            hidden: fixture.first_client_markers(),
            is_out_of_scope: true,
        }
    }

    async fn renew_token(&mut self, fixture: &Fixture) {
        let mut access = self.access.clone();
        access["name"] = json!(format!("walker{}", log_index(fixture)));
        self.token = fixture.bench.token(access).await;
    }

    /// The first word in `text` that contains a hidden marker and is not allowed, with its preceding context.
    fn leak(&self, text: &str, is_allowed: impl Fn(&str) -> bool) -> Option<String> {
        let is_word = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        occurrences(text, &self.hidden).into_iter().find_map(|(start, marker)| {
            let end = text.len() - text[start + marker.len()..].trim_start_matches(is_word).len();
            let word = &text[start..end];
            (!word.starts_with(&self.agent) && !is_allowed(word))
                .then(|| text[text.floor_char_boundary(start.saturating_sub(80))..end].to_owned())
        })
    }

    /// Sends a request and describes any leak or unexpected status in the response.
    async fn check(&mut self, fixture: &Fixture, template: &Template, request: &Request) -> Option<String> {
        let (mut status, mut response) = fixture.send(&self.token, request).await;
        if response.contains("exceeded the command rate limit") {
            self.renew_token(fixture).await;
            (status, response) = fixture.send(&self.token, request).await;
        }
        self.masked_responses += usize::from(status == 200 && response.contains("****9944"));
        let is_staff = self.is_out_of_scope && self.access["client"].is_null();
        let is_visible = |word: &str| {
            is_staff
                && items(template.setting("$staff_see"))
                    .filter_map(Value::as_str)
                    .any(|prefix| word.starts_with(prefix))
        };
        // Errors and search forms repeat the request.
        let may_echo = status >= 400 || !request.path.starts_with("/v1");
        let sent = request.to_string();
        if let Some(leak) = self.leak(&response, |word| is_visible(word) || may_echo && sent.contains(word)) {
            return Some(format!("{status} reveals `{leak}`"));
        }
        let target = if template.operation.command.is_some() { &sent } else { request.path.split('?').next()? };
        let is_foreign = self.is_out_of_scope && self.leak(target, is_visible).is_some();
        let is_expected = template.setting("$error").as_str().is_some_and(|error| response.contains(error));
        // A conflict would show that the request got past authorisation.
        let is_unexpected = match self.is_granted(fixture, template) {
            false => status != 403,
            true => {
                (status >= 500 || status == 401) && !is_expected
                    || is_foreign
                        && (status < 400 || status == 409 && *template.setting("$refusal") != 409)
                        && response != "[]"
            }
        };
        is_unexpected.then(|| format!("unexpected {status} {response:.200}"))
    }

    fn is_granted(&self, fixture: &Fixture, template: &Template) -> bool {
        let principal = fixture.bench.context.authenticate(&self.token).expect("a valid token");
        let needs_unmasked = template.operation.path == ops::sql_query::OPERATION.path;
        template.operation.permits(principal.role, &principal.scope)
            && (!needs_unmasked || principal.mask.shows_numbers())
    }

    /// Describes a change outside this principal's scope, if any.
    fn out_of_scope_change(&self, fixture: &Fixture, before: &Snapshot, after: &Snapshot) -> Option<String> {
        let mut idle = None;
        // Audit and Reply also record rejected requests, and a background job updates Alarm. The site is compared
        // separately, by section.
        let mut ignored = vec![Table::Audit, Table::Reply, Table::Alarm, Table::Site];
        if before.site != after.site {
            // Any new version recomputes all business hours.
            ignored.extend([Table::Hours, Table::Timer]);
        }
        let tables = Table::ALL.into_iter().filter(|table| !ignored.contains(table));
        for row in tables.flat_map(|table| after.difference(before, table).chain(before.difference(after, table))) {
            let text = row.text();
            if ["command.outcome", "alarm.raised", "alarm.cleared"].iter().any(|kind| text.contains(kind))
                || !row.belongs_to(SUBJECT.client) && self.leak(&text, |_| false).is_none()
            {
                continue;
            }
            // Any commit also fires the timers that are due.
            let now = fixture.bench.context.state.read().meta.now;
            let idle = idle.get_or_insert_with(|| before.after([(now.0, Command::Tick)]));
            let is_timer_effect = match before.get(row.table, row.key) {
                // The key of a new row may depend on its position in the log.
                None => idle.difference(before, row.table).any(|new| before.get(new.table, new.key).is_none()),
                old => idle.get(row.table, row.key) != old,
            };
            if !is_timer_effect {
                return Some(format!("changes {row}"));
            }
        }
        None
    }

    /// The sections of the site file that are outside its scope.
    async fn foreign_sections(&self, fixture: &Fixture) -> Vec<String> {
        let site = fixture.bench.get("/v1/site").await;
        let sections = site["text"].as_str().expect("the site file").split("\n[");
        sections
            .filter(|section| self.leak(section, |_| false).is_some())
            .map(|section| section.trim().to_owned())
            .collect()
    }
}

/// The offset of every marker in a text. It takes one pass, because unoptimised substring search is slow.
fn occurrences<'m>(text: &str, markers: &'m [String]) -> Vec<(usize, &'m str)> {
    let mut is_suffix = [[false; 256]; 256];
    for marker in markers {
        let [.., previous, last] = *marker.as_bytes() else {
            panic!("marker `{marker}` is too short");
        };
        is_suffix[usize::from(previous)][usize::from(last)] = true;
    }
    let (bytes, mut found) = (text.as_bytes(), Vec::new());
    for end in 2..bytes.len() + 1 {
        if is_suffix[usize::from(bytes[end - 2])][usize::from(bytes[end - 1])] {
            let ending = markers.iter().filter(|marker| bytes[..end].ends_with(marker.as_bytes()));
            found.extend(ending.map(|marker| (end - marker.len(), marker.as_str())));
        }
    }
    found
}

#[test]
fn markers_are_found_anywhere_in_a_text() {
    let markers = ["ab", "cab"].map(str::to_owned);
    assert_eq!(occurrences("ab é cab", &markers), [(0, "ab"), (7, "ab"), (6, "cab")]);
}

/// Request templates for every operation, with a person's IDs. Reads come first, and operations that delete objects
/// others need come last.
pub(super) fn templates(fixture: &Fixture, person: usize) -> Vec<Template> {
    let values = Values::new(|name| fixture.variables[person].get(name));
    let operations = permissions::all().chain(ops::all().filter(|operation| operation.access == Access::Public));
    let mut templates: Vec<_> = operations.flat_map(|operation| values.templates(operation)).collect();
    templates
        .sort_by_key(|template| (template.operation.method != "GET", template.setting("$order").as_i64().unwrap_or(0)));
    templates
}

fn log_index(fixture: &Fixture) -> u64 {
    fixture.bench.context.state.read().meta.index
}

async fn check_all_operations(fixture: &Fixture, principals: &mut [Principal]) -> Vec<String> {
    let mut errors = Vec::new();
    for principal in &mut *principals {
        principal.renew_token(fixture).await;
        // The `user` role has no event stream; the operations loop below checks that it is refused.
        if principal.access["role"] == "user" {
            continue;
        }
        for event in super::events::replay(fixture, &principal.token, &principal.agent).await {
            let leak = principal.leak(&event.to_string(), |_| false);
            errors.extend(leak.map(|_| format!("{} receives {event}", principal.access)));
        }
    }
    let sections = principals[0].foreign_sections(fixture).await;
    let (mut index, mut before) = (log_index(fixture), fixture.snapshot());
    for (foreign, in_scope) in templates(fixture, 0).iter().zip(&templates(fixture, 2)) {
        // A login ignores the token.
        if foreign.operation.class == Class::Login {
            continue;
        }
        let mut requests = foreign.requests();
        if principals[0].is_out_of_scope {
            let is_allowed = |input: &str| {
                principals[0].access["client"].is_null()
                    && items(in_scope.setting("$handover")).any(|value| value == input)
            };
            let reads = in_scope.requests().into_iter().filter(|request| request.method == "GET");
            for request in in_scope.mixed_with(foreign, is_allowed).into_iter().chain(reads) {
                if !requests.contains(&request) {
                    requests.push(request);
                }
            }
        }
        for principal in &mut *principals {
            let count = if principal.is_granted(fixture, foreign) { requests.len() } else { 1 };
            for request in &requests[..count] {
                let mut found = Vec::from_iter(principal.check(fixture, foreign, request).await);
                if principal.is_out_of_scope && log_index(fixture) != index {
                    let after = fixture.snapshot();
                    found.extend(principal.out_of_scope_change(fixture, &before, &after));
                    if before.site != after.site && principal.foreign_sections(fixture).await != sections {
                        found.push("changes the site outside its scope".to_owned());
                    }
                    (index, before) = (log_index(fixture), after);
                }
                errors.extend(found.iter().map(|error| format!("{} {request}: {error}", principal.access)));
            }
        }
    }
    errors
}
