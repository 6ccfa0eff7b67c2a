//! The files of the core stand in layers, and call only what lies below them. To change a file, it is enough to know
//! those below it.
//!
//! Calls are found in the text of the program: methods of `State`, functions by their path or import, and stages
//! that are run through `Step`. Methods of rows do not count: they see one row, and no state. So a question about a
//! stage stands in the file of that stage, and everybody may ask the row.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The layers of `src/state`, the lowest first, with their files. A file calls others of its own layer or of lower
/// ones, and no file is called by one that it calls. All files outside of `src/state` lie below. `ARCHITECTURE.md`
/// describes the same layers.
const LAYERS: &[(&str, &[&str])] = &[
    // The state with its tables and deadlines; events, and commands as data.
    (
        "tables",
        &[
            "command",
            "command/action",
            "command/import",
            "command/observation",
            "command/properties",
            "command/talk_end",
            "command/task",
            "engine/compare",
            "engine/deadline",
            "engine/mod",
            "engine/rows",
            "engine/store",
            "engine/table",
            "event",
            "mod",
            "rules/mod",
        ],
    ),
    // Questions about the state, and counts.
    (
        "facts",
        &[
            "rules/activity",
            "rules/addresses",
            "rules/attribution",
            "rules/carriers",
            "rules/conditions",
            "rules/count",
            "rules/counted",
            "rules/destinations",
            "rules/display",
            "rules/ends",
            "rules/forged_calls",
            "rules/forward",
            "rules/forwarding",
            "rules/hold",
            "rules/look_ups",
            "rules/outcomes",
            "rules/owed",
            "rules/parties",
            "rules/phones",
            "rules/progress",
            "rules/provisioning",
            "rules/queued_extensions",
            "rules/queued_strangers",
            "rules/queues",
            "rules/recording_sound",
            "rules/records",
            "rules/redial",
            "rules/ring_group",
            "rules/security",
            "rules/segments",
            "rules/standing",
            "rules/statements",
            "rules/station",
            "rules/tasks",
            "rules/tiers",
            "rules/turns",
        ],
    ),
    // Changes of one subject: an agent, a customer, a trunk, the legs of a call.
    (
        "subjects",
        &[
            "rules/agents",
            "rules/bans",
            "rules/callback",
            "rules/calls_out",
            "rules/case_calls",
            "rules/case_dates",
            "rules/cases",
            "rules/channels",
            "rules/confirm",
            "rules/contacts",
            "rules/customers",
            "rules/emergency_service",
            "rules/faq",
            "rules/help",
            "rules/leads",
            "rules/legs",
            "rules/mailbox",
            "rules/merged",
            "rules/moving",
            "rules/own_crm",
            "rules/parking",
            "rules/retention",
            "rules/ring_phones",
            "rules/spending",
            "rules/talk_end/draft",
            "rules/talk_end/next_call",
            "rules/transfer",
            "rules/unanswered",
            "rules/unreached",
        ],
    ),
    // A call begins a stage, or ends; and the rules that do so.
    (
        "steps",
        &[
            "rules/dead_letters",
            "rules/erasures",
            "rules/merge",
            "rules/offer",
            "rules/passed_on",
            "rules/pickup",
            "rules/recording",
            "rules/recording_policy",
            "rules/registrations",
            "rules/talk_end",
            "rules/task_ends",
            "rules/treatment",
            "rules/withdraw",
            "stages/announcing",
            "stages/clearing",
            "stages/collecting",
            "stages/confirming",
            "stages/entering",
            "stages/fetching",
            "stages/leaving",
            "stages/mailbox",
            "stages/mod",
            "stages/replaying",
            "stages/reporting",
            "stages/saying",
            "stages/spoken",
            "stages/talk",
            "stages/telling",
        ],
    ),
    // The next place of a call: phones, a queue, a menu, a mailbox, or back where it came from.
    (
        "ways",
        &[
            "rules/call_for_case",
            "rules/dial",
            "rules/passing",
            "rules/reach",
            "rules/survey",
            "stages/leading",
        ],
    ),
    // A leg has answered or ended, a key was pressed, or time is over: what follows.
    (
        "reactions",
        &[
            "rules/calling_back",
            "rules/emergency",
            "rules/join",
            "rules/listening",
            "rules/own_phone",
            "rules/strangers",
            "rules/take_over",
            "rules/task_next",
            "stages/arriving",
            "stages/bridged",
            "stages/collecting/answering",
            "stages/conference",
            "stages/confiding",
            "stages/consulting",
            "stages/dialling",
            "stages/guided",
            "stages/hearing",
            "stages/offering",
            "stages/parked",
            "stages/prompting",
            "stages/ringing",
            "stages/unplayed",
            "stages/waiting",
        ],
    ),
    // Commands from the log, and the rules that follow from changes.
    (
        "commands",
        &[
            "check",
            "engine/entry",
            "engine/machine",
            "rules/access",
            "rules/assign",
            "rules/by_command",
            "rules/calls",
            "rules/crm",
            "rules/hosts",
            "rules/hours",
            "rules/nodes",
            "rules/removed",
            "rules/survivability",
            "rules/silent_strangers",
            "rules/subscriptions",
        ],
    ),
];

/// The layer below all others: rows and pure rules, which know no state.
const LOWEST: &str = "records";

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
    let Some(own) = path.strip_prefix("state/") else {
        return Some(0);
    };
    let place = LAYERS.iter().position(|(_, files)| files.contains(&own));
    place.map(|place| place + 1)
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
            let path = format!("state/{file}");
            assert!(programs.contains_key(&path), "there is no {path}.rs");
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
fn architecture_describes_the_layers_in_their_order() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../ARCHITECTURE.md");
    let page = std::fs::read_to_string(page).expect("the page can be read");
    let (_, table) = page
        .split_once("## Layers of the core")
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
