//! The columns for each kind of object.

#[derive(Debug)]
pub struct Shape {
    /// Heading and field of each table column.
    pub table: &'static [(&'static str, &'static str)],
    /// CSV fields, in API order.
    pub csv: &'static [&'static str],
    /// Other headings that `--sort` accepts for compatibility, each with its field.
    pub sort_aliases: &'static [(&'static str, &'static str)],
}

impl Shape {
    /// Whether the item has any timestamps to localise. Fields outside the shape's columns count too, because `show`
    /// prints them.
    pub fn has_times(&self, item: &serde_json::Value) -> bool {
        let strings = item.as_object().into_iter().flatten().filter(|(_, value)| value.is_string());
        self.csv.iter().any(|field| super::table::is_time(field))
            || strings.map(|(field, _)| field.as_str()).any(super::table::is_time)
    }
}

macro_rules! shapes {
    ($($(#[$doc:meta])* $name:ident: [$($head:literal $field:literal),* $(,)?],
        csv $([$($csv:literal)*])? $(as $same:ident)?
        $(, sort_aliases [$($alias:literal $target:literal),*])?;)*) => {
        pub mod shape {
            use super::Shape;
            $($(#[$doc])* pub static $name: Shape = Shape {
                table: &[$(($head, $field)),*],
                csv: $(&[$($csv),*])? $($same.csv)?,
                sort_aliases: &[$($(($alias, $target)),*)?],
            };)*
        }
    };
}

shapes! {
    /// The cluster.
    CLUSTER: ["NAME" "name", "LEADER" "leader", "TERM" "term", "APPLIED" "applied",
        "NODES" "nodes", "UP" "nodes_up", "LEVEL" "feature_level"],
        csv ["name" "id" "leader" "term" "applied" "nodes" "nodes_up" "feature_level"];
    /// A service address, part of the cluster.
    SERVICE_ADDRESS: ["ADDRESS" "address", "NODE" "node", "EPOCH" "epoch", "CALLS" "calls",
        "PREFERRED ZONE" "preferred_zone", "FAILBACK" "failback_at"],
        csv ["address" "node" "epoch" "calls" "preferred_zone" "failback_at"];
    /// A node.
    NODE: ["NODE" "id", "ADDRESS" "address", "STATE" "state", "ROLE" "role", "TERM" "term",
        "APPLIED" "applied", "LAG" "lag", "CALLS" "calls", "VERSION" "version",
        "CERTIFICATE EXPIRES" "certificate_ends_at", "WITNESS" "witness", "ZONE" "zone",
        "SERVICE ADDRESSES" "service_addresses", "DETAIL" "detail"],
        csv ["id" "address" "state" "role" "term" "applied" "lag" "calls" "version"
            "certificate_ends_at" "state_hash" "service_addresses" "witness" "detail" "scrubbed_at"
            "zone"],
        sort_aliases ["CERTIFICATE ENDS" "certificate_ends_at"];
    /// An alarm.
    ALARM: ["SEVERITY" "severity", "SINCE" "since_at", "COUNT" "count", "CODE" "code",
        "ACKNOWLEDGED" "acknowledged_by", "DESCRIPTION" "what", "ACTION" "next"],
        csv ["code" "severity" "what" "since_at" "count" "next" "about" "acknowledged_by"],
        sort_aliases ["WHAT" "what", "WHAT TO DO" "next"];
    /// An actor.
    ACTOR: ["KIND" "kind", "ID" "id", "NODE" "node", "STATE" "state", "RESTARTS" "restarts"],
        csv ["kind" "id" "node" "state" "restarts"];
    /// A replica of the reporting database.
    REPORTING_REPLICA: ["NODE" "node", "DATABASE" "database", "STATE" "state", "LAG" "lag_ms",
        "BACKFILL %" "backfill_percent", "BYTES" "bytes", "DETAIL" "detail"],
        csv ["node" "database" "state" "lag_ms" "backfill_percent" "bytes" "detail"];
    /// A forecast interval.
    CALL_VOLUME: ["START" "start", "CALLS" "calls"], csv ["start" "calls"];
    /// An origin of a backtest.
    BACKTEST: ["ORIGIN" "origin", "WAPE" "wape", "FOUR-WEEK MEAN" "baseline_wape", "RATIO" "ratio"],
        csv ["origin" "calls" "wape" "baseline_wape" "ratio"];
    /// An Erlang C or A result.
    STAFFING: [], csv ["model" "erlangs" "agents" "shrinkage" "available_agents" "service_level" "wait_probability"
        "mean_wait_ms" "abandoned" "occupancy" "overloaded"];
    /// An Erlang C or A result for a forecast interval.
    STAFFING_INTERVAL: ["START" "start", "CALLS" "calls", "AGENTS" "agents", "AVAILABLE" "available_agents",
        "SL" "service_level", "MEAN WAIT" "mean_wait_ms", "ABANDONED" "abandoned", "OCCUPANCY" "occupancy"],
        csv ["start" "calls" "agents" "available_agents" "service_level" "mean_wait_ms" "abandoned" "occupancy"];
    /// An Erlang B result.
    TRUNK_SIZE: [], csv ["model" "erlangs" "channels" "blocking"];
    /// An Erlang B result for a forecast interval.
    TRUNK_INTERVAL: ["START" "start", "CALLS" "calls", "CHANNELS" "channels", "BLOCKING" "blocking"],
        csv ["start" "calls" "channels" "blocking"];
    /// A part of a shift.
    SHIFT: ["AGENT" "agent", "START" "start", "END" "end", "ACTIVITY" "activity"], csv ["agent" "start" "end" "activity"];
    /// The result of a shift import.
    SHIFTS_IMPORTED: [], csv ["agents" "agent_days" "work_ms" "other_activities" "dry_run"];
    /// The result of removing shifts.
    SHIFTS_REMOVED: [], csv ["removed"];
    /// A half hour of shift coverage.
    COVERAGE: ["START" "start", "CALLS" "calls", "NEEDED" "needed", "SCHEDULED" "scheduled", "SURPLUS" "surplus",
        "SL" "sl_permille", "QUEUES" "queues"],
        csv ["start" "calls" "needed" "scheduled" "surplus" "sl_permille" "queues"];
    /// An agent's schedule adherence.
    ADHERENCE: ["AGENT" "agent", "NAME" "name", "SCHEDULED" "scheduled_ms", "WORKED" "worked_ms",
        "ADHERENCE" "adherence_permille", "NOW" "status", "SINCE" "since_at"],
        csv ["agent" "name" "scheduled_ms" "adherent_ms" "worked_ms" "adherence_permille" "state" "activity" "status"
            "since_at"];
    /// A result of the full-text search.
    SEARCH_HIT: ["TIME" "at", "TYPE" "kind", "ID" "id", "CUSTOMER" "customer", "AGENT" "agent", "TEXT" "snippet"],
        csv ["at" "kind" "id" "queue" "agent" "customer" "snippet"];
    /// A waiting contact or an agent in a replay.
    REPLAY: ["AGENT" "agent", "STATE" "state", "TIME" "state_ms", "TOTAL" "total_ms", "DETAIL" "detail",
        "QUEUE" "queue", "CUSTOMER" "party", "CONTACT" "contact"],
        csv ["agent" "name" "state" "state_ms" "total_ms" "detail" "queue" "party" "contact"];
    /// A generated summary.
    CONTACT_SUMMARY: ["CONTACT" "contact", "OUTCOME" "outcome", "OUTDATED" "outdated", "SUMMARY" "text"],
        csv ["contact" "text" "outcome" "model" "corrected_by" "outdated"];
    /// A transcript in a search.
    TRANSCRIPT: ["RECORDING" "recording", "STARTED" "began_at", "QUEUE" "queue", "AGENTS" "agents",
        "STATE" "state", "KEYWORDS" "keywords", "TEXT" "text"],
        csv ["recording" "call" "began_at" "queue" "agents" "state" "keywords" "text"];
    /// An utterance.
    TRANSCRIPT_SEGMENT: ["START" "start_ms", "SPEAKER" "speaker", "TEXT" "text"],
        csv ["speaker" "start_ms" "end_ms" "text"];
    /// A training call that is ringing.
    TRAINING_STARTED: ["CALL" "call"], csv ["call"];
    /// A finished training call.
    TRAINING_CALL: ["CALL" "call", "STARTED" "started_at", "AGENT" "agent", "SCENARIO" "scenario",
        "DURATION" "duration_ms", "REVIEW" "review", "SCORE" "score_permille"],
        csv ["call" "agent" "scenario" "started_at" "duration_ms" "recording" "review" "score_permille"];
    /// An agent's training.
    TRAINING_TOTALS: ["AGENT" "agent", "CALLS" "calls", "MISSED" "missed", "TIME" "duration_ms",
        "SCORED" "scored", "SCORE" "score_permille"],
        csv ["agent" "calls" "missed" "duration_ms" "scored" "score_permille"];
    /// A blocklist entry.
    BLOCKED_CALLER: ["CALLER" "caller", "CALLS" "calls", "ADDED" "added_at", "BY" "added_by", "REASON" "reason"],
        csv ["caller" "calls" "added_at" "added_by" "reason"];
    /// A fax.
    FAX: ["ID" "id", "TIME" "at", "LINE" "line", "DIRECTION" "direction", "NUMBER" "number", "STATE" "state",
        "PAGES" "pages", "ATTEMPTS" "attempts", "ERROR" "error"],
        csv ["id" "at" "line" "direction" "number" "state" "pages" "attempts" "error" "transport" "bit_rate" "call"];
    /// A finding of the configuration audit.
    AUDIT_FINDING: ["FINDING" "what", "ACTION" "next", "AFFECTED" "about"], csv ["what" "about" "next"];
    /// A target.
    TARGET: ["NAME" "name", "METRIC" "metric", "GOAL" "goal_permille", "STATE" "state", "DAY" "day",
        "RESULT" "value_permille", "SAMPLE" "sample", "TODAY" "today_permille", "OWNER" "owner"],
        csv ["name" "metric" "goal_permille" "owner" "queues" "days" "min_sample" "process" "state" "day"
            "value_permille" "sample" "today_permille"];
    /// A day of a target.
    TARGET_DAY: ["DAY" "day", "STATE" "state", "RESULT" "value_permille", "SAMPLE" "sample", "MISSES" "misses",
        "DRIVERS" "drivers"],
        csv ["day" "from_at" "to_at" "state" "value_permille" "sample" "misses" "drivers"];
    /// An IVR canary.
    CANARY: ["NAME" "name", "STATE" "state", "BASELINE" "baseline", "CANDIDATE" "candidate", "PERCENT" "percent",
        "CANDIDATE CALLS" "candidate_calls", "REASON" "reason"],
        csv ["name" "state" "baseline" "candidate" "percent" "started_at" "baseline_calls" "candidate_calls"
            "rolled_back_at" "reason"];
    /// A target, measured on both versions of a canary.
    CANARY_RESULT: ["TARGET" "target", "GOAL" "goal_permille", "STATE" "state", "CANDIDATE" "candidate_permille",
        "SAMPLE" "candidate_sample", "BASELINE" "baseline_permille", "BASELINE SAMPLE" "baseline_sample"],
        csv ["target" "metric" "goal_permille" "state" "candidate_permille" "candidate_sample" "baseline_permille"
            "baseline_sample"];
    /// An active outage.
    OUTAGE: ["ID" "id", "ENDS" "ends_at", "QUEUES" "queues", "NUMBERS" "numbers", "CALLERS" "callers",
        "CALLS" "calls", "CALLBACKS" "callbacks", "NOTICE" "notice"],
        csv ["id" "queues" "numbers" "callers" "notice" "callback" "started_by" "started_at" "ends_at" "calls"
            "callbacks"];
    /// The certificate of the public DNS name.
    CERTIFICATE: ["NAMES" "names", "ISSUER" "issuer", "SERIAL" "serial", "EXPIRES" "expires_at"],
        csv ["names" "issuer" "serial" "expires_at"];
    /// A cluster CA.
    CA: ["ROLE" "role", "EXPIRES" "expires_at", "FINGERPRINT" "fingerprint"], csv ["role" "expires_at" "fingerprint"];
    /// A node in a CA rotation or certificate renewal.
    CA_NODE: ["NODE" "node", "STATE" "state"], csv ["node" "state"];
    /// A quality review.
    REVIEW: ["ID" "id", "STARTED" "started_at", "AGENT" "agent", "QUEUE" "queue", "CHANNEL" "channel", "STATE" "state",
        "SCORE" "score_permille", "PASSED" "passed", "REASON" "origins"],
        csv ["id" "state" "contact" "channel" "agent" "agent_name" "queue" "client" "started_at" "duration_ms" "origins"
            "scorecard" "opened_at" "scored_at" "reviewers" "score_permille" "passed" "critical"];
    /// A criterion of a review.
    CRITERION: ["CRITERION" "name", "WEIGHT" "weight", "SCALE" "scale", "CRITICAL" "critical", "OPTIONAL" "optional",
        "RATING" "ratings", "TITLE" "title"],
        csv ["name" "weight" "scale" "critical" "optional" "ratings" "title"];
    /// The quality scores of a group.
    QUALITY_SCORES: ["NAME" "name", "REVIEWS" "reviews", "SCORE" "score_permille", "PASSED" "passed_permille",
        "CRITICAL ERRORS" "critical_errors"],
        csv ["name" "reviews" "score_permille" "passed_permille" "critical_errors"];
    /// A rejected message.
    DEAD_LETTER: ["ID" "id", "RECEIVER" "receiver", "REJECTED" "rejected_at", "REASON" "reason",
        "EVENT" "event", "ENTITY" "entity", "RESENDING" "resending"],
        csv ["id" "kind" "receiver" "event" "entity" "reason" "rejected_at" "resending"];
    /// An undelivered job.
    JOB: ["ID" "id", "STATE" "state", "ERROR" "error", "TIME" "at", "ENTITY" "entity",
        "ATTEMPTS" "attempts"],
        csv ["id" "kind" "target" "state" "entity" "event" "campaign" "attempts" "error" "at"];
    /// A job queue.
    JOB_QUEUE: ["TYPE" "kind", "TARGET" "target", "PENDING" "pending", "FAILED" "failed",
        "UNKNOWN" "unknown", "PAUSED" "paused", "ERROR" "error"],
        csv ["kind" "target" "pending" "failed" "unknown" "paused" "error"],
        sort_aliases ["KIND" "kind"];
    /// Outbound work that is held after a restore.
    RESTORE_HOLD: ["ITEM" "id", "PENDING" "pending", "BEFORE RESUMING" "next"],
        csv ["id" "pending" "next" "since_at"];
    /// A run of an import.
    IMPORT_RUN: ["ID" "id", "IMPORT" "import", "STARTED" "began_at", "STATE" "state", "BY" "by",
        "CREATED" "created", "UPDATED" "updated", "DNC" "dnc_added", "SKIPPED" "spared"],
        csv ["id" "import" "by" "state" "began_at" "expires_at" "created" "updated" "dnc_added"
            "removed" "restored" "dnc_removed" "spared" "remaining"];
    /// A row that undoing an import left unchanged.
    UNDO_SKIPPED_ROW: ["TYPE" "kind", "ID" "id", "CUSTOMER" "customer", "NUMBER" "number",
        "REASON" "reason"],
        csv ["kind" "id" "customer" "number" "reason"];
    /// An extension.
    EXTENSION: ["EXTENSION" "extension", "NAME" "name", "REGISTERED" "registrations",
        "AGENTS" "agents", "DND" "do_not_disturb", "FORWARDING" "forwards", "CONTACT" "contact",
        "REJECTED" "refused"],
        csv ["extension" "name" "contact" "registrations" "agents" "do_not_disturb" "forwards"
            "no_answer_ms" "refused"],
        sort_aliases ["FORWARDS" "forwards", "REFUSED" "refused"];
    /// The Follow Me settings of an extension.
    FOLLOW_ME: ["ENABLED" "enabled", "NUMBERS" "numbers", "DELAY" "delay_s", "RING" "ring_s", "CONFIRM" "confirm"],
        csv ["enabled" "numbers" "delay_s" "ring_s" "confirm"];
    /// A registration.
    REGISTRATION: ["EXTENSION" "extension", "CONTACT" "contact", "TRANSPORT" "transport",
        "NODE" "node", "EXPIRES" "expires_at"],
        csv ["extension" "contact" "transport" "node" "expires_at"];
    /// An agent.
    AGENT: ["AGENT" "id", "NAME" "name", "EXTENSION" "extension", "STATE" "state",
        "REASON" "reason", "SINCE" "since_at", "CALLS" "calls", "CALL" "call", "QUEUES" "queues",
        "TEAM" "team"],
        csv ["id" "extension" "state" "reason" "since_at" "calls" "call" "queues" "name"];
    /// A queue.
    QUEUE: ["QUEUE" "name", "STRATEGY" "strategy", "WAITING" "waiting",
        "LONGEST" "longest_wait_ms", "READY" "agents_ready", "SIGNED IN" "agents_signed_in"],
        csv ["name" "strategy" "waiting" "longest_wait_ms" "agents_ready" "agents_signed_in"];
    /// Business hours.
    HOURS: ["HOURS" "name", "STATE" "state", "NEXT CHANGE" "next_change_at",
        "OVERRIDE UNTIL" "overridden_until_at", "TIME ZONE" "timezone", "NUMBERS" "numbers"],
        csv ["name" "state" "next_change_at" "overridden_until_at" "timezone" "numbers"],
        sort_aliases ["BY HAND UNTIL" "overridden_until_at"];
    /// Business hours on one day.
    HOURS_DAY: ["HOURS" "name", "DATE" "date", "HOLIDAY" "holiday", "TIME ZONE" "timezone",
        "OPEN" "spans"],
        csv ["name" "date" "holiday" "timezone" "spans"];
    /// A live call.
    CALL: ["CALL" "id", "STATE" "state", "FROM" "from", "NAME" "from_name", "TO" "to",
        "SINCE" "started_at", "QUEUE" "queue", "AGENT" "agent", "POSITION" "position",
        "WAIT" "wait_ms", "ENCRYPTED" "encrypted", "MOS" "mos", "NO AUDIO FROM" "no_sound_from",
        "NODE" "node"],
        csv ["id" "state" "from" "to" "started_at" "queue" "agent" "position" "wait_ms" "node"
            "address" "epoch" "customer" "legs" "mos" "no_sound_from" "no_sound_to"],
        sort_aliases ["PLACE" "position", "NO SOUND FROM" "no_sound_from"];
    /// A leg, part of a call or CDR.
    LEG: ["LEG" "id", "DIRECTION" "direction", "PARTY" "party", "STATE" "state",
        "CODEC" "codec", "MEDIA" "media", "REMOTE" "remote", "ANSWERED" "answered_at",
        "SIP CALL-ID" "sip_call_id"],
        csv ["id" "sip_call_id" "direction" "party" "remote" "codec" "media" "state" "started_at"
            "answered_at" "ended_at"];
    /// A SIP message or routing decision of a call.
    LADDER: ["TIME" "time", "PEER" "peer", "" "way", "NODE" "node", "MESSAGE" "what"],
        csv ["at" "kind" "what" "node" "transport" "from" "to" "is_sent" "fields"];
    /// Audio quality of a leg in one direction, part of a call or CDR.
    QUALITY: ["AUDIO" "way", "PARTY" "party", "MOS" "mos", "WORST" "mos_worst",
        "LOSS" "loss_permille", "WORST" "loss_worst_permille", "JITTER" "jitter_ms",
        "WORST" "jitter_worst_ms", "RTT" "round_trip_ms",
        "WORST" "round_trip_worst_ms", "SILENT" "silent_ms"],
        csv ["leg" "way" "party" "mos" "mos_worst" "loss_permille" "loss_worst_permille"
            "jitter_ms" "jitter_worst_ms" "round_trip_ms" "round_trip_worst_ms" "silent_ms"];
    /// A party, part of a live call.
    PARTY: ["LEG" "leg", "ROLE" "role", "STATE" "state", "HEARS" "hears",
        "TRANSCODED" "transcoded"],
        csv ["leg" "role" "state" "hears" "transcoded"];
    /// The routing decision that offered a call to an agent.
    EXPLANATION: ["AT" "at", "OFFERED TO" "winners", "MISSED" "missed", "QUEUE" "queue",
        "STRATEGY" "strategy", "WAITED" "waited_ms", "SCORE/1000" "score_milli", "INDEX" "index"],
        csv ["call" "index" "at" "queue" "strategy" "relax_step" "winners" "waited_ms"
            "score_milli" "weight" "priority" "aged" "meant" "candidates_in_all" "members"
            "working" "unfit"];
    /// An eligible agent in a routing decision.
    CANDIDATE: ["AGENT" "agent", "IDLE" "idle_ms", "CALLS" "calls", "TALK" "talk_ms",
        "ORDER (LOWEST FIRST)" "last_offer"],
        csv ["agent" "idle_ms" "calls" "talk_ms" "last_offer"];
    /// An ineligible agent in a routing decision.
    EXCLUDED: ["AGENT" "agent", "REASON" "reason"],
        csv ["agent" "reason"];
    /// A callback request.
    CALLBACK: ["CALLBACK" "id", "NUMBER" "number", "NAME" "name", "QUEUE" "queue", "STATE" "state",
        "REQUESTED" "taken_at", "ATTEMPTS" "attempts", "NEXT" "next_at", "CALL" "call",
        "AGENT" "agent"],
        csv ["id" "queue" "number" "to" "state" "taken_at" "since" "attempts" "next_at" "call"
            "agent" "customer"],
        sort_aliases ["TAKEN" "taken_at"];
    /// An abandoned caller who has not been reached since.
    ABANDONED_CALLER: ["CALLER" "id", "NUMBER" "from", "NAME" "name", "QUEUE" "queue", "CALLS" "times",
        "WAITED" "waited_ms", "LAST" "last_at", "DIAL" "dial", "CALLBACK" "callback"],
        csv ["id" "from" "name" "customer" "queue" "times" "waited_ms" "since_at" "last_at" "dial"
            "callback" "call" "live"],
        sort_aliases ["TIMES" "times"];
    /// A trunk.
    TRUNK: ["TRUNK" "name", "STATE" "state", "DISABLED" "off", "CHANNELS" "channels", "IN USE" "in_use",
        "PEAK" "peak", "RELEASING" "releasing", "REJECTED" "refused", "UNCONFIRMED" "doubtful",
        "REGISTRAR" "answer"],
        csv ["name" "channels" "in_use" "peak" "state" "peak_at" "releasing" "cps" "seized"
            "refused" "doubtful" "answer" "registered" "off"],
        sort_aliases ["DOUBTFUL" "doubtful", "OFF" "off", "REFUSED" "refused"];
    /// The result of a route test.
    ROUTE_TEST: ["FROM" "from", "TO" "to", "DESTINATION" "leads_to", "RULE" "rule",
        "REJECTED" "refused", "RESULT" "happens"],
        csv ["from" "to" "at" "leads_to" "rule" "hours" "refused" "happens" "trunks"];
    /// Usage of an outbound call limit.
    LIMIT: ["SCOPE" "of", "LIMIT" "limit", "USED" "used", "MAX" "most", "REACHED" "reached_at"],
        csv ["of" "limit" "used" "most" "reached_at"],
        sort_aliases ["OF" "of", "MOST" "most"];
    /// The limits of an extension, client company or trunk.
    LIMIT_REPORT: ["SCOPE" "of", "CURRENCY" "currency"],
        csv ["of" "currency" "limits" "calls"];
    /// A call rejected or terminated by a limit.
    LIMITED_CALL: ["AT" "at", "TO" "to", "LIMIT" "limit", "OUTCOME" "outcome", "CALL" "call"],
        csv ["at" "call" "to" "limit" "outcome"];
    /// Cluster time.
    CLOCK: ["CLUSTER TIME" "now_at", "RETENTION TIME" "retention_at", "UNCONFIRMED" "unconfirmed_ms"],
        csv ["now_at" "retention_at" "unconfirmed_ms"];
    /// One node's part of a failover drill.
    DRILL: ["NODE" "node", "DRAINED IN" "drain_ms", "CALLS MOVED" "calls_moved", "CALLS LOST" "calls_lost",
        "LONGEST AUDIO GAP" "audio_gap_ms", "WAITING" "waiting", "POSITIONS KEPT" "positions_kept"],
        csv ["node" "drain_ms" "calls_moved" "calls_lost" "audio_gap_ms" "waiting" "positions_kept"];
    /// A banned or throttled source.
    BAN: ["SOURCE" "source", "ACCOUNT" "account", "TYPE" "hold", "CAUSE" "why", "COUNT" "count",
        "SINCE" "since_at", "UNTIL" "until_at", "NODE" "node", "REASON" "reason"],
        csv ["source" "account" "hold" "why" "count" "node" "since_at" "until_at" "reason"],
        sort_aliases ["HOLD" "hold", "WHY" "why"];
    /// A trunk on a call's route.
    ROUTE_TRUNK: ["TRUNK" "name", "STATE" "state", "FREE" "free", "WEIGHT" "weight",
        "NUMBER SENT" "number", "CALLER ID" "caller", "ADDRESSES" "addresses"],
        csv ["name" "state" "free" "weight" "number" "caller" "addresses"];
    /// A caller's path through an IVR menu or flow.
    FLOW_TEST: ["START" "begins", "DESTINATION" "ends"],
        csv ["begins" "ends" "steps"];
    /// A prompt of a menu or flow.
    FLOW_TEST_STEP: ["STEP" "place", "PROMPT" "hears", "DTMF" "presses", "INVALID" "wrong",
        "LOOKUP" "looked_up"],
        csv ["place" "hears" "presses" "wrong" "looked_up"];
    /// The result of a test lookup in a flow's data source.
    LOOKUP_TEST: ["NAME" "name", "KEY" "key", "OUTCOME" "outcome", "LATENCY" "took_ms",
        "WHY" "why", "FIELDS" "fields"],
        csv ["name" "key" "outcome" "why" "took_ms" "fields"];
    /// A destination of a trunk.
    DESTINATION: ["DESTINATION" "uri", "STATE" "state", "ADDRESSES" "addresses"],
        csv ["uri" "state" "addresses"];
    /// A call detail record.
    CDR: ["STARTED" "started_at", "DIRECTION" "direction", "FROM" "from", "TO" "to",
        "CUSTOMER" "name", "DISPOSITION" "disposition", "ANSWERED BY" "answered_by", "WAIT" "wait_ms",
        "TALK" "talk_ms", "QUEUE" "queue", "AGENT" "agent",
        "TRUNK" "trunk", "TRANSFERRED" "transfers", "NODE" "node", "SIP" "sip_status",
        "ENCRYPTED" "encrypted", "MOS" "mos", "NO AUDIO FROM" "no_sound_from", "CALL" "call",
        "CURSOR" "cursor"],
        csv ["id" "cursor" "call" "from" "to" "started_at" "queued_at" "answered_at" "ended_at"
            "wait_ms" "talk_ms" "queue" "agent" "node" "disposition" "sip_status" "q850"
            "customer" "callback" "transfers" "legs" "trunk" "mos" "no_sound_from"
            "no_sound_to" "survey" "outcome" "note" "client" "counted" "wrap_ms" "offer" "script"
            "direction" "answered_by" "call_data"],
        sort_aliases ["NO SOUND FROM" "no_sound_from"];
    /// A call segment, part of a CDR.
    SEGMENT: ["SEGMENT" "kind", "PARTY" "party", "WITH" "with", "STARTED" "from", "ENDED" "to",
        "ENDED BY" "ended_by", "FORWARDED BY" "forwarded_by", "DTMF" "keys"],
        csv ["kind" "party" "with" "from" "to" "ended_by" "forwarded_by" "keys"];
    /// A transfer, part of a CDR.
    TRANSFER: ["AT" "at", "BY" "by", "TO" "to", "OUTCOME" "status", "TALK" "talk_ms",
        "QUEUE" "queue", "AGENT" "agent", "CONSULT CALL" "consult"],
        csv ["by" "to" "at" "status" "talk_ms" "queue" "agent" "consult"];
    /// A failed forward, part of a CDR.
    NOT_FORWARDED: ["BY" "by", "TO" "to", "REASON" "why"],
        csv ["by" "to" "why"];
    /// A queue exit triggered by a rule, part of a CDR.
    EXIT: ["AT" "at", "QUEUE" "queue", "CAUSE" "cause", "WAITED" "waited_ms"],
        csv ["queue" "cause" "at" "waited_ms"];
    /// A leg of a completed call, part of a CDR.
    CDR_LEG: ["LEG" "id", "DIRECTION" "direction", "PARTY" "party", "STARTED" "started_at",
        "ANSWERED" "answered_at", "ENDED" "ended_at", "STATE" "state", "CODEC" "codec",
        "MEDIA" "media", "REMOTE" "remote", "SIP CALL-ID" "sip_call_id"],
        csv ["id" "sip_call_id" "direction" "party" "remote" "codec" "media" "state" "started_at"
            "answered_at" "ended_at"];
    /// A recording.
    RECORDING: ["STARTED" "began_at", "FROM" "from", "TO" "to", "QUEUE" "queue", "AGENTS" "agents",
        "LENGTH" "length_ms", "CUSTOMER" "name", "OUTCOME" "outcome",
        "ANSWERS" "answers", "LEGAL HOLD" "held", "NO AUDIO" "lost", "RECORDING" "id", "CURSOR" "cursor",
        "SCORE" "review", "SILENT" "silent"],
        csv ["id" "cursor" "call" "from" "to" "queue" "agents" "began_at" "ended_at" "held"
            "copies" "length_ms" "review" "gaps" "answers" "lost" "archived_as" "customer" "name" "outcome" "silent"],
        sort_aliases ["BEGAN" "began_at", "KEPT" "held", "NO SOUND" "lost", "MARK" "review"];
    /// A gap in a recording's audio.
    GAP: ["AT" "at_ms", "MISSING" "missing_ms", "CAUSE" "cause"],
        csv ["at_ms" "missing_ms" "cause"];
    /// A link to a recording.
    RECORDING_LINK: ["LINK" "url", "UNTIL" "expires_at"],
        csv ["url" "expires_at"];
    /// A mailbox.
    MAILBOX: ["MAILBOX" "name", "TYPE" "of", "NEW" "new", "OLD" "heard", "NO AUDIO" "lost",
        "GREETING" "greeting", "BUSY" "busy_greeting", "TEMPORARY" "temporary_greeting", "OWN PIN" "pin_changed"],
        csv ["name" "of" "new" "heard" "greeting" "lost" "busy_greeting" "temporary_greeting" "pin_changed"],
        sort_aliases ["OF" "of", "HEARD" "heard", "NO SOUND" "lost"];
    /// A message in a mailbox.
    MESSAGE: ["RECEIVED" "left_at", "FROM" "from", "LENGTH" "length_ms", "PLAYED" "heard_at",
        "KEPT" "kept", "NO AUDIO" "lost", "MESSAGE" "id"],
        csv ["id" "mailbox" "from" "to" "customer" "call" "left_at" "length_ms" "heard_at" "lost" "kept"];
    /// A CDR export.
    EXPORTED: ["FILE" "file", "RECORDS" "records", "TIME ZONE" "timezone"],
        csv ["file" "records" "timezone"];
    /// A customer.
    CUSTOMER: ["CUSTOMER" "id", "NAME" "name", "TIER" "tier", "TIER BY RULE" "tier_by_rule", "NUMBERS" "numbers",
        "TAGS" "tags", "OWNER" "owner", "CLIENT" "client", "LAST CONTACT" "last_contact_at",
        "LAST AGENT" "last_agent", "VERSION" "version"],
        csv ["id" "name" "tier" "tags" "numbers" "owner" "client" "fields" "version" "created_at"
            "updated_at" "last_contact_at" "last_agent" "fetched_from" "fetched_at" "by" "tier_by_rule"];
    /// A customer's computed profile, as text.
    COMPUTED_PROFILE: ["MISSING" "missing", "TO CONFIRM" "unconfirmed", "SERVED AS" "served_as", "SEGMENTS" "segments",
        "VALUES" "values", "OFFER" "offer", "LAST ANSWER" "last_answer"],
        csv ["missing" "served_as" "segments" "values" "offer" "last_answer" "unconfirmed"];
    /// A segment of customers.
    CUSTOMER_SEGMENT: ["SEGMENT" "name", "TITLE" "title", "CUSTOMERS" "customers", "TIER" "tier",
        "ACCEPTED" "taken", "DECLINED" "declined", "OFFER" "offer", "RULE" "when"],
        csv ["name" "title" "when" "top_percent" "by" "least" "tier" "offer" "script" "customers"
            "taken" "declined"];
    /// A value computed for each customer.
    CUSTOMER_VALUE: ["VALUE" "name", "TITLE" "title", "FORMULA" "formula", "EXAMPLE" "example"],
        csv ["name" "title" "formula" "example"];
    /// The customers matched by a formula.
    SEGMENT_PREVIEW: ["CHECKED" "looked", "FOUND" "found", "CUSTOMERS" "customers"],
        csv ["looked" "found" "customers"];
    /// A sales funnel stage.
    FUNNEL_STAGE: ["STEP" "step", "CUSTOMERS" "customers", "SHARE" "share_permille",
        "REMARK" "remark"],
        csv ["step" "customers" "share_permille" "remark"];
    /// The whole sales funnel.
    FUNNEL: ["CUSTOMERS" "customers", "COMPLETE" "effective", "IN SEGMENTS" "in_segments",
        "VALUED" "valued", "WITH OFFER" "with_offer", "ACCEPTED" "taken", "DECLINED" "declined"],
        csv ["client" "customers" "effective" "missing" "in_segments" "valued" "with_offer" "taken"
            "declined" "unconfirmed"];
    /// The result of an external CRM lookup by number.
    CRM_LOOKUP_TEST: ["CRM" "crm", "NUMBER" "number", "OUTCOME" "outcome", "LATENCY" "took_ms", "ERROR" "why",
        "ANSWER" "answer", "CUSTOMER" "id", "NAME" "name", "TIER" "tier", "TAGS" "tags",
        "OWNER" "owner", "CLIENT" "client", "NUMBERS" "numbers", "FIELDS" "fields",
        "WARNINGS" "doubts"],
        csv ["crm" "number" "outcome" "why" "took_ms" "answer" "id" "name" "tier" "tags"
            "owner" "client" "numbers" "fields" "doubts"];
    /// A custom record kind.
    KIND: ["TYPE" "name", "TITLE" "title", "FIELDS" "fields"],
        csv ["name" "title" "fields"];
    /// A custom record.
    RECORD: ["RECORD" "id", "CUSTOMER" "customer", "CLIENT" "client", "FIELDS" "fields",
        "VERSION" "version", "CHANGED" "updated_at", "BY" "by"],
        csv ["kind" "id" "customer" "client" "fields" "version" "created_at" "updated_at" "by"];
    /// A case.
    CASE: ["DUE" "due_at", "OVERDUE" "overdue", "STATE" "state", "TYPE" "title",
        "CUSTOMER" "name", "SUBJECT" "subject", "STEP" "step", "OWNER" "owner", "CASE" "id"],
        csv ["id" "kind" "title" "subject" "state" "owner" "due_at" "overdue" "call_back_at" "step"
            "step_due_at" "customer" "name" "number" "client" "queue" "calls" "fields" "opened_at"
            "updated_at" "closed_at" "reopened" "version" "by"],
        sort_aliases ["KIND" "title"];
    /// A note on a case.
    CASE_NOTE: ["AT" "at", "BY" "by", "NOTE" "text"],
        csv ["at" "by" "text"];
    /// A run of a case action.
    CASE_ACTION: ["AT" "at", "ACTION" "action", "STATE" "state", "DETAIL" "detail", "JOB" "job"],
        csv ["at" "action" "state" "detail" "job"];
    /// A service station that takes appointments.
    STATION: ["STATION" "name", "TITLE" "title", "TIME ZONE" "timezone", "MINUTES" "slot_minutes",
        "CAPACITY" "capacity", "CLIENT" "client"],
        csv ["name" "title" "timezone" "slot_minutes" "capacity" "client"];
    /// An appointment slot.
    SLOT: ["STATION TIME" "local_start", "BOOKED" "booked", "AVAILABLE" "available"],
        csv ["start_at" "end_at" "local_start" "booked" "available"];
    /// An appointment.
    APPOINTMENT: ["STATION TIME" "local_start", "STATION" "station", "STATE" "state", "CASE" "case",
        "CUSTOMER" "customer"],
        csv ["case" "customer" "station" "start_at" "end_at" "local_start" "state" "remind_at" "rescheduled"];
    /// A kind of case.
    CASE_KIND: ["TYPE" "name", "TITLE" "title", "DUE" "due", "OWNER" "owner", "STEPS" "steps",
        "FIELDS" "fields"],
        csv ["name" "title" "due" "owner" "steps" "fields"];
    /// Case counts for one kind or product.
    CASE_COUNT: ["NAME" "title", "OPEN" "open", "OVERDUE" "overdue", "OPENED" "opened",
        "CLOSED" "closed"],
        csv ["name" "title" "open" "overdue" "opened" "closed"];
    /// Case counts for one day.
    CASE_DAY: ["DAY" "day", "NAME" "title", "OPENED" "opened", "CLOSED" "closed"],
        csv ["day" "name" "title" "opened" "closed"];
    /// A version of a customer, record or case.
    VERSION: ["VERSION" "version", "SINCE" "from_at", "BY" "by", "CHANGES" "changes"],
        csv ["version" "from_at" "until_at" "by" "changes" "texts"];
    /// A customer interaction.
    INTERACTION: ["AT" "at", "CHANNEL" "channel", "DIRECTION" "direction", "QUEUE" "queue",
        "AGENT" "agent", "DISPOSITION" "disposition", "WAIT" "wait_ms", "TALK" "talk_ms",
        "CALL" "call", "CAMPAIGN" "campaign", "OUTCOME" "outcome", "OFFER" "offer",
        "SCRIPT" "script", "NOTE" "note", "MESSAGE" "message"],
        csv ["id" "cursor" "at" "channel" "direction" "call" "queue" "agent" "disposition"
            "wait_ms" "talk_ms" "survey" "outcome" "note" "offer" "script" "message" "campaign"];
    /// A GDPR erasure.
    ERASURE: ["ERASURE" "id", "REQUESTED" "asked_at", "BY" "by", "STATE" "state", "ERASED" "gone_at",
        "CONFIRMED" "confirmed_at"],
        csv ["id" "asked_at" "by" "state" "gone_at" "confirmed_at" "calls" "recordings" "messages"
            "held" "nodes" "backups" "elsewhere" "tables" "original_id"];
    /// What an erasure would do to a table.
    ERASED_TABLE: ["TABLE" "table", "DELETED" "deleted", "REDACTED" "redacted"],
        csv ["table" "deleted" "redacted"];
    /// An import of customers.
    IMPORT: ["IMPORT" "id", "STATE" "state", "ROWS" "rows", "CREATED" "created",
        "UPDATED" "updated", "UNCHANGED" "unchanged", "REJECTED" "rejected",
        "STARTED" "began_at", "ENDED" "ended_at"],
        csv ["id" "state" "rows" "created" "updated" "unchanged" "rejected" "began_at"
            "updated_at" "ended_at"];
    /// A scheduled CRM sync.
    CRM_SYNC: ["NAME" "name", "STATE" "state", "ROWS" "rows", "CREATED" "created",
        "UPDATED" "updated", "REJECTED" "rejected", "ENDED" "ended_at", "NEXT" "next_at",
        "ERROR" "why"],
        csv ["name" "state" "rows" "created" "updated" "rejected" "began_at" "ended_at"
            "next_at" "failures" "why"];
    /// An outbound campaign.
    CAMPAIGN: ["CAMPAIGN" "name", "TITLE" "title", "STATE" "state", "DUE" "due",
        "SCHEDULED" "later", "DIALLING" "dialling", "RETRY" "again", "DONE" "done", "DNC" "never", "TOTAL" "all",
        "REACHED" "reached", "TODAY" "calls_today", "BLOCKED BY" "blocked_by"],
        csv ["name" "title" "state" "client" "queue" "pace" "when" "due" "dialling" "again" "left"
            "done" "never" "all" "reached" "calls_today" "calls_per_day" "round" "later"],
        sort_aliases ["LATER" "later", "CALLING" "dialling", "AGAIN" "again", "NEVER" "never", "ALL" "all"];
    /// An arm of an A/B test.
    CAMPAIGN_VARIANT: ["VARIANT" "variant", "REACHED" "reached", "CONVERTED" "converted",
        "CONVERSION [95%]" "conversion", "DIFFERENCE" "difference", "VERDICT" "verdict"],
        csv ["variant" "attempted" "reached" "converted" "conversion_percent" "conversion_low"
            "conversion_high" "difference_percent" "difference_low" "difference_high" "verdict"];
    /// The count of a survey answer.
    CAMPAIGN_ANSWER: ["QUESTION" "question", "ANSWER" "answer", "COUNT" "count", "PERCENT" "percent",
        "QUOTA" "quota"],
        csv ["question" "answer" "count" "percent" "quota"];
    /// A dry run of a campaign's rule.
    CAMPAIGN_DRY_RUN: ["CUSTOMERS" "customers", "FOUND" "found", "CALLABLE" "callable"],
        csv ["customers" "found" "callable" "people"];
    /// A period or day of a compliance report.
    COMPLIANCE: ["FROM" "first_day", "TO" "last_day", "DIALLED" "dialled", "ANSWERED" "answered",
        "ABANDONED" "abandoned", "RATE" "abandon_percent", "LIMIT" "abandon_max_percent", "WITHIN" "within_limit",
        "MESSAGES" "messages", "INTERRUPTED" "interrupted", "MACHINES" "machines"],
        csv ["first_day" "last_day" "dialled" "answered" "abandoned" "abandon_percent" "abandon_max_percent"
            "within_limit" "messages" "interrupted" "machines"];
    /// A customer matched by a campaign's rule.
    CAMPAIGN_MATCH: ["CUSTOMER" "customer", "NAME" "name", "NUMBER" "number",
        "EXCLUDED" "hindrance", "REASON" "why"],
        csv ["customer" "name" "number" "hindrance" "why"];
    /// A call-list task.
    TASK: ["TASK" "id", "STATE" "state", "NUMBER" "number", "CUSTOMER" "customer", "DUE" "due_at",
        "AGENT" "agent", "CALLS" "calls", "REASON" "why", "NOTE" "note"],
        csv ["id" "campaign" "state" "customer" "number" "due_at" "agent" "case" "why" "note"
            "consent" "made_at" "made_by" "changed_at" "reached" "attempts"];
    /// A call attempt for a task.
    TASK_ATTEMPT: ["AT" "at", "NUMBER" "number", "AGENT" "agent", "RESULT" "result",
        "OUTCOME" "outcome", "CALL" "call", "RECORDING" "recording"],
        csv ["at" "number" "agent" "disposition" "outcome" "call" "recording" "result"];
    /// The result of a lead import.
    TASKS_IMPORTED: ["NEW" "made", "DUPLICATES" "known", "REJECTED" "rejects", "REACHED" "reached"],
        csv ["made" "known" "rejects" "reached" "finished" "dnc" "updated"];
    /// The result of undoing a lead import.
    LEAD_IMPORT_UNDO: ["LIST" "list", "REMOVED" "removed", "RESTORED" "restored", "DNC REMOVED" "dnc_removed", "KEPT" "kept"],
        csv ["list" "imported_at" "removed" "restored" "dnc_removed" "kept"];
    /// The contact gate's decision for a task.
    TASK_DECISION: ["DECISION" "decision", "SUMMARY" "summary"], csv ["decision" "summary" "until"];
    /// A number of a caller ID pool.
    CAMPAIGN_CALLER_ID: ["CALLER ID" "caller_id", "TODAY" "calls_today", "DIALLED" "dialled", "ANSWERED" "answered",
        "ANSWER %" "answer_percent"], csv ["caller_id" "calls_today" "dialled" "answered" "answer_percent"];
    /// A lead list.
    LEAD_LIST: ["CAMPAIGN" "campaign", "LIST" "name", "STATE" "state", "PRIORITY" "priority", "LEADS" "leads",
        "REMAINING" "left", "ATTEMPTED" "attempted", "REACHED" "reached", "CONVERTED" "converted", "EXPIRES" "expires_at"],
        csv ["campaign" "name" "state" "operation" "priority" "leads" "left" "attempted" "reached" "converted"
            "results" "recycled" "not_recycled" "created_at" "expires_at"];
    /// The result of an import's dry run.
    DRY_RUN: ["ROWS" "rows", "VALID" "valid", "REJECTED" "rejected"],
        csv ["rows" "valid" "rejected" "dry_run"];
    /// The result of a DNC import.
    DNC_IMPORTED: ["NUMBERS" "numbers", "ROWS" "rows", "REJECTED" "rejected"],
        csv ["numbers" "rows" "rejected" "dry_run"];
    /// The result of a case import, with its reject file.
    CASES_IMPORTED: ["OPENED" "opened", "REJECTED" "refused", "FILE" "file"],
        csv ["opened" "refused" "file"];
    /// The result of undoing a case import.
    CASES_UNDONE: ["DELETED" "deleted", "KEPT" "kept", "DRY RUN" "dry_run"],
        csv ["deleted" "kept" "dry_run"];
    /// A do-not-call entry.
    OPT_OUT: ["NUMBER" "number", "SINCE" "at", "BY" "by", "REASON" "why", "CALL" "call"],
        csv ["number" "at" "by" "why" "call"];
    /// An FAQ entry.
    FAQ: ["VIEWS" "opened", "QUESTION" "question", "ANSWER" "answer", "KEYWORDS" "keywords", "CLIENT" "client"],
        csv ["question" "answer" "keywords" "opened"];
    /// A customer merge.
    MERGE: ["CUSTOMER" "customer", "INTO" "into", "DONE" "done", "NUMBERS" "numbers",
        "CONTACTS" "contacts", "RECORDS" "records", "CASES" "cases", "TASKS" "tasks",
        "DNC" "opted_out", "DROPPED" "left_out"],
        csv ["customer" "into" "done" "numbers" "contacts" "records" "cases" "tasks" "opted_out"
            "left_out"];
    /// A rejected import row.
    REJECTED_ROW: ["ROW" "line", "REASON" "reason"],
        csv ["line" "reason"];
    /// Live statistics of a queue or tenant.
    STATS: ["TENANT" "tenant", "NAME" "name", "OFFERED" "offered", "ANSWERED" "answered",
        "ABANDONED" "abandoned", "OVERFLOWED" "overflowed", "CALLBACK" "callback_taken",
        "NODE LOST" "node_lost", "WAITING" "waiting",
        "FORMULA" "sl_formula", "SL" "sl_permille",
        "ASA" "asa_ms", "P90" "wait_p90_ms", "AHT" "aht_ms"],
        csv ["tenant" "of" "name" "queue" "from_at" "to_at" "offered" "answered" "abandoned"
            "overflowed" "callback_taken" "node_lost" "waiting" "answered_in_target"
            "abandoned_in_target" "short_abandoned" "sl_formula" "sl_words" "sl_target_ms"
            "sl_permille" "sl_a_permille" "sl_b_permille" "sl_c_permille" "sl_d_permille" "asa_ms" "wait_p90_ms"
            "wait_max_ms" "answered_wait_ms" "aht_ms" "talk_ms" "hold_ms" "wrap_ms" "ring_ms"
            "offers" "missed" "missed_permille" "adverts" "foretold" "foretold_wait_ms"
            "foretold_off_ms" "transfers" "staffed_ms" "paused_ms" "busy_ms"
            "occupancy_permille" "surveys" "satisfied_permille" "called_again"
            "resolved_permille" "outbound" "outbound_connected" "outbound_talk_ms" "outbound_wrap_ms"
            "ivr_calls" "self_service" "containment_permille"];
    /// Interval statistics of a queue or tenant.
    STATS_INTERVAL: ["FROM" "from_at", "TO" "to_at", "NAME" "name", "OFFERED" "offered", "ANSWERED" "answered",
        "ABANDONED" "abandoned", "OVERFLOWED" "overflowed", "CALLBACK" "callback_taken",
        "NODE LOST" "node_lost", "FORMULA" "sl_formula", "SL" "sl_permille",
        "ASA" "asa_ms", "P90" "wait_p90_ms", "AHT" "aht_ms"],
        csv as STATS;
    /// Statistics of an IVR entry point.
    IVR: ["FROM" "from_at", "TO" "to_at", "NAME" "name", "CALLS" "ivr_calls",
        "SELF-SERVICE" "self_service", "CONTAINMENT" "containment_permille"],
        csv ["tenant" "name" "from_at" "to_at" "ivr_calls" "self_service" "containment_permille"];
    /// Statistics of a digital channel of a queue.
    CHANNEL: ["FROM" "from_at", "QUEUE" "queue", "CHANNEL" "channel", "OFFERED" "offered", "ACCEPTED" "answered",
        "ABANDONED" "abandoned", "WAITING" "waiting", "SL" "sl_permille", "WITHIN" "sl_target_ms",
        "FIRST RESPONSE" "first_response_ms", "AHT" "aht_ms", "IN" "messages_in", "OUT" "messages_out"],
        csv ["queue" "channel" "from_at" "to_at" "offered" "answered" "abandoned" "waiting" "handled" "sl_permille"
            "sl_target_ms" "asa_ms" "first_response_ms" "aht_ms" "messages_in" "messages_out" "sms_parts" "satisfied_permille"];
    /// Statistics of a digital channel of an agent.
    AGENT_CHANNEL: ["FROM" "from_at", "NAME" "name", "OFFERS" "offers", "ACCEPTED" "answered", "MISSED" "missed",
        "TRANSFERS" "transfers", "HANDLED" "handled", "AHT" "aht_ms", "CSAT" "satisfied_permille"],
        csv ["name" "channel" "from_at" "to_at" "offers" "answered" "missed" "transfers" "handled" "aht_ms" "satisfied_permille"];
    /// A conversation.
    CONVERSATION: ["ID" "id", "CHANNEL" "channel", "STATE" "state", "QUEUE" "queue", "AGENT" "agent", "OWNER" "owner", "ADDRESS" "address",
        "NAME" "name", "WAITED" "wait_ms", "MESSAGES" "messages", "SUBJECT" "subject"],
        csv ["id" "channel" "account" "direction" "state" "waits_for" "queue" "agent" "client" "address" "name" "subject"
            "customer" "case" "started_at" "closed_at" "close_reason" "wait_ms" "first_response_ms" "handle_ms" "messages"
            "outcome" "score" "owner" "snoozed_until" "merged_into" "priority"];
    /// The result of one command of a bulk request.
    CONVERSATION_RESULT: ["ID" "id", "CODE" "code", "ERROR" "error"],
        csv ["id" "state" "code" "error"];
    /// A message of a conversation.
    CONVERSATION_MESSAGE: ["INTERACTION" "interaction", "MESSAGE" "seq", "STATUS" "status"],
        csv ["interaction" "seq" "at" "sender" "author" "status" "error" "text"];
    /// A quarantined, failed or unknown message.
    MESSAGE_PROBLEM: ["INTERACTION" "interaction", "MESSAGE" "seq", "TIME" "at", "ACCOUNT" "account", "ADDRESS" "address",
        "STATUS" "status", "REASON" "error"],
        csv ["interaction" "seq" "at" "account" "address" "status" "error"];
    /// The import of a mailbox's existing mail.
    MAILBOX_IMPORT: ["ACCOUNT" "account", "STATE" "state", "PAUSED BY" "paused_by", "START" "start_at", "BACKLOG" "backlog",
        "SKIPPED" "skipped", "REMAINING" "remaining", "IMPORTED" "imported", "EXPIRED" "expired", "FAILED" "failed"],
        csv ["account" "state" "paused_by" "start_at" "backlog" "skipped" "remaining" "imported" "expired" "failed"];
    /// Pause time for one reason.
    PAUSES: ["FROM" "from_at", "TO" "to_at", "NAME" "name", "REASON" "reason", "TIME" "paused_ms"],
        csv ["tenant" "of" "name" "from_at" "to_at" "reason" "paused_ms"];
    /// Live statistics of an agent or team.
    AGENT_STATS: ["TENANT" "tenant", "NAME" "name", "OFFERS" "offers", "ANSWERED" "answered",
        "MISSED" "missed", "TRANSFERS" "transfers", "AHT" "aht_ms", "TALK" "talk_ms",
        "HOLD" "hold_ms", "WRAP-UP" "wrap_ms", "SIGNED IN" "staffed_ms",
        "NOT READY" "paused_ms", "OCCUPANCY" "occupancy_permille", "OUTBOUND" "outbound",
        "OUT TALK" "outbound_talk_ms"],
        csv as STATS;
    /// Interval statistics of an agent or team.
    AGENT_STATS_INTERVAL: ["FROM" "from_at", "TO" "to_at", "NAME" "name", "OFFERS" "offers", "ANSWERED" "answered",
        "MISSED" "missed", "TRANSFERS" "transfers", "AHT" "aht_ms", "TALK" "talk_ms",
        "HOLD" "hold_ms", "WRAP-UP" "wrap_ms", "SIGNED IN" "staffed_ms",
        "NOT READY" "paused_ms", "OCCUPANCY" "occupancy_permille", "OUTBOUND" "outbound",
        "OUT TALK" "outbound_talk_ms"],
        csv as STATS;
    /// One statistic of a queue, agent, team, client or tenant, with its definition.
    STATISTIC: ["STATISTIC" "figure", "VALUE" "value", "DEFINITION" "words"],
        csv ["figure" "value" "words"];
    /// The calls with one outcome in an interval.
    OUTCOME_CALLS: ["FROM" "from_at", "TO" "to_at", "NAME" "name", "OUTCOME" "outcome", "CALLS" "calls"],
        csv ["tenant" "of" "name" "from_at" "to_at" "outcome" "calls"];
    /// An event counted in the statistics, part of a CDR.
    COUNTED: ["AT" "at", "QUEUE" "queue", "AGENT" "agent", "STATISTICS" "figures"],
        csv ["at" "queue" "agent" "figures"];
    /// A scheduled report.
    REPORT: ["REPORT" "name", "SCOPE" "of", "INTERVAL" "by", "EVERY" "every", "CLIENT" "client",
        "DIRECTORY" "folder", "E-MAIL" "email", "GENERATED UNTIL" "written_until_at", "NODE" "node"],
        csv ["name" "of" "by" "every" "format" "client" "folder" "email" "written_until_at"
            "node"],
        sort_aliases ["OF" "of", "BY" "by", "FOLDER" "folder", "WRITTEN UNTIL" "written_until_at"];
    /// A saved report.
    SAVED_REPORT: ["REPORT" "name", "TITLE" "title", "CHART" "chart", "CLIENT" "client"],
        csv ["name" "title" "chart" "client" "description"];
    /// A table of the reporting database.
    SQL_TABLE: ["TABLE" "name", "DESCRIPTION" "description"], csv ["name" "description"];
    /// A column of a reporting table.
    SQL_COLUMN: ["COLUMN" "name", "TYPE" "type", "DESCRIPTION" "description"], csv ["name" "type" "description"];
    /// A statistic in a monthly statement. The CSV also has the amounts.
    STATEMENT: ["SECTION" "part", "STATISTIC" "title", "VALUE" "told", "DEFINITION" "words",
        "CALLS" "calls"],
        csv ["part" "name" "title" "value" "unit" "price" "sum"];
    /// A line item in a monthly statement.
    STATEMENT_CHARGE: ["UNIT" "title", "QUANTITY" "units", "PRICE" "price", "AMOUNT" "sum"],
        csv ["per" "outcome" "title" "units" "price" "sum"];
    /// A value that has changed since the monthly statement was sent.
    STATEMENT_CHANGE: ["STATISTIC" "title", "SENT" "sent", "NOW" "now"],
        csv ["title" "sent" "now"];
    /// An event.
    EVENT: ["AT" "at", "TYPE" "type", "ENTITY" "entity"],
        csv ["cursor" "at" "type" "entity" "fields"];
    /// A version of the site.
    SITE_VERSION: ["VERSION" "version", "APPLIED" "applied_at", "CURRENT" "current",
        "HASH" "hash", "AUTHOR" "author"],
        csv ["version" "applied_at" "hash" "current" "author" "operation"];
    /// A site version with its change summary, for terminals.
    SITE_VERSION_CHANGE: ["VERSION" "version", "APPLIED" "applied_at", "CURRENT" "current",
        "AUTHOR" "author", "CHANGE" "change"],
        csv ["version" "applied_at" "hash" "current" "author" "operation"];
    /// A new site file.
    SITE_FILE: ["FILE" "file", "EXTENSIONS" "extensions_file"],
        csv ["file" "extensions_file"];
    /// A key of the site file.
    SITE_KEY: ["KEY" "key", "SECTION" "section", "DEFAULT" "default", "RANGE" "range",
        "DESCRIPTION" "meaning"],
        csv ["key" "section" "meaning" "range" "default" "example" "value" "details"];
    /// A generated extension password.
    SECRET: ["EXTENSION" "extension", "PASSWORD" "password"],
        csv ["extension" "password"];
    /// The result of an import of extensions.
    EXTENSIONS_IMPORTED: ["VERSION" "version", "ADDED" "added", "UPDATED" "updated",
        "UNCHANGED" "unchanged", "REMOVED" "removed"],
        csv ["version" "added" "updated" "unchanged" "removed"];
    /// An auto-provisioned phone.
    PHONE: ["PHONE" "mac", "EXTENSIONS" "extensions", "MODEL" "model", "LABEL" "label",
        "PASSWORD" "password", "FETCHED" "fetched_at", "BY" "fetched_from", "URL" "url"],
        csv ["mac" "extensions" "model" "label" "lamps" "auto_answer" "password" "fetched_at"
            "fetched_from" "added_at" "added_by" "url" "no_tls"],
        sort_aliases ["ENTER" "url"];
    /// The result of a phone's resync.
    PHONE_RESYNC: ["PHONE" "mac", "EXTENSION" "extension", "RESULT" "result"],
        csv ["mac" "extension" "accepted" "result"];
    /// The login of a phone's web interface.
    PHONE_WEB_PASSWORD: ["PHONE" "mac", "PASSWORD" "password"],
        csv ["mac" "password"];
    /// A finding of a trunk test.
    TRUNK_CHECK: ["STEP" "step", "RESULT" "result", "WHAT" "what", "NEXT" "next"],
        csv ["step" "result" "what" "next"];
    /// The result of an import of phones.
    PHONES_IMPORTED: ["ADDED" "added", "CHANGED" "changed", "UNCHANGED" "unchanged",
        "URL" "url"],
        csv ["added" "changed" "unchanged" "url"];
    /// The result of a command.
    OUTCOME: ["COMMAND" "id", "OUTCOME" "outcome"],
        csv ["id" "outcome" "call"];
    /// An invitation.
    INVITATION: ["TOKEN" "token", "EXPIRES" "expires_at"],
        csv ["token" "expires_at"];
    /// A user.
    USER: ["USER" "name", "ROLE" "role", "AGENT" "agent", "QUEUES" "queues", "CLIENT" "client",
        "LOGIN" "login", "TOTP" "totp", "NUMBER" "agent_number", "PIN" "pin", "SESSIONS" "sessions",
        "LAST LOGIN" "last_login_at", "DISABLED" "disabled", "EXTENSION" "extension", "TEAMS" "teams"],
        csv ["name" "role" "agent" "queues" "client" "login" "totp" "agent_number" "pin" "sessions"
            "last_login_at" "disabled" "extension" "teams"];
    /// A user's invitation.
    USER_INVITATION: ["USER" "user", "LINK" "link", "EXPIRES" "expires_at"],
        csv ["user" "link" "expires_at" "agent_number"];
    /// A generated SIP password.
    SIP_PASSWORD: ["EXTENSION" "extension", "PASSWORD" "password"],
        csv ["extension" "password"];
    /// A generated hot desking PIN.
    AGENT_PIN: ["PIN" "pin"],
        csv ["pin"];
    /// An access token.
    TOKEN: ["TOKEN" "id", "NAME" "name", "ROLE" "role", "AGENT" "agent", "QUEUES" "queues",
        "CLIENT" "client", "CREATED" "created_at", "BY" "created_by", "EXPIRES" "expires_at",
        "EXTENSION" "extension", "AMI" "ami", "AUTO-ANSWER" "auto_answer", "TEAMS" "teams"],
        csv ["id" "name" "role" "tenant" "agent" "queues" "client" "created_at" "created_by"
            "expires_at" "extension" "ami" "auto_answer" "teams"];
    /// An access token that was just created.
    NEW_TOKEN: ["TOKEN" "token", "EXPIRES" "expires_at"],
        csv ["token" "id" "expires_at"];
    /// The new admin token.
    ADMIN_TOKEN: ["TOKEN" "token"],
        csv ["token" "was_used"];
    /// A command in the audit trail.
    AUDIT: ["AT" "at", "BY" "by", "ACTION" "what", "TARGET" "on", "OUTCOME" "outcome",
        "ERROR" "error", "REASON" "reason"],
        csv ["cursor" "at" "by" "token" "what" "on" "outcome" "error" "reason"];
    /// A check of `doctor`.
    CHECK: ["CHECK" "check", "RESULT" "result", "DETAIL" "detail"],
        csv ["check" "result" "detail"];
}
