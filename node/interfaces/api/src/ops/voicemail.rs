//! Operations for voicemail.

use super::PlaybackTarget;
use crate::*;

operations! {
    /// Lists the voicemail boxes that the token can access.
    mailbox_list(): GET "/v1/mailboxes" -> [Mailbox],
        "mailbox list" [Queues, No, Own], Standard + Portal, ui [Title("Voicemail"), Fields("name new heard")];
    /// Lists the messages in a voicemail box, oldest first.
    mailbox_show(name): GET "/v1/mailboxes/{name}" -> [VoicemailMessage],
        "mailbox show" [Queues, No, Own], Standard + Portal, errors [404],
        ui [Title("Voicemail messages"), Item("/v1/messages/{id}"), Fields("from left_at length_ms heard_at kept")];
    /// Downloads a voicemail as WAV and marks it as played.
    mailbox_export(id): GET "/v1/messages/{id}/sound" -> ("audio/wav"),
        "mailbox export" [Queues, No, Own], Standard + Portal, errors [404, 503];
    /// Calls a phone and plays a voicemail. DTMF 4 rewinds and 6 skips ahead by ten seconds.
    mailbox_play(id): POST "/v1/messages/{id}/play" body(PlaybackTarget) -> _,
        "mailbox play" [Queues, No, Own], Standard, errors [404, 409, 503];
    /// Forwards a voicemail to another voicemail box.
    mailbox_forward(id): POST "/v1/messages/{id}/forward" body(ForwardVoicemail) -> _,
        "mailbox forward" [Queues, No, Own], Standard, errors [404, 409, 503];
    /// Keeps a voicemail, so that it does not expire. An erasure still deletes it.
    mailbox_keep(id): PUT "/v1/messages/{id}/keep" -> _,
        "mailbox keep" [Queues, No, Own], Standard + Portal, errors [404, 409, 503];
    /// Lets a kept voicemail expire again. Its age counts from when it was left.
    mailbox_unkeep(id): DELETE "/v1/messages/{id}/keep" -> _,
        "mailbox unkeep" [Queues, No, Own], Standard + Portal, errors [404, 409, 503];
    /// Discards an extension's voicemail PIN that was set by phone, and lifts the lockout. The site file's PIN applies again.
    mailbox_reset_pin(name): DELETE "/v1/mailboxes/{name}/pin" -> _,
        "mailbox reset-pin" [No, No, No], Standard, errors [404, 409, 503];
    /// Deletes a voicemail or a recorded personal greeting.
    mailbox_delete(id): DELETE "/v1/messages/{id}" -> _,
        "mailbox delete" [Queues, No, Own], Standard + Portal, errors [404, 503];
}
