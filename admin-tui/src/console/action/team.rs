//! Filtering agents by team, and moving them between teams and queues.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use strowger_api::{Agent, EditOp, SiteEdit, ops};

use super::bulk::BulkRun;
use super::{Plan, UserAction, WriteRequest, prompt_choice};
use crate::console::app::App;
use crate::console::i18n::english;
use crate::console::prompt::{InputPrompt, PromptPurpose};
use crate::console::target::Target;
use crate::console::views::target_name;
use crate::text;

/// A request holds at most 200 edits, and a move needs up to two per agent.
const AGENTS_PER_REQUEST: usize = 100;

/// A change of membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Move {
    /// Sets the team; an empty name clears it.
    Team,
    /// Replaces the queues.
    Queue,
    /// Adds a queue.
    Join,
    /// Removes a queue.
    Leave,
}

/// Each kind of move, with the prefix that identifies it in a prompt answer, and its label.
const MOVES: [(Move, char, &str); 4] = [
    (Move::Team, '@', english("move to team {name}")),
    (Move::Queue, '=', english("move to queue {name}")),
    (Move::Join, '+', english("add to queue {name}")),
    (Move::Leave, '~', english("remove from queue {name}")),
];

impl App {
    /// Teams in natural order, with their signed-in and total members.
    fn teams(&self) -> Vec<(&str, (usize, usize))> {
        let mut teams: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
        for agent in self.model.agents.iter() {
            if let Some(team) = &agent.team {
                let (signed_in, total) = teams.entry(team).or_default();
                *signed_in += usize::from(agent.state != "signed_out");
                *total += 1;
            }
        }
        let mut teams: Vec<_> = teams.into_iter().collect();
        teams.sort_by_cached_key(|(name, _)| text::natural_key(name));
        teams
    }

    pub(super) fn plan_team_filter(&self) -> Plan {
        let (translations, teams) = (self.translations(), self.teams());
        if teams.is_empty() {
            return self.refuse(english("no teams yet: press v on an agent to set one"));
        }
        let items = teams.into_iter().map(|(name, (signed_in, total))| {
            let label = translations.format(
                "{name}  {n} of {all} signed in",
                &[("name", name), ("n", &signed_in.to_string()), ("all", &total.to_string())],
            );
            prompt_choice(name, &label)
        });
        let text = translations.translate("show which team?").to_owned();
        Plan::Prompt(InputPrompt::choice(text, PromptPurpose::Team, items.collect()))
    }

    /// Asks where to move the marked agents, or else the selected one.
    pub(super) fn plan_move_prompt(&self, selected: &Target) -> Plan {
        let translations = self.translations();
        let mut agents: Vec<Target> =
            self.marked().into_iter().filter(|target| target.kind == selected.kind).cloned().collect();
        let subject = if agents.is_empty() {
            agents.push(selected.clone());
            target_name(&self.model, selected)
        } else {
            translations.format("{n} marked", &[("n", agents.len())])
        };
        let teams: Vec<&str> = self.teams().into_iter().map(|(name, _)| name).collect();
        let mut queues: Vec<&str> = self.model.dashboard.queues.iter().map(|queue| queue.name.as_str()).collect();
        queues.sort_by_cached_key(|name| text::natural_key(name));
        let mut items = vec![prompt_choice("", translations.translate("move to a new team"))];
        for (kind, prefix, label) in MOVES {
            let names = if kind == Move::Team { &teams } else { &queues };
            items.extend(names.iter().map(|&name| {
                prompt_choice(&format!("{prefix}{name}"), &translations.format(label, &[("name", name)]))
            }));
        }
        items.push(prompt_choice("@", translations.translate("remove from team")));
        let text = translations.format("move {who} to which team or queue?", &[("who", &subject)]);
        Plan::Prompt(InputPrompt::choice(text, PromptPurpose::Move(agents), items))
    }

    pub(super) fn plan_new_team(&self, agents: Vec<Target>, name: &str) -> Plan {
        if name.is_empty() {
            return self.refuse(english("no text entered"));
        }
        self.plan_move(agents, &format!("@{name}"))
    }

    /// Plans the chosen move. Agents are batched into as few requests as possible, because each request creates a
    /// configuration version.
    pub(super) fn plan_move(&self, agents: Vec<Target>, answer: &str) -> Plan {
        let translations = self.translations();
        let chosen =
            MOVES.into_iter().find_map(|(kind, prefix, label)| Some((kind, answer.strip_prefix(prefix)?, label)));
        let Some((kind, name, label)) = chosen else {
            let text = translations.translate("name of the new team").to_owned();
            return Plan::Prompt(InputPrompt::free_text(text, PromptPurpose::NewTeam(agents)));
        };
        let description =
            translations.format(if name.is_empty() { "remove from team" } else { label }, &[("name", name)]);
        let planned = agents.iter().map(|target| {
            (target, self.model.agent(&target.id).map(|agent| move_edits(agent, kind, name)).unwrap_or_default())
        });
        let (unchanged, changed): (Vec<_>, Vec<_>) = planned.partition(|(_, edits)| edits.is_empty());
        let request = |edits: Vec<&SiteEdit>| WriteRequest::send(ops::site_edit(), json!({ "edits": edits }));
        let steps = changed.chunks(AGENTS_PER_REQUEST).map(|chunk| {
            let pairs = chunk.iter().flat_map(|(_, edits)| edits);
            let action = UserAction {
                description: description.clone(),
                request: request(pairs.clone().map(|(edit, _)| edit).collect()),
                undo: Some(request(pairs.rev().map(|(_, inverse)| inverse).collect())),
            };
            let targets: Vec<&Target> = chunk.iter().map(|(target, _)| *target).collect();
            self.bulk_step(&targets, Plan::Confirm(action))
        });
        let skipped = unchanged.iter().map(|(target, _)| self.bulk_step(&[*target], self.refuse_no_change()));
        Plan::Bulk(BulkRun::new(&description, steps.chain(skipped).collect()))
    }
}

/// Builds the site edits that move an agent, each paired with its inverse. Temporary assignments are unaffected.
fn move_edits(agent: &Agent, kind: Move, name: &str) -> Vec<(SiteEdit, SiteEdit)> {
    let edit = |op, key: &str, value: Value| SiteEdit {
        op,
        section: "agent".to_owned(),
        name: agent.id.clone(),
        values: [(key.to_owned(), value)].into(),
    };
    let permanent = agent.queues.iter().filter(|queue| !agent.temporary_assignments.contains_key(*queue));
    let (matching, others): (Vec<&str>, Vec<&str>) = permanent.map(String::as_str).partition(|queue| *queue == name);
    let missing = if matching.is_empty() { vec![name] } else { Vec::new() };
    let (added, removed) = match kind {
        Move::Team if agent.team.as_deref().unwrap_or_default() == name => return Vec::new(),
        Move::Team => {
            return vec![(edit(EditOp::Update, "team", json!(name)), edit(EditOp::Update, "team", json!(agent.team)))];
        }
        Move::Queue => (missing, others),
        Move::Join => (missing, Vec::new()),
        Move::Leave => (Vec::new(), matching),
    };
    [(added, EditOp::AddItems, EditOp::RemoveItems), (removed, EditOp::RemoveItems, EditOp::AddItems)]
        .into_iter()
        .filter(|(queues, ..)| !queues.is_empty())
        .map(|(queues, op, inverse)| (edit(op, "queues", json!(queues)), edit(inverse, "queues", json!(queues))))
        .collect()
}
