//! Operator-facing errors: a stable code, a description, a location and a remedy. Printed as `SW0123 what; why; what
//! next`.
//!
//! Every code has a page `docs/errors/SWnnnn.md`, and is never reused. SW01xx: node file and daemon startup. SW02xx:
//! site files. SW04xx: cluster and joining (the cluster crate supplies these messages with their code). SW05xx: the
//! demo. SW06xx: the HTTP API. SW07xx: campaigns and data erasure.

use std::borrow::Cow;
use std::fmt;
use std::path::Path;

use strowger_api::{ErrorBody, Problem};

use crate::config::NodeConfig;

/// The daemon's error codes.
pub mod code {
    /// The node file cannot be read.
    pub const NODE_FILE_UNREADABLE: &str = "SW0101";
    /// The node file is not TOML.
    pub const NODE_FILE_SYNTAX: &str = "SW0102";
    /// Unknown section or key in the node file or environment.
    pub const NODE_FILE_UNKNOWN_KEY: &str = "SW0103";
    /// A node file value is missing, of the wrong type or out of range.
    pub const NODE_FILE_VALUE: &str = "SW0104";
    /// The data directory is unusable.
    pub const DATA_DIR: &str = "SW0105";
    /// A port or address cannot be bound.
    pub const BIND: &str = "SW0107";
    /// The log file cannot be written.
    pub const LOG_FILE: &str = "SW0108";
    /// A subsystem of the daemon did not start.
    pub const START: &str = "SW0109";
    /// Invalid command line.
    pub const USAGE: &str = "SW0110";
    /// A data integrity check failed.
    pub const DATA_INTEGRITY: &str = "SW0111";

    /// A backup could not be taken.
    pub const BACKUP_FAILED: &str = "SW0112";
    /// A backup is incomplete or corrupt.
    pub const BACKUP_DAMAGED: &str = "SW0113";
    /// A backup was written by a newer version.
    pub const BACKUP_FORMAT: &str = "SW0114";
    /// The restore target directory is not empty.
    pub const RESTORE_TARGET: &str = "SW0115";
    /// The key for the secrets in a backup is missing or wrong.
    pub const BACKUP_KEY: &str = "SW0116";
    /// A backup could not be restored.
    pub const RESTORE_FAILED: &str = "SW0117";
    /// A node's reporting database cannot be fed or read.
    pub const REPORTING_FAILED: &str = "SW1140";
    /// The reporting database is still backfilling or catching up.
    pub const REPORTING_INCOMPLETE: &str = "SW1141";
    /// PostgreSQL is not being fed.
    pub const REPORTING_POSTGRES: &str = "SW1142";
    /// Continuous backup is behind.
    pub const BACKUP_LAGS: &str = "SW0470";
    /// The archive of a continuous backup has a missing or corrupt object.
    pub const BACKUP_ARCHIVE_DAMAGED: &str = "SW0471";
    /// The target of a restore is outside the recovery window.
    pub const RESTORE_WINDOW: &str = "SW0472";
    /// The archive of a continuous backup cannot be reached.
    pub const BACKUP_ARCHIVE_UNREACHABLE: &str = "SW0473";
    /// A restore has found a later state that it cannot read.
    pub const RESTORE_UNKNOWN: &str = "SW0474";
    /// This build does not reproduce the state in a backup.
    pub const PREFLIGHT_FAILED: &str = "SW0475";
    /// Recovery requires `--force`.
    pub const RECOVER_NEEDS_FORCE: &str = "SW0118";

    /// The open file limit is too low.
    pub const DESCRIPTORS: &str = "SW0320";
    /// The site has a service address that is unsafe, or that no node can hold.
    pub const SITE_ADDRESS: &str = "SW0119";
    /// A node cannot hold a service address, so another node holds it.
    pub const ADDRESS_INELIGIBLE: &str = "SW0120";
    /// A node has no BGP session for a routed service address.
    pub const BGP_DOWN: &str = "SW1233";
    /// The address hook failed.
    pub const ADDRESS_HOOK: &str = "SW1234";
    /// A node cannot check its BGP sessions.
    pub const BGP_UNKNOWN: &str = "SW1235";
    /// A node is low on disk space.
    pub const DISK_LOW: &str = "SW0122";
    /// A node's disk is nearly full, so it refuses new work.
    pub const DISK_FULL: &str = "SW0126";
    /// A node's startup is waiting for a writable disk.
    pub const DISK_WAIT: &str = "SW0124";
    /// The node's own address is a service address.
    pub const NODE_ADDRESS_CONFLICT: &str = "SW0125";
    /// A node has stopped writing recordings.
    pub const RECORDING_STOPPED: &str = "SW0641";
    /// Live recordings are not replicated.
    pub const RECORDING_UNREPLICATED: &str = "SW0642";
    /// Stored recordings have only one replica.
    pub const RECORDINGS_UNDER_REPLICATED: &str = "SW0643";
    /// An upload did not reach the disks of a majority.
    pub const ATTACHMENT_NOT_STORED: &str = "SW1175";
    /// A node lacks attachments that others may have.
    pub const ATTACHMENTS_PENDING: &str = "SW1176";
    /// No node has an intact copy of an attachment.
    pub const ATTACHMENT_LOST: &str = "SW1177";
    /// There is no recent backup, or the last attempt failed.
    pub const BACKUP_OVERDUE: &str = "SW0128";
    /// An input of `strowgerd simulate` is invalid.
    pub const REHEARSAL_INPUT: &str = "SW0930";
    /// The rehearsal report cannot be written.
    pub const REHEARSAL_REPORT: &str = "SW0931";
    /// `strowgerd migrate` failed.
    pub const MIGRATION: &str = "SW0129";
    /// A server certificate could not be loaded or renewed.
    pub const CERTIFICATE: &str = "SW0127";
    /// The cluster CA expires soon, or has expired.
    pub const CA_EXPIRY: &str = "SW1252";
    /// A step of a CA rotation was refused.
    pub const CA_ROTATION: &str = "SW1253";
    /// The certificate of the public DNS name expires soon or is unusable.
    pub const PUBLIC_CERTIFICATE: &str = "SW0735";
    /// HTTPS cannot be served on a service address.
    pub const WEB_LISTENER: &str = "SW0736";
    /// The chat does not exist, or does not allow the origin.
    pub const CHAT_NOT_ENABLED: &str = "SW0830";
    /// A chat visitor has reached a rate or connection limit.
    pub const CHAT_RATE_LIMIT: &str = "SW0831";
    /// A chat visitor's callback request is refused.
    pub const CHAT_CALLBACK: &str = "SW0832";
    /// A chat visitor's image is refused.
    pub const CHAT_IMAGE: &str = "SW1200";
    /// A supervised task has panicked.
    pub const TASK_CRASHED: &str = "SW0130";
    /// A disk error stopped the store; the process exits so that it is restarted.
    pub const DISK_FAILED: &str = "SW0443";
    /// A node's disk, CPU or network is much slower than its peers'.
    pub const NODE_DEGRADED: &str = "SW0409";
    /// A node is catching up with the leader.
    pub const CATCHING_UP: &str = "SW0460";
    /// A request reached a node that is fenced or catching up.
    pub const UNAVAILABLE: &str = "SW0461";
    /// A row matches its checksum, but cannot be decoded.
    pub const UNDECODABLE: &str = "SW0462";
    /// The scrub found an error in the store of a node that stays in service.
    pub const SCRUB_STORE: &str = "SW0465";
    /// The scrub found damaged audio, and no intact replica.
    pub const SCRUB_RECORDINGS: &str = "SW0466";

    /// The site file is not TOML.
    pub const SITE_SYNTAX: &str = "SW0201";
    /// Unknown section or key in the site file.
    pub const SITE_UNKNOWN_KEY: &str = "SW0202";
    /// A site file value is missing, of the wrong type or out of range.
    pub const SITE_VALUE: &str = "SW0203";
    /// Duplicate extension, number, agent, queue, trunk or route.
    pub const SITE_DUPLICATE: &str = "SW0204";
    /// A reference to an undefined queue, extension or trunk.
    pub const SITE_REFERENCE: &str = "SW0205";
    /// A malformed range; ranges are written like `1001-1020`.
    pub const SITE_RANGE: &str = "SW0206";
    /// An unplayable audio file.
    pub const SITE_AUDIO: &str = "SW0207";
    /// A file referenced by the site is missing or too large.
    pub const SITE_ATTACHMENT: &str = "SW0208";
    /// A CSV file has an invalid line.
    pub const SITE_CSV: &str = "SW0209";
    /// TTS rendering failed.
    pub const TTS_FAILED: &str = "SW0230";
    /// TTS rendering of the site's prompts ran out of time. The next request resumes it.
    pub const TTS_INCOMPLETE: &str = "SW0231";
    /// The preview of a site change is still running. The next request waits for the same one.
    pub const PREVIEW_PENDING: &str = "SW0232";
    /// A phone provisioning template is invalid.
    pub const PHONE_TEMPLATE: &str = "SW0220";

    /// The token is missing or invalid.
    pub const UNAUTHORIZED: &str = "SW0601";
    /// A wrong user name, password or TOTP code.
    pub const LOGIN_FAILED: &str = "SW0750";
    /// A valid TOTP code is required.
    pub const TOTP_REQUIRED: &str = "SW0751";
    /// Too many failed logins.
    pub const LOGIN_THROTTLED: &str = "SW0752";
    /// An invitation is unknown, expired or used.
    pub const INVITATION_INVALID: &str = "SW0753";
    /// A new password does not meet the policy.
    pub const WEAK_PASSWORD: &str = "SW0754";
    /// A request failed the CSRF check.
    pub const CROSS_SITE: &str = "SW0755";
    /// Single sign-on failed.
    pub const SSO_FAILED: &str = "SW0756";
    /// No user has the single sign-on identity.
    pub const SSO_UNLINKED: &str = "SW0757";
    /// The identity provider did not reauthenticate an invited user.
    pub const SSO_STALE_SESSION: &str = "SW1030";
    /// The token is valid but lacks the permission.
    pub const FORBIDDEN: &str = "SW0650";
    /// The requested resource does not exist.
    pub const NOT_FOUND: &str = "SW0602";
    /// The request is malformed.
    pub const BAD_REQUEST: &str = "SW0603";
    /// A strict request has an unknown parameter or field.
    pub const UNKNOWN_INPUT: &str = "SW1282";
    /// The PBX refused the command.
    pub const REFUSED: &str = "SW0604";
    /// An appointment slot cannot be booked.
    pub const SLOT_UNAVAILABLE: &str = "SW1293";
    /// Wrap-up cannot end without required customer fields.
    pub const FIELDS_MISSING: &str = "SW1294";
    /// No majority of nodes can be reached.
    pub const NO_QUORUM: &str = "SW0605";
    /// The outcome of a change is not known yet.
    pub const OUTCOME_UNKNOWN: &str = "SW0606";
    /// The event cursor is too old.
    pub const RESYNC: &str = "SW0607";
    /// A file referenced by the site is under-replicated.
    pub const BLOB_MAJORITY: &str = "SW0609";
    /// A node's clock is off.
    pub const CLOCK_OFFSET: &str = "SW0611";
    /// The date has jumped, and retention waits for its confirmation.
    pub const DATE_UNCONFIRMED: &str = "SW0450";
    /// A state invariant is violated.
    pub const INVARIANT: &str = "SW0406";
    /// Too many concurrent connections or readers.
    pub const BUSY: &str = "SW0610";
    /// An agent has missed too many offers and is paused.
    pub const AGENT_MISSED: &str = "SW0612";
    /// An agent's pause lasts longer than its reason allows.
    pub const PAUSE_OVERDUE: &str = "SW0613";
    /// An agent has kept a caller on hold for too long.
    pub const HOLD_TOO_LONG: &str = "SW0620";
    /// A VIP caller has waited longer than the queue's target.
    pub const VIP_WAITING: &str = "SW0621";
    /// An agent requests supervisor assistance.
    pub const AGENT_HELP: &str = "SW0670";
    /// An agent has not set an outcome for a call that requires one.
    pub const OUTCOME_MISSING: &str = "SW0671";

    /// Cases are past their due time.
    pub const CASES_OVERDUE: &str = "SW0690";

    /// Phones on a local network try to register as unknown extensions.
    pub const ACCOUNT_UNKNOWN: &str = "SW0312";
    /// A phone's registration was removed from another address.
    pub const PHONE_FAILING: &str = "SW0317";
    pub const REGISTRATION_DISPLACED: &str = "SW0316";
    /// An extension shows a suspicious calling pattern.
    pub const SUSPICIOUS_CALLS: &str = "SW0304";
    /// An outbound call limit has refused or ended calls.
    pub const LIMIT_REACHED: &str = "SW0680";
    /// An extension has called an emergency service.
    pub const EMERGENCY_CALL: &str = "SW0681";
    /// No campaign task is due.
    pub const NO_TASK_DUE: &str = "SW0700";
    /// An agent requested a campaign call while inbound callers are waiting.
    pub const CALLERS_WAITING: &str = "SW0701";
    /// A campaign has due tasks, but no agent is dialling them.
    pub const CAMPAIGN_IDLE: &str = "SW0702";
    /// Customers or DNC entries have phone numbers that cannot exist.
    pub const IMPOSSIBLE_NUMBERS: &str = "SW0703";
    /// A predictive campaign's abandon rate is above its limit.
    pub const ABANDON_LIMIT_EXCEEDED: &str = "SW0704";
    /// A lead list is held after a run of invalid numbers.
    pub const LIST_HELD: &str = "SW0705";

    /// A node is down.
    pub const NODE_DOWN: &str = "SW0614";
    /// A node has joined but never started.
    pub const NODE_NEVER_STARTED: &str = "SW0633";
    /// A node is drained.
    pub const NODE_DRAINED: &str = "SW0615";
    /// All channels of a trunk are in use.
    pub const TRUNK_FULL: &str = "SW0616";
    /// A trunk's destinations do not respond.
    pub const TRUNK_DOWN: &str = "SW0617";
    /// A trunk cannot register with its carrier.
    pub const TRUNK_UNREGISTERED: &str = "SW0631";
    /// A carrier's host name does not resolve.
    pub const TRUNK_UNRESOLVED: &str = "SW0632";
    /// A carrier rejects consecutive calls.
    pub const TRUNK_REJECTING: &str = "SW0634";
    /// A service address is unreachable although its node is up.
    pub const ADDRESS_UNREACHABLE: &str = "SW0654";
    /// A host has no route back to a carrier that sends calls.
    pub const NO_ROUTE: &str = "SW0655";
    /// Answered calls on a trunk receive no ACK.
    pub const TRUNK_UNACKNOWLEDGED: &str = "SW0653";
    /// Too many concurrent guest calls from one address.
    pub const GUEST_CALL_LIMIT: &str = "SW0635";
    /// A call needs G.729 to be transcoded.
    pub const G729_ONLY: &str = "SW0656";
    /// One-way audio.
    pub const ONE_WAY_AUDIO: &str = "SW0636";
    /// Consecutive calls have no audio in either direction.
    pub const NO_AUDIO: &str = "SW0644";
    /// The media threads are near their CPU limit.
    pub const MEDIA_CPU: &str = "SW0725";
    /// Many phones have lost their registration at the same time.
    pub const REGISTRATIONS_LOST: &str = "SW0645";
    /// Phones are registered at a service address that is no longer in any site.
    pub const PHONES_STRANDED: &str = "SW0647";
    /// Calls to DIDs arrive without credentials from an address that matches no trunk.
    pub const INBOUND_UNAUTHENTICATED: &str = "SW0646";
    /// A node rejects new calls because it cannot commit them in time.
    pub const CALLS_REJECTED: &str = "SW0649";
    /// Poor audio quality across a node's phones or a trunk's calls.
    pub const POOR_AUDIO: &str = "SW0637";
    /// A trunk's TLS certificate failed verification.
    pub const TRUNK_CERTIFICATE: &str = "SW0638";
    /// A phone's SRTP uses a different key than was negotiated.
    pub const SRTP_KEY_MISMATCH: &str = "SW0639";
    /// A phone requires SRTP, but is only offered plain RTP.
    pub const SRTP_REQUIRED: &str = "SW0640";
    /// A lookup host used by flows does not respond.
    pub const LOOKUP_DOWN: &str = "SW0660";
    /// A voice bot or listen-only stream has failed.
    pub const STREAM_FAILED: &str = "SW0960";
    /// Voicemail cannot be sent by e-mail.
    pub const MAIL_REFUSED: &str = "SW0661";
    /// This node cannot run the fax modem or Ghostscript.
    pub const FAX_UNAVAILABLE: &str = "SW0840";
    /// A document cannot be converted to a fax.
    pub const FAX_DOCUMENT: &str = "SW0841";
    /// A received fax cannot be e-mailed.
    pub const FAX_MAIL: &str = "SW0842";
    /// Transcription is failing or behind.
    pub const TRANSCRIPTION: &str = "SW0790";
    /// Summaries are failing.
    pub const SUMMARY: &str = "SW0791";
    /// An inbound fax was not stored.
    pub const FAX_LOST: &str = "SW0843";
    /// An erasure is blocked by open work for its subject.
    pub const ERASURE_BLOCKED: &str = "SW0710";
    /// A node still has erased data on disk.
    pub const ERASURE_OVERDUE: &str = "SW0711";
    /// A CRM sync failed.
    pub const CRM_SYNC_FAILED: &str = "SW0662";
    /// A scheduled report cannot be written or sent.
    pub const REPORT_FAILED: &str = "SW0674";
    /// An SQL query is invalid or not permitted.
    pub const QUERY_INVALID: &str = "SW1155";
    /// An SQL query exceeded its time, memory or result limit.
    pub const QUERY_LIMIT: &str = "SW1156";
    /// The node cannot run an SQL query now.
    pub const QUERY_UNAVAILABLE: &str = "SW1157";
    /// Write-back of calls to an external CRM is delayed.
    pub const WRITE_BACK_DELAYED: &str = "SW0665";
    /// Case actions are waiting for a webhook or lookup.
    pub const CASE_ACTIONS_WAITING: &str = "SW1288";
    /// Case actions would trigger each other in an infinite loop.
    pub const CASE_ACTION_LOOP: &str = "SW1289";
    /// A site change edits a script version that a campaign pins.
    pub const SCRIPT_PINNED: &str = "SW1290";
    /// A webhook endpoint does not accept events.
    pub const WEBHOOK_DOWN: &str = "SW0672";
    /// Jobs are waiting for a target that was removed from the site.
    pub const JOBS_ORPHANED: &str = "SW1000";
    /// The connector of a channel account is failing.
    pub const CONNECTOR_DOWN: &str = "SW0810";
    /// An IMAP server lists e-mails that it does not deliver.
    pub const MAIL_UNFETCHED: &str = "SW1020";
    /// An account has reached its limit of open conversations.
    pub const CONVERSATION_LIMIT: &str = "SW1195";
    /// The import of a mailbox's existing mail is paused.
    pub const MAIL_IMPORT_PAUSED: &str = "SW1196";
    /// A mailbox has unread mail from before the default start date.
    pub const MAIL_SKIPPED: &str = "SW1197";
    /// An AMI or CSTA port cannot be bound.
    pub const CTI_LISTEN: &str = "SW0940";
    /// The recording archive is failing.
    pub const ARCHIVE: &str = "SW0648";
    /// A webhook or CRM has rejected messages.
    pub const DEAD_LETTERS: &str = "SW0666";
    /// Outbound work is held after a restore.
    pub const RESTORE_HOLD: &str = "SW0480";
    /// A site change would pass a reused name's data to its new owner.
    pub const NAME_HAS_DATA: &str = "SW0490";
    /// The user is disabled.
    pub const USER_DISABLED: &str = "SW0491";
    /// An idempotency key was sent with a different request.
    pub const IDEMPOTENCY_KEY_REUSED: &str = "SW1278";
    /// A repeated request has already run, but its response cannot be reproduced.
    pub const IDEMPOTENT_RESPONSE_GONE: &str = "SW1279";
    /// A user was changed or re-created after the caller read it.
    pub const USER_CHANGED: &str = "SW1265";
    /// The last administrator cannot give up that role.
    pub const LAST_ADMIN: &str = "SW1266";
    /// A client has exceeded its API quota.
    pub const API_QUOTA: &str = "SW0870";
    /// A client is at or near its storage quota.
    pub const STORAGE_QUOTA: &str = "SW0871";
    /// All inbound channels of a client are in use.
    pub const CHANNEL_QUOTA: &str = "SW0872";
    /// Too little history for a forecast.
    pub const SHORT_HISTORY: &str = "SW0890";
    /// A shift import has an invalid entry.
    pub const INVALID_SHIFT: &str = "SW0891";
    /// Outage mode is on.
    pub const OUTAGE_MODE: &str = "SW0730";
    /// A daily check missed a target.
    pub const TARGET_BREACHED: &str = "SW0880";
    /// An IVR canary breached a target and was rolled back.
    pub const CANARY_ROLLED_BACK: &str = "SW0881";
    /// A target's owner cannot be e-mailed.
    pub const OWNER_NOT_MAILED: &str = "SW0882";
    /// A message or attachment exceeds a size limit.
    pub const MESSAGE_LIMIT: &str = "SW0800";
    /// Messages were quarantined, or may not have been delivered.
    pub const MESSAGE_PROBLEMS: &str = "SW0801";
    /// A removed channel account has open conversations or unsent messages.
    pub const ACCOUNT_REMOVED: &str = "SW0802";
    /// Another host uses a service address that a node holds.
    pub const ADDRESS_CONFLICT: &str = "SW0622";
    /// A carrier sends calls to an unknown DID.
    pub const UNKNOWN_DID: &str = "SW0623";
    /// A queue's fallback extension has no registered phone.
    pub const QUEUE_FALLBACK_UNREACHABLE: &str = "SW0624";
    /// No node holds a service address.
    pub const ADDRESS_WITHOUT_HOLDER: &str = "SW0618";
    /// A preferred zone cannot take effect.
    pub const PREFERRED_ZONE: &str = "SW1239";
    /// Calls keep a service address from returning to its preferred zone.
    pub const FAILBACK_OVERDUE: &str = "SW1240";
    /// Callers are waiting and no agent is available.
    pub const QUEUE_STARVED: &str = "SW0619";
    /// A queue has reached a live threshold.
    pub const QUEUE_THRESHOLD: &str = "SW1223";

    /// The demo directory is unusable.
    pub const DEMO_DIR: &str = "SW0501";
    /// A demo node did not start.
    pub const DEMO_NODE: &str = "SW0502";
    /// The demo's site was refused.
    pub const DEMO_SITE: &str = "SW0503";
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    Refused = 1,
    Usage = 2,
    NotFound = 3,
    /// Unreachable, or timed out.
    Unreachable = 4,
    InvalidFile = 5,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperatorError {
    /// Stable code, see [`code`].
    pub code: Cow<'static, str>,
    /// The error and its cause.
    pub what: String,
    /// The file and line, key or field.
    pub location: Option<String>,
    /// The suggested remedy.
    pub next: String,
    pub exit: Exit,
}

impl OperatorError {
    /// Creates an error without a location. The exit code is derived from `code`.
    pub fn new(code: &'static str, what: impl Into<String>, next: impl Into<String>) -> Self {
        let exit = exit_code(code);
        Self { code: code.into(), what: what.into(), location: None, next: next.into(), exit }
    }

    /// Wraps an error from another crate: `SW0123: what` keeps its own code, anything else gets `code`.
    pub fn from_error(code: &'static str, error: &dyn fmt::Display, next: impl Into<String>) -> Self {
        let message = error.to_string();
        let coded = message.split_once(": ").filter(|(code, _)| {
            code.len() == 6 && code.strip_prefix("SW").is_some_and(|n| n.bytes().all(|b| b.is_ascii_digit()))
        });
        match coded {
            Some((embedded_code, what)) => Self {
                code: embedded_code.to_owned().into(),
                what: what.to_owned(),
                location: None,
                next: remedy(embedded_code).map_or_else(|| next.into(), ToOwned::to_owned),
                exit: exit_code(embedded_code),
            },
            None => Self::new(code, message, next),
        }
    }

    #[must_use]
    pub fn at(mut self, location: impl Into<String>) -> Self {
        self.location = Some(location.into());
        self
    }

    /// Substitutes this node's paths into the remedy's commands, which assume the packaged service.
    #[must_use]
    pub fn with_node_paths(mut self, file: &Path, data: &Path) -> Self {
        if [file, data] == [NodeConfig::SERVICE_FILE, NodeConfig::SERVICE_DATA].map(Path::new) {
            return self;
        }
        let (file, data) = (shell_path(file), shell_path(data));
        let files = format!("{} {}", NodeConfig::SERVICE_DATA, NodeConfig::SERVICE_FILE);
        self.next = self.next.replace(&files, &format!("{data} {file}"));
        let join = format!("strowgerd join --config {file} --data {data} --token");
        self.next = self.next.replace("strowgerd join --token", &join);
        if file != NodeConfig::SERVICE_FILE {
            self.next = self.next.replace("`strowgerd repair`", &format!("`strowgerd repair --config {file}`"));
            self.next = self.next.replace(" (`systemctl stop strowgerd`)", "");
        }
        self
    }

    /// Converts to the API's error object.
    pub fn to_problem(&self) -> Problem {
        Problem {
            code: self.code.clone().into_owned(),
            what: self.what.clone(),
            location: self.location.clone(),
            next: Some(self.next.clone()),
        }
    }

    pub fn to_body(&self) -> ErrorBody {
        ErrorBody { error: self.to_problem() }
    }
}

/// The absolute path, quoted for a shell if necessary.
fn shell_path(path: &Path) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let path = path.display().to_string();
    let is_plain = |c: char| c.is_alphanumeric() || "/._-+@".contains(c);
    if path.chars().all(is_plain) {
        return path;
    }
    format!("'{}'", path.replace('\'', r"'\''"))
}

/// The remedy for cluster errors whose message has none.
pub fn remedy(code: &str) -> Option<&'static str> {
    match code {
        "SW0401" | "SW0403" | "SW0407" | "SW0422" | "SW0426" => {
            Some("check the node's disk and memory, then run `strowgerd repair` on its host")
        }
        "SW0421" => Some("check free space and permissions; if the store is corrupt, run `strowgerd repair`"),
        "SW0404" => Some(
            "to rejoin, stop the node (`systemctl stop strowgerd`), run `rm -r \
             /var/lib/strowger/data /etc/strowger/node.toml`, and then `strowgerd join --token \
             TOKEN` with a token from `strowger node invite` on another node",
        ),
        "SW0463" => Some(
            "the store is unchanged. Start the other nodes and retry; if they cannot form a quorum, run \
             `strowgerd recover` on a healthy one, or `strowgerd restore` if there is none",
        ),
        "SW0464" => Some("run `strowgerd repair` until it succeeds, then start the node"),
        "SW0427" => Some("install the version the other nodes run, and restart with the same data directory"),
        "SW0428" => Some(
            "restart this node with the build the other nodes run; to change builds, then stop all \
             nodes and start them on the new one",
        ),
        "SW0410" => Some("run `strowgerd init` or `strowgerd join` first"),
        "SW0411" => Some("start the existing node, or specify another data directory"),
        "SW0413" => Some("convert it with `strowgerd migrate --from DIR --to NEW_DIR`"),
        "SW0420" => Some("stop the other daemon, or specify another data directory"),
        "SW0423" => Some(
            "if this host's IP address changed, run `strowgerd move OLD=NEW`; otherwise stop the \
             process using the port",
        ),
        code::DISK_FAILED => Some("free up disk space or replace the disk, then restart the node"),
        _ => None,
    }
}

fn exit_code(code: &str) -> Exit {
    match code {
        code::NODE_FILE_UNREADABLE
        | code::NODE_FILE_SYNTAX
        | code::NODE_FILE_UNKNOWN_KEY
        | code::NODE_FILE_VALUE
        | code::BACKUP_DAMAGED
        | code::BACKUP_ARCHIVE_DAMAGED
        | code::BACKUP_FORMAT
        | code::PREFLIGHT_FAILED
        | code::REHEARSAL_INPUT
        | code::CASE_ACTION_LOOP
        | code::SCRIPT_PINNED
        | code::DEMO_SITE => Exit::InvalidFile,
        code::BACKUP_ARCHIVE_UNREACHABLE => Exit::Unreachable,
        code::USAGE => Exit::Usage,
        code::NOT_FOUND => Exit::NotFound,
        code::NO_QUORUM | code::OUTCOME_UNKNOWN | code::DEMO_NODE => Exit::Unreachable,
        // May be transient: a supervisor restarts the node.
        code::DISK_FAILED => Exit::Unreachable,
        // Joining failed because no node answered, or no majority was reached.
        "SW0436" | "SW0437" => Exit::Unreachable,
        "SW0463" | "SW0464" => Exit::Unreachable,
        code if code.starts_with("SW02") => Exit::InvalidFile,
        _ => Exit::Refused,
    }
}

impl fmt::Display for OperatorError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} ", self.code)?;
        if let Some(location) = &self.location {
            write!(out, "{}: ", printable(location))?;
        }
        write!(out, "{}; {}", printable(&self.what), printable(&self.next))
    }
}

impl std::error::Error for OperatorError {}

/// Escapes control characters, so that text from files or peers cannot control the terminal.
pub fn printable(text: &str) -> String {
    text.chars()
        .flat_map(|c| {
            let escape = c.is_control() && c != '\n';
            let escaped = escape.then(|| c.escape_unicode());
            let plain = (!escape).then_some(c);
            escaped.into_iter().flatten().chain(plain)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_displays_code_location_and_remedy() {
        let error = OperatorError::new(code::SITE_VALUE, "ring_s is -1", "use 1 to 600").at("site.toml:4");
        assert_eq!(error.to_string(), "SW0203 site.toml:4: ring_s is -1; use 1 to 600");
        assert_eq!(error.exit, Exit::InvalidFile);
        assert_eq!(error.to_body().error.location.as_deref(), Some("site.toml:4"));
    }

    #[test]
    fn exit_code_is_derived_from_error_code() {
        let table = [
            (code::NODE_FILE_UNKNOWN_KEY, Exit::InvalidFile),
            (code::USAGE, Exit::Usage),
            (code::NOT_FOUND, Exit::NotFound),
            (code::NO_QUORUM, Exit::Unreachable),
            (code::BIND, Exit::Refused),
        ];
        for (code, exit) in table {
            assert_eq!(OperatorError::new(code, "", "").exit, exit, "{code}");
        }
    }

    #[test]
    fn wrapped_error_keeps_its_code() {
        let error = OperatorError::from_error(code::START, &"SW0436: nobody answers: x", "look");
        assert_eq!((&*error.code, error.exit), ("SW0436", Exit::Unreachable));
        assert_eq!(error.what, "nobody answers: x");
        assert_eq!(OperatorError::from_error(code::START, &"odd: x", "look").code, code::START);
        let running = OperatorError::from_error(code::START, &"SW0420: another daemon", "look");
        assert!(running.next.starts_with("stop the other daemon"), "{running}");
        let unbound = OperatorError::from_error(code::START, &"SW0423: the port cannot be bound", "look");
        assert!(unbound.next.contains("strowgerd move"), "{unbound}");
    }

    #[test]
    fn remedy_uses_node_paths() {
        let removed = OperatorError::from_error(code::START, &"SW0404: this node was removed", "look");
        let [file, data] = [NodeConfig::SERVICE_FILE, NodeConfig::SERVICE_DATA].map(Path::new);
        assert_eq!(removed.clone().with_node_paths(file, data), removed);
        assert!(removed.next.contains("rm -r /var/lib/strowger/data /etc/"));
        let moved = removed.clone().with_node_paths(file, Path::new("/srv/a node"));
        assert!(moved.next.contains("systemctl stop strowgerd"), "{moved}");
        assert!(moved.next.contains("rm -r '/srv/a node' /etc/strowger/node.toml`"), "{moved}");
        let custom = removed.with_node_paths(Path::new("/opt/sw/node.toml"), Path::new("/opt/sw/data"));
        assert!(custom.next.contains("`rm -r /opt/sw/data /opt/sw/node.toml`"), "{custom}");
        assert!(custom.next.contains("join --config /opt/sw/node.toml --data /opt/sw/data --token"), "{custom}");
        assert!(!custom.next.contains("systemctl") && !custom.next.contains("/var/lib"), "{custom}");
    }

    #[test]
    fn control_characters_never_reach_the_terminal() {
        assert_eq!(printable("a\u{1b}[2Jb"), "a\\u{1b}[2Jb");
    }
}
