//! The SIP ladder of a call: its SIP messages from all nodes, merged chronologically with call events and routing
//! decisions.

use std::sync::Arc;

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_api::{CallAudioQuality, LadderStep};
use strowger_cluster::Liveness;
use strowger_model::acd::explanation::RoutingExplanation;
use strowger_model::call::LegRow;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, NodeId};
use strowger_model::operations::event::{EventRow, event_key};
use strowger_model::ports::{NodeNumber, RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::time::TimeMs;
use strowger_platform::peer::{self, PeerRequest, SipMessages};
use strowger_service::call::cdr_search;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::{NodeContext, view};
use strowger_sip::ladder::{TracedMessage, leg_thread};
use strowger_supervisor::task;
use tokio::task::JoinSet;

use crate::limits;

/// A step with its timestamp, in microseconds since the Unix epoch.
type Timed = (u64, LadderStep);

/// Call details available locally, without querying other nodes.
struct Known {
    legs: Vec<LegRow>,
    sound: CallAudioQuality,
    /// The end of the call, or the current time for a live call.
    until: TimeMs,
}

fn known(context: &NodeContext, rows: &dyn RowsRead, call: CallId) -> Option<Known> {
    let (now, sounds) = (context.now(), context.gauges.live_quality());
    let state = context.state.read();
    if let Some(row) = state.calls.get(&call) {
        return Some(Known {
            legs: row.legs.clone(),
            sound: view::call::call(&state, row, now, &sounds).sound,
            until: now,
        });
    }
    drop(state);
    let (key, row) = cdr_search::find_by_call(rows, call)?;
    Some(Known { sound: view::call::cdr(&key, &row).sound, until: row.ended_at, legs: row.legs })
}

pub async fn ladder(Unscoped(context): Unscoped, Path(id): Path<String>) -> Result<Json<api::Ladder>, ApiError> {
    let missing = || ApiError::not_found(format!("call {id}"));
    let call: CallId = id.parse().map_err(|_| missing())?;
    let rows = context.cluster.rows();
    let known = known(&context, &*rows, call).ok_or_else(missing)?;
    let until = known.until.plus(limits::LADDER_AFTER_MS);
    let deciding = task::spawn_blocking(move || {
        let mut steps = events(&*rows, call, until);
        steps.extend(choices(&*rows, call));
        steps
    });
    let threads = known.legs.iter().flat_map(|leg| {
        let own = leg_thread(leg.id.index(), leg.id.n());
        let given = Some(leg.sip_call_id.clone()).filter(|given| !given.is_empty());
        given.into_iter().chain([own])
    });
    let (carried, silent) = collect_sip_messages(&context, threads.collect()).await;
    let mut steps = deciding.await.unwrap_or_default();
    steps.extend(lost_sound(&known));
    for (node, messages) in carried {
        steps.extend(messages.into_iter().map(|one| message(node, one)));
    }
    steps.sort_by_key(|(at, _)| *at);
    Ok(Json(api::Ladder {
        call: api::CallId(id),
        steps: steps.into_iter().map(|(_, step)| step).collect(),
        silent_nodes: silent.iter().map(ToString::to_string).collect(),
    }))
}

/// Returns each node's traced messages for these SIP Call-IDs, and the nodes that did not respond.
pub(crate) async fn collect_sip_messages(
    context: &NodeContext,
    threads: Vec<String>,
) -> (Vec<(NodeNumber, Vec<TracedMessage>)>, Vec<NodeId>) {
    let own = context.cluster.node();
    let mut silent = Vec::new();
    let mut asking: JoinSet<(NodeNumber, Option<SipMessages>)> = JoinSet::new();
    for member in context.cluster.members() {
        let (cluster, node) = (context.cluster.clone(), member.node);
        if node == own {
            continue;
        }
        if matches!(member.liveness, Liveness::Dead { .. }) {
            silent.push(NodeId(node));
            continue;
        }
        let request = PeerRequest::Ladder(threads.clone());
        asking.spawn(async move {
            let deadline = limits::LADDER_DEADLINE;
            (node, peer::send_request(&cluster, node, &request, deadline).await)
        });
    }
    let gauges = Arc::clone(&context.gauges);
    let reading = task::spawn_blocking(move || gauges.sip_trace(&threads)).await;
    let mut found = vec![(own, reading.unwrap_or_default())];
    while let Some(answer) = asking.join_next().await {
        match answer {
            Ok((node, Some(SipMessages(messages)))) => found.push((node, messages)),
            Ok((node, None)) => silent.push(NodeId(node)),
            Err(why) => tracing::warn!(%why, "failed to fetch SIP trace from a node"),
        }
    }
    silent.sort();
    (found, silent)
}

pub(crate) fn message(node: NodeNumber, one: TracedMessage) -> Timed {
    let at = i64::try_from(one.at_us).unwrap_or(i64::MAX);
    let at = jiff::Timestamp::from_microsecond(at).unwrap_or(jiff::Timestamp::MAX);
    let (from, to) = match one.is_sent {
        true => (one.local, one.remote),
        false => (one.remote, one.local),
    };
    let step = LadderStep {
        at: api::Timestamp(format!("{at:.6}")),
        kind: "message".to_owned(),
        what: one.text.lines().next().unwrap_or_default().to_owned(),
        node: Some(NodeId(node).into()),
        transport: Some(one.protocol.as_str().to_owned()),
        from: Some(from.to_string()),
        to: Some(to.to_string()),
        is_sent: one.is_sent,
        text: Some(one.text),
        ..LadderStep::default()
    };
    (one.at_us, step)
}

/// The sort key of a commit among SIP messages. Commit times have millisecond resolution, so it sorts last within its
/// millisecond, after the message that caused it.
fn after(at: TimeMs) -> u64 {
    at.0.saturating_mul(1_000).saturating_add(999)
}

fn decided(at: TimeMs, kind: &str, what: String) -> Timed {
    let step = LadderStep { at: at.into(), kind: kind.to_owned(), what, ..LadderStep::default() };
    (after(at), step)
}

/// The events of a call, starting at the commit that created it.
fn events(rows: &dyn RowsRead, call: CallId, until: TimeMs) -> Vec<Timed> {
    let name = call.to_string();
    let key = event_key(call.index(), 0).to_vec();
    let first = rows.get(Table::Event, &key).map(|row| (key.clone(), row));
    let later = scan_all(rows, Table::Event, Vec::new(), Some(key));
    first
        .into_iter()
        .chain(later)
        .take(limits::LADDER_EVENTS_READ)
        .filter_map(|(key, value)| Some((key, decode_row::<EventRow>(&value)?)))
        .take_while(|(_, row)| row.at <= until)
        .filter(|(_, row)| row.entity == name)
        .filter_map(|(key, row)| {
            let (at, event) = (row.at, view::operations::event(&key, row)?);
            let (place, mut step) = decided(at, "event", event.kind);
            step.fields = event.fields;
            Some((place, step))
        })
        .collect()
}

/// The routing decisions: which agents were selected, and why.
fn choices(rows: &dyn RowsRead, call: CallId) -> Vec<Timed> {
    let prefix = call.0.to_be_bytes();
    let page = rows.scan(Table::Explanation, &prefix, None, limits::PAGE_MAX);
    let rows = page.iter().filter_map(|(_, value)| decode_row::<RoutingExplanation>(value));
    let choices = rows.map(|row| {
        let one = view::acd::explanation(&row);
        let (winners, free) = (one.winners.join(", "), one.candidates_in_all);
        let rule = &one.strategy;
        let what = format!("{winners} selected from {free} eligible, strategy {rule}");
        decided(row.at, "choice", what)
    });
    choices.collect()
}

/// One-way audio: parties that were not sending or not receiving audio at the end of their legs.
fn lost_sound(known: &Known) -> Vec<Timed> {
    let silent = known.sound.quality.iter().filter_map(|one| {
        let seconds = one.silent_ms? / 1_000;
        let mut legs = known.legs.iter();
        let leg = legs.find(|leg| one.leg == leg.id.to_string());
        let at = leg.and_then(|leg| leg.ended_at).unwrap_or(known.until);
        let what = format!("no audio from {} for {seconds} s", one.party);
        Some(decided(at, "sound", what))
    });
    let deaf = known.sound.no_sound_to.iter().map(|party| {
        let what = format!("no audio to {party}, as reported by the phone");
        decided(known.until, "sound", what)
    });
    silent.chain(deaf).collect()
}
