//! Computes the feature level that a value requires, from the variants and fields that its encoding contains.
//!
//! Level 1 is the baseline. Each later level gates the following formats and decisions.
//!
//! # Level 2
//!
//! Outbound, IVR and pause statistics; recording policy of campaigns and clients; retained rows of removed objects;
//! conversations, channel accounts and agent capacity; agent names, temporary assignments and shifts; users, sessions
//! and hot desking; witnesses; clients' own content, DNC lists, retention, quotas and administrators; toll-free and
//! rental costs; call data; campaign previews, predictive pacing, blending and local calling hours; report and
//! statement settings; outbound proxies; prompt packs; paging, intercom, BLF feature keys, the blocklist, outage mode,
//! emergency caller IDs and the maximum call duration; journalled emergency calls; fax lines; voice bots and audio
//! streams; targets, IVR canaries and the demo's history; scorecards and quality reviews; per-leg call control and call
//! data set through CTI; dead letters; alarm events and acknowledgements; the recording archive; transcripts, keyword
//! rules and training calls; the public DNS name and certificate, TURN, outbound credentials and JSON sync.
//!
//! # Level 3
//!
//! - **Cluster:** the build handshake; the quarantine; confirmed call admission; clock steps and the retention hold;
//!   the repair of a diverged node; the hold after a restore; RTP sequence quadrants in legs' checkpoints.
//! - **Site:** changes committed as deltas; ACD pools and agent rows that a change leaves untouched; recording policy
//!   changes applied to calls in progress.
//! - **Certificates:** CA rotation; renewal on command.
//! - **Zones:** zones of nodes; preferred zones and failback; placement that avoids nodes barred from part of an
//!   address group.
//! - **Routed addresses:** `routed_networks`; the serial of an address; handover after a BGP or hook failure.
//! - **Networks:** declared networks; address groups.
//! - **Access:** the ownership periods of reused names; supervisors' routes to extensions; portal users; changes of
//!   role and scope; last-administrator protection; audit reasons; disabled users, SIP password resets and softphone
//!   bindings that end with their session.
//! - **REST:** idempotency keys.
//! - **CTI connectors:** AMI tokens; the auto-answer grant; per-queue login, pause, penalty and counters; user events;
//!   the User-Agent of bindings.
//! - **Data:** import undo; expiry of training calls, rejected import rows and web callback limits.
//! - **Erasure:** calls, tasks and conversations that begin while it runs; confinement to one client, own addresses or
//!   unlinked rows; receipts by table, with pending archive objects; the purge during a PostgreSQL outage.
//! - **Statistics:** attribution of campaign calls, transfers and API outcomes; per-client queue counters; saved
//!   reports; live queue thresholds.
//! - **Voicemail:** direct dialling; kept messages; busy and temporary greetings; the operator; PINs set by phone;
//!   members; the silence check.
//! - **re-INVITE failover:** leg recovery; uncounted entries at the head of a queue.
//! - **Ringing:** Follow Me; outside members and agents; answer confirmation; queue pickup; distinctive ring and name
//!   prefixes.
//! - **IVR:** direct dial, dial-by-name and variable targets; failure treatment; voicemail after a failed transfer.
//! - **CSTA and embedding:** the route wait of queues; manual wrap-up; `embed_origins`.
//! - **Provisioning:** the phonebook, shared contacts and unlisted extensions.
//! - **Emergency calls:** carriers before tie trunks.
//! - **Queues:** overflow that waits for an available trunk; offers of aged callbacks that queue behind a younger call.
//! - **Office:** night mode; parking lots; dial patterns and routes per extension; recording policy of extensions, ring
//!   groups, routes and rooms; conference moderators; attended transfer into a room; the echo test.
//! - **History:** agent states; the prompt at a hangup; a repeat caller's last abandon; the demo's outcomes, surveys,
//!   cases, leads, legs, IVR visits and chat statistics.
//! - **Case actions:** actions, their log and jobs; the time of the last restore; script versions.
//! - **Jobs:** job rows; webhook concurrency.
//! - **Call control:** caller ID, ring timeout and customer-first order of originated calls, and their continued
//!   INVITEs; redirect; sending DTMF; ringing and answer events; whisper targets; CDRs of cancelled and refused dials;
//!   dialled customers are no repeat callers.
//! - **Dialer:** breakers of trunks and bots; refunded attempts; `cps_out`; REST control of bot calls; imports that
//!   skip reached people.
//! - **Lead lists:** lists with their partitions and sweeps; columns, IDs, alternate numbers and priority of leads.
//! - **Channels:** order, priority and refunded attempts in the outbox; open tasks of queued messages; gaps in IMAP
//!   cursors; SMTP logins; unsubscribe tokens; SMS opt-ins; resumed multipart texts; attachments outside the log.
//! - **Customer service:** stations and appointments; on-site visits; required fields at wrap-up; team leads and
//!   auditors; external IDs of cases.
//! - **Agent scripts:** answers on text channels.
//! - **Web chat:** connected inboxes; disconnected visitors; visitors' pictures.
//! - **Conversations:** owners; pending, snooze, assignment, merge, spam and priority; reopening after a bounce;
//!   lasting drafts; counting once; first response without closed hours.
//! - **Replies:** e-mail envelopes, participants, signatures and undelivered recipients; the auto-reply in the inbound
//!   commit; one survey per conversation; scores and opt-outs above signatures; the context and destination of an SMS
//!   reply.
//! - **Inbound e-mail:** originals and notices; routing rules and spam; the start date, history and overflow passes;
//!   reopening beyond the limit.
//! - **Campaign billing:** prices per dial, agentless minute, survey and agent hour; the result and unsent legs in
//!   CDRs; the start of the abandon message.
//! - **Campaign content:** valid answers of survey questions; screen pop URLs; supervisors' limits.
//! - **Dial rules:** dial results and their retry rules; the machine mark; number rotation; the attempt log and weekly
//!   caps; campaign weights; ring time with a reserved agent.
//!
//! # Level 4
//!
//! Handover rounds of a drain; degraded nodes; read index and health messages; the alarm for clocks that go back; the
//! lineage of restores, and the timeline of messages; settings withheld from an extension's next holder; person
//! identity in the contact gate; outcomes of other contacts on leads; one sale per call; separate accounts, corrected
//! numbers and undo in lead imports; callbacks that outlive their list; held lists; caller ID pools; encrypted DTMF;
//! carriers' account faults, error texts, address spreading, Contact host and header mapping; G.729; SIPREC; phones
//! without TLS; the hold reminder; transfers during answer confirmation, and none out of a room; picking, labels
//! and mentions in conversations; merges that keep the owner; drafts of new messages; generated summaries and draft
//! reviews; translations of the web pages; the change log; parties in call events; users from the identity provider; the
//! audit log's hash chain and feature codes; OTLP webhooks; previews of site changes; agent scores; agents who follow
//! their shifts; queue owners; maintenance costs; signed statements; lasting history of customer fields; accepted
//! codes in IVR sessions; softphone calls that end with a forced logout; automatic transfers; no campaign
//! caller ID of another client; pauses across a failover and G.729 silence in recordings; leavers' agents that are not
//! reassigned by name; no campaign contact during an erasure; re-INVITE failover to any address as a last resort;
//! agents' running totals without cluster downtime.

mod declared;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Serialize;

use crate::encoding::names::visit_names;

/// The first level whose requirements are derived from the declared lists. Level 2 is checked by hand-written code,
/// which must not change now that the level is sealed.
pub const FIRST_DERIVED: u32 = 3;

/// The feature level of each declared variant and field, keyed by its stored name, such as `Enum::Variant` or
/// `Struct.field`.
pub static DECLARED: LazyLock<BTreeMap<&str, u32>> = LazyLock::new(|| {
    let all = declared::VARIANTS.iter().chain(declared::FIELDS);
    all.copied().collect()
});

/// The highest feature level of any variant or field in `value`.
pub fn required_by<T: Serialize>(value: &T) -> u32 {
    let mut required = 1;
    visit_names(value, &mut |name| {
        let level = DECLARED.get(name.to_string().as_str());
        required = required.max(level.copied().unwrap_or(1));
    });
    required
}
