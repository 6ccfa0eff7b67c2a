//! The catalogue of event types, from which the OpenAPI document and the event reference are generated.
//!
//! The core's tests check every event that they produce against it.

use super::event::{EventRow, Value};

/// Type, description and fields, sorted by type. A field with `#` is an integer; the others are strings.
#[rustfmt::skip]
pub const EVENT_TYPES: &[(&str, &str, &str)] = &[
    ("address.barred", "a node cannot bind the service address", "node why"),
    ("address.moved", "the service address has a new owner", "node #epoch"),
    ("agent.help", "the agent requested help", "text queue"),
    ("agent.help_seen", "the help request was acknowledged", ""),
    ("agent.lent", "the agent was lent to a queue", "queue until_at"),
    ("agent.loan_ended", "the loan expired or was ended", "queue"),
    ("agent.message", "the agent received a message", "from text"),
    ("agent.missed", "the agent missed too many offers", "#missed"),
    ("agent.outcome_missing", "wrap-up ended without an outcome", "call queue"),
    ("agent.pause_overdue", "the agent exceeded a not-ready time limit", "reason"),
    ("agent.state", "the agent's state changed", "state reason"),
    ("alarm.acknowledged", "an alarm was acknowledged", "code by"),
    ("alarm.cleared", "an alarm cleared", "code severity what cause since_at"),
    ("alarm.raised", "an alarm was raised", "code severity what cause since_at"),
    ("call.advert", "the caller responded to a queue advertisement", "queue"),
    ("call.amd", "answering-machine detection has a result", "result"),
    ("call.arrived", "a call arrived", "from to"),
    ("call.blocked", "the caller is on the blocklist", ""),
    ("call.bot_ended", "a voice bot finished, handed over or failed", "bot outcome"),
    ("call.bridged", "the parties are connected", "leg agent"),
    ("call.closed", "the call arrived outside business hours", ""),
    ("call.consulted", "the consulted party answered", "leg"),
    ("call.customer", "the call was matched to a customer", "customer tier preferred others"),
    ("call.dialled", "click-to-dial started a call", "from to"),
    ("call.emergency", "an emergency number was dialled", "service"),
    ("call.ended", "the call ended", "disposition cdr #talk_ms"),
    ("call.forwarded", "the call was forwarded", "by to why"),
    ("call.held", "a party put the call on hold", "leg"),
    ("call.joined", "two calls were merged", "with"),
    ("call.limited", "the call is reaching a usage limit", "leg"),
    ("call.listened", "listen, whisper or barge started", "at agent mode"),
    ("call.listening_ended", "monitoring ended", "at"),
    ("call.looked_up", "an IVR lookup finished", "look_up outcome"),
    ("call.menu", "the call entered an IVR menu or flow", "menu"),
    ("call.menu_answered", "the caller made an IVR choice", "menu keys"),
    ("call.missed", "an agent did not answer the offer", "agent callback"),
    ("call.moved", "the call failed over", "node address #epoch"),
    ("call.not_forwarded", "forwarding was rejected", "by to why"),
    ("call.offer", "the response to a sales offer was recorded", "result agent"),
    ("call.offered", "the call is ringing at an agent", "agent callback"),
    ("call.outage", "the caller hears an outage notice", "outage queue"),
    ("call.outcome", "an outcome was recorded", "outcome agent queue"),
    ("call.overflowed", "the call overflowed", "queue cause to"),
    ("call.parked", "the call was parked", "place by"),
    ("call.party_added", "a party joined the conference", "leg #parties"),
    ("call.party_left", "a party left the conference", "leg #parties"),
    ("call.picked_up", "the call was picked up", "by"),
    ("call.pin_refused", "a wrong PIN was entered", ""),
    ("call.place_resumed", "a returning caller regained their queue position", "queue #since"),
    ("call.preempted", "the call was dropped for an emergency call", "by trunk address"),
    ("call.preferred", "a preferred agent was set", "agent"),
    ("call.prioritized", "the call's priority changed", "weight"),
    ("call.queued", "the call entered a queue", "queue"),
    ("call.recorded", "recording started", "recording"),
    ("call.recording_paused", "recording paused", ""),
    ("call.recording_refused", "the caller opted out of recording", ""),
    ("call.recording_resumed", "recording resumed", ""),
    ("call.relaxed", "the skill requirements were relaxed", "#step skills"),
    ("call.replaced", "an INVITE with Replaces took over a leg", "leg"),
    ("call.requeued", "the call returned to its queue", "agent"),
    ("call.resumed", "a party took the call off hold", "leg"),
    ("call.returned", "parking timed out", "place"),
    ("call.secret_asked", "secure DTMF capture started", "secret"),
    ("call.secret_given", "secure DTMF capture ended", "secret outcome agent"),
    ("call.surveyed", "the caller answered the survey", "queue agent #score"),
    ("call.transfer_ended", "a transfer finished with this SIP status", "by to #status"),
    ("call.transferred", "a transfer started", "by to"),
    ("callback.dialled", "a callback attempt started", "call agent #attempt"),
    ("callback.given_up", "the callback was abandoned", "call #attempt"),
    ("callback.missed", "the attempt failed", "call #attempt"),
    ("callback.reached", "the customer answered", "call"),
    ("callback.suspended", "the callback was suspended", ""),
    ("callback.taken", "a callback was requested", "queue number message"),
    ("callback.withdrawn", "the callback was cancelled", "queue by call"),
    ("campaign.agents_left", "blending moved the agents to inbound calls", "campaign queue client #sl_permille"),
    ("campaign.agents_returned", "the inbound service level recovered", "campaign queue client #sl_permille"),
    ("campaign.listed", "tasks were added in bulk", "campaign queue client #made #known by_rule"),
    ("campaign.paused", "the campaign was paused", "campaign queue client"),
    ("campaign.resumed", "the campaign was resumed", "campaign queue client"),
    ("canary.rolled_back", "an IVR canary was rolled back", "target reason"),
    ("canary.started", "an IVR canary started a run", "baseline candidate #percent"),
    ("case.assigned", "the case has a new owner", "kind state owner agent queue customer client due from why"),
    ("case.call_back", "a promised callback is due", "kind state owner agent queue customer client due step"),
    ("case.changed", "the case was updated", "kind state owner agent queue customer client due"),
    ("case.closed", "the case was closed", "kind state owner agent queue customer client due"),
    ("case.deleted", "the case was deleted", "kind state owner agent queue customer client due"),
    ("case.note", "a note was added", "kind state owner agent queue customer client due"),
    ("case.opened", "a case was opened", "kind state owner agent queue customer client due"),
    ("case.overdue", "the case is overdue", "kind state owner agent queue customer client due step"),
    ("case.reminder", "a reminder is due", "kind state owner agent queue customer client due step"),
    ("case.reopened", "the case was reopened", "kind state owner agent queue customer client due"),
    ("case.step", "the case moved to another step", "kind state owner agent queue customer client due step"),
    ("case.step_late", "the current step is overdue", "kind state owner agent queue customer client due step"),
    ("cluster.clock_stepped", "cluster time was set forwards or backwards", "before after"),
    ("cluster.date_confirmed", "an operator confirmed the date", ""),
    ("cluster.raised", "the feature level was raised", "#level"),
    ("cluster.refounded", "the cluster was recovered or restored", ""),
    ("command.outcome", "a command was applied or rejected", "outcome error call"),
    ("customer.all_sorted", "a segmentation run finished", "#looked #changed"),
    ("customer.changed", "the customer was updated", "#version crm"),
    ("customer.confirmed", "an agent confirmed a field", "field"),
    ("customer.contact", "a contact was added to the timeline", "interaction call disposition"),
    ("customer.created", "a customer was created", "#version crm"),
    ("customer.deleted", "the customer was deleted", ""),
    ("customer.import", "an import or CRM sync progressed", "#rows #created #updated #rejected state"),
    ("customer.merged", "the customer was merged into another", "customer #version"),
    ("customer.sorted", "the customer's segments changed", "segments tier offer"),
    ("extension.forwarding", "forwarding or DND changed", "always busy no_answer unreachable #do_not_disturb"),
    ("extension.unusual", "an unusual calling pattern was detected", "what"),
    ("hours.override", "business hours were overridden", "state until"),
    ("interaction.accepted", "an agent took the conversation", "channel account queue agent client"),
    ("interaction.closed", "the conversation was closed", "channel account queue agent client reason outcome"),
    ("interaction.deferred", "the conversation waits for business hours or a queue", "channel account queue agent client"),
    ("interaction.deleted", "the conversation was deleted", "channel account queue agent client"),
    ("interaction.delivery", "a message's status changed", "channel account queue agent client #seq status"),
    ("interaction.message", "a message was stored", "channel account queue agent client #seq sender"),
    ("interaction.missed", "the agent declined the conversation or let it time out", "channel account queue agent client cause"),
    ("interaction.offered", "the conversation is offered to an agent", "channel account queue agent client"),
    ("interaction.queued", "the conversation entered a queue", "channel account queue agent client"),
    ("interaction.rejected", "the account could not queue an automatic message", "why"),
    ("interaction.surveyed", "the customer rated the conversation", "channel account queue agent client #score"),
    ("interaction.transferred", "the conversation was transferred", "channel account queue agent client to"),
    ("interaction.updated", "a customer or case was linked, or the customer left", "channel account queue agent client"),
    ("limit.reached", "a usage limit was reached", "limit call to outcome"),
    ("login.failed", "SIP authentication failed", "source account #count"),
    ("mailbox.message", "a voicemail was left", "message from #lasts_ms"),
    ("node.disk", "the node's disk status changed", "disk"),
    ("node.diverged", "the node's state differs from the majority's", "#index"),
    ("node.down", "the node failed or stopped", ""),
    ("node.draining", "draining started or ended", "#draining"),
    ("node.removed", "the node was removed", ""),
    ("node.up", "the node started", "address"),
    ("optout.added", "a number was added to the DNC list", "number call client"),
    ("optout.removed", "a number was removed from the DNC list", "number client"),
    ("outage.ended", "outage mode ended or expired", ""),
    ("outage.started", "outage mode started or was updated", "until"),
    ("person.erased", "an erasure finished", "#calls #recordings #messages"),
    ("person.erasing", "an erasure started", ""),
    ("person.erasure_confirmed", "all nodes confirmed the erasure", ""),
    ("phone.added", "a phone was added for provisioning", "extension address"),
    ("phone.answers", "an agent's phone is reachable again", ""),
    ("phone.changed", "a phone's provisioning changed", "extension address"),
    ("phone.displaced", "a newer registration displaced another", "contact"),
    ("phone.expired", "a registration expired", ""),
    ("phone.failed", "an agent's phone is unreachable", "reason"),
    ("phone.fetched", "a phone fetched its configuration", "extension address"),
    ("phone.left", "a phone unregistered", ""),
    ("phone.registered", "a phone registered", ""),
    ("phone.removed", "a phone was removed from provisioning", ""),
    ("phone.renewed", "a phone's provisioning was renewed", ""),
    ("record.changed", "the record was updated", "kind customer #version"),
    ("record.created", "a record was created", "kind customer #version"),
    ("record.deleted", "the record was deleted", "kind"),
    ("report.written", "a scheduled report was written", "until node"),
    ("review.acknowledged", "the agent accepted the score", "contact agent queue client state #score_permille"),
    ("review.answered", "a reviewer replied to the agent", "contact agent queue client state #score_permille"),
    ("review.calibrated", "the calibration was closed", "contact agent queue client state #score_permille"),
    ("review.deleted", "a user deleted the review", "contact agent queue client state #score_permille"),
    ("review.disputed", "the agent disputed the score", "contact agent queue client state #score_permille"),
    ("review.opened", "a quality review or calibration was opened", "contact agent queue client state #score_permille"),
    ("review.scored", "the review was scored or revised", "contact agent queue client state #score_permille"),
    ("review.updated", "a comment, origin or calibration score changed", "contact agent queue client state #score_permille"),
    ("site.applied", "a site configuration was applied", "#version"),
    ("source.banned", "an IP address was banned", "account hold why until"),
    ("source.unbanned", "a ban ended", "account"),
    ("state.undecided", "node states differ, without a majority", ""),
    ("target.breached", "a daily check missed the target", "metric owner day #value_permille #goal_permille #sample"),
    ("target.recovered", "a breached target was met again", "metric owner day #value_permille #goal_permille #sample"),
    ("task.abandoned", "a predictive call ended as abandoned", "campaign queue client agent call customer case outcome"),
    ("task.added", "a campaign task was added", "campaign queue client agent call customer case outcome"),
    ("task.again", "the task was rescheduled", "campaign queue client agent call customer case outcome"),
    ("task.connected", "a predictive call reached an agent", "campaign queue client agent call customer case outcome"),
    ("task.dialling", "the task is being dialled", "campaign queue client agent call customer case outcome"),
    ("task.done", "the task is complete", "campaign queue client agent call customer case outcome"),
    ("task.never", "the task was closed as do-not-call", "campaign queue client agent call customer case outcome"),
    ("task.updated", "the task has a new survey answer, delivery status or reported conversion", "campaign queue client agent call customer case outcome"),
    ("token.admin_renewed", "the admin token was rotated", ""),
    ("token.created", "a token was created", "name role"),
    ("token.ended", "the token expired", "name"),
    ("token.restored", "the token was restored from a backup", "name"),
    ("token.revoked", "the token was revoked", "name"),
    ("training.answered", "the trainee answered a training call", "agent recording"),
    ("training.ended", "a training call ended", "agent #duration_ms"),
    ("training.started", "a training call is ringing", "agent scenario"),
    ("transcript.finished", "a recording was transcribed, or its transcription failed", "call state keywords"),
    ("trunk.doubtful", "a channel may still be in use at the carrier", "leg call"),
    ("trunk.down", "a trunk destination is unreachable", "destination reason"),
    ("trunk.registered", "the trunk registered", "address"),
    ("trunk.unregistered", "the trunk lost its registration", "reason"),
    ("trunk.unused", "the trunk was disabled", ""),
    ("trunk.up", "a trunk destination is reachable", "destination"),
    ("trunk.used", "the trunk was enabled", ""),
    ("user.added", "a user was added", "role"),
    ("user.changed", "the user's password, TOTP or PIN was changed or reset", "what"),
    ("user.logged_in", "the user logged in", ""),
    ("user.logged_out", "a session of the user ended", ""),
    ("user.login_failed", "a wrong password or TOTP code was entered", ""),
    ("user.removed", "the user was removed", ""),
    ("user.restored", "a site rollback restored the user", ""),
];

/// The names in a field list of [`EVENT_TYPES`], each with whether it is an integer.
pub fn fields(list: &str) -> impl Iterator<Item = (&str, bool)> {
    list.split_whitespace()
        .map(|field| (field.trim_start_matches('#'), field.starts_with('#')))
}

/// True if the catalogue has the event's type and all its fields.
pub fn describes(event: &EventRow) -> bool {
    let Ok(index) = EVENT_TYPES.binary_search_by_key(&event.kind.as_str(), |entry| entry.0) else {
        return false;
    };
    event.fields.iter().all(|(name, value)| {
        let mut known = fields(EVENT_TYPES[index].2).chain([("author", false)]);
        known.any(|(known, is_integer)| {
            known == name
                && match value {
                    Value::Text(_) => !is_integer,
                    Value::Number(_) => is_integer,
                    Value::Absent => true,
                }
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reference_lists_every_event_type() {
        assert!(EVENT_TYPES.is_sorted());
        let page = include_str!("../../../../docs/reference/events.md");
        for (kind, description, fields) in EVENT_TYPES {
            let row = format!(
                "| `{kind}` | {description} | {} |",
                fields.replace(' ', ", ")
            );
            assert!(
                page.contains(&row),
                "add to docs/reference/events.md: {row}"
            );
        }
    }
}
