//! Generic lists and actions.

use std::collections::BTreeSet;

use strowger_api::ops::{self, Content, Hint};

use super::*;
use crate::console::action::menu::MenuCommand;
use crate::console::action::{UserAction, WriteRequest};
use crate::console::app::Mode;
use crate::console::form::{FieldKind, Part};
use crate::console::grid::Source;
use crate::console::i18n::Languages;
use crate::console::model::PathResponse;
use crate::console::prompt::PromptPurpose;
use crate::console::resource::catalogue::{self, Entry};
use crate::console::resource::invocation::{Invocation, request_target};
use crate::console::resource::labels;
use crate::console::resource::permissions::Permissions;
use crate::console::tabs::GROUPS;

impl TestConsole {
    fn list_path(&self) -> String {
        self.app.listing().expect("a generic list").path()
    }

    pub(super) fn serve(&mut self, response: Value) {
        self.respond(TopicResponse::Resource(PathResponse::new(&self.list_path(), response)));
    }

    pub(super) fn with_list(name: &str, response: Value) -> Self {
        let mut console = Self::new();
        console.keys(&format!(":{name}\n"));
        console.serve(response);
        console
    }

    pub(super) fn assert_text(&mut self, text: &str) {
        let screen = self.screen((80, 24));
        assert!(screen.contains(text), "no {text} in\n{screen}");
    }

    /// The generic actions of the open menu.
    fn generic_actions(&self) -> Vec<&'static Entry> {
        let Mode::Prompt(prompt) = &self.app.mode else {
            return Vec::new();
        };
        let PromptPurpose::Command(commands) = &prompt.purpose else {
            return Vec::new();
        };
        commands
            .iter()
            .filter_map(|command| match command {
                MenuCommand::Invoke(invocation) => Some(invocation.entry),
                _ => None,
            })
            .collect()
    }

    /// Fills in the open form's first field and all required fields, submits it, and accepts any confirmation.
    fn complete_dialogs(&mut self) -> Vec<Effect> {
        let mut effects = Vec::new();
        if let Mode::Form(form) = &mut self.app.mode {
            for (index, field) in form.fields.iter_mut().enumerate() {
                if field.is_required || index == 0 {
                    form.focus = if field.part == Part::Add { index } else { form.focus };
                    field.text = match field.kind {
                        FieldKind::Bool => "true".to_owned(),
                        FieldKind::Table if field.key == "scores" => "a=1".to_owned(),
                        FieldKind::Map | FieldKind::Table | FieldKind::Records => "a=b".to_owned(),
                        _ => field.choices.first().cloned().unwrap_or("7".to_owned()),
                    };
                }
            }
            effects = self.keys("\n");
        }
        if matches!(self.app.mode, Mode::Confirm(_)) {
            effects = self.keys("y");
        }
        effects
    }
}

/// The only action among the effects, with its request line and body.
pub(super) fn sent_request(effects: &[Effect]) -> (Box<UserAction>, String, Value) {
    let [Effect::Execute(action)] = effects else { panic!("{effects:?}") };
    let WriteRequest::Operation(request) = &action.request else { panic!("{action:?}") };
    let line = format!("{} {}", request.entry.operation.method, request_target(request.entry, &request.arguments));
    (action.clone(), line, request.body().expect("a body"))
}

/// Opens a list from the index, and responds with one sample row.
fn open_sample(console: &mut TestConsole, list: &'static Entry) {
    console.app.show_view(View::Resources);
    console.keys("g");
    let index = console.app.grid(console.app.focus(), console.now);
    let position = index.rows.iter().position(|row| row.target.id == list.title);
    console.app.select(console.app.focus(), position.expect("a row in the index"), console.now);
    console.keys("\n");
    console.complete_dialogs();
    let table = list.table.as_ref().expect("a list");
    let row: Value = table
        .properties
        .iter()
        .map(|property| {
            let value = match property.kind {
                FieldKind::Text => json!("x1"),
                FieldKind::Integer => json!(1),
                _ => Value::Null,
            };
            (property.name.clone(), value)
        })
        .collect();
    console.serve(match &table.rows_field {
        Some(field) => json!({ field: [row] }),
        None => json!([row]),
    });
}

#[test]
fn every_declared_list_and_action_is_in_the_palette() {
    let mut console = TestConsole::new();
    console.keys(":");
    let offered = console.generic_actions();
    let mut titles = BTreeSet::new();
    for entry in catalogue::all() {
        let has_view = View::ALL.iter().any(|view| view.title() == entry.title);
        assert!(titles.insert(&entry.title), "two entries are called {entry:?}");
        assert!(has_view || offered.contains(&entry), "{entry:?}");
        let label = labels::title(entry, console.app.translations());
        assert!(label.starts_with(char::is_uppercase), "en.toml has no label for {entry:?}");
        if entry.table.is_some() && !has_view {
            console.app.show_view(View::Overview);
            console.keys(&format!(":{}\n", entry.title.to_lowercase()));
            console.complete_dialogs();
            assert_eq!(console.app.current_list(), Some(entry));
        }
    }
    let declared = ops::all().filter(|operation| operation.access != ops::Access::PerCommand).chain(ops::COMMANDS);
    for operation in declared.filter(|operation| catalogue::is_offered(operation)) {
        let is_synonym = |entry: &Entry| operation.command.is_some() && entry.title == operation.name;
        let id = operation.id();
        let entry = catalogue::all().find(|entry| is_synonym(entry) || entry.operation.id() == id);
        let entry = entry.unwrap_or_else(|| panic!("{} is missing", operation.id()));
        let is_list = operation.method == "GET" && matches!(operation.response, Content::List(_));
        assert!(!is_list || entry.table.is_some(), "{entry:?}");
        let fields = entry.table.as_ref().map_or(&entry.inputs, |table| &table.properties);
        for hint in operation.hints {
            if let Hint::Fields(names) | Hint::Key(names) = hint {
                let exists = |name: &str| fields.iter().any(|field| field.name == name);
                assert!(names.split(' ').all(exists), "{entry:?}: {hint:?}");
            }
        }
    }
}

#[test]
fn every_list_opens_and_each_of_its_actions_sends_a_request() {
    let (mut console, mut menus) = (TestConsole::new(), String::new());
    for list in catalogue::lists() {
        open_sample(&mut console, list);
        console.assert_text("x1");
        console.keys(".");
        let actions = console.generic_actions();
        menus += &format!("{list:?}: {actions:?}\n");
        for (index, action) in actions.into_iter().enumerate() {
            open_sample(&mut console, list);
            let mut effects = console.keys(&format!(".{}\n", "↓".repeat(index)));
            assert!(effects.is_empty() || !action.is_destructive(), "{action:?}");
            effects.extend(console.complete_dialogs());
            let line = match action.table {
                Some(_) => {
                    assert_eq!(console.app.current_list(), Some(action));
                    console.list_path()
                }
                None => {
                    assert_eq!(effects.len(), 1, "{list:?}: {action:?}");
                    let (_, line, body) = sent_request(&effects);
                    if action.operation.command.is_some() {
                        from_json::<strowger_api::Command>(body);
                    }
                    line
                }
            };
            assert!(!line.contains('{'), "{list:?}: {line}");
        }
    }
    insta::assert_snapshot!("action_menus", menus);
}

#[test]
fn titles_columns_and_inputs_are_translated() {
    let languages = Languages::load(Some("zh")).expect("built in");
    let (translations, mut missing) = (languages.current(), BTreeSet::new());
    for entry in catalogue::all() {
        missing.insert(format!("api {}", labels::title(entry, translations)));
        let columns = entry.table.iter().flat_map(|table| &table.fields).map(|name| labels::field(name, translations));
        let inputs = Invocation::new(entry).fields(translations).into_iter().map(|field| field.label);
        missing.extend(columns.chain(inputs).map(|label| format!("field {label}")));
    }
    missing.retain(|text| text.is_ascii());
    assert!(missing.is_empty(), "zh-api.toml lacks {missing:?}");
}

#[test]
fn short_names_find_their_lists() {
    let mut console = TestConsole::new();
    for (typed, title) in [
        ("user", "Users"),
        ("audit", "Audit log"),
        ("dnc", "DNC list"),
        ("outage", "Outages"),
        ("job", "Jobs"),
        ("ban", "Bans"),
        ("actors", "Actors"),
        ("report", "Reports"),
        ("statement", "Reports"),
        ("record", "Recordings"),
        ("night", "Business hours"),
    ] {
        console.keys(&format!("4:{typed}\n"));
        assert_eq!(console.app.view_title(), title);
    }
}

#[test]
fn list_paginates_on_scroll_and_resets_on_new_query() {
    let page = |from: u32, to: u32| -> Value {
        (from..to).map(|n| json!({ "cursor": format!("c{n}"), "at": AT, "by": format!("user{n}\u{1b}[2J") })).collect()
    };
    let mut console = TestConsole::with_list("audit", page(0, 100));
    assert_eq!(console.list_path(), "/v1/audit?last=100");
    assert!(!console.screen((80, 24)).contains('\u{1b}'));
    console.keys("G");
    let second = console.list_path();
    assert_eq!(second, "/v1/audit?last=100&before=c99");
    console.serve(page(100, 120));
    console.keys("/user119\n");
    console.assert_text("1 of 120");
    console.keys("&\t\tann\n");
    assert_eq!(console.list_path(), "/v1/audit?last=100&by=ann");
    console.respond(TopicResponse::Resource(PathResponse::new(&second, page(0, 1))));
    console.assert_text("loading…");
    console.keys("\u{1b}");
    assert_eq!(console.app.view, View::Overview);
}

#[test]
fn failed_form_keeps_input_and_secret_stays_until_dismissed() {
    let mut console = TestConsole::with_list("users", json!([]));
    let (action, line, body) = sent_request(&console.keys("Nann\tsupervisor\n"));
    assert_eq!((line.as_str(), body), ("POST /v1/users", json!({ "name": "ann", "role": "supervisor" })));
    console.send(Msg::Invoked(action, Err(Failure::usage("name taken", "choose another"))));
    console.assert_text("name taken");
    let (action, _, body) = sent_request(&console.keys("\n"));
    assert_eq!(body["name"], "ann");
    let link = "https://pbx.example/login#secret";
    console.send(Msg::Invoked(action, Ok(json!({ "user": "ann", "link": link }))));
    console.now += Duration::from_secs(600);
    console.keys("3q\n");
    console.assert_text(link);
    console.keys("\u{1b}");
    assert!(!console.screen((80, 24)).contains(link));
}

#[test]
fn row_action_takes_its_arguments_from_the_row() {
    let mut console = TestConsole::with_list("dnc", json!([{ "number": "+4930", "client": "acme" }]));
    assert!(console.keys("xnx").is_empty());
    assert_eq!(sent_request(&console.keys("y")).1, "DELETE /v1/optouts/%2B4930?client=acme");

    let mut console = TestConsole::with_list("jobs", json!([{ "id": "crm/a/1" }, { "id": "crm/a/2" }]));
    assert_eq!(sent_request(&console.keys("j.retry\n")).2, json!({ "id": "crm/a/2" }));
    let (action, _, body) = sent_request(&console.keys("*.discard\ny"));
    assert_eq!(body, json!({ "id": "crm/a/1" }));
    let mut next = console.send(Msg::Invoked(action, Ok(json!({ "count": 1 }))));
    next.retain(|effect| matches!(effect, Effect::Execute(_)));
    assert_eq!(sent_request(&next).2, json!({ "id": "crm/a/2" }));
}

#[test]
fn a_rejected_query_opens_its_form() {
    let mut console = TestConsole::new();
    console.keys(":tasks\n");
    let failure = crate::client::failure_from_response(&endpoint("127.0.0.1"), 400, "");
    console.send(Msg::FetchFailed(Topic::Resource, failure));
    console.keys("spring\n");
    assert_eq!(console.list_path(), "/v1/tasks?campaign=spring&limit=100");
}

#[test]
fn a_sql_query_shows_its_result() {
    let mut console = TestConsole::new();
    let (action, ..) = sent_request(&console.keys(":sql query\nselect 1\n"));
    console.send(Msg::Invoked(action, Ok(json!({ "rows": [["sales", 42]] }))));
    console.assert_text("sales │ 42");
}

#[test]
fn forbidden_actions_are_not_offered() {
    let mut console = TestConsole::new();
    console.keys("6");
    console.assert_text("d disable");
    console.respond(TopicResponse::Permissions(Permissions::of_role("supervisor")));
    assert!(!console.screen((160, 45)).contains("d disable"));
    console.keys("d");
    console.assert_text("not permitted");
    console.keys(":audit");
    console.assert_text("no matches");
    for (role, keys) in [("reader", "3:"), ("reader", "3."), ("admin", "R3:"), ("admin", "R3.")] {
        let mut console = TestConsole::new();
        console.respond(TopicResponse::Permissions(Permissions::of_role(role)));
        console.keys(keys);
        let actions = console.generic_actions();
        assert!(!actions.is_empty() && actions.iter().all(|entry| !entry.is_mutating()), "{actions:?}");
        assert!(!console.screen((160, 45)).contains("sign out"));
    }
}

#[test]
fn night_mode_lasts_until_the_next_change_or_toggle() {
    for (state, is_toggled, keys, for_s) in
        [("open", false, "n", 3_600), ("open", true, "n", 365 * 86_400), ("closed", true, "ny", 3_600)]
    {
        let mut console = TestConsole::new();
        let hours = &mut console.app.model.hours[0];
        hours.next_change_at = Some(ago(-3_600).as_str().into());
        (hours.state, hours.night_until_toggled) = (state.to_owned(), is_toggled);
        let (first, last) = keys.split_at(keys.len() - 1);
        assert!(console.keys(&format!(":night\n{first}")).is_empty());
        let expected = WriteRequest::Command(strowger_api::Action::HoursOverride {
            hours: "office".to_owned(),
            open: Some(state == "closed"),
            for_s: Some(for_s),
        });
        assert!(matches!(&console.keys(last)[..], [Effect::Execute(action)] if action.request == expected));
    }
}

#[test]
fn user_edit_and_delete_send_the_displayed_version() {
    let users =
        json!([{ "name": "bob", "role": "admin" }, { "name": "sue", "role": "reader", "queues": [], "version": 7 }]);
    let mut console = TestConsole::with_list("users", users);
    console.keys("/sue\n\u{1b}");
    assert_eq!(sent_request(&console.keys("xy")).1, "DELETE /v1/users/sue?version=7");
    let effects = console.keys("E\tmain\ny");
    assert_eq!(sent_request(&effects).1, "PATCH /v1/users/sue?version=7");
    assert_eq!(sent_request(&effects).2, json!({ "queues": ["main"] }));
}

#[test]
fn typing_on_config_history_does_not_roll_back() {
    use crate::console::form::job::Outcome;
    for (keys, requests, view) in
        [(":call history\n", 0, View::History), ("/carry", 0, View::Overview), ("r", 1, View::Overview)]
    {
        let mut console = TestConsole::new();
        let versions = [2, 1].map(|version| {
            from_json(json!({ "version": version, "current": version == 2, "applied_at": AT, "hash": "" }))
        });
        console.send(Msg::Form(Box::new(Ok(Outcome::History(versions.into())))));
        assert_eq!((console.keys(keys).len(), console.app.view), (requests, view), "{keys}");
    }
}

#[test]
fn no_list_repeats_a_heading() {
    let (mut console, mut repeated) = (TestConsole::new(), Vec::new());
    for list in catalogue::lists() {
        open_sample(&mut console, list);
        for _ in ["en", "zh"] {
            let headings = console.app.grid(console.app.focus(), console.now).headings.clone();
            if BTreeSet::from_iter(&headings).len() < headings.len() {
                repeated.push((list, headings));
            }
            console.keys("L");
        }
    }
    assert!(repeated.is_empty(), "{repeated:?}");
}

#[test]
fn capped_list_shows_its_row_limit() {
    let page = |n: u32| json!({ "tasks": [{ "id": format!("t{n}") }], "next": format!("t{n}") });
    let mut console = TestConsole::with_list("tasks", page(0));
    console.keys("s");
    for n in 1..100 {
        assert!(!console.app.listing().expect("a list").is_capped());
        console.serve(page(n));
    }
    console.assert_text("only the first 100 rows are loaded");
}

#[test]
fn rows_with_failures_or_alarms_sort_first() {
    for (list, rows, first) in [
        (
            "actors",
            json!([{ "kind": "queue", "id": "a", "restarts": 0 }, { "kind": "queue", "id": "b", "restarts": 1 }]),
            "queue b",
        ),
        ("reports", json!([{ "name": "daily" }, { "name": "weekly" }]), "weekly"),
    ] {
        let mut console = TestConsole::with_list(list, rows);
        let mut dashboard = dashboard(0);
        dashboard.alarms = vec![from_json(alarm("SW0674", "weekly", "cannot write report weekly"))];
        console.respond(TopicResponse::Dashboard(Box::new(dashboard)));
        assert_eq!(console.app.selected(console.now).expect("a row").id, first);
    }
}

#[test]
fn forbidden_views_have_no_tab() {
    let mut console = TestConsole::new();
    console.respond(TopicResponse::Permissions(Permissions::of_role("reader")));
    console.keys("90");
    console.assert_text("not permitted");
    console.keys("\t");
    assert!(!console.screen((160, 45)).contains("Voicemail"));
}

#[test]
fn english_names_open_the_same_lists_in_chinese() {
    let mut console = TestConsole::new();
    console.keys("L");
    for title in ["Shifts", "Extensions", "Statistics", "Lead lists"] {
        console.keys(&format!(":{title}\n"));
        assert_eq!(console.app.current_list(), catalogue::list(title));
    }
    console.serve(json!([{ "name": "autumn", "state": "paused" }]));
    console.assert_text("已暂停");
}

#[test]
fn enumerated_values_are_translated_but_names_are_not() {
    let mut console = TestConsole::with_list("users", json!([{ "name": "reader", "role": "reader" }]));
    console.keys("L");
    console.assert_text("只读");
    console.assert_text("reader");
}

#[test]
fn truncated_columns_reclaim_width_from_empty_ones() {
    let name = "wallboard-in-the-second-floor-lobby";
    let rows = json!([{ "id": "tok_1", "name": name, "role": "reader" }]);
    TestConsole::with_list("tokens", rows).assert_text(name);
}

#[test]
fn layouts_and_tabs_name_what_the_api_declares() {
    for layout in crate::console::views::layouts::ALL {
        let table = catalogue::list(layout.view.title()).and_then(|list| list.table.as_ref()).expect("a list");
        let shown = layout.columns.iter().map(|column| match column.source {
            Source::Field(names) | Source::Age(names) | Source::State(names) => names,
            Source::Custom(_) | Source::View => "",
        });
        for name in shown.chain([layout.id, layout.details]).flat_map(str::split_whitespace) {
            assert!(table.properties.iter().any(|field| field.name == name), "{:?} has no {name}", layout.view);
        }
    }
    let mut console = TestConsole::new();
    let tabs: Vec<&str> = GROUPS.iter().flat_map(|group| group.tabs).copied().collect();
    assert!(View::ALL.iter().all(|view| *view == View::Search || tabs.contains(&view.title())));
    console.keys("2");
    for tab in &tabs[1..] {
        assert_eq!(console.app.current_tab(), *tab);
        let screen = console.screen((80, 24));
        let lines: Vec<&str> = screen.lines().collect();
        assert!(lines[2].ends_with("D Reports") && lines[3].contains(console.app.tab_title(tab)), "{screen}");
        console.keys("\t");
    }
}
