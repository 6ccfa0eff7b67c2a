//! Which commands currently apply to the selected target, and their priority. The key bar offers these; the rest remain
//! in the help and the palette.

use strowger_api::ops::{self, Operation};

use super::keys::Verb;
use super::model::Model;
use super::target::{Target, TargetKind};

/// A command's rank in the key bar, lowest first; `None` if it does not currently apply to the target.
pub fn key_priority(model: &Model, verb: Verb, target: &Target) -> Option<u8> {
    match target.kind {
        _ if verb == Verb::Acknowledge => {
            super::views::unacknowledged(model, target).map(|_| if target.kind == TargetKind::Alarm { 0 } else { 8 })
        }
        TargetKind::Agent => of_agent(model, verb, &target.id),
        TargetKind::Call => of_call(model, verb, &target.id),
        TargetKind::Node => {
            let node = model.nodes.iter().find(|node| node.id == target.id);
            let is_out = node.is_some_and(|node| node.state == "draining");
            in_or_out(verb, is_out)
        }
        TargetKind::Trunk => {
            let trunk = model.trunks.iter().find(|trunk| trunk.name == target.id);
            in_or_out(verb, trunk.is_some_and(|trunk| trunk.off))
        }
        TargetKind::Case => of_case(model, verb, &target.id),
        TargetKind::Campaign => {
            let state = model.campaign(&target.id).map(|one| one.state.as_str());
            match verb {
                Verb::Halt => (state != Some("paused")).then_some(1),
                Verb::Resume => (state == Some("paused")).then_some(0),
                _ => Some(2),
            }
        }
        TargetKind::LeadList => {
            let state = model.lead_list(&target.id)?.state.as_str();
            matches!((verb, state), (Verb::Halt, "active") | (Verb::Resume, "paused")).then_some(0)
        }
        TargetKind::Unreached => {
            let mut callers = model.unreached.iter();
            let caller = callers.find(|caller| caller.id == target.id);
            let is_possible = caller.is_none_or(|caller| match verb {
                Verb::CallBack => caller.no_callback.is_none(),
                Verb::Dial => caller.dial.is_some(),
                _ => true,
            });
            is_possible.then_some(0)
        }
        TargetKind::Alarm
        | TargetKind::Queue
        | TargetKind::Callback
        | TargetKind::Mailbox
        | TargetKind::Message
        | TargetKind::Phone
        | TargetKind::Conversation
        | TargetKind::MessageProblem
        | TargetKind::Channel
        | TargetKind::Review
        | TargetKind::Resource
        | TargetKind::Hours
        | TargetKind::Customer
        | TargetKind::Talk
        | TargetKind::Past
        | TargetKind::Ladder
        | TargetKind::Talks
        | TargetKind::Cases
        | TargetKind::Tasks
        | TargetKind::Task
        | TargetKind::Trial
        | TargetKind::Step
        | TargetKind::Segment
        | TargetKind::Document
        | TargetKind::List => Some(0),
    }
}

/// The operation that a verb needs permission for; `None` if a generic list has none.
pub fn operation(model: &Model, verb: Verb, kind: TargetKind) -> Option<&'static Operation> {
    let command = |tag: &str| ops::COMMANDS.iter().find(|one| one.command == Some(tag));
    let generic = |method: &str| Some(model.resources.stack.last()?.entry.item_action(method)?.operation);
    Some(match (verb, kind) {
        (Verb::Edit, TargetKind::Resource) => generic("PATCH")?,
        (_, TargetKind::Resource) => generic("DELETE")?,
        (Verb::Retry | Verb::Dismiss, _) | (_, TargetKind::Conversation) => ops::interaction_command::OPERATION,
        (Verb::Edit, TargetKind::Customer) => ops::customer_edit::OPERATION,
        (Verb::Edit | Verb::Move, _) => ops::site_edit::OPERATION,
        (Verb::Pause, _) => command("agent_pause")?,
        (Verb::Ready, _) => command("agent_ready")?,
        (Verb::SignIn, _) => command("agent_sign_in")?,
        (Verb::SignOut, _) => command("agent_sign_out")?,
        (Verb::Message, _) => command("message")?,
        (Verb::HelpSeen, _) => command("help_seen")?,
        (Verb::Acknowledge, _) => ops::alarm_acknowledge::OPERATION,
        (Verb::First, _) => command("call_prioritize")?,
        (Verb::Prefer, _) => command("call_prefer")?,
        (Verb::Lend, _) => ops::queue_add_agent::OPERATION,
        (Verb::Invite, _) => ops::user_add::OPERATION,
        (Verb::HangUp, _) => command("call_hangup")?,
        (Verb::Listen | Verb::Whisper | Verb::Barge | Verb::TakeOver, _) => command("call_listen")?,
        (Verb::PassOn | Verb::AskFirst, _) => command("call_transfer")?,
        (Verb::Connect, _) => command("call_complete")?,
        (Verb::TakeBack, _) => command("call_reconnect")?,
        (Verb::JoinAll, _) => command("call_join")?,
        (Verb::Park, _) => command("call_park")?,
        (Verb::Record, _) => command("call_record")?,
        (Verb::Hear, TargetKind::Message) => ops::mailbox_play::OPERATION,
        (Verb::Hear, _) => ops::recording_play::OPERATION,
        (Verb::Link, TargetKind::Review) => ops::review_show::OPERATION,
        (Verb::Link, _) => ops::recording_link::OPERATION,
        (Verb::Review, _) => ops::review_add::OPERATION,
        (Verb::Mark, _) => ops::recording_mark::OPERATION,
        (Verb::Dial, _) => command("call_dial")?,
        (Verb::CallBack, _) => command("callback_take")?,
        (Verb::Cancel, _) => ops::callback_cancel::OPERATION,
        (Verb::Give, _) => ops::mailbox_forward::OPERATION,
        (Verb::Delete, _) => ops::mailbox_delete::OPERATION,
        (Verb::Forward, _) => command("extension_forward")?,
        (Verb::Silence | Verb::Ring, _) => command("extension_dnd")?,
        (Verb::TakeOut, TargetKind::Node) => command("node_drain")?,
        (Verb::PutBack, TargetKind::Node) => command("node_undrain")?,
        (Verb::TakeOut | Verb::PutBack, _) => command("trunk_use")?,
        (Verb::Open | Verb::Close | Verb::Follow | Verb::NightMode, _) => command("hours_override")?,
        (Verb::List, _) => ops::task_add::OPERATION,
        (Verb::Date, TargetKind::Task) => ops::task_edit::OPERATION,
        (Verb::Assign | Verb::Note | Verb::Advance | Verb::Date | Verb::Settle | Verb::Reopen, _) => {
            ops::case_edit::OPERATION
        }
        (Verb::Halt | Verb::Resume, TargetKind::LeadList) => ops::list_set::OPERATION,
        (Verb::Halt, _) => ops::campaign_pause::OPERATION,
        (Verb::Resume, _) => ops::campaign_resume::OPERATION,
        (Verb::DryRun, _) => ops::campaign_try::OPERATION,
        (Verb::Drop, _) => ops::task_drop::OPERATION,
    })
}

/// Dialling ranks first, since the customer expects a call. An overdue case needs reassigning or rescheduling.
fn of_case(model: &Model, verb: Verb, id: &str) -> Option<u8> {
    let case = model.find_case(id);
    let is_closed = case.is_some_and(|case| case.state == "closed");
    let is_overdue = case.is_some_and(|case| case.overdue);
    match verb {
        Verb::Reopen => is_closed.then_some(0),
        Verb::Note => Some(3),
        Verb::Dial => Some(if is_closed { 4 } else { 0 }),
        _ if is_closed => None,
        Verb::Assign => Some(1),
        Verb::Date if is_overdue => Some(2),
        Verb::Settle => Some(2),
        Verb::Advance => Some(4),
        _ => Some(5),
    }
}

fn in_or_out(verb: Verb, is_out: bool) -> Option<u8> {
    match verb {
        Verb::TakeOut => (!is_out).then_some(0),
        Verb::PutBack => is_out.then_some(0),
        _ => Some(1),
    }
}

fn of_agent(model: &Model, verb: Verb, id: &str) -> Option<u8> {
    let Some(agent) = model.agent(id) else {
        return Some(0);
    };
    let notice = model.board.notices.iter().find(|one| one.id == id);
    let calls_for_help = notice.is_some_and(|one| one.why == "help");
    let has_call = agent.call.is_some() || notice.is_some_and(|one| one.call.is_some());
    let state = agent.state.as_str();
    let is_there = state != "signed_out";
    match verb {
        Verb::Ready => {
            let is_away = matches!(state, "paused" | "wrap_up") || agent.next_pause.is_some();
            is_away.then_some(2)
        }
        Verb::Pause => (is_there && state != "paused").then_some(3),
        Verb::SignIn => (!is_there).then_some(2),
        Verb::SignOut => is_there.then_some(5),
        Verb::Message if calls_for_help => Some(1),
        Verb::Message => is_there.then_some(6),
        Verb::Edit => Some(5),
        Verb::Invite => (!is_there).then_some(6),
        Verb::HelpSeen => calls_for_help.then_some(1),
        Verb::Listen if calls_for_help => has_call.then_some(0),
        Verb::Listen => has_call.then_some(4),
        _ => has_call.then_some(7),
    }
}

fn of_call(model: &Model, verb: Verb, id: &str) -> Option<u8> {
    let board = &model.board;
    let known = model.call(id);
    let state = known.map_or("", |call| call.state.as_str());
    let waits = board.callers.iter().any(|one| one.call == id) || matches!(state, "queued" | "offered");
    let mut stuck = board.stuck.iter().filter(|one| one.call == id);
    let is_silent = stuck.any(|one| one.why.starts_with("no_sound"))
        || known.is_some_and(|call| {
            let sound = &call.sound;
            !sound.no_sound_from.is_empty() || !sound.no_sound_to.is_empty()
        });
    let recording = known.and_then(|call| call.recording.as_deref());
    match verb {
        Verb::First | Verb::Lend => waits.then_some(0),
        Verb::Prefer => waits.then_some(1),
        Verb::Listen => (!waits).then_some(0),
        Verb::HangUp if is_silent => Some(1),
        Verb::HangUp => Some(4),
        // During a consultation the other party is on hold.
        Verb::Connect | Verb::TakeBack | Verb::JoinAll => (state == "held").then_some(2),
        Verb::Whisper | Verb::Barge | Verb::TakeOver | Verb::PassOn => (!waits).then_some(3),
        Verb::Hear | Verb::Link => recording.map(|_| 6),
        _ => (!waits).then_some(5),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use serde_json::json;
    use strowger_api::Board;

    use super::*;
    use crate::console::model::TopicResponse;

    #[test]
    fn keys_of_a_call_are_those_that_help_now() {
        let board = json!({
            "callers": [{ "call": "waits" }],
            "stuck": [{ "call": "silent", "why": "no_sound_from" }],
        });
        let board: Board = serde_json::from_value(board).expect("a dashboard");
        let mut model = Model::default();
        model.update(TopicResponse::Board(Box::new(board)), Instant::now());
        let first = |call: &str| {
            let target = Target::new(TargetKind::Call, call);
            let verbs = [Verb::First, Verb::Whisper, Verb::HangUp, Verb::Listen];
            let mut verbs: Vec<(u8, Verb)> =
                verbs.into_iter().filter_map(|verb| Some((key_priority(&model, verb, &target)?, verb))).collect();
            verbs.sort_by_key(|(place, _)| *place);
            verbs.into_iter().map(|(_, verb)| verb).collect::<Vec<_>>()
        };
        assert_eq!(first("waits"), [Verb::First, Verb::HangUp]);
        let wanted = [Verb::Listen, Verb::HangUp, Verb::Whisper];
        assert_eq!(first("silent"), wanted);
    }
}
