//! Finished calls and their segments. DTMF input, secure-entry results and notes are left out.

use strowger_dialplan::numbering;
use strowger_dialplan::party::party;
use strowger_model::call::LegRole;
use strowger_model::call::cdr::{CdrDirection, CdrRow};
use strowger_model::call::data::is_private;
use strowger_model::call::segment::SegmentKind;
use strowger_model::ids::{AgentId, QueueName};
use strowger_model::number::{DIGITS_MIN, E164};
use strowger_model::ports::RowsRead;
use strowger_model::quality::review::VOICE;
use strowger_model::site::Script;
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;

use super::contacts::{Contact, current_customer, outcome_row, survey_row};
use super::value::{divide, json_object, seconds};
use super::{Projector, Row, queue_visits};
use crate::periods::period_key;

contact_table! {
    /// One row per finished call: the CDR. A transferred call is still one row.
    CALLS "calls" from [Cdr], Contact, [
        on ["call_id"], on ["started_at"], on ["local_date"], on ["_period"],
        sparse ["customer_number"], sparse ["customer_id"], sparse ["merged_from"]
    ];
    fn call_row(contact: &Contact<'_>, cdr: &CdrRow) {
        /// The ID, as in `strowger why`.
        call_id: Text = contact.id,
        /// When the call arrived or was placed.
        started_at: Time = cdr.started_at,
        /// When two parties were first connected. An IVR or voicemail does not count.
        answered_at: Time = cdr.first_answered_at(),
        /// When it ended.
        ended_at: Time = cdr.ended_at,
        /// The local day of `started_at`.
        local_date: Date = contact.local.date(),
        /// Its local hour, 0 to 23.
        local_hour: Integer = contact.local.hour(),
        /// Its local weekday, from 1 for Monday to 7.
        local_weekday: Integer = contact.local.weekday().to_monday_one_offset(),
        /// `in`, `out`, `internal`, or `through` for trunk to trunk.
        direction: Text = contact.direction,
        /// The calling number (ANI).
        from_number: Text as Number = cdr.calling_and_called().0,
        /// The called number (DNIS), without an outside-line prefix.
        to_number: Text as Number = cdr.calling_and_called().1,
        /// The external party's number in E.164, in either direction.
        customer_number: Text as Number = contact.address,
        /// The customer.
        customer_id: Text as Customer = contact.customer,
        /// The customer ID in the CDR, if a merge has replaced it only here.
        merged_from: Text as Customer = cdr.customer.as_ref().filter(|_| cdr.customer != contact.customer),
        /// `answered`, `abandoned`, `busy`, `no_answer`, `rejected`, `failed`, `overflowed`, `callback_taken`,
        /// `node_lost` or `self_service`.
        disposition: Text = cdr.disposition.as_str(),
        /// `person`, `mailbox` for voicemail, or `exchange` for an IVR or feature code.
        answered_by: Text = cdr.answered_by().map(|side| side.as_str()),
        /// The final SIP status of the caller's INVITE; 200 once it was answered, even by a queue or IVR.
        sip_status: Integer = cdr.sip_status(),
        /// The Q.850 cause.
        hangup_cause: Integer = cdr.cause.q850,
        /// What was playing when the caller hung up in a queue or IVR: `greeting`, `recording_notice`, `announcement`,
        /// `advert`, `music`, `ringback`, `silence`, `menu:NAME` or `flow:NAME step N`. From feature level 3.
        hangup_prompt: Text = cdr.hangup_prompt.as_ref().map(ToString::to_string),
        /// The last queue, or the campaign's. A queue that the call left by overflow is only in `queue_visits`.
        queue: Text = contact.attribution.queue(),
        /// The agent who answered there, or else who placed or answered the call.
        agent: Text = cdr.agent,
        /// The last outcome (disposition code).
        outcome: Text = cdr.summary.outcome(),
        /// The required customer fields that were last skipped, separated by commas.
        skipped_fields: Text = cdr.summary.skipped_fields.last().map(|fields| fields.fields.join(",")),
        /// The reason for that, or `none_given`.
        skip_reason: Text = cdr.summary.skipped_fields.last().map(|fields| fields.reason.as_str()),
        /// From start to end.
        duration_s: Real = seconds(cdr.ended_at.since(cdr.started_at)),
        /// The wait in all queues, including ring time; NULL without a queue.
        wait_s: Real = (cdr.queued_at.is_some() || !cdr.exits.is_empty()).then(|| seconds(cdr.total_wait_ms())),
        /// Talk and hold time. The CDR export calls this talk time.
        connected_s: Real = seconds(cdr.talk_ms),
        /// Talk time without hold.
        talk_s: Real = seconds(cdr.talk_ms - hold_ms(cdr)),
        /// Hold time.
        hold_s: Real = seconds(hold_ms(cdr)),
        /// The wrap-up time (ACW) of all its agents.
        wrap_up_s: Real = seconds(wrap_up_ms(cdr)),
        /// Transfers, not counting the one to a survey, or automatic ones such as a requeue after a lost phone.
        transfers: Integer = cdr.transfers.iter().filter(|transfer| transfer.period.is_some() && !transfer.is_automatic)
            .count().saturating_sub(cdr.survey.is_some().into()),
        /// The trunk on which it arrived.
        inbound_trunk: Text = cdr.trunk.as_ref().filter(|_| cdr.direction() != CdrDirection::Out),
        /// The trunk that answered, or was tried last.
        outbound_trunk: Text = cdr.outbound_trunk(),
        /// The campaign.
        campaign: Text = contact.attribution.campaign,
        /// The lead that was dialled.
        lead_id: Text = cdr.task.as_ref().map(|task| task.id),
        /// The result of that attempt, as in `lead_attempts.result`.
        dial_result: Text = cdr.counted_dial_result().map(|result| result.as_str()),
        /// Its trunk legs to the lead, as billed. Trunk failover adds one.
        dials: Integer = cdr.dials(),
        /// For a callback, the call in which it was requested.
        callback_of: Text = cdr.callback,
        /// The call in which a party continued, as after an attended transfer.
        next_call_id: Text = cdr.joined,
        /// The recording, which may have expired.
        recording_id: Text = cdr.recording,
        /// The mean MOS of the leg with the worst received audio.
        mos: Real = mos(cdr),
        /// The node that owned it last.
        node: Integer = cdr.node.0,
        /// The call data: variables from the carrier, IVR, bots and CTI.
        call_data: Json as Content = json_object(cdr.data.iter().filter(|(name, _)| !is_private(name))),
        /// The caller withheld the number (CLIR).
        is_withheld: Boolean = cdr.is_withheld,
        /// An erasure has removed the person's numbers, customer, campaign and call data.
        is_erased: Boolean = cdr.is_erased,
        _digest: Text = serde_json::to_string(&crate::cdr_summary::CallDigest::new(cdr, || contact.customer.clone())).ok(),
        _cdr_id: Integer = cdr.id.0,
        _period: Integer = period_key(cdr.started_at, cdr.ended_at),
    }
}

contact_table! {
    /// The timeline of each call. Segments overlap: a caller is in the queue while an agent's phone rings.
    CALL_SEGMENTS "call_segments" from [Cdr], Segment, [on ["call_id"], on ["started_at"]];
    fn segment_row(contact: &Contact<'_>, cdr: &CdrRow, sequence: u32, segment: &TimelineSegment<'_>) {
        /// The call.
        call_id: Text = contact.id,
        /// The order within the call, from 1.
        sequence: Integer = sequence,
        /// `ivr`, `voicemail`, `queue`, `ring`, `talk`, `hold`, `consult`, `conference` or `park`.
        kind: Text = segment.kind,
        /// Its start.
        started_at: Time = segment.from,
        /// Its end.
        ended_at: Time = segment.to,
        /// Its length.
        duration_s: Real = seconds(segment.to.since(segment.from)),
        /// The number, extension or agent that waits, is rung, talks, holds or consults.
        party: Text as Number = party(&cdr.from, segment.party),
        /// The party at the other end.
        other_party: Text as Number = segment.with.map(|role| party(&cdr.from, role)),
        /// The party that ended it.
        ended_by: Text as Number = segment.ended_by.map(|role| party(&cdr.from, role)),
        /// The first of the two parties that was called as an agent, or placed the call as one.
        agent: Text = agent_of(cdr, segment.party).or_else(|| agent_of(cdr, segment.with?)),
        /// The queue of a `queue` segment.
        queue: Text = segment.queue,
        /// The menu, flow or mailbox, such as `menu:main`.
        ivr: Text = segment.script.map(ToString::to_string),
    }
}

/// A stored segment or IVR session.
pub(super) struct TimelineSegment<'r> {
    kind: &'static str,
    from: TimeMs,
    to: TimeMs,
    party: &'r LegRole,
    with: Option<&'r LegRole>,
    ended_by: Option<&'r LegRole>,
    queue: Option<&'r QueueName>,
    script: Option<&'r Script>,
}

pub(super) fn project(projector: &Projector, rows: &dyn RowsRead, cdr: &CdrRow) -> Vec<Row> {
    let contact = Contact {
        id: cdr.call.to_string(),
        serial: cdr.call.0,
        channel: VOICE,
        direction: cdr.direction().as_str(),
        started_at: cdr.started_at,
        local: projector.local(cdr.started_at),
        ended_at: Some(cdr.ended_at),
        customer: current_customer(rows, &cdr.tenant, cdr.customer.as_ref()),
        address: customer_number(projector, cdr).map(|number| number.to_string()),
        attribution: cdr.attribution(),
    };
    let mut out = vec![call_row(&contact, cdr)];
    for (sequence, segment) in (1..).zip(timeline(cdr)) {
        out.push(segment_row(&contact, cdr, sequence, &segment));
    }
    out.extend(queue_visits::project(projector, &contact, cdr));
    let outcomes = cdr.counted_outcomes();
    for (count, outcome) in (1..).zip(&outcomes) {
        out.push(outcome_row(
            &contact,
            &outcome.name,
            Some(&outcome.agent),
            outcome.queue.as_ref(),
            outcomes.len() == count,
        ));
    }
    let survey = cdr.survey.as_ref().filter(|survey| !survey.answers.is_empty());
    out.extend(survey.map(|survey| survey_row(&contact, survey)));
    out
}

fn timeline(cdr: &CdrRow) -> Vec<TimelineSegment<'_>> {
    let ivr_sessions = cdr.menus.iter().map(|session| TimelineSegment {
        kind: if matches!(session.script, Script::Mailbox(_)) { "voicemail" } else { "ivr" },
        from: session.from,
        to: session.to.unwrap_or(cdr.ended_at),
        party: &session.party,
        with: None,
        ended_by: None,
        queue: None,
        script: Some(&session.script),
    });
    let segments = cdr.segments.iter().map(|segment| TimelineSegment {
        kind: segment.kind.as_str(),
        from: segment.from,
        to: segment.to.unwrap_or(cdr.ended_at),
        party: &segment.party,
        with: segment.with.as_ref(),
        ended_by: segment.ended_by.as_ref(),
        queue: segment.queue.as_ref(),
        script: None,
    });
    let mut all: Vec<_> = ivr_sessions.chain(segments).collect();
    all.sort_by_key(|segment| segment.from);
    all
}

fn agent_of<'r>(cdr: &'r CdrRow, role: &'r LegRole) -> Option<&'r AgentId> {
    match role {
        LegRole::Agent(agent) => Some(agent),
        LegRole::Caller => {
            cdr.counted.iter().find(|event| matches!(event.event, StatsEvent::Outbound { .. }))?.agent.as_ref()
        }
        LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => None,
    }
}

fn customer_number(projector: &Projector, cdr: &CdrRow) -> Option<E164> {
    if let Some(task) = &cdr.task {
        return Some(task.number);
    }
    // An erased CDR retains only the number prefix needed for rating, and a short number is another PBX's extension.
    // Neither identifies a customer.
    let number = cdr.external_number();
    if cdr.is_erased || number.len() < DIGITS_MIN || cdr.direction() == CdrDirection::Internal {
        return None;
    }
    numbering::e164(&projector.numbering, number)
}

fn hold_ms(cdr: &CdrRow) -> u64 {
    let holds = cdr.segments.iter().filter(|segment| segment.kind == SegmentKind::Hold);
    let total: u64 = holds.map(|hold| hold.to.unwrap_or(cdr.ended_at).since(hold.from)).sum();
    total.min(cdr.talk_ms)
}

fn wrap_up_ms(cdr: &CdrRow) -> u64 {
    let times = cdr.counted.iter().map(|counted| match counted.event {
        StatsEvent::WrapUpTime(ms) | StatsEvent::OutboundWrapUpTime(ms) => ms,
        _ => 0,
    });
    times.sum()
}

fn mos(cdr: &CdrRow) -> Option<f64> {
    let measured = cdr.legs.iter().filter_map(|leg| leg.quality.as_ref()).filter(|quality| quality.received.is_known());
    let worst = measured.map(|quality| quality.received.mos.0).min()?;
    Some(divide(worst.into(), 100))
}
