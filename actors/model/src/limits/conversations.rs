//! Limits of conversations. Input beyond a size limit is rejected, never truncated.

/// Maximum size of a message's text, and separately of its HTML. Together they fit into one log entry.
pub const BODY_BYTES: usize = 256 << 10;
/// Maximum size of a message's channel-specific metadata.
pub const HEADERS_BYTES: usize = 32 << 10;
/// Maximum length of an address, name, subject, file name or external id. Most of these are held in memory.
pub const LABEL_BYTES: usize = 1 << 10;
/// Threading keys or provider ids of a message; each is an index row.
pub const THREAD_KEYS: usize = 255;
/// `To` and `Cc` of an e-mail together. Further recipients of an inbound one do not become participants.
pub const MAIL_RECIPIENTS: usize = 50;
/// The latest messages that are searched for a conversation's participants.
pub const PARTICIPANT_MESSAGES: usize = 200;
/// Maximum conversations referenced by an inbound e-mail that are checked as candidates for threading.
pub const THREAD_CANDIDATES: usize = 8;
/// Maximum unanswered outbound texts that are copied, as context, into the conversation that a late SMS reply opens.
pub const SMS_CONTEXT_MESSAGES: usize = 3;
/// Older texts are not copied, since the number may have been reassigned.
pub const SMS_CONTEXT_MS: u64 = 30 * super::DAY_MS;
/// Attachments of a message.
pub const ATTACHMENTS: usize = 50;
/// Maximum total size of a message's attachments. An upload or download holds a whole attachment in memory.
pub const ATTACHMENT_BYTES: usize = 32 << 20;
/// Maximum total size of a conversation's attachments. One log entry must be able to delete them all.
pub const CONVERSATION_BYTES: u64 = 256 << 20;
/// Attachment bytes per command at feature level 2, so that a call's commit never waits behind a large command.
pub const UPLOAD_BYTES: usize = 128 << 10;
/// Attachment data per row, which bounds the memory of a page in a table scan.
pub const CHUNK_BYTES: usize = 16 << 10;
/// Messages of a conversation. A further inbound message starts a new conversation.
pub const CONVERSATION_MESSAGES: u32 = 5_000;
/// Labels of a conversation, which its row in memory holds. A merge may exceed it.
pub const CONVERSATION_LABELS: usize = 10;
/// Maximum length of such a label, which must fit a list entry.
pub const TAG_CHARACTERS: usize = 40;
/// Colleagues that one note mentions.
pub const MENTIONS: usize = 10;
/// Notices per agent, which are stored in the agent's row. A further one evicts the oldest.
pub const INBOX_NOTICES: usize = 20;
/// How long the draft of a new message is kept after its last change.
pub const COMPOSE_DRAFT_MS: u64 = 30 * super::DAY_MS;
/// Open conversations per account, without parked ones. Further ones are refused and stay at their source.
pub const OPEN_CONVERSATIONS: usize = 10_000;
/// Pending and snoozed conversations per account, each a row in memory. Beyond it, idle ones are closed instead.
pub const PARKED_CONVERSATIONS: usize = 20_000;
/// The default time that a conversation stays pending.
pub const PENDING_MS: u64 = 14 * super::DAY_MS;
/// The default time that an assignment waits for its agent. It spans a weekend.
pub const ASSIGNMENT_MS: u64 = 3 * super::DAY_MS;
pub const SNOOZE_MS_MAX: u64 = 366 * super::DAY_MS;
/// Messages that a merge moves. One log entry rewrites them all.
pub const MERGED_MESSAGES: u32 = 200;
/// Conversations that can be merged into one, whose row lists them.
pub const MERGED_CONVERSATIONS: usize = 50;
/// How many conversations replies may reopen after an account has reached [`OPEN_CONVERSATIONS`].
pub const REOPENED_CONVERSATIONS: usize = 2_000;
/// Open conversations at which a mailbox's existing mail stops being queued, which leaves room for new mail.
pub const BACKLOG_CONVERSATIONS: usize = OPEN_CONVERSATIONS / 2;
/// Unsent messages per account. Further ones are refused.
pub const OUTBOX_MESSAGES: u64 = 100_000;
/// Conversations or messages that one command routes, claims or expires. The rest follow in later commands.
pub const CONVERSATION_BATCH: usize = 64;
/// How often a command alternates between assigning calls and conversations.
pub const CONVERSATION_ROUNDS: usize = 3;
/// The delay before the command that continues a batch.
pub const CONVERSATION_BATCH_MS: u64 = 20;
/// An agent who missed or declined a conversation is not offered it again for this long.
pub const REOFFER_MS: u64 = 30_000;
/// A bare digit counts as the answer to a survey for a week.
pub const SURVEY_ANSWER_MS: u64 = 7 * super::DAY_MS;
/// The highest capacity that an agent can have for one channel.
pub const CAPACITY_MAX: u16 = 100;
/// Maximum characters of an outbound SMS, matching Twilio's limit. Every part is billed.
pub const SMS_CHARACTERS: usize = 1_600;
/// The longest `short_message`. A longer part is stored as a text of its own.
pub const SMS_PART_BYTES: usize = 255;
/// Concatenated inbound texts in memory. Finished ones are evicted first; then new ones stay at the SMSC.
pub const SMS_REASSEMBLIES: usize = 2_000;
/// The wait for the next part. After it, the text is stored with a gap.
pub const SMS_REASSEMBLY_MS: u64 = 300_000;
/// How long the redelivery of a part is recognised.
pub const SMS_REDELIVERY_MS: u64 = 1_800_000;
/// How many of the latest messages are searched for an inbound text from a number that is on the DNC list.
pub const SMS_CONSENT_MESSAGES: usize = 50;
