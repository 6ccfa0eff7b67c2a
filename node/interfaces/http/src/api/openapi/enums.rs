//! Describes states, directions and dispositions as enums. The wire types keep them as strings, so that our own clients
//! accept the values of a newer node.

use serde_json::{Value, json};
use strowger_model::acd::agent::AgentState;
use strowger_model::call::Disposition;
use strowger_model::call::cdr::CdrDirection;
use strowger_model::conversation::MessageStatus;
use strowger_model::crm::Direction;
use strowger_model::crm::case::CaseState;
use strowger_model::crm::case::appointment::AppointmentState;
use strowger_model::operations::job::JobState;
use strowger_model::outbound::task::TaskState;
use strowger_model::quality::ReviewState;
use strowger_model::trunk::{TrunkReachability, TrunkState};

use super::postprocess::{entries, reference};

/// For each enum: its name, its values, and selectors for the places that use it. A selector is `SCHEMA.FIELD` or
/// `PATH.PARAMETER`; the field defaults to `state`, and `*` is a wildcard. Generated clients reject a value that is
/// missing here.
#[rustfmt::skip]
fn enums() -> Vec<(&'static str, String, &'static str)> {
    vec![
        ("ActorState", "running starting unknown".into(), "Actor"),
        ("AdherenceStatus", "adherent absent unavailable unscheduled off".into(), "Adherence.status"),
        ("AgentState", AgentState::ALL.map(AgentState::as_str).join(" "),
            "Agent BoardAgent BoardCaller.agent_state Desk Adherence ReplayAgent AgentStateEvent"),
        ("AppointmentState", AppointmentState::ALL.map(AppointmentState::as_str).join(" "),
            "Appointment AppointmentEdit /v1/appointments"),
        ("CaNodeState", "current behind renewed unreachable".into(), "CaNode"),
        ("CallbackState", "waiting closed offered dialling resting suspended".into(), "Callback"),
        ("CampaignState", "calling paused closed later over".into(), "Campaign"),
        ("CanaryState", "running rolled_back".into(), "Canary"),
        ("CaseActionState", JobState::ALL.map(JobState::as_str).join(" ") + " done skipped", "CaseActionRun"),
        ("CaseState", CaseState::ALL.map(CaseState::as_str).join(" "), "Case CaseWish Case*Event"),
        ("CaseStateFilter", "open waiting closed all".into(), "/v1/cases"),
        ("CdrDirection", CdrDirection::ALL.map(CdrDirection::as_str).join(" "), "Cdr.direction CallRingingEvent.direction CallAnsweredEvent.direction CallEndedEvent.direction"),
        ("ConversationState", "deferred waiting assigned offered active pending snoozed closed".into(),
            "Conversation ConversationBulkResult InteractionParkedEvent"),
        ("ConversationStateFilter", "deferred waiting assigned offered active pending snoozed closed open unparked spam all".into(),
            "/v1/interactions"),
        ("DeskCallState", "offered ringing talking held consulting wrap_up".into(), "DeskCall"),
        ("DestinationState", TrunkReachability::ALL.map(TrunkReachability::as_str).join(" "), "Destination"),
        ("Direction", Direction::ALL.map(Direction::as_str).join(" "),
            "Conversation.direction Interaction.direction DeskCall.direction DeskLiveCall.direction Fax.direction Leg.direction NewVisit.direction"),
        ("Disposition", Disposition::ALL.map(Disposition::as_str).join(" "), "*.disposition"),
        ("ErasureState", "waits goes_on gone confirmed".into(), "Erasure"),
        ("FaxState", MessageStatus::ALL.map(MessageStatus::as_str).join(" ") + " partial", "Fax"),
        ("HoursOverrideState", "open closed as_scheduled".into(), "HoursOverrideEvent"),
        ("HoursState", "open closed".into(), "Hours"),
        ("ImportEventState", "wanted running ended failed".into(), "CustomerImportEvent"),
        ("ImportRunState", "incomplete imported undoing undone".into(), "ImportRun"),
        ("ImportState", "running ended".into(), "CustomerImport"),
        ("JobState", JobState::ALL.map(JobState::as_str).join(" "), "Job"),
        ("JobStateFilter", "pending retrying running failed unknown".into(), "JobFilter /v1/jobs"),
        ("LeadListState", "active paused expired deleted".into(), "LeadList"),
        ("LegState", "proceeding ringing answered held ended".into(), "Leg Party"),
        ("MailboxImportState", "running paused done".into(), "MailboxImport"),
        ("MembershipState", "joined paused left".into(), "AgentMembershipEvent"),
        ("MessageStatus", MessageStatus::ALL.map(MessageStatus::as_str).join(" "),
            "ConversationMessage.status MessageProblem.status InteractionDeliveryEvent.status"),
        ("NodeState", "up suspect down draining catching_up".into(), "Node"),
        ("PortalCallState", "ringing dialling talking held consulting".into(), "PortalCall"),
        ("ReportingCopyState", "current backfilling behind failed standby unknown".into(), "ReportingCopy"),
        ("ReviewState", ReviewState::ALL.map(ReviewState::as_str).join(" "),
            "ReviewSummary Review*Event /v1/reviews"),
        ("RouteTrunkState", TrunkState::ALL.map(TrunkState::as_str).join(" ") + " off", "RouteTrunk"),
        ("SegmentationState", "waiting running ended".into(), "Sorting"),
        ("SyncState", "waiting running ended failed".into(), "CustomerCopy"),
        ("TargetState", "met breached low_sample pending".into(), "KpiTarget TargetDay CanaryResult"),
        ("TaskState", TaskState::NAMES.join(" "), "Task /v1/tasks"),
        ("TranscriptState", "pending done failed".into(), "Transcript TranscriptFinishedEvent /v1/transcripts"),
        ("TrunkState", TrunkState::ALL.map(TrunkState::as_str).join(" "), "Trunk"),
    ]
}

pub fn add_enums(document: &mut Value) {
    let enums = enums();
    visit_fields(document, &mut |owner, field, schema| {
        let is_used = |uses: &str| uses.split(' ').any(|selector| selects(selector, owner, field));
        if let Some((name, ..)) = enums.iter().find(|entry| is_used(entry.2)) {
            let mut typed = json!({"$ref": reference(name)});
            if schema["type"].is_array() {
                typed = json!({"oneOf": [typed, {"type": "null"}]});
            }
            if let Some(description) = schema.get("description") {
                typed["description"] = description.clone();
            }
            *schema = typed;
        }
    });
    for (name, values, _) in enums {
        let values: Vec<&str> = values.split(' ').collect();
        document["components"]["schemas"][name] = json!({"type": "string", "enum": values});
    }
}

fn selects(selector: &str, owner: &str, field: &str) -> bool {
    let (pattern, name) = selector.split_once('.').unwrap_or((selector, "state"));
    name == field
        && pattern
            .split_once('*')
            .map_or(pattern == owner, |(start, end)| owner.starts_with(start) && owner.ends_with(end))
}

/// Visits each field and parameter whose name suggests an enum, passing the name of its schema or its API path.
fn visit_fields(document: &mut Value, visit: &mut dyn FnMut(&str, &str, &mut Value)) {
    let mut visit = |owner: &str, field: &str, schema: &mut Value| {
        if ["state", "direction", "disposition", "status"].iter().any(|end| field.ends_with(end)) {
            visit(owner, field, schema);
        }
    };
    for (owner, schema) in entries(&mut document["components"]["schemas"]) {
        let mut pending = vec![schema];
        while let Some(part) = pending.pop() {
            for (keyword, value) in entries(part) {
                match keyword.as_str() {
                    "properties" => entries(value).for_each(|(field, value)| visit(owner, field, value)),
                    "allOf" | "oneOf" => pending.extend(value.as_array_mut().into_iter().flatten()),
                    _ => {}
                }
            }
        }
    }
    for (path, methods) in entries(&mut document["paths"]) {
        let lists = entries(methods).filter_map(|(_, value)| value.get_mut("parameters")?.as_array_mut());
        for parameter in lists.flatten() {
            let name = parameter["name"].as_str().unwrap_or_default().to_owned();
            if let Some(schema) = parameter.get_mut("schema") {
                visit(path, &name, schema);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{derive, postprocess::complete};
    use super::*;

    #[test]
    fn every_state_direction_and_disposition_is_an_enum() {
        let derived = derive();
        let mut unused: Vec<&str> = Vec::new();
        for (name, _, uses) in enums() {
            assert!(derived["components"]["schemas"][name].is_null(), "{name} exists");
            unused.extend(uses.split(' '));
        }
        let mut untyped = Vec::new();
        visit_fields(&mut complete(derived), &mut |owner, field, schema| {
            unused.retain(|selector| !selects(selector, owner, field));
            // A status may be a SIP code or free text.
            if schema.get("type").is_some() && !field.ends_with("status") {
                untyped.push(format!("{owner}.{field}"));
            }
        });
        assert!(untyped.is_empty() && unused.is_empty(), "add {untyped:?}, remove {unused:?}");
    }
}
