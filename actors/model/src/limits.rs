//! Every limit of this crate, with its reason and what happens when it is reached.

mod breakers;
mod campaigns;
mod clients;
mod conversations;
mod crm;
mod erasure;
mod fax;
mod idempotency;
mod pbx;
mod quality;
mod targets;

pub use self::breakers::*;
pub use self::campaigns::*;
pub use self::clients::*;
pub use self::conversations::*;
pub use self::crm::*;
pub use self::erasure::*;
pub use self::fax::*;
pub use self::idempotency::*;
pub use self::pbx::*;
pub use self::quality::*;
pub use self::targets::*;

/// Free-text pause reasons that are counted separately for one agent. Further ones count as `other`.
pub const PAUSE_REASONS_COUNTED: usize = 32;

/// Text of one transcript: about four hours of speech, well below a log entry. A longer one fails.
pub const TRANSCRIPT_BYTES: usize = 256 << 10;

/// A training call ends after this time, even on hold.
pub const TRAINING_CALL_MS: u64 = 3_600_000;

/// How long settings, tokens and callbacks of removed site objects are retained for a rollback.
pub const REMOVED_KEPT_MS: u64 = 30 * DAY_MS;

/// A new holder has said by now, in milliseconds, if it cannot have a service address.
pub const ADDRESS_SETTLED_MS: u64 = 10_000;

/// Due deadlines expired by one `Tick`; the rest follow with the next one, so that a
/// burst cannot hold up call control.
pub const EXPIRED_PER_TICK: usize = 256;

/// How often the pairs of waiting callers and free agents are looked for after one command: an offer
/// may free another agent. Usually that is two or three times. What is left then is looked for again by a
/// tick, so that a mistake in a rule cannot stop all nodes at the same entry.
pub const ASSIGN_ROUNDS: usize = 256;

/// When that tick comes, ms.
pub const ASSIGN_AGAIN_MS: u64 = 250;

/// How late a tick may come that only removes deadlines of calls that are over, ms. Each call
/// leaves some; without this delay, each of them would cost an entry of its own.
pub const TICK_LATE_MS: u64 = 250;

/// Replies kept per proposer. A retry older than this is refused as stale; a proposer
/// has far fewer requests under way.
pub const REPLIES_PER_PROPOSER: usize = 1_024;

/// Sources of failed logins reported in one entry, with one event each. The others are only
/// counted, so that guessing passwords does not fill the list of events.
pub const FAILED_LOGINS_TOLD: usize = 16;

/// How long a destination of a trunk may send nothing before a call to it is given up, ms. By then
/// the INVITE has gone out four times, and every other destination has been tried.
pub const TRUNK_SILENT_MS: u64 = 5_000;
/// The shortest response timeout of an INVITE that is retransmitted after a failover. A carrier that has answered may
/// absorb it, and repeats its 200 only every T2 (4 s).
pub const CONTINUED_INVITE_MS: u64 = 5_000;

/// The same for a destination that is known to be down, ms. It is only tried because no other is
/// left.
pub const TRUNK_DOWN_MS: u64 = 2_000;

/// Contacts per extension; with a further one, an older one leaves the list. A REGISTER that names
/// more by itself is refused with 403.
pub const BINDINGS_PER_EXTENSION: usize = 10;

/// Legs rung at once for one extension or agent; further contacts are left out.
pub const FORKS_PER_CALL: usize = BINDINGS_PER_EXTENSION;

/// Adverts one caller hears in one queue; further key presses have no effect.
pub const ADVERTS_PER_VISIT: u32 = 100;

/// Places kept in all queues for callers who left; further ones are not kept, so that a flood of
/// calls that leave at once does not fill the memory.
pub const PLACES_KEPT: usize = 10_000;

/// Callbacks in all queues; beyond them, the key has no effect.
pub const CALLBACKS: usize = 10_000;

/// Callbacks that a chat's visitors can request for one number in 24 hours, so that nobody is harassed.
pub const WEB_CALLBACKS_PER_NUMBER: usize = 2;

/// Callers kept who gave up and were not reached since. Of more, those go first who gave up longest
/// ago.
pub const UNREACHED: usize = 2_000;

/// How long such a caller is kept, ms: over a long weekend.
pub const UNREACHED_KEPT_MS: u64 = 4 * DAY_MS;

/// Queues a call may leave for another destination, unless its caller chooses something in a menu
/// between them. Then it ends, since it is going in circles.
pub const EXITS_PER_CALL: usize = 8;

/// Such exits in the row of a call. When it is full, the oldest one leaves it.
pub const EXITS_KEPT: usize = 64;

/// How often an overflow is retried while no trunk can take it, ms.
pub const OVERFLOW_RETRY_MS: u64 = 5_000;

/// Legs in the row of a call. When it is full, the oldest legs that were rung in vain leave it, so
/// that a caller may wait without limit.
pub const LEGS_PER_CALL: usize = 512;

/// Agents rung at once for one caller by the strategy ring-all. Further ones are left out:
/// otherwise a large team would fill the row with its first offer.
pub const RING_ALL_AGENTS: usize = 64;

/// The speed of a queue is worked out from at least this many of its calls, and at most twice as
/// many: few enough to follow the day, enough that one long call hardly counts.
pub const ESTIMATE_CALLS: u64 = 64;

/// Blocks in which the turns before a caller are summed up.
pub const ESTIMATE_BLOCKS: u128 = 16;

/// Queues of one agent that are searched for callers who compete for this agent: the work grows
/// with the square.
pub const RIVALS_PER_AGENT: usize = 16;

/// Places a phone may name for one call when it forwards calls; further ones are not tried.
pub const FORWARDS_PER_CALL: usize = 5;

/// Extensions that may forward a call one after the other; the forward of the next one is not
/// followed. More hardly ever make sense.
pub const FORWARD_STEPS: usize = 5;

/// Bytes of a number to which an extension forwards its calls; a longer one is refused.
pub const FORWARD_BYTES: usize = 64;

/// Members of a ring group; more are refused. All their phones may ring at once.
pub const RING_GROUP_MEMBERS: usize = 32;

/// Ring groups that may lead a call from one to the next. Then it ends.
pub const RING_GROUPS_PER_CALL: usize = 8;

/// How long the members of a ring group ring unless the site says otherwise, ms.
pub const GROUP_RING_MS: u64 = 20_000;

/// How long phones ring before a call counts as unanswered for a forward, unless the extension says
/// otherwise, ms.
pub const NO_ANSWER_MS: u64 = 20_000;

/// The same, as long as an extension may say, ms: less than [`EXTENSION_RING_MS`], after which the
/// call ends.
pub const NO_ANSWER_MS_MAX: u64 = 55_000;

/// How long an emergency service rings before the caller gets 480, ms: it may have a queue.
pub const EMERGENCY_RING_MS: u64 = 600_000;

/// Pause before an emergency call begins anew when every way has failed, ms. It doubles each time …
pub const EMERGENCY_AGAIN_MS: u64 = 1_000;

/// … up to this, ms. So a carrier that refuses gets some 60 attempts over each way while the
/// caller waits, and not one each second.
pub const EMERGENCY_AGAIN_MAX_MS: u64 = 10_000;

/// Live emergency calls of one extension that may end other calls and get the last ports, over the whole
/// cluster. Further ones go out too, but where a trunk is full the far end decides, and until somebody answers they
/// make room for those of others. A person makes one, and perhaps another while the first is being ended. More come
/// from a stolen password or a program, or from a gateway with many lines.
pub const EMERGENCY_CALLS: usize = 3;

/// Emergency calls of one extension that are out at once; a further one rings until one of them is over. As many as a
/// gateway with a whole primary rate line has. A stolen password must not occupy everybody who answers at the service.
pub const EMERGENCY_CALLS_OUT: usize = 30;

/// How often the emergency calls of one extension may end other calls within [`USAGE_WINDOW_MS`]; all fixed devices
/// of a company share this, and so do all callers over one trunk. After that they still go out: the far end decides
/// whether it has room.
pub const EMERGENCY_ROOM: u32 = 5;

/// How long the emergency service may call an extension back after a call to it, ms. Until then its phones
/// ring for every call from outside, since nobody knows the number from which the service calls.
pub const EMERGENCY_CALLED_BACK_MS: u64 = 3_600_000;

/// How long an emergency call waits for the channel of a call that was ended for it, ms; then
/// the far end has to decide.
pub const EMERGENCY_WAIT_MS: u64 = 1_000;

/// Length of the period over which an extension's use of trunks is counted, ms. Something unusual
/// about it is shown for as long.
pub const USAGE_WINDOW_MS: u64 = 3_600_000;

/// Calls over trunks an extension begins within [`USAGE_WINDOW_MS`] before that is unusual: more
/// than a person dials.
pub const UNUSUAL_CALLS: u32 = 60;

/// Calls refused at the limit of an extension within [`USAGE_WINDOW_MS`] before that is unusual.
pub const UNUSUAL_REFUSED: u32 = 5;

/// Countries called for the first time within [`USAGE_WINDOW_MS`] before that is unusual.
pub const UNUSUAL_COUNTRIES: u32 = 5;

/// Live calls an extension may have begun, over the whole cluster; a further one gets 403. A person
/// has a few, a small switchboard some dozens, and a service address has ports for 2,500.
/// Extensions with a fixed `contact` have no such limit.
pub const CALLS_PER_EXTENSION: usize = 100;

/// Calls refused at that limit within [`USAGE_WINDOW_MS`] that leave a record; further ones are only counted, so that
/// a stolen password does not fill the disk.
pub const CROWDED_RECORDED: u32 = 20;

/// Countries remembered for an extension; further ones no longer count as new.
pub const COUNTRIES_KNOWN: usize = 100;

/// How long the phones of a dialled extension ring before the caller gets 480, ms.
pub const EXTENSION_RING_MS: u64 = 60_000;

/// How long phones ring for a party that was passed on, before it comes back.
pub const TRANSFER_RING_MS: u64 = 30_000;

/// How long somebody may dial the number of a party that is to be asked first, ms: enough for the 17
/// digits of one abroad, and the pause behind them. Then the talk with the party on hold goes on.
pub const ASKED_DIALLED_MS: u64 = 30_000;

/// Parties that talk with each other in one call; nobody else is added, and a conference room is full.
/// Each hears all the others, so the work grows with the square.
pub const CONFERENCE_PARTIES: usize = 20;

/// Places in one conference room that the phones of one extension can have, so that a stolen password does not fill
/// it. A further phone is told that the room is full.
pub const ROOM_PLACES_PER_EXTENSION: usize = 3;

/// Supervisors who listen to one call; a further one is refused. One coaches an agent, and another may
/// want to hear how.
pub const LISTENERS_PER_CALL: usize = 4;

/// When so many people are noted whom a supervisor has heard in a call, further ones are not: the audit trail
/// cuts long texts.
pub const HEARD_NAMED: usize = 16;

/// How long the phone of a supervisor rings who is to listen, ms. Most answer by themselves.
pub const LISTENER_RING_MS: u64 = 20_000;

/// Wrong PINs that somebody may type at the door of a conference room. Then the call ends.
pub const PINS_TRIED: u32 = 3;

/// How long somebody may take to type the PIN of a conference room, ms; with each wrong one this
/// begins anew.
pub const PIN_TYPED_MS: u64 = 30_000;

/// Legs in the row of a conference room: with more, those of parties that have left are forgotten, so
/// that the row does not grow while people come and go all day.
pub const LEGS_PER_ROOM: usize = 4 * CONFERENCE_PARTIES;

/// A phone that has passed its party on hangs up within this time, or is hung up on. After a
/// transfer that failed, a phone that hangs up within it has not noticed.
pub const TRANSFER_LEFT_MS: u64 = 3_000;

/// A phone that has talked with its party for this long shows it. If another node takes the call
/// over before, that node names the party again, ms.
pub const PARTY_KNOWN_MS: u64 = 2_000;

/// Transfers in one call; the row keeps each.
pub const TRANSFERS_PER_CALL: usize = 16;

/// Parties that one party may have parked at the same time; the next one is refused as if its place
/// were taken. A person can look after a few, and the others of the house need places too.
pub const PARKED_PER_PARTY: usize = 4;

/// How long a call must have rung at an extension before somebody else can pick it up, ms. Until
/// then the answer is that nothing rings there. People need longer to reach for a phone, while a
/// program that watches a lamp with a stolen password would take every call.
pub const PICKUP_AFTER_MS: u64 = 1_000;

/// Segments in the row of a call. When it is full, the oldest rings and holds leave it: waits and
/// talks say more. As many as a whole team rung at once needs, and as many again.
pub const SEGMENTS_PER_CALL: usize = 2 * RING_ALL_AGENTS;

/// How long an agent may hold a caller of a queue before supervisors are told, unless the site says
/// otherwise, ms. A question to a colleague takes less.
pub const HOLD_MAX_MS: u64 = 120_000;

/// An agent who holds a caller and is in another call may ask somebody there. After this time, ms,
/// the exchange looks again whether the caller goes back to the queue.
pub const HOLD_AGAIN_MS: u64 = 10_000;

/// How long an agent who missed a caller is not offered that caller again, ms, even when nobody
/// else is at work. Short enough that the caller does not wait long while the only agent is free.
pub const MISSED_SKIP_MS: u64 = 5_000;

/// How long an agent whose phone failed gets no offers, ms.
pub const UNREACHABLE_MS: u64 = 10_000;

/// How long the owner may take to clear the legs of an ended call before the call is
/// closed without them, ms: longer than the longest SIP transaction (32 s).
pub const CLEARING_MS: u64 = 40_000;

/// How long events can be read again, ms.
pub const EVENTS_KEPT_MS: u64 = 24 * 3_600_000;

/// Old events removed at once, every [`EVENTS_PRUNE_EVERY_MS`].
pub const EVENTS_PRUNED_PER_TICK: usize = 8_192;

/// Longest lifetime of a binding, s; a longer one is shortened.
pub const REGISTRATION_S_MAX: u32 = 7_200;

pub const DAY_MS: u64 = 24 * 3_600_000;

/// A caller whom an agent has answered, and who comes to the same queue again within this time, was not
/// helped by that answer (first-call resolution), ms.
pub const RESOLVED_MS: u64 = 7 * DAY_MS;

/// Facts noted on one call; further ones are only counted. A caller may wait all day while agents miss
/// the call.
pub const COUNTED_PER_CALL: usize = 512;

/// Days for which call records are kept unless the site says otherwise.
pub const RECORDS_DAYS: u32 = 180;

/// Days for which recordings are kept unless the site says otherwise.
pub const RECORDINGS_DAYS: u32 = 90;

/// How long a caller may refuse the recording after the talk has begun, ms: the announcement, and some
/// time to think.
pub const RECORDING_REFUSED_MS: u64 = 30_000;

/// Nodes that have the sound of each recording, if the cluster has so many.
pub const RECORDING_COPIES: usize = 2;

/// Bytes of the sentence that a supervisor leaves on a recording; a longer one is refused.
pub const REVIEW_TEXT_BYTES: usize = 1_024;

/// Marks that the screen of an agent shows. With a further one, the oldest leaves it; it stays on its recording.
pub const REVIEWS_PER_AGENT: usize = 5;

/// How far a key skips in a recording that is played at a phone, ms.
pub const RECORDING_SKIP_MS: u64 = 10_000;

/// Old call records removed at once: some milliseconds of work.
pub const RECORDS_PRUNED_PER_TICK: usize = 128;

/// Pause before the next old records are removed after a full batch, ms. So more of them go in a
/// second than a busy contact centre makes.
pub const RECORDS_PRUNE_AGAIN_MS: u64 = 250;

/// Shortest lifetime of a binding, s; below it REGISTER gets 423.
pub const REGISTRATION_S_MIN: u32 = 10;

/// Pause before the next old events are removed after a full batch, ms: short enough that removal
/// keeps up with a busy contact centre.
pub const EVENTS_PRUNE_AGAIN_MS: u64 = 1_000;

/// Quarters of an hour over which an agent's unbroken time in one state is spread when it is
/// counted; older time counts in the oldest of them. Four days: longer than any shift, and a limit
/// on what one change of state writes.
pub const QUARTERS_PER_SPAN: usize = 4 * 96;

/// How many calls over trunks an extension may have at once, unless the site says otherwise: enough
/// for a person, and few enough that a stolen password costs little before it is noticed.
pub const CALLS_OUT: u32 = 4;

/// How long a queue position is kept unless the site says otherwise, ms. Callers who hung up by
/// mistake or lost the connection call again at once.
pub const REDIAL_MS: u64 = 60_000;

/// Target of the service level of a queue that is no longer in the site, ms.
pub const SL_TARGET_MS: u64 = 20_000;

/// Service level that a queue is to reach unless the site says otherwise, in percent.
pub const SL_PERCENT: u64 = 80;

/// Short abandons of a queue that is no longer in the site, ms.
pub const SHORT_ABANDON_MS: u64 = 5_000;

/// How often old events are looked for, ms.
pub const EVENTS_PRUNE_EVERY_MS: u64 = 60_000;

/// Destinations beyond the exchange that one call may try; a longer list is not tried to its end.
/// After that many attempts, the caller should hear that the call fails.
pub const TRUNK_ATTEMPTS: usize = 16;

/// Calls in a row that a destination must leave without any answer to count as down.
pub const DESTINATION_FAILURES: u32 = 2;

/// How long calls try a destination last that is down and that nobody checks, ms. Then the next
/// call shows whether it is back.
pub const DESTINATION_REST_MS: u64 = 60_000;

/// How long the channel of an orphaned leg stays taken without a final answer of its far end, ms.
/// With the time it takes to notice the death this is below 5 s.
pub const ORPHANED_LEG_MS: u64 = 4_500;

/// How long attempts to register at a carrier fail before that is an alarm, ms. A registrar that
/// restarts is back sooner.
pub const REGISTRATION_ALARM_MS: u64 = 60_000;

/// Bytes of an answer or realm of a carrier that are kept; the rest is cut.
pub const CARRIER_TEXT_BYTES: usize = 256;

/// Proxies that a carrier may name for our calls; further ones are left out.
pub const CARRIER_ROUTES: usize = 8;

/// Bytes of the address of such a proxy; if one is longer, none is kept.
pub const CARRIER_ROUTE_BYTES: usize = 512;

/// Conditions a node may report about itself; of more, only the worst are reported.
pub const CONDITIONS_MAX: usize = 32;

/// Bytes of each text of a condition; longer ones are cut.
pub const CONDITION_TEXT_BYTES: usize = 256;

/// Letters of a skill rule; a longer one is refused with its line.
pub const SKILL_RULE_BYTES: usize = 512;

/// Brackets within brackets of a skill rule.
pub const SKILL_RULE_DEPTH: usize = 16;

/// Bytes of a formula; a longer one is refused. Enough for a list of some hundred postal codes.
pub const FORMULA_BYTES: usize = 4_000;

/// Brackets within brackets of a formula, and each `if` behind an `else`; more are refused.
pub const FORMULA_DEPTH: usize = 32;

/// Steps that a formula takes for the records of one customer. They are shared out before it begins: a short
/// condition looks at some ten thousand records, a long one at fewer. The records behind them do not count.
pub const FORMULA_STEPS: usize = 100_000;

/// Letters of a customer's text that the explanation of a formula shows; the rest is cut.
pub const FORMULA_SHOWN: usize = 60;

/// Steps that let more agents serve a queue; more are refused with their line.
pub const RELAX_STEPS: usize = 8;

/// By how much an agent's wrap-up grows with each extension by phone, ms.
pub const WRAP_EXTENSION_MS: u64 = 60_000;

/// A deadline that no entry has followed for so long, ms, shows that the exchange has stood still.
pub const STANDSTILL_MS: u64 = 10_000;

/// How long wrap-up may still last after an extension, ms.
pub const WRAP_MAX_MS: u64 = 3_600_000;

/// Highest and lowest score that can be given to a caller.
pub const PRIORITY_MAX: i64 = 1_000_000;

/// Bytes of an encoded explanation, so that there is room for one with each assignment. On disk it
/// is compressed with its neighbours, which have the same names.
pub const EXPLANATION_BYTES: usize = 4_096;

/// Agents looked at for the exclusions an explanation names; the others are counted.
pub const EXPLAINED_AGENTS: usize = 64;

/// How long an announcement may keep a caller before the call ends, ms: longer than any
/// announcement.
pub const TELLING_MS: u64 = 60_000;

/// How long a menu or question waits for a key unless the site says otherwise, ms.
pub const ANSWER_WAIT_MS: u64 = 5_000;

/// How often a menu or question is played to a caller who does not answer it, unless the site says
/// otherwise.
pub const ANSWER_TRIES: u32 = 3;

/// How long the first of some secret digits is awaited in a talk unless the site says otherwise, ms: people look for
/// their card.
pub const SECRET_WAIT_MS: u64 = 15_000;

/// How long it is awaited whether secret digits are right that somebody has typed in a talk, ms, unless the site says
/// otherwise: a bank needs longer than a table.
pub const SECRET_CHECK_MS: u64 = 3_000;

/// How long a party that has asked for secret digits hears by a tone whether they were right, ms, before the two talk
/// on.
pub const SECRET_TOLD_MS: u64 = 2_000;

/// Secret digits of which the record of a call says whether they were right; with further ones, the oldest leave it.
pub const SECRETS_PER_CALL: usize = 20;

/// Digits of the answer to a question of a flow; a site that asks for more is refused. Account numbers
/// have up to 30.
pub const ANSWER_DIGITS: usize = 32;

/// Keys that a caller may press in a menu or flow before their question comes; further ones are ignored.
pub const EARLY_KEYS: usize = 32;

/// Steps of menus and flows that one command carries out for one caller; then the call ends. No site
/// that was checked comes near.
pub const SCRIPT_STEPS: usize = 1_000;

/// How often one entry may send a call to a menu or flow; then the call ends, since it is going in
/// circles.
pub const SCRIPTS_AT_ONCE: u32 = 8;

/// Prompts of menus and flows that one caller hears; then the call ends, since a machine may be
/// pressing the keys.
pub const PROMPTS_PER_CALL: u32 = 200;

/// How long a caller waits for what a flow looks up unless the site says otherwise, ms.
pub const LOOK_UP_MS: u64 = 800;

/// Values that one look-up gives a flow; a site that names more is refused.
pub const LOOK_UP_FIELDS: usize = 16;

/// Bytes of each of these values; the rest is cut. They stand in the row of the call.
pub const LOOK_UP_VALUE_BYTES: usize = 256;

/// A command cannot bring a call to more variables. They are rewritten with every change of its row.
pub const CALL_VARIABLES: usize = 64;

/// Bytes of the key that is looked up; a longer one counts as unknown.
pub const LOOK_UP_KEY_BYTES: usize = 256;

/// Menus and flows to which a caller can go back one after the other; further ones are forgotten.
pub const SCRIPTS_BACK: usize = 16;

/// Menus and flows in the record of a call. When it is full, the oldest one leaves it.
pub const MENUS_PER_CALL: usize = 32;

/// Answers that the record of a call has for each of them; further ones are left out.
pub const ANSWERS_PER_MENU: usize = 32;

/// How long hours may be opened or closed by hand, ms: a year.
pub const OVERRIDE_MAX_MS: u64 = 366 * 24 * 3_600_000;

/// How often hours beyond their known times are looked at, ms: they repeat the week before, and
/// their next change is not known.
pub const HOURS_LOOK_MS: u64 = 60_000;

/// Access tokens at once; a further one is refused until one is revoked or has ended. Some hundred
/// agents with a token each, and room for programs.
pub const TOKENS: usize = 1_000;

/// Bytes of a token's name; a longer one is refused.
pub const TOKEN_NAME_BYTES: usize = 64;

/// Queues one token can be limited to; more are refused.
pub const TOKEN_QUEUES: usize = 100;

/// How long an access token may be valid, ms: ten years. Without an end it is valid until it is
/// revoked.
pub const TOKEN_MS_MAX: u64 = 3_660 * DAY_MS;

/// Phones that get their settings from the exchange; further ones are refused. As many as the
/// largest house has desks.
pub const PHONES: usize = 20_000;

/// Phones one command may add; more are refused. Bounds how long call control waits behind it.
pub const PHONES_PER_COMMAND: usize = 1_000;

/// Extensions of one phone; more are refused. Few phones have more lines.
pub const PHONE_LINES: usize = 12;

/// Lamp keys named for one phone or by a site; more are refused. Large phones with an extension
/// module have about as many.
pub const PHONE_LAMPS: usize = 120;

/// Bytes of a phone's label and of its model's name; longer ones are refused.
pub const PHONE_TEXT_BYTES: usize = 64;

/// How long the address that got a phone's password gets it again, ms: the answer may have been
/// lost, and phones ask again within seconds, some after a restart.
pub const PHONE_REFETCH_MS: u64 = 120_000;

/// Bytes of the sealed password of a phone; a longer one is refused.
pub const PHONE_SECRET_BYTES: usize = 256;

/// Phones that are told what an extension does, each for one lamp; further ones are refused. A
/// thousand phones with as many lamps as they have keys, at 1 kB each.
pub const SUBSCRIPTIONS: usize = 50_000;

/// The same for the phones of one extension. With a further one, an older one to the same extension
/// leaves; if there is none, it is refused. Four large phones full of lamps.
pub const SUBSCRIPTIONS_PER_EXTENSION: usize = 500;

/// Longest lifetime of a subscription, s; a longer one is shortened. A phone that could not be reached
/// for a while has dark lamps until it renews them, and one whose password was taken away keeps them
/// that long.
pub const SUBSCRIPTION_S_MAX: u32 = 600;

/// Shortest lifetime of a subscription, s; below it SUBSCRIBE gets 423.
pub const SUBSCRIPTION_S_MIN: u32 = 30;

/// Bytes of the dialog of a subscription; a phone whose addresses and routes need more is refused.
/// Usual ones have 700.
pub const SUBSCRIPTION_DIALOG_BYTES: usize = 4_096;

/// Bytes of each text in the audit trail; longer ones are cut.
pub const AUDIT_TEXT_BYTES: usize = 256;

/// Networks of a node's machine that are kept; a node in more of them names the first.
pub const NETWORKS_PER_NODE: usize = 32;

/// Days for which messages in mailboxes are kept unless the site says otherwise.
pub const MAILBOX_DAYS: u32 = 30;

/// How long a message in a mailbox may last, ms. Then it is taken as it is.
pub const MESSAGE_MS_MAX: u64 = 300_000;

/// The shortest greeting, and the shortest message below level 3, which has no screening.
pub const MESSAGE_MS_MIN: u64 = 2_000;

/// The shortest message that is screened for speech. Anything shorter cannot hold a word.
pub const SCREENED_MS_MIN: u64 = 300;

/// A caller who leaves a message and says nothing for so long has finished, ms.
pub const MESSAGE_SILENCE_MS: u64 = 10_000;

/// If an agent hangs up after so much of a message, in percent, nobody else has to hear it. At the end people say goodbye,
/// or nothing.
pub const MESSAGE_HEARD_PERCENT: u64 = 75;

/// How long the words of a caller at a step of a flow that records must last, ms, with the tone before them: a
/// name is short.
pub const SPOKEN_MS_MIN: u64 = 1_000;

/// How long everything may last together that callers have said in flows, ms: a thousand hours, which take
/// 58 GB on each of two disks. Then callers go where `otherwise` leads, so that strangers cannot fill the
/// disks.
pub const SPOKEN_MS: u64 = 3_600_000_000;

/// How long the owner of a mailbox may speak a greeting, ms.
pub const GREETING_MS_MAX: u64 = 60_000;

/// How long a caller who has spoken waits until two nodes have the sound, ms. Then the exchange says that
/// the message may be lost.
pub const MESSAGE_SAVED_MS: u64 = 15_000;

/// Messages in one mailbox; further callers are told that it takes none.
pub const MESSAGES_PER_MAILBOX: usize = 100;

/// Messages in all mailboxes: the memory of the nodes holds their rows.
pub const MESSAGES: usize = 20_000;

/// How long all messages together may last, ms: two hundred hours, which take 12 GB on each of two disks.
/// Then mailboxes take no further ones, so that strangers cannot fill the disks.
pub const MESSAGES_MS: u64 = 720_000_000;

/// How full a mailbox, or all of them together, may be for callers who have proved nothing, in percent. So
/// a stranger who calls again and again does not keep out customers and colleagues.
pub const MESSAGES_OF_STRANGERS_PERCENT: u64 = 50;

/// How much of a mailbox, or of all of them together, the messages from one extension may take, in percent. So a
/// stolen password leaves room for all others.
pub const MESSAGES_OF_EXTENSION_PERCENT: u64 = 25;

/// Wrong PINs within [`USAGE_WINDOW_MS`] at the phones of one extension, or for its mailbox. Then no PIN is
/// taken there until that time is over; the own phones of the extension need none.
pub const MAILBOX_PINS: u32 = 10;

/// How often the owner of a mailbox hears the same choice without pressing a key of it, or may type a wrong
/// PIN. Then the call ends.
pub const MAILBOX_TRIES: u32 = 3;

/// Prompts of a mailbox that its owner hears in one call; then the call ends, since a machine may be
/// pressing the keys. Enough to hear each message several times.
pub const MAILBOX_PROMPTS: u32 = 2_000;

/// Digits of an extension to which a message is passed on; the last one ends the number.
pub const MAILBOX_DIGITS: usize = 12;

/// Outcomes that the record of a call has; with a further one, the oldest leaves it. People change their
/// mind once or twice.
pub const OUTCOMES_PER_CALL: usize = 20;

/// How long wrap-up goes on after its time while an outcome is missing, ms. Then the record says that none
/// was given, so that an agent who has left the desk is not lost for the day.
pub const OUTCOME_WAIT_MS: u64 = 300_000;

/// Bytes of an agent's note on a call; a longer one is refused. Notes stand in the row of the call.
pub const NOTE_BYTES: usize = 2_000;

/// Notes that a call has; with a further one, the oldest leaves it. One for each agent who talked: hardly any
/// call is passed on more than twice.
pub const NOTES_PER_CALL: usize = 10;

/// Ways through scripts that a call has; with a further one, the oldest leaves it. One for each agent who talked, and
/// for a second script.
pub const GUIDES_PER_CALL: usize = 10;

/// Answers in such a way; a longer one is refused. Scripts may lead back to an earlier step.
pub const GUIDE_ANSWERS: usize = 30;

/// Bytes of a message to an agent, and of the sentence of one who calls for help; longer ones are refused.
pub const MEMO_BYTES: usize = 500;

/// Messages of supervisors that an agent's screen shows; with a further one, the oldest leaves it. They
/// stand in the row of the agent.
pub const MEMOS_PER_AGENT: usize = 10;

/// Calls that limits have refused or ended, and that are kept for each extension, client company or trunk, so
/// that somebody can look at them. With a further one, the oldest leaves.
pub const LIMIT_HITS: usize = 20;

/// A further minute of a talk is reserved at least so long before it begins, ms: longer than any takeover.
pub const MINUTE_AHEAD_MS: u64 = 10_000;

/// Such minutes are looked at together, at whole multiples of this time, ms. So all talks of the exchange
/// cost a few entries of the log a minute.
pub const MINUTE_GRID_MS: u64 = 5_000;

/// How long the parties of a talk that gets no further minute hear a tone instead of each other, ms.
pub const LAST_MINUTE_TONE_MS: u64 = 1_500;

/// Such a talk ends so long before its last minute does, ms: by the clock of the carrier, that minute began a
/// little earlier.
pub const LAST_MINUTE_CUT_MS: u64 = 2_000;

/// How long callers who have proved nothing may wait in a queue without sending anything, ms. Phones that are
/// silent while nobody speaks send a report (RTCP) every five seconds or so.
pub const UNHEARD_MS: u64 = 20_000;

/// How long something is awaited from such a caller before an agent may be rung all the same, ms. As often it is
/// looked whether one is free.
pub const SILENT_LOOK_MS: u64 = 2_000;

/// An answer to a caller over UDP that is so old has its ACK, ms: the node ends a leg that has none after 5 s.
pub const ACK_MS: u64 = 8_000;

/// An answer to such a caller that has no ACK after this time, ms, was lost, or the caller is not there: a carrier
/// acknowledges it within a round trip.
pub const ACK_LATE_MS: u64 = 1_000;

/// How long calls without ACK over a trunk are doubted after one that came while answers lacked theirs, ms.
pub const DOUBTED_MS: u64 = 60_000;
/// Meanwhile such calls count for one of so many of its channels at most.
pub const DOUBTED_PART: usize = 4;

/// Calls of one extension that wait in queues, or talk with agents who have answered them there; a further one gets 403.
/// A person has one or two, and others wait behind them. Extensions with a fixed `contact` have no such limit.
pub const QUEUED_PER_EXTENSION: usize = 4;

/// Callers who have proved nothing, in one queue; a further one finds the queue full. If the queue takes only so
/// many callers, they get half of the places at most.
pub const STRANGERS_PER_QUEUE: usize = 50;

/// Live calls of strangers from one source (an IPv4 address, or a /64 of IPv6), over all nodes. A further one gets
/// 503. An office without a trunk seldom has more callers at once.
pub const STRANGER_CALLS_PER_SOURCE: usize = 5;

/// Sources that are held back, over all nodes. With a further one, the one that would be free first is free at
/// once.
pub const BANS: usize = 10_000;

/// How long a source is held back, ms. If it goes on, it is held back again within a second.
pub const BAN_MS: u64 = 3_600_000;

/// Longest ban that somebody may give by hand, ms: a year.
pub const BAN_BY_HAND_MS: u64 = 365 * DAY_MS;

/// Networks that may be held back by hand; more are refused. Each message of an unknown sender is compared with all
/// of them.
pub const BANNED_NETWORKS: usize = 200;

/// The shortest prefix of a network that is held back by hand, for IPv4 and for IPv6; a wider one is refused as a
/// typing mistake.
pub const BANNED_PREFIXES: (u8, u8) = (8, 19);

/// Bytes of the reason for a ban by hand; a longer one is refused.
pub const BAN_REASON_BYTES: usize = 200;

/// How long the other nodes do not check the passwords of one account for a source that has guessed at it, ms.
/// For as long, the node that has noticed it forgives those guesses. If a source has tried many accounts, all nodes
/// check few passwords there for as long; then it is slowed down for the rest of [`BAN_MS`].
pub const BAN_ACCOUNT_MS: u64 = 150_000;

/// Sources in one command of a node that has noticed them; others follow with the next one.
pub const SUSPECTS_TOLD: usize = 64;

/// Bytes of the name of an account that are kept with a ban; the rest is cut.
pub const BANNED_ACCOUNT_BYTES: usize = 64;

/// Calls in one command that a company's own system has taken; others follow with the next one.
pub const OWED_WRITTEN: usize = 200;

/// Backups of a node's machine that the others know of; of more, those that nothing removes, and the newest.
pub const BACKUPS_TOLD: usize = 32;

/// Rules, with their parts, that may be used to say one number; a number that needs more is not said. Long ones need
/// some hundred.
pub const RULE_STEPS_MAX: usize = 4_096;

pub const RULE_DEPTH_MAX: usize = 64;

/// Words of one value: a number that needs more is not said, and of digits and letters the end is left out.
pub const VALUE_WORDS_MAX: usize = 4_096;

/// The backoff after the first panic of a command or deadline. It doubles with each further one.
pub const QUARANTINE_MS_MIN: u64 = 1_000;

/// The longest backoff. Each panic stalls `apply` while the state is reloaded.
pub const QUARANTINE_MS_MAX: u64 = 60_000;

/// A subject's panic count starts again after this long without one.
pub const QUARANTINE_RESET_MS: u64 = 300_000;

/// Quarantined subjects per kind of command or deadline. Beyond it, the oldest is released.
pub const QUARANTINE_SUBJECTS_MAX: usize = 64;

/// Panics after which a subject's calls are hung up. A node that panics alone is fenced well before that.
pub const QUARANTINE_TEARDOWN_PANICS: u32 = 3;

/// Panics of one kind in one entry, after which the entry skips that kind. This bounds its reloads.
pub const QUARANTINE_PANICS_PER_ENTRY: usize = 3;
