//! Access tokens and the audit trail. A command's authorisation is checked when it is committed.

use strowger_model::command::{Action, AuthoredCommand, Command, Rejection, Reply};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, NodeId, QueueName, TokenId};
use strowger_model::keys::secret_key;
use strowger_model::limits::{AUDIT_TEXT_BYTES, DAY_MS, TOKENS};
use strowger_model::operations::event::Value;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::{AuditRow, Author, Role, TokenOptions, TokenSpec};

use crate::harness::{World, expect_rejection, site, tenant};
use crate::rows::Replica;

pub fn spec(role: Role, name: &str) -> TokenSpec {
    TokenSpec {
        tenant: tenant(),
        name: name.to_string(),
        role,
        agent: (role == Role::Agent).then(|| AgentId::from("amy")),
        queues: [].into(),
        hash: [7; 32],
        client: None,
        teams: [].into(),
        is_client_admin: false,
        extension: None,
    }
}

fn create(spec: TokenSpec, ttl_ms: Option<u64>) -> Command {
    Command::TokenCreate { spec, ttl_ms, options: Default::default() }
}

/// Creates a token as the admin.
pub fn create_token(world: &mut World, spec: TokenSpec, ttl_ms: Option<u64>) -> TokenId {
    match propose_as(world, ADMIN, create(spec, ttl_ms)) {
        Reply::Token { token, .. } => token,
        other => panic!("no token: {other:?}"),
    }
}

const ADMIN: Author = Author::Admin { renewals: 0 };

fn propose_as(world: &mut World, author: Author, command: Command) -> Reply {
    world.propose(Command::Authored(AuthoredCommand {
        author,
        operation: "agent pause".to_string(),
        target: String::new(),
        command: Box::new(command),
        reason: None,
        idempotency: None,
    }))
}

fn pause(agent: &str) -> Command {
    Command::Act {
        id: "x".to_string(),
        tenant: tenant(),
        action: Action::Pause { agent: AgentId::from(agent), reason: "tea".to_string() },
    }
}

pub fn audit_trail(world: &World) -> Vec<AuditRow> {
    let rows = world.replica.rows.scan(Table::Audit, &[], None, usize::MAX);
    let rows = rows.iter().map(|(_, value)| decode_row(value));
    rows.map(|row| row.expect("decodable audit row")).collect()
}

fn conflict(reply: &Reply) -> &str {
    match expect_rejection(reply) {
        Rejection::Conflict(reason) => reason,
        other => panic!("expected a conflict: {other:?}"),
    }
}

#[test]
fn author_appears_in_events_and_audit_trail() {
    let mut world = World::with_agents(&["amy"]);
    let sue = create_token(&mut world, spec(Role::Supervisor, "sue"), None);
    assert_eq!(propose_as(&mut world, Author::Token(sue), pause("amy")), Reply::Done);
    let events = world.events();
    let paused = events.iter().find(|event| event.kind == "agent.state" && event.fields[0].1 == Value::from("paused"));
    let author = paused.expect("amy's pause event").fields.last().cloned();
    assert_eq!(author, Some(("author".to_string(), Value::from("sue"))));
    let reply = propose_as(&mut world, Author::Token(sue), pause("nobody"));
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
    world.sign_in("bob");
    let last = world.events().pop().expect("bob's sign-in event");
    assert!(last.fields.iter().all(|(name, _)| name != "author"));

    let trail = audit_trail(&world);
    let [created, done, refused] = trail.as_slice() else {
        panic!("one entry per authored command: {trail:?}");
    };
    assert_eq!((created.by.as_str(), created.token), ("admin", None));
    assert_eq!(created.target, sue.to_string());
    assert_eq!((done.by.as_str(), done.token), ("sue", Some(sue)));
    assert_eq!((done.operation.as_str(), &done.refused), ("agent pause", &None));
    assert_eq!(refused.refused.as_deref(), Some("no such agent nobody"));
}

#[test]
fn node_removal_is_audited_once() {
    let mut world = World::new();
    world.node_down(2, 1);
    let remove = Command::Act { id: String::new(), tenant: tenant(), action: Action::ForgetNode { node: NodeId(2) } };
    // The first command only records the request in the audit trail, before the node leaves the Raft group.
    for command in [Command::Tick, remove.clone()] {
        assert_eq!(propose_as(&mut world, ADMIN, command), Reply::Done);
    }
    assert_eq!(audit_trail(&world).len(), 1);
    let repeated = propose_as(&mut world, ADMIN, remove);
    assert!(matches!(expect_rejection(&repeated), Rejection::NotFound(_)));
    assert_eq!(audit_trail(&world).len(), 2, "a refusal is audited");
}

#[test]
fn revocation_takes_effect_within_the_same_entry() {
    let mut world = World::with_agents(&["amy"]);
    let token = create_token(&mut world, spec(Role::Supervisor, ""), None);
    let author = Author::Token(token);
    let revoke = Command::TokenRevoke { token };
    // Both land in one entry, as if proposed concurrently by two nodes.
    let late = Command::Authored(AuthoredCommand {
        author,
        operation: String::new(),
        target: String::new(),
        command: Box::new(pause("amy")),
        reason: None,
        idempotency: None,
    });
    let replies = world.propose_all(&[revoke.clone(), late]);
    assert_eq!(replies, [Reply::Done, Reply::Refused(Rejection::Unauthorized)]);
    assert_eq!(world.agent("amy").as_str(), "ready");
    assert!(matches!(expect_rejection(&world.propose(revoke)), Rejection::NotFound(_)));
    assert_eq!(audit_trail(&world).len(), 1, "only the creation is audited");
}

#[test]
fn token_expires() {
    let mut world = World::new();
    let token = create_token(&mut world, spec(Role::Reader, "board"), Some(DAY_MS));
    let author = Author::Token(token);
    world.advance(DAY_MS - 1);
    assert_eq!(world.state(|state| state.author_name(author)), Some("board".into()));
    world.advance(1);
    assert_eq!(world.state(|state| state.author_name(author)), None);
    assert!(world.state(|state| state.tokens.is_empty()));
    let events = world.events();
    assert!(events.iter().any(|event| event.kind == "token.ended"));
}

#[test]
fn renewal_invalidates_the_old_admin_token() {
    let mut world = World::new();
    let renewed = propose_as(&mut world, ADMIN, Command::AdminRenew);
    assert_eq!(renewed, Reply::AdminRenewed { renewals: 1 });
    let old = propose_as(&mut world, ADMIN, Command::Tick);
    assert_eq!(old, Reply::Refused(Rejection::Unauthorized));
    let new = Author::Admin { renewals: 1 };
    assert_eq!(propose_as(&mut world, new, Command::Tick), Reply::Done);
    let restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());
    world.propose(Command::Restored);
    assert_eq!(world.state(|state| state.meta.admin_renewals), 0);
}

#[test]
fn internal_commands_cannot_be_authored() {
    let mut world = World::new();
    let inner = Command::Authored(AuthoredCommand {
        author: ADMIN,
        operation: String::new(),
        target: String::new(),
        command: Box::new(Command::Tick),
        reason: None,
        idempotency: None,
    });
    for command in [Command::RaiseLevel { level: 1 }, inner] {
        let reply = propose_as(&mut world, ADMIN, command);
        assert_eq!(reply, Reply::Refused(Rejection::Unreadable));
    }
}

#[test]
fn invalid_token_specs_are_refused() {
    let mut world = World::new();
    create_token(&mut world, spec(Role::Reader, "board"), None);
    let create_with = |change: fn(&mut TokenSpec)| {
        let mut spec = spec(Role::Reader, "other");
        change(&mut spec);
        create(spec, None)
    };
    let conflicts: [fn(&mut TokenSpec); 9] = [
        |spec| spec.name = "board".to_string(),
        |spec| spec.name = "admin".to_string(),
        |spec| spec.name = TokenId(5).to_string(),
        |spec| spec.name = "x".repeat(65),
        |spec| spec.name = "a\nb".to_string(),
        |spec| spec.role = Role::Agent,
        |spec| spec.agent = Some(AgentId::from("amy")),
        |spec| spec.queues = (0..101).map(|n| QueueName::from(format!("q{n}"))).collect(),
        |spec| {
            spec.role = Role::Admin;
            spec.queues = [QueueName::from("support")].into();
        },
    ];
    for (n, change) in conflicts.into_iter().enumerate() {
        let reply = world.propose(create_with(change));
        assert!(!conflict(&reply).is_empty(), "{n}");
    }
    let unknown: [fn(&mut TokenSpec); 3] = [
        |spec| spec.queues = [QueueName::from("nowhere")].into(),
        |spec| spec.tenant = "another".into(),
        |spec| {
            spec.role = Role::Agent;
            spec.agent = Some(AgentId::from("nobody"));
        },
    ];
    for (n, change) in unknown.into_iter().enumerate() {
        let reply = world.propose(create_with(change));
        assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)), "{n}");
    }
    assert_eq!(world.state(|state| state.tokens.len()), 1);
}

#[test]
fn token_count_is_bounded() {
    let mut world = World::new();
    for n in 0..TOKENS {
        create_token(&mut world, spec(Role::Reader, &format!("board {n}")), None);
    }
    let reply = world.propose(create(spec(Role::Reader, "one more"), None));
    assert!(conflict(&reply).contains("revoke some"), "{reply:?}");
}

#[test]
fn agent_tokens_are_removed_with_the_agent() {
    let mut world = World::new();
    let token = create_token(&mut world, spec(Role::Agent, "amy's"), None);
    let other = create_token(&mut world, spec(Role::Reader, "board"), None);
    let mut reduced = site();
    reduced.agents.remove(&AgentId::from("amy"));
    world.apply_site(reduced, 1);
    world.apply_site(site(), 2);
    let remaining: Vec<TokenId> = world.state(|state| state.tokens.keys().copied().collect());
    assert!(remaining == [other], "{token} must not pass to a new agent of the same name");
}

#[test]
fn audit_trail_has_the_same_retention_as_cdrs() {
    let mut site = site();
    site.records_days = 2;
    let mut world = World::with_site(site);
    let long = Command::Authored(AuthoredCommand {
        author: ADMIN,
        operation: "ü".repeat(AUDIT_TEXT_BYTES),
        target: "x".repeat(10 * AUDIT_TEXT_BYTES),
        command: Box::new(Command::Tick),
        reason: None,
        idempotency: None,
    });
    world.propose(long);
    let entry = audit_trail(&world).pop().expect("an audit entry");
    assert_eq!((entry.operation.len(), entry.target.len()), (AUDIT_TEXT_BYTES, AUDIT_TEXT_BYTES));
    world.advance(2 * DAY_MS - 60_000);
    propose_as(&mut world, ADMIN, pause("nobody"));
    assert_eq!(audit_trail(&world).len(), 2, "nothing is pruned early");
    world.advance(200_000);
    assert_eq!(audit_trail(&world).len(), 1);
    assert!(audit_trail(&world)[0].refused.is_some(), "the newer one stays");
}

#[test]
fn tokens_and_audit_trail_survive_a_wrong_clock() {
    let mut world = World::new();
    let author = Author::Token(create_token(&mut world, spec(Role::Reader, "board"), Some(DAY_MS)));
    crate::cluster::clock::boot_a_year_ahead(&mut world);
    assert_eq!(world.state(|state| state.author_name(author)), None);
    crate::cluster::clock::step_back_a_year(&mut world);
    assert!(world.state(|state| state.author_name(author)).is_some());
    assert_eq!(audit_trail(&world).len(), 1);
    world.advance(DAY_MS);
    assert!(world.state(|state| state.tokens.is_empty()));
}

#[test]
fn revoking_an_ami_token_deletes_its_secret() {
    let (mut world, spec) = (World::new(), spec(Role::Supervisor, "crm"));
    let key = secret_key(&tenant(), &spec.ami_secret_name());
    let options = TokenOptions { ami_secret: Some(vec![1]), auto_answer: false };
    let command = Command::TokenCreate { spec, ttl_ms: None, options };
    assert_eq!(command.feature_level(), 3);
    let Reply::Token { token, .. } = world.propose(command) else { panic!("no token") };
    assert_eq!(world.replica.rows.get(Table::Secret, &key), Some(vec![1]));
    world.propose(Command::TokenRevoke { token });
    assert_eq!(world.replica.rows.get(Table::Secret, &key), None);
}
