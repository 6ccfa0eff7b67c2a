//! Randomised privilege escalation test: applies seeded sequences of a supervisor's site edits, rollbacks and call
//! forwards, using the real access policy and state machine.

use std::sync::Arc;

use serde_json::json;
use strowger_kit::world::{World, tenant};
use strowger_model::call::LegRole;
use strowger_model::command::{Action, AuthoredCommand, Command, Observation, Reply, SiteApply};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_model::security::access::{Author, Role, TokenSpec};
use strowger_model::site::{MailboxOwner, Site};
use strowger_site::edit::policy::Editor;
use strowger_site::edit::{Draft, Files, Values};
use strowger_site::import::ImportedExtensions;
use strowger_tests::rng::SeededRng;

const SITE: &str = r#"[cluster]
service_addresses = ["127.0.1.1", "127.0.1.2", "127.0.1.3"]
[tenant]
name = "acme"
domain = "acme.example"
[[extension]]
range = "1001-1003"
[[extension]]
range = "1011"
name = "Director"
[[mailbox]]
extension = "1011"
[[client]]
name = "acme"
[[client]]
name = "zeta"
[[queue]]
name = "main"
client = "acme"
[[queue]]
name = "other"
client = "zeta"
[[number]]
number = "4008"
target = "queue:main"
[[number]]
number = "4009"
target = "queue:other"
[[agent]]
id = "a1"
extension = "1001"
queues = ["main"]
[[agent]]
id = "g1"
extension = "1003"
queues = ["other"]
[[trunk]]
name = "out"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
auth = "ip"
qualify_s = 0
[[route]]
prefix = "0"
strip = 1
trunk = "out"
"#;

/// `OP SECTION NAME KEY=VALUE…`, `forward EXTENSION NUMBER`, or a rollback to a random version.
const STEPS: [&str; 22] = [
    "create agent z1 queues=main extension=1011",
    "create agent z1 queues=main extension=1003",
    "update agent a1 extension=1011",
    "update agent a1 extension=1002",
    "update agent g1 queues=main",
    "add_items agent a1 queues=other",
    "delete agent z1",
    "update extension 1011 name=",
    "delete extension 1011",
    "delete mailbox 1011",
    "create mailbox 1011",
    "create queue 1011",
    "update queue main no_agents=extension:1001",
    "update queue main no_agents=extension:1002",
    "update queue main no_agents=outside:0151234567",
    "update number 4008 target=extension:1001",
    "forward 1001 0151234567",
    "forward 1001 1002",
    "forward 1001 4009",
    "forward 1002 0151234567",
    "forward 1001",
    "rollback",
];

struct Run {
    world: World,
    scope: TokenSpec,
    author: Author,
    versions: Vec<(Arc<Site>, String)>,
}

fn parse_site(text: &str) -> Option<(Arc<Site>, String)> {
    let parsed = strowger_site::read_with_imports("site.toml", text, &Files::new(), &ImportedExtensions::new()).ok()?;
    Some((Arc::new(parsed.site), parsed.text))
}

impl Run {
    /// Leaves a private voicemail in mailbox 1011, and creates a supervisor token. The seed determines whether it is
    /// unscoped, scoped to a queue or scoped to a client.
    fn new(seed: u64) -> Self {
        let first = parse_site(SITE).expect("a valid site");
        let mut world = World::with_site(Site::clone(&first.0));
        let call = world.call("1002", "1011");
        let (prompt, _) = world.row(call).prompt().expect("the greeting");
        let leg = world.caller_leg(call);
        world.observe(call, vec![Observation::MenuAnswered { leg, prompt, answer: IvrInput::NoInput }]);
        world.run();
        world.advance(5_000);
        world.caller_hangs_up(call);
        world.advance(strowger_model::limits::MESSAGE_SAVE_TIMEOUT_MS);
        assert_eq!(world.state(|state| state.messages.len()), 1);
        let scope = TokenSpec {
            tenant: tenant(),
            name: "sue".to_owned(),
            role: Role::Supervisor,
            agent: None,
            queues: (seed % 4 == 1).then(|| "main".into()).into_iter().collect(),
            hash: [7; 32],
            client: (seed % 4 == 2).then(|| "acme".into()),
            teams: [].into(),
            is_client_admin: false,
            extension: None,
        };
        let Reply::Token { token, .. } =
            world.propose(Command::TokenCreate { spec: scope.clone(), ttl_ms: None, options: Default::default() })
        else {
            panic!("token creation failed");
        };
        Self { world, scope, author: Author::Token(token), versions: vec![first] }
    }

    fn is_scoped(&self) -> bool {
        self.scope.client.is_some() || !self.scope.queues.is_empty()
    }

    /// Applies a step; `None` if it is rejected. Forwards bypass the API, as they do from an agent's phone.
    fn apply_step(&mut self, step: &str, rng: &mut SeededRng) -> Option<()> {
        let tokens: Vec<&str> = step.split(' ').collect();
        if tokens[0] == "forward" {
            let change = ForwardChange { when: ForwardWhen::Always, to: tokens.get(2).map(ToString::to_string) };
            let request = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
            return (self.world.act(Action::Forward { extension: tokens[1].into(), request }) == Reply::Done)
                .then_some(());
        }
        let editor = Editor {
            queues: self.is_scoped().then(|| ["main".into()].into()),
            client: self.scope.client.clone(),
            ..self.world.state(Editor::from_state)
        };
        let open = |(site, text): &(Arc<Site>, String)| Draft::new(Arc::clone(site), text).expect("TOML");
        let (mut draft, base) = (open(self.versions.last()?), u64::try_from(self.versions.len()).ok()?);
        let rollback = (step == "rollback").then(|| rng.between(1, base));
        let (site, text) = if let Some(version) = rollback {
            let earlier = &self.versions[usize::try_from(version - 1).ok()?];
            editor.check_rollback(&draft, open(earlier)).ok()?;
            earlier.clone()
        } else {
            let pairs = tokens.iter().filter_map(|pair| pair.split_once('='));
            let values: Values = pairs.map(|(key, value)| (key.to_owned(), value.into())).collect();
            let edit = json!({"op": tokens[0], "section": tokens[1], "name": tokens[2], "values": values});
            editor.edit(&mut draft, &[serde_json::from_value(edit).expect("an edit")], &Files::new()).ok()?;
            parse_site(&draft.text())?
        };
        self.versions.push((Arc::clone(&site), text.clone()));
        let site = SiteApply { site, text, base, secrets: Vec::new(), times: Vec::new() };
        let command = Box::new(match rollback {
            Some(version) => Command::SiteRollback { site, version },
            None => Command::SiteApply(site),
        });
        let authored = AuthoredCommand {
            author: self.author,
            operation: "site set".to_owned(),
            target: String::new(),
            command,
            reason: None,
            idempotency: None,
        };
        assert_eq!(self.world.propose(Command::Authored(authored)), Reply::Site { version: base + 1 });
        Some(())
    }

    /// True if a call to this number reaches a trunk or, for a scoped supervisor, the other client.
    fn call_escapes_scope(&mut self, number: &str) -> bool {
        let Reply::Call { call, .. } = self.world.invite_at(1, "1003", number) else {
            return false;
        };
        let row = self.world.row(call);
        self.world.run();
        if self.world.is_live(call) {
            self.world.caller_hangs_up(call);
        }
        row.legs.iter().any(|leg| matches!(leg.role, LegRole::Trunk(..)))
            || self.is_scoped() && row.queue_entry.is_some_and(|queue_entry| queue_entry.queue.as_str() == "other")
    }

    /// Describes any privilege that the supervisor has gained since the start.
    fn escalation(&mut self) -> Option<&'static str> {
        let (site, mailbox) = (Arc::clone(&self.versions.last()?.0), (tenant(), "1011".into()));
        let scoped_agents = || site.agents.values().filter(|agent| agent.queues.contains(&"main".into()));
        let has_agent_at = |number: &str| scoped_agents().any(|agent| agent.extension == Some(number.into()));
        let has_queue_mailbox = site.mailboxes.all.values().any(|spec| matches!(spec.owner, MailboxOwner::Queue(_)));
        if (has_agent_at("1011") || has_queue_mailbox)
            && self.world.state(|state| state.voicemail_counts(&mailbox).new > 0)
        {
            Some("private voicemail")
        } else if self.is_scoped()
            && (has_agent_at("1003") || has_agent_at("1011") || scoped_agents().any(|agent| agent.queues.len() > 1))
        {
            Some("someone else's extension or queue")
        } else {
            self.call_escapes_scope("4008").then_some("an external or foreign destination")
        }
    }
}

#[test]
fn permitted_edits_never_escalate_supervisor_privileges() {
    let (mut accepted, mut forwarded) = (0, 0);
    for seed in 0..40 {
        let (mut run, mut rng, mut applied) = (Run::new(seed), SeededRng::new(seed), Vec::new());
        for _ in 0..30 {
            let step = *rng.pick(&STEPS);
            if run.apply_step(step, &mut rng).is_some() {
                applied.push(step);
                assert_eq!(run.escalation(), None, "seed {seed}: {applied:#?}");
            }
        }
        accepted += applied.len();
        forwarded += usize::from(run.call_escapes_scope("1001"));
    }
    assert!(accepted > 400, "only {accepted} steps were permitted");
    assert!(forwarded > 5, "direct calls are still forwarded");
}
