//! The files of the core stand in layers, and call only what lies below them. To change a file, it is enough to know
//! those below it.
//!
//! Calls are found in the text of the program: methods of `State`, functions by their path or import, and stages
//! that are run through `Step`. Methods of rows do not count: they see one row, and no state. So a question about a
//! stage stands in the file of that stage, and everybody may ask the row.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The layers of the engine, rules and stages, the lowest first, with their files. A file calls others of its own layer or of lower
/// ones, and no file is called by one that it calls. Rows lie below all of them. `docs/internals/state-machine.md`
/// describes the same layers.
const LAYERS: &[(&str, &[&str])] = &[
    // The state with its tables and deadlines; events, and commands as data.
    (
        "tables",
        &[
            "crm/participant",
            "crm/personal_data",
            "operations/idempotency",
            "state/command",
            "state/command/action",
            "state/command/import",
            "state/command/list",
            "state/command/observation",
            "state/command/properties",
            "state/command/site_delta",
            "state/command/task",
            "state/command/wrap_up",
            "state/engine/compare",
            "state/engine/deadline",
            "state/engine/isolation",
            "state/engine/journal",
            "state/engine/mod",
            "state/engine/rows",
            "state/engine/shared",
            "state/engine/step",
            "state/engine/store",
            "state/engine/table",
            "state/mod",
            "tables/acd",
            "tables/any_table",
            "tables/calls",
            "tables/conversations",
            "tables/crm",
            "tables/declaration",
            "tables/mod",
            "tables/operations",
            "tables/pbx",
            "tables/retention",
        ],
    ),
    // Questions about the state, and counts.
    (
        "queries",
        &[
            "acd/rules/long_hold",
            "acd/rules/queue_order",
            "acd/rules/queued_extensions",
            "acd/rules/queued_guests",
            "acd/rules/queues",
            "acd/rules/receivers",
            "acd/rules/redial",
            "acd/rules/shifts",
            "acd/rules/tiers",
            "breaker/rules/bots",
            "breaker/rules/pacing",
            "breaker/rules/runs",
            "breaker/rules/transitions",
            "breaker/rules/trunks",
            "call/rules/alerting",
            "call/rules/connected_party",
            "call/rules/ends",
            "call/rules/parties",
            "call/rules/party_events",
            "call/rules/segments",
            "clients/rules/attribution",
            "clients/rules/quotas",
            "cluster/rules/addresses",
            "cluster/rules/networks",
            "conversation/rules/email_index",
            "conversation/rules/lanes",
            "crm/inventory",
            "crm/rules/case_triggers",
            "crm/rules/erasure_receipt",
            "crm/rules/journal",
            "crm/rules/outbox",
            "crm/rules/records",
            "crm/rules/segmentation",
            "desktop/rules/outcomes",
            "ivr/rules/lookups",
            "operations/rules/alarms",
            "operations/rules/idempotency",
            "operations/rules/job_rows",
            "operations/rules/progress",
            "outbound/rules/call_list",
            "outbound/rules/responses",
            "outbound/rules/abandon_limit",
            "outbound/rules/attempt_caps",
            "outbound/rules/cap_release",
            "outbound/rules/machine_mark",
            "outbound/rules/blending",
            "outbound/rules/hours",
            "outbound/rules/lanes",
            "outbound/rules/refunds",
            "outbound/rules/ring_time",
            "pbx/rules/forward",
            "pbx/rules/forwarding_settings",
            "pbx/rules/presence",
            "pbx/rules/provisioning",
            "pbx/rules/reachability",
            "pbx/rules/ring_group",
            "pbx/rules/station",
            "recording/rules/recheck",
            "recording/rules/replicas",
            "security/rules/delegated_routes",
            "security/rules/encryption",
            "security/rules/forged_calls",
            "security/rules/tenures",
            "statistics/rules/attribution",
            "statistics/rules/count",
            "statistics/rules/counted",
            "statistics/rules/statements",
            "trunk/rules/destinations",
            "trunk/rules/registration",
            "voicemail/rules/direct",
        ],
    ),
    // Changes of one subject: an agent, a customer, a trunk, the legs of a call.
    (
        "entities",
        &[
            "acd/rules/abandoned",
            "acd/rules/agents",
            "acd/rules/membership",
            "acd/rules/callback",
            "acd/rules/manual_wrap_up",
            "acd/rules/route_wait",
            "acd/rules/web_callback",
            "breaker/rules/admission",
            "breaker/rules/callbacks",
            "call/rules/leg_move",
            "call/rules/leg_recovery",
            "call/rules/legs",
            "clients/rules/retention",
            "conversation/rules/attachments",
            "conversation/rules/counters",
            "conversation/rules/intake",
            "conversation/rules/lifecycle",
            "conversation/rules/outbox",
            "conversation/rules/outbox_order",
            "conversation/rules/parking",
            "conversation/rules/presence",
            "conversation/rules/retention",
            "conversation/rules/save",
            "conversation/rules/sms_policy",
            "conversation/rules/addressing",
            "conversation/rules/participant_erasure",
            "conversation/rules/threading",
            "conversation/rules/undelivered",
            "crm/rules/case_calls",
            "crm/rules/case_dates",
            "crm/rules/cases",
            "crm/rules/confirm",
            "crm/rules/connector",
            "crm/rules/contacts",
            "crm/rules/customers",
            "crm/rules/leads",
            "crm/rules/merged",
            "crm/rules/appointments",
            "crm/rules/visits",
            "desktop/rules/required_fields",
            "desktop/rules/faq",
            "desktop/rules/help",
            "desktop/rules/unanswered",
            "desktop/rules/wrap_up/draft",
            "desktop/rules/wrap_up/next_call",
            "emergency/rules/callback",
            "operations/rules/retention",
            "outbound/rules/admission",
            "outbound/rules/messages",
            "pbx/rules/blocklist",
            "pbx/rules/external_legs",
            "pbx/rules/follow_me",
            "pbx/rules/parking",
            "pbx/rules/ring_phones",
            "pbx/rules/transfer",
            "quality/rules/actions",
            "quality/rules/intake",
            "security/rules/bans",
            "security/rules/call_limits",
            "security/rules/spending",
            "targets/rules/canary",
            "targets/rules/checks",
            "trunk/rules/channels",
            "voicemail/rules/access",
            "voicemail/rules/mailbox",
            "voicemail/rules/screening",
        ],
    ),
    // A call begins a stage, or ends; and the rules that do so.
    (
        "steps",
        &[
            "acd/rules/agent_transfer",
            "acd/rules/callback_cancel",
            "acd/rules/offer",
            "acd/rules/outage",
            "acd/rules/treatment",
            "acd/rules/queue_pickup",
            "call/rules/data",
            "call/rules/set_data",
            "acd/stages/hot_desk",
            "call/stages/announcement",
            "call/stages/clearing",
            "call/stages/connect",
            "call/stages/error_tone",
            "call/stages/failure",
            "call/stages/mod",
            "call/stages/playback",
            "conversation/rules/sms",
            "conversation/rules/sms_consent",
            "crm/rules/erasures",
            "crm/rules/merge",
            "desktop/rules/wrap_up",
            "ivr/stages/spoken_answer",
            "ivr/stages/tts_preview",
            "operations/rules/dead_letters",
            "outbound/rules/results",
            "outbound/rules/unsubscribe",
            "outbound/stages/abandoned",
            "pbx/rules/pickup",
            "pbx/rules/registrations",
            "pbx/rules/moderation",
            "pbx/rules/night_mode",
            "pbx/stages/conference_pin",
            "pbx/stages/echo_test",
            "pbx/stages/feature_code",
            "fax/stages/entry",
            "pbx/stages/paging",
            "pbx/stages/parking_lot",
            "pbx/stages/pickup",
            "recording/rules/control",
            "recording/rules/policy",
            "recording/rules/room",
            "recording/stages/replaying",
            "training/rules/results",
            "training/stages/script",
            "transcript/rules/jobs",
            "voicemail/stages/common",
            "voicemail/stages/deposit",
            "voicemail/stages/retrieval",
        ],
    ),
    // The next place of a call: phones, a queue, a menu, a mailbox, or back where it came from.
    (
        "routing",
        &[
            "acd/rules/survey",
            "call/stages/party_loss",
            "call/stages/routing",
            "crm/rules/call_for_case",
            "pbx/rules/click_to_dial",
            "pbx/rules/customer_first",
            "training/rules/start",
            "pbx/rules/no_answer",
            "pbx/rules/room_transfer",
            "pbx/rules/transfer_completion",
        ],
    ),
    // A leg has answered or ended, a key was pressed, or time is over: what follows.
    (
        "reactions",
        &[
            "acd/rules/callback_start",
            "acd/rules/monitoring",
            "acd/stages/callback_dial",
            "acd/stages/callback_offer",
            "acd/stages/outage",
            "fax/stages/transmission",
            "acd/stages/waiting",
            "call/rules/duration",
            "call/rules/join",
            "call/stages/arriving",
            "call/stages/bridged",
            "call/stages/missing_audio",
            "call/stages/ringing",
            "cluster/rules/continued_invite",
            "cluster/rules/failover",
            "desktop/rules/call_control",
            "emergency/rules/preemption",
            "ivr/stages/bot",
            "ivr/stages/menu",
            "ivr/stages/secure_dtmf",
            "outbound/rules/dialer",
            "outbound/stages/agent_search",
            "outbound/rules/eligibility",
            "outbound/rules/lead_import",
            "outbound/rules/lists",
            "outbound/rules/predictive",
            "outbound/rules/shared_pacing",
            "outbound/rules/sharing",
            "outbound/rules/unattended",
            "outbound/rules/agentless",
            "outbound/stages/amd",
            "outbound/stages/connecting",
            "outbound/stages/outdial",
            "outbound/stages/preview",
            "pbx/stages/conference",
            "pbx/stages/consulting",
            "pbx/stages/originating",
            "pbx/stages/parked",
            "security/rules/guests",
            "voicemail/stages/operator",
            "voicemail/stages/preview",
            "voicemail/stages/retrieval/dtmf",
            "voicemail/stages/retrieval/options",
        ],
    ),
    // Commands from the log, and the rules that follow from changes.
    (
        "commands",
        &[
            "acd/rules/assign",
            "acd/rules/loans",
            "acd/rules/queue_login",
            "acd/rules/silent_guests",
            "call/rules/actions",
            "call/rules/answer_confirmation",
            "call/rules/lifecycle",
            "call/rules/redirect",
            "call/rules/send_dtmf",
            "cluster/rules/clock",
            "cluster/rules/failback",
            "cluster/rules/groups",
            "cluster/rules/hosts",
            "cluster/rules/nodes",
            "conversation/rules/actions",
            "conversation/rules/assignment",
            "conversation/rules/merge",
            "conversation/rules/routing",
            "conversation/rules/script",
            "conversation/rules/unrouted",
            "fax/rules/dispatch",
            "crm/rules/case_actions",
            "crm/rules/case_effects",
            "crm/rules/commands",
            "crm/rules/import_dnc",
            "crm/rules/undo",
            "demo/rules/business",
            "demo/rules/history",
            "emergency/rules/survivability",
            "operations/rules/job_sweep",
            "operations/rules/jobs",
            "operations/rules/removed",
            "operations/rules/restore_hold",
            "pbx/rules/blf",
            "pbx/rules/business_hours",
            "security/rules/access",
            "security/rules/users",
            "state/check",
            "state/engine/dry_run",
            "state/engine/entry",
            "state/engine/lead_preview",
            "state/engine/machine",
        ],
    ),
];

/// The layer below all others: rows and pure rules, which know no state.
const LOWEST: &str = "rows";

/// A word of the program, or a single sign.
struct Token<'t> {
    line: usize,
    text: &'t str,
    /// It stands within `impl State`, where `self` is the state.
    is_of_state: bool,
}

/// A call from one file to another.
struct Call<'s> {
    from: &'s str,
    line: usize,
    name: &'s str,
    to: &'s str,
}

impl Call<'_> {
    fn told(&self) -> String {
        let Self {
            from,
            line,
            name,
            to,
        } = self;
        format!("{from}.rs:{line} calls {name} of {to}.rs")
    }
}

/// The functions of all files.
#[derive(Default)]
struct Functions<'s> {
    /// Methods of the state, with the file of each.
    methods: BTreeMap<&'s str, &'s str>,
    /// Other functions, with the files that have one of this name.
    free: BTreeMap<&'s str, BTreeSet<&'s str>>,
    /// Files of stages, which are run through `Step`.
    stages: Vec<&'s str>,
}

fn is_of_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// The program alone: comments and texts are left out, and so are its tests.
fn program(source: &str) -> String {
    let source = source.split("#[cfg(test)]\nmod").next().unwrap_or_default();
    let mut program = String::with_capacity(source.len());
    let mut letters = source.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '/' if letters.peek() == Some(&'/') => {
                while letters.next_if(|next| *next != '\n').is_some() {}
            }
            '"' => {
                while let Some(next) = letters.next().filter(|next| *next != '"') {
                    let skipped = if next == '\\' { letters.next() } else { None };
                    if next == '\n' || skipped == Some('\n') {
                        program.push('\n');
                    }
                }
                program.push('"');
            }
            // A quotation mark as a single letter begins no text.
            '\'' if letters.peek() == Some(&'"') => {
                letters.next();
            }
            _ => program.push(letter),
        }
    }
    program
}

/// All files of the core by their path without ending, with their programs.
fn programs() -> BTreeMap<String, String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut folders: Vec<PathBuf> = vec![root.clone()];
    let mut programs = BTreeMap::new();
    while let Some(folder) = folders.pop() {
        let entries = std::fs::read_dir(&folder).expect("a folder of the sources can be read");
        for entry in entries.flatten() {
            let path = entry.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|ending| ending == "rs") {
                let source = std::fs::read_to_string(&path).expect("a source can be read");
                let name = path.strip_prefix(&root).expect("it was found there");
                let name = name.with_extension("").display().to_string();
                programs.insert(name, program(&source));
            }
        }
    }
    programs
}

/// The name of the function that begins in this line.
fn function_in(line: &str) -> Option<&str> {
    let (before, rest) = line.split_once("fn ")?;
    let name = rest.split(|letter| !is_of_word(letter)).next()?;
    (!before.ends_with(is_of_word) && !name.is_empty()).then_some(name)
}

fn functions(programs: &BTreeMap<String, String>) -> Functions<'_> {
    let mut found = Functions::default();
    for (path, program) in programs {
        let mut is_of_state = false;
        for line in program.lines() {
            match line {
                "impl State {" => is_of_state = true,
                "}" => is_of_state = false,
                _ => {}
            }
            let Some(name) = function_in(line) else {
                continue;
            };
            let depth = line.len() - line.trim_start().len();
            if depth == 4 && is_of_state {
                found.methods.insert(name, path);
            } else if depth == 0 {
                found.free.entry(name).or_default().insert(path);
            }
        }
        if ["\nimpl Step for ", "\nimpl Announces for "]
            .iter()
            .any(|stage| program.contains(stage))
        {
            found.stages.push(path);
        }
    }
    found
}

fn tokens(program: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut is_of_state = false;
    for (number, line) in program.lines().enumerate() {
        match line {
            "impl State {" => is_of_state = true,
            "}" => is_of_state = false,
            _ => {}
        }
        let mut rest = line.trim_start();
        while let Some(first) = rest.chars().next() {
            let end = rest.find(|letter| !is_of_word(letter));
            let length = match end {
                Some(0) => first.len_utf8(),
                Some(end) => end,
                None => rest.len(),
            };
            let (text, after) = rest.split_at(length);
            tokens.push(Token {
                line: number + 1,
                text,
                is_of_state,
            });
            rest = after.trim_start();
        }
    }
    tokens
}

/// The module that a file is.
fn module(path: &str) -> &str {
    let path = path.strip_suffix("/mod").unwrap_or(path);
    path.rsplit('/').next().unwrap_or(path)
}

/// The words of each `use` of a file.
fn imports(program: &str) -> Vec<BTreeSet<&str>> {
    let uses = program.split(';').filter_map(|part| {
        let (before, names) = part.split_once("use ")?;
        (before.is_empty() || before.ends_with(['\n', ' '])).then_some(names)
    });
    uses.map(|names| names.split(|letter| !is_of_word(letter)).collect())
        .collect()
}

/// The calls of a file to others.
fn calls<'s>(from: &'s str, program: &'s str, functions: &Functions<'s>) -> Vec<Call<'s>> {
    let tokens = tokens(program);
    let imports = imports(program);
    let text = |place: usize| tokens.get(place).map_or("", |token| token.text);
    let mut calls = Vec::new();
    for (place, token) in tokens.iter().enumerate() {
        let name = token.text;
        let before = |steps: usize| place.checked_sub(steps).map_or("", text);
        let follows = [text(place + 1), text(place + 2), text(place + 3)];
        let is_called = follows[0] == "(" || follows == [":", ":", "<"];
        let is_state = |word: &str| word == "state" || word == "self" && token.is_of_state;
        let method = || functions.methods.get(name).copied().into_iter().collect();
        let in_modules = |is_meant: &dyn Fn(&str) -> bool| -> Vec<&'s str> {
            let all = functions.free.get(name).into_iter().flatten().copied();
            all.filter(|path| is_meant(module(path))).collect()
        };
        let to: Vec<&str> = match [before(3), before(2), before(1)] {
            [".", _, "."] => Vec::new(),
            [_, owner, "."] if is_called && is_state(owner) => method(),
            // `self` is the call where the row asks its stage something.
            ["(", ")", "."] if before(4) == "step" && is_state(follows[1]) => {
                functions.stages.clone()
            }
            [_, _, "."] => Vec::new(),
            ["State", ":", ":"] => method(),
            ["Self", ":", ":"] if token.is_of_state => method(),
            [home, ":", ":"] if is_called => in_modules(&|module| module == home),
            [_, _, "fn"] => Vec::new(),
            _ if is_called && !in_modules(&|one| one == module(from)).contains(&from) => {
                in_modules(&|module| {
                    let mut uses = imports.iter();
                    uses.any(|words| words.contains(name) && words.contains(module))
                })
            }
            _ => Vec::new(),
        };
        let others = to.into_iter().filter(|to| *to != from);
        calls.extend(others.map(|to| Call {
            from,
            line: token.line,
            name,
            to,
        }));
    }
    calls
}

fn all_calls(programs: &BTreeMap<String, String>) -> Vec<Call<'_>> {
    let functions = functions(programs);
    let files = programs.iter();
    files
        .flat_map(|(path, program)| calls(path, program, &functions))
        .collect()
}

/// The layer of a file, counted from below; `None` if no layer names it.
fn layer(path: &str) -> Option<usize> {
    let listed = LAYERS.iter().position(|(_, files)| files.contains(&path));
    let is_index = path.ends_with("/rules/mod") || path.ends_with("/stages/mod");
    listed
        .map(|index| index + 1)
        .or((is_index || is_row(path)).then_some(0))
}

fn is_row(path: &str) -> bool {
    !path
        .split('/')
        .any(|part| ["state", "rules", "stages"].contains(&part))
}

#[test]
fn rows_import_nothing_from_rules_stages_or_the_engine() {
    // The table of levels names every stored enum, and calls nothing.
    let is_checked =
        |path: &str| is_row(path) && layer(path) == Some(0) && path != "levels/declared";
    for (path, program) in programs().iter().filter(|(path, _)| is_checked(path)) {
        // The journal of a request stores its replies.
        let program = match path.as_str() {
            "operations/idempotency" => program.replace("crate::state::command::Reply;", ""),
            _ => program.clone(),
        };
        for upper in ["crate::state", "::rules::", "::stages::"] {
            assert!(!program.contains(upper), "{path}.rs uses {upper}");
        }
    }
}

#[test]
fn stages_and_rules_call_only_what_lies_below() {
    let programs = programs();
    let without: Vec<&String> = programs
        .keys()
        .filter(|path| layer(path).is_none())
        .collect();
    assert!(without.is_empty(), "LAYERS names no layer of {without:#?}");
    for (_, files) in LAYERS {
        for file in *files {
            assert!(programs.contains_key(*file), "there is no {file}.rs");
        }
    }
    let calls = all_calls(&programs);
    // With fewer, this test would not see the calls any more.
    assert!(calls.len() > 1_000, "only {} calls were found", calls.len());
    let upwards = calls
        .iter()
        .filter(|call| layer(call.to) > layer(call.from));
    let upwards: Vec<String> = upwards.map(Call::told).collect();
    assert!(
        upwards.is_empty(),
        "these calls lead upwards. Note the change, so that a higher rule does the rest, or move the function: \
         {upwards:#?}"
    );
}

#[test]
fn no_file_is_called_by_one_that_it_calls() {
    let programs = programs();
    let mut calls = all_calls(&programs);
    // A file that calls nobody, or that nobody calls, stands in no circle. Without it, others do so as well.
    loop {
        let callers: BTreeSet<&str> = calls.iter().map(|call| call.from).collect();
        let called: BTreeSet<&str> = calls.iter().map(|call| call.to).collect();
        let before = calls.len();
        calls.retain(|call| callers.contains(call.to) && called.contains(call.from));
        if calls.len() == before {
            break;
        }
    }
    let circle: Vec<String> = calls.iter().map(Call::told).collect();
    assert!(
        circle.is_empty(),
        "these files call each other in a circle: {circle:#?}"
    );
}

#[test]
fn documentation_lists_the_layers_in_their_order() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/internals/state-machine.md");
    let page = std::fs::read_to_string(page).expect("the page can be read");
    let (_, table) = page
        .split_once("## Layers")
        .expect("it has a chapter on them");
    let (table, _) = table.split_once("\n## ").unwrap_or((table, ""));
    let rows = table.lines().filter_map(|line| {
        let name = line.strip_prefix("| ")?.split(" |").next()?;
        (name != "Layer").then_some(name)
    });
    let described: Vec<&str> = rows.collect();
    let mut layers: Vec<&str> = LAYERS.iter().rev().map(|(name, _)| *name).collect();
    layers.push(LOWEST);
    assert_eq!(described, layers, "the highest layer comes first there");
}
