//! Basic calls between phones: the caller's final status and the CDR for each outcome.

use strowger_model::call::hangup_prompt::HangupPrompt;
use strowger_model::call::quality::LegQuality;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::call::stage::{Bridged, Stage};
use strowger_model::call::{Cause, Codec, ConfirmationTone, DesiredLegState, Disposition, LegRole, ObservedLegState};
use strowger_model::command::codec::{decode_command, is_proposer_local};
use strowger_model::command::{Action, Command, Observation, Rejection, Reply};
use strowger_model::ids::{AgentId, NodeId};
use strowger_model::ivr::feature_code_result::ReportPhrase;
use strowger_model::limits;
use strowger_model::srtp::MediaKind;
use strowger_model::time::TimeMs;
use strowger_state::State;

use crate::harness::{Phone, World, answered, ended, expect_rejection, held};

fn two_phones() -> World {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1005", "desk", 3_600);
    world
}

#[test]
fn answered_call_is_bridged_and_cdr_has_talk_time() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    assert_eq!(world.call_state(call), "ringing");
    world.advance(4_000);
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    assert_eq!(world.row(call).stage, Stage::Bridged(Bridged { far }));
    assert_eq!(world.row(call).legs[0].observed, ObservedLegState::Answered);
    world.advance(30_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!((cdr.talk_ms, cdr.cause), (30_000, Cause::NORMAL));
    assert_eq!(cdr.legs.len(), 2);
    assert!(cdr.legs.iter().all(|leg| leg.observed == ObservedLegState::Ended));
    assert!(cdr.legs.iter().all(|leg| leg.checkpoint.is_none()));
    assert!(world.observed.is_empty(), "the owner has released the call");
}

#[test]
fn cdr_records_audio_quality_per_leg() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    let silence = LegQuality { silent_ms: 9_000, no_audio: true, ..LegQuality::default() };
    let mut end = ended(far, Cause::NORMAL);
    if let Observation::LegEnded { quality, .. } = &mut end {
        *quality = Some(silence);
    }
    world.set_phase(call, far, LegPhase::Gone);
    world.observe(call, vec![end]);
    world.run();
    let cdr = world.cdr(call);
    let qualities: Vec<Option<LegQuality>> = cdr.legs.iter().map(|leg| leg.quality).collect();
    assert_eq!(qualities, [None, Some(silence)]);
}

#[test]
fn cdr_records_media_encryption_per_leg() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    let far = world.far_leg(call);
    let media = MediaKind::Srtp;
    world.observe(call, vec![Observation::LegMedia { leg: far, media }]);
    world.answer_leg(call, far);
    let row = world.row(call);
    assert_eq!(row.leg(far).map(|leg| leg.media), Some(MediaKind::Srtp));
    world.caller_hangs_up(call);
    let legs = world.cdr(call).legs;
    let media: Vec<MediaKind> = legs.iter().map(|leg| leg.media).collect();
    assert_eq!(media, [MediaKind::Rtp, MediaKind::Srtp]);
}

#[test]
fn either_side_may_hang_up() {
    let mut world = two_phones();
    world.phones.insert("sip:1005@desk".into(), Phone::Answers);
    let call = world.call("1001", "1005");
    let far = world.far_leg(call);
    world.end_leg(call, far, Cause::NORMAL);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn codec_change_is_stored_and_survives_hold() {
    let mut world = two_phones();
    world.phones.insert("sip:1005@desk".into(), Phone::Answers);
    let call = world.call("1001", "1005");
    let far = world.far_leg(call);
    let changed = Observation::LegHeld { leg: far, held: false, codec: Some(Codec::G722), checkpoint: vec![4, 5] };
    for observation in [changed, held(far, true)] {
        world.observe(call, vec![observation]);
        let row = world.row(call);
        let codec = row.leg(far).and_then(|leg| leg.codec);
        assert_eq!(codec, Some(Codec::G722));
    }
}

#[test]
fn callee_failure_status_is_mapped_for_the_caller() {
    let table = [
        (486, Disposition::Busy, 486),
        (600, Disposition::Busy, 486),
        (603, Disposition::Rejected, 486),
        (480, Disposition::NoAnswer, 480),
        (408, Disposition::NoAnswer, 480),
        (488, Disposition::Rejected, 488),
        (606, Disposition::Rejected, 480),
        (404, Disposition::Failed, 480),
        (401, Disposition::Failed, 480),
        (302, Disposition::Failed, 480),
        (200, Disposition::Failed, 480),
        (500, Disposition::Failed, 480),
        (503, Disposition::Failed, 480),
    ];
    for (status, disposition, caller_status) in table {
        let mut world = two_phones();
        world.phones.insert("sip:1005@desk".into(), Phone::Refuses(status));
        let call = world.call("1001", "1005");
        let cdr = world.cdr(call);
        assert_eq!(cdr.disposition, disposition, "callee status {status}");
        assert_eq!(cdr.cause.status, caller_status, "callee status {status}");
        assert_eq!(cdr.legs[0].cause.map(|cause| cause.status), Some(caller_status));
    }
}

#[test]
fn unanswered_call_ends_at_the_ring_timeout() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    world.advance(limits::EXTENSION_RING_MS - 1);
    assert_eq!(world.call_state(call), "ringing");
    world.advance(1);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::NoAnswer);
    assert_eq!(cdr.cause, Cause::NO_ANSWER);
}

#[test]
fn registration_call_and_recording_commands_are_proposer_local() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    world.caller_hangs_up(call);
    world.propose(Command::RecordingKeys { keys: Vec::new() });
    world.propose(Command::RecordingCopies { node: NodeId(1), copies: Vec::new() });
    let commands: Vec<&[u8]> =
        world.log.iter().flat_map(|(_, batch)| batch.iter().map(|proposal| proposal.command.as_slice())).collect();
    let mut local_count = 0;
    for command in commands {
        let is_report = matches!(
            decode_command(command),
            Some(
                Command::Tick
                    | Command::Register(_)
                    | Command::CallArrived(_)
                    | Command::CallObserved { .. }
                    | Command::RecordingKeys { .. }
                    | Command::RecordingCopies { .. }
            )
        );
        assert_eq!(is_proposer_local(command), is_report);
        local_count += usize::from(is_report);
    }
    assert!(local_count >= 6, "two registrations, a call and its hangup, and two recording reports");
}

#[test]
fn tick_for_an_ended_calls_deadline_is_delayed_by_slack() {
    let mut world = two_phones();
    let next = |world: &World| world.state(State::next_tick).expect("a pending tick");
    let call = world.call("1001", "1005");
    let ring_deadline = world.now + limits::EXTENSION_RING_MS;
    assert_eq!(next(&world).0, ring_deadline, "a live deadline gets no slack");
    world.caller_hangs_up(call);
    assert!(!world.is_live(call));
    let stale = world.state(State::next_deadline).expect("the stale deadline remains");
    assert!(stale.0 < ring_deadline);
    assert_eq!(next(&world), stale.plus(limits::TICK_SLACK_MS));
}

#[test]
fn caller_can_cancel() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    assert_eq!(cdr.cause, Cause::CANCELLED);
}

#[test]
fn unroutable_calls_are_refused_with_a_cdr() {
    let table = [
        ("1001", "7777", Cause::UNKNOWN_NUMBER, Disposition::Rejected),
        ("1001", "1006", Cause::NOT_REGISTERED, Disposition::Failed),
        ("1001", "0", Cause::UNKNOWN_NUMBER, Disposition::Rejected),
    ];
    for (from, to, cause, disposition) in table {
        let mut world = two_phones();
        let reply = world.invite_at(1, from, to);
        assert_eq!(reply, Reply::CallRefused(cause), "{from} to {to}");
        let cdrs = world.cdrs();
        assert_eq!(cdrs.len(), 1, "{from} to {to}");
        assert_eq!(cdrs[0].disposition, disposition, "{from} to {to}");
        assert!(world.state(|state| state.calls.is_empty()));
    }
}

#[test]
fn only_the_current_address_holder_admits_calls() {
    let mut world = two_phones();
    let before = world.cdrs().len();
    let arrived = |node: u64, epoch: u32| {
        Command::CallArrived(strowger_model::command::CallArrived {
            tenant: crate::harness::tenant(),
            address: crate::harness::address(1),
            node: strowger_model::ids::NodeId(node),
            epoch,
            from: crate::harness::caller("1001"),
            to: "1005".to_string(),
            sip_call_id: "a".to_string(),
            remote: None,
            called: None,
            checkpoint: Some(b"invite".to_vec()),
            replaces: None,
            external_numbers: Vec::new(),
            data: Default::default(),
            is_guest: false,
            received_at: None,
            source: None,
            ack: Default::default(),
        })
    };
    let row = world.state(|state| state.addresses[&crate::harness::address(1)].clone());
    let holder = row.holder.expect("three nodes are up").0;
    for stale in [arrived(holder, row.epoch + 1), arrived(holder % 3 + 1, row.epoch)] {
        assert_eq!(world.propose(stale), Reply::Refused(Rejection::Stale));
    }
    assert_eq!(world.cdrs().len(), before, "a stale proposal writes no CDR");
    let reply = world.propose(arrived(holder, row.epoch));
    assert!(matches!(reply, Reply::Call { .. }));
}

#[test]
fn two_contacts_ring_and_the_first_answer_wins() {
    let mut world = two_phones();
    world.register("1005", "mobile", 3_600);
    let call = world.call("1001", "1005");
    assert_eq!(world.row(call).legs.len(), 3);
    let (desk, mobile) = (world.leg_at(call, "sip:1005@desk"), world.leg_at(call, "sip:1005@mobile"));
    world.answer_leg(call, mobile);
    let row = world.row(call);
    assert_eq!(row.stage, Stage::Bridged(Bridged { far: mobile }));
    let other = row.leg(desk).expect("the leg is retained");
    assert_eq!(other.desired, DesiredLegState::End(Cause::ANSWERED_ELSEWHERE));
    assert_eq!(other.observed, ObservedLegState::Ended, "the owner has cancelled it");
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).legs.len(), 3);
}

#[test]
fn simultaneous_answers_bridge_only_one_leg() {
    let mut world = two_phones();
    world.register("1005", "mobile", 3_600);
    let call = world.call("1001", "1005");
    let (desk, mobile) = (world.leg_at(call, "sip:1005@desk"), world.leg_at(call, "sip:1005@mobile"));
    for leg in [desk, mobile] {
        world.set_phase(call, leg, strowger_model::call::reconcile::LegPhase::Proposed);
    }
    world.observe(call, vec![answered(desk), answered(mobile)]);
    world.run();
    let row = world.row(call);
    assert_eq!(row.stage, Stage::Bridged(Bridged { far: desk }));
    let other = row.leg(mobile).expect("the leg is retained");
    assert_eq!(other.cause, Some(Cause::ANSWERED_ELSEWHERE));
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn forked_call_reports_the_best_failure() {
    let mut world = two_phones();
    world.register("1005", "mobile", 3_600);
    let call = world.call("1001", "1005");
    let desk = world.leg_at(call, "sip:1005@desk");
    world.end_leg(call, desk, Cause::from_status(503));
    assert_eq!(world.call_state(call), "ringing");
    let mobile = world.leg_at(call, "sip:1005@mobile");
    world.end_leg(call, mobile, Cause::BUSY);
    assert_eq!(world.cdr(call).disposition, Disposition::Busy);
}

#[test]
fn cancel_crossing_the_answer_counts_as_abandoned() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    let (near, far) = (world.caller_leg(call), world.far_leg(call));
    world.observe(call, vec![answered(far)]);
    assert_eq!(world.call_state(call), "bridged");
    world.set_phase(call, far, strowger_model::call::reconcile::LegPhase::Proposed);
    world.end_leg(call, near, Cause::CANCELLED);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    assert_eq!((cdr.answered_at, cdr.talk_ms), (None, 0));
}

#[test]
fn hold_and_resume_update_state_and_checkpoint() {
    let mut world = two_phones();
    world.phones.insert("sip:1005@desk".into(), Phone::Answers);
    let call = world.call("1001", "1005");
    let near = world.caller_leg(call);
    world.observe(call, vec![held(near, true)]);
    assert_eq!(world.call_state(call), "held");
    assert_eq!(world.row(call).legs[0].checkpoint, Some(vec![4, 5]));
    world.observe(call, vec![held(near, false)]);
    assert_eq!(world.call_state(call), "bridged");
    let kinds: Vec<String> = world.events().into_iter().map(|event| event.kind).collect();
    let transitions = kinds.iter().filter(|kind| kind.starts_with("call.h") || *kind == "call.resumed");
    assert_eq!(transitions.count(), 2, "one event for each change");
}

#[test]
fn duplicate_and_late_observations_are_ignored() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    let before = world.row(call);
    world.observe(call, vec![answered(far)]);
    assert_eq!(world.row(call), before);
    world.caller_hangs_up(call);
    let late = world.observe(call, vec![ended(far, Cause::NORMAL)]);
    assert!(matches!(late, Reply::Refused(Rejection::NotFound(_))));
    assert_eq!(world.cdrs().len(), 1);
}

#[test]
fn operator_can_hang_up_in_any_stage() {
    let stages = ["ringing", "bridged", "held", "queued", "offered", "announcing"];
    for stage in stages {
        let mut world = two_phones();
        world.register("1002", "desk", 3_600);
        let call = match stage {
            "ringing" | "bridged" | "held" => world.call("1001", "1005"),
            "queued" => world.call("1005", "4008"),
            "offered" => {
                world.sign_in("bob");
                world.call("1005", "4008")
            }
            _ => {
                let reply = world.invite_at(1, "1001", "*11");
                let Reply::Call { call, .. } = reply else {
                    panic!("not admitted: {reply:?}");
                };
                call
            }
        };
        if matches!(stage, "bridged" | "held") {
            let far = world.far_leg(call);
            world.answer_leg(call, far);
        }
        if stage == "held" {
            let far = world.far_leg(call);
            world.observe(call, vec![held(far, true)]);
        }
        assert_eq!(world.call_state(call), stage);
        assert_eq!(world.act(Action::Hangup { call }), Reply::Done);
        world.run();
        let expected = match stage {
            "bridged" | "held" => Disposition::Answered,
            "ringing" | "queued" | "offered" => Disposition::Abandoned,
            _ => Disposition::Rejected,
        };
        assert_eq!(world.cdr(call).disposition, expected, "while {stage}");
        let repeated = world.act(Action::Hangup { call });
        assert!(matches!(repeated, Reply::Refused(Rejection::NotFound(_))));
        assert!(world.state(|state| state.calls.is_empty()));
    }
}

#[test]
fn stuck_legs_are_cleared_after_a_timeout() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    world.act(Action::Hangup { call });
    // The owner is unresponsive: only the leader's tick runs.
    world.now += limits::CLEARING_MS;
    world.propose(Command::Tick);
    assert_eq!(world.cdr(call).disposition, Disposition::Abandoned);
    assert!(!world.is_live(call));
}

#[test]
fn feature_codes_change_agent_state_and_confirm() {
    use strowger_model::acd::agent::AgentState;
    let table = [
        ("*11", AgentState::Ready),
        ("*13", AgentState::Paused),
        ("*14", AgentState::Ready),
        ("*12", AgentState::SignedOut),
    ];
    let mut world = two_phones();
    for (code, state) in table {
        let call = world.call("1001", code);
        assert!(!world.is_live(call), "the call ends after the confirmation tone");
        assert_eq!(world.cdr(call).disposition, Disposition::Answered);
        assert_eq!(world.agent("amy"), state, "after {code}");
    }
    let reply = world.invite_at(1, "1005", "*11");
    let Reply::Call { call, .. } = reply else {
        panic!("not admitted: {reply:?}");
    };
    let Stage::FeatureCodeResult(report) = world.row(call).stage else {
        panic!("expected a feature code result");
    };
    assert_eq!(report.result, ConfirmationTone::Error);
    assert_eq!(report.phrases, [ReportPhrase::NoAgent], "1005 has no agent");
}

#[test]
fn hot_desking_agent_can_return_to_home_extension() {
    let mut world = two_phones();
    let extension = Some("1005".into());
    let agent = AgentId::from("amy");
    world.act(Action::SignIn { agent, extension });
    world.call("1005", "*12");
    assert_eq!(world.agent("amy").as_str(), "signed_out");
    world.call("1001", "*11");
    assert_eq!(world.agent("amy").as_str(), "ready");
}

#[test]
fn route_rewrites_the_number_sent_to_the_trunk() {
    let mut world = two_phones();
    let call = world.call("1001", "0123456");
    let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    let uri = leg.target.expect("an outgoing leg has a target").uri;
    assert_eq!(uri, "sip:123456@127.0.0.80:5080");
    world.answer_leg(call, leg.id);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn anonymous_caller_reaches_extension_via_public_number() {
    let mut world = two_phones();
    world.register("1008", "desk", 60);
    let call = world.call("anonymous", "4010");
    assert_eq!(world.call_state(call), "ringing");
}

#[test]
fn static_contact_rings_without_registration() {
    let mut world = two_phones();
    let call = world.call("1001", "1090");
    world.leg_at(call, "sip:door@127.0.0.90");
}

#[test]
fn decline_leaves_other_contacts_ringing() {
    for status in [486, 600, 603] {
        let mut world = two_phones();
        world.register("1005", "mobile", 3_600);
        let call = world.call("1001", "1005");
        let desk = world.leg_at(call, "sip:1005@desk");
        world.end_leg(call, desk, Cause::from_status(status));
        assert_eq!(world.call_state(call), "ringing", "{status} applies to one contact only");
        let mobile = world.leg_at(call, "sip:1005@mobile");
        world.answer_leg(call, mobile);
        assert_eq!(world.call_state(call), "bridged");
    }
}

#[test]
fn declined_call_returns_busy_to_the_caller() {
    let mut world = two_phones();
    world.register("1005", "mobile", 3_600);
    let call = world.call("1001", "1005");
    for (phone, status) in [("sip:1005@desk", 603), ("sip:1005@mobile", 408)] {
        let leg = world.leg_at(call, phone);
        world.end_leg(call, leg, Cause::from_status(status));
    }
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause), (Disposition::Rejected, Cause::BUSY));
}

#[test]
fn other_tenants_cannot_hang_up_a_call() {
    let mut world = two_phones();
    let call = world.call("1001", "1005");
    let hang_up =
        |tenant: &str| Command::Act { id: String::new(), tenant: tenant.into(), action: Action::Hangup { call } };
    let other = world.propose(hang_up("beta"));
    assert!(matches!(expect_rejection(&other), Rejection::NotFound(_)));
    assert_eq!(world.call_state(call), "ringing");
    assert_eq!(world.propose(hang_up("acme")), Reply::Done);
    world.run();
    assert!(!world.is_live(call));
}

#[test]
fn node_side_rejection_is_failed_not_abandoned() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    let call = world.call("1002", "1001");
    let leg = world.caller_leg(call);
    world.end_leg(call, leg, Cause::FAILURE);
    assert_eq!(world.cdr(call).disposition, Disposition::Failed);
}

#[test]
fn call_is_unconfirmed_until_its_owner_admits_it() {
    let mut world = World::new();
    world.invite_at(1, "1005", "4008");
    let (_, batch) = world.log.last().expect("an entry");
    let Some(Command::CallArrived(mut arrived)) = decode_command(&batch[0].command) else {
        panic!("not an INVITE");
    };
    let received_at = Some(TimeMs(world.now));
    (arrived.sip_call_id, arrived.received_at) = ("second".to_owned(), received_at);
    let Reply::Call { call, .. } = world.propose(Command::CallArrived(arrived)) else {
        panic!("the call was refused");
    };
    assert_eq!(world.row(call).unconfirmed_since, received_at);
    let leg = world.row(call).legs[0].id;
    world.observe(call, vec![Observation::Admitted { leg }]);
    assert_eq!(world.row(call).unconfirmed_since, None);
}

#[test]
fn audio_playing_at_hangup_is_recorded_only_for_queued_callers() {
    let mut world = World::with_agents(&[]);
    for (to, expected) in [("4008", Some(HangupPrompt::Music)), ("1002", None)] {
        let call = world.call("1001", to);
        let (leg, prompt) = (world.row(call).legs[0].id, HangupPrompt::Music);
        world.observe(call, vec![Observation::HungUpDuring { leg, prompt }]);
        world.caller_hangs_up(call);
        assert_eq!(world.cdr(call).hangup_prompt, expected, "{to}");
    }
}

#[test]
fn ami_user_event_is_not_logged() {
    let mut world = World::new();
    let before = world.events().len();
    let headers = vec![("UserEvent".to_owned(), "ScreenPop".to_owned())];
    assert_eq!(world.act(Action::UserEvent(headers)), Reply::Done);
    assert_eq!(world.events().len(), before);
}

#[test]
fn cdr_has_the_sip_status_that_the_caller_received() {
    let mut world = World::new();
    world.register("1002", "desk", 3_600);
    for (number, status) in [("4008", 200), ("1002", 487)] {
        let call = world.call("1001", number);
        world.caller_hangs_up(call);
        assert_eq!(world.cdr(call).sip_status(), status, "{number}");
    }
}
