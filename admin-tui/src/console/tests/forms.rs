//! Every form changes only what the user changed. The forms are derived from the declarations of the API's edits and
//! of the site file's keys.

use std::collections::BTreeSet;

use strowger_api::SiteObjects;
use strowger_api::site_spelling::Spelling::Stored;

use super::resources::sent_request;
use super::*;
use crate::console::app::Mode;
use crate::console::form::job::{Job, Outcome};
use crate::console::form::{FieldKind, Form, Part, site};
use crate::console::i18n::Languages;
use crate::console::resource::catalogue;
use crate::console::resource::invocation::Invocation;

impl TestConsole {
    fn form(&mut self) -> &mut Form {
        let Mode::Form(form) = &mut self.app.mode else { panic!("no form is open") };
        form
    }

    /// Types a new value into a row, and submits the form.
    fn edit_row(&mut self, index: usize) -> Vec<Effect> {
        let field = self.form().fields[index].clone();
        let typed = match field.kind {
            FieldKind::Bool if field.text == "yes" => "no",
            FieldKind::Bool => "yes",
            FieldKind::Records => "new=77",
            _ if field.part == Part::Add && field.kind.is_map() => "new=77",
            _ => "77",
        };
        let effects = self.keys(&format!("{}{typed}\n", "↓".repeat(index)));
        if matches!(self.app.mode, Mode::Confirm(_)) { self.keys("y") } else { effects }
    }
}

/// Asserts that `sent` differs from `stored` in exactly one item or entry.
fn assert_one_change(stored: &Value, sent: &Value, context: &str) {
    let parts = |value: &Value| -> BTreeSet<String> {
        match value {
            Value::Array(items) => items.iter().enumerate().map(|(index, item)| format!("{index} {item}")).collect(),
            Value::Object(entries) => entries.iter().map(|(name, value)| format!("{name} {value}")).collect(),
            other => [other.to_string()].into(),
        }
    };
    let (stored, sent) = (parts(stored), parts(sent));
    assert!(sent.difference(&stored).count() == 1 && sent.len() >= stored.len(), "{context}: {stored:?} → {sent:?}");
}

/// Each section of the site file reference, with an object that has every key's example.
fn site_sections() -> Vec<SiteObjects> {
    let reference = include_str!(concat!(env!("OUT_DIR"), "/site.txt"));
    let sections = reference.split("```toml\n").skip(1).map(|text| {
        let (example, table) = text.split_once("```").expect("the end of the example");
        let (header, example) = example.split_once('\n').expect("a header");
        let header = header.trim_matches(['[', ']']);
        let example = example.split("\n[").next().unwrap_or_default().replace("# or ", "");
        let values: serde_json::Map<String, Value> = toml::from_str(&example).expect("valid TOML");
        let keys =
            example.lines().filter_map(|line| line.split_once(" = ")).filter(|(key, _)| values.contains_key(*key));
        let keys: Vec<Value> = keys
            .map(|(key, example)| {
                let row = table.lines().find(|row| row.starts_with(&format!("| `{key}` |")));
                let required = row.is_some_and(|row| row.contains("| required |"));
                json!({ "name": Stored.key(header, key), "kind": "", "choices": ["x", "y"], "example": example, "required": required })
            })
            .collect();
        let (section, values) = (site::assumed_section(Stored.section(header)), Stored.table(header, values).ok());
        from_json(
            json!({ "version": 1, "section": section, "keys": keys, "objects": [{ "name": "x", "values": values }] }),
        )
    });
    let sections: Vec<SiteObjects> = sections.collect();
    assert!(sections.len() > 50);
    sections
}

fn open(console: &mut TestConsole, loaded: &SiteObjects) {
    console.app.mode = Mode::Browse;
    console.send(Msg::Form(Box::new(Ok(Outcome::Opened(loaded.clone())))));
}

#[test]
fn editing_one_row_of_a_site_form_changes_nothing_else() {
    let mut console = TestConsole::new();
    for loaded in site_sections() {
        open(&mut console, &loaded);
        for (index, field) in console.form().fields.clone().iter().enumerate() {
            open(&mut console, &loaded);
            let context = format!("{} {} {:?}", loaded.section.name, field.key, field.part);
            let effects = console.edit_row(index);
            let [Effect::Form(Job::Save(site, form))] = &effects[..] else { panic!("{context}: {effects:?}") };
            let sent = site.request(form).expect("a request").edits.remove(0).values;
            assert_eq!(Vec::from_iter(sent.keys()), [&field.key], "{context}");
            let stored = loaded.objects[0].values.get(&field.key).unwrap_or(&Value::Null);
            if field.part != Part::Whole {
                assert_one_change(stored, &sent[&field.key], &context);
            }
        }
    }
}

#[test]
fn editing_one_row_of_an_api_form_changes_nothing_else() {
    let mut console = TestConsole::new();
    for entry in catalogue::all().filter(|entry| entry.operation.method == "PATCH") {
        let stored = entry.inputs.iter().map(|input| {
            let value = match input.kind {
                FieldKind::Text | FieldKind::Secret => json!("a, b\nc"),
                FieldKind::Integer | FieldKind::Number => json!(3),
                FieldKind::Bool => json!(true),
                FieldKind::List => json!(["a, b", "007"]),
                FieldKind::Records => json!([{ "a": "1" }, { "b": [2] }]),
                FieldKind::Map | FieldKind::Table => json!({ "city": "Bonn", "iban": "***", "a.b": "007" }),
            };
            (input.name.clone(), value)
        });
        let mut invocation = Invocation { initial: stored.collect(), ..Invocation::new(entry) };
        invocation.bound.extend(entry.operation.parameters.iter().map(|(name, ..)| ((*name).to_owned(), json!("x"))));
        console.app.invoke(invocation.clone());
        for (index, field) in console.form().fields.clone().iter().enumerate() {
            console.app.invoke(invocation.clone());
            let (_, line, body) = sent_request(&console.edit_row(index));
            let context = format!("{line} {} {:?}", field.key, field.part);
            assert_eq!(Vec::from_iter(body.as_object().expect("an object").keys()), [&field.key], "{context}");
            match &body[&field.key] {
                Value::Object(patch) => {
                    assert!(patch.len() == 1 && patch.values().all(|value| value == "77"), "{context}")
                }
                sent => assert_one_change(&invocation.initial[&field.key], sent, &context),
            }
        }
    }
}

#[test]
fn required_fields_start_empty_and_on_screen() {
    let mut console = TestConsole::new();
    let check = |console: &mut TestConsole| {
        let screen = console.screen((80, 24));
        let required = console.form().fields.iter().filter(|field| field.is_required);
        let required: Vec<_> = required.collect();
        assert!(required.iter().all(|field| field.text.is_empty()), "{screen}");
        assert!(screen.matches(" * ").count() >= required.len(), "{screen}");
    };
    for loaded in site_sections() {
        open(&mut console, &SiteObjects { objects: Vec::new(), ..loaded });
        check(&mut console);
    }
    for entry in catalogue::all().filter(|entry| entry.inputs.iter().any(|input| input.is_required)) {
        console.app.invoke(Invocation::new(entry));
        check(&mut console);
    }
}

#[test]
fn removing_data_and_discarding_input_ask_first() {
    let fields = json!({ "city": "Berlin", "iban": "***", "plan": "a" });
    let row =
        json!({ "id": "c1", "name": "Ann", "numbers": ["+49***"], "tier": "VIP", "fields": fields, "version": 4 });
    let mut console = TestConsole::with_list("customer list", json!([row]));
    console.keys("E\u{1b}");
    assert_eq!(console.app.mode, Mode::Browse, "nothing to discard");
    console.keys("E\t\t\t\tcity=Bonn, Germany\u{1b}");
    console.assert_text("Discard your changes?");
    console.keys("n↓↓↓");
    console.key(KeyCode::Delete);
    assert!(console.keys("\n").is_empty());
    console.assert_text("Remove plan (Fields)?");
    let (action, line, body) = sent_request(&console.keys("y"));
    assert_eq!(line, "PATCH /v1/customers/c1");
    assert_eq!(body, json!({ "fields": { "city": "Bonn, Germany", "plan": null }, "version": 4 }));
    assert_eq!(action.description, "Edit customer: Ann c1 (Fields: city → Bonn, Germany, plan → removed)");
}

#[test]
fn every_site_form_is_translated() {
    let languages = Languages::load(Some("zh")).expect("built in");
    let (translations, mut untranslated) = (languages.current(), Vec::new());
    for loaded in site_sections() {
        let fields = site::form(&loaded, translations).fields;
        let keys = fields.iter().filter(|field| translations.translate(&field.label).is_ascii());
        untranslated.extend(keys.map(|field| format!("key.{}", field.key)));
        if crate::console::form::layout::title(&loaded.section.name, translations).is_ascii() {
            untranslated.push(format!("section.{}", loaded.section.name));
        }
    }
    assert!(untranslated.is_empty(), "zh-site.toml lacks {untranslated:?}");
}

#[test]
fn a_change_that_reroutes_callers_is_saved_only_after_confirmation() {
    let mut console = TestConsole::new();
    let queue = site_sections().into_iter().find(|loaded| loaded.section.name == "queue").expect("a section");
    let reroute =
        json!({"dialled": "", "options": "", "before": "queue:a", "after": "rejected", "count": 7, "calls": []});
    let preview = strowger_api::SitePreview {
        replayed: 90,
        rerouted: 7,
        reroutes: vec![from_json(reroute)],
        ..Default::default()
    };
    let is_confirmed = |effects: Vec<Effect>| match &effects[..] {
        [Effect::Form(Job::Save(_, form))] => form.preview.is_some(),
        other => panic!("{other:?}"),
    };
    let ask = |console: &mut TestConsole| {
        console.send(Msg::Form(Box::new(Ok(Outcome::Previewed(preview.clone())))));
        let screen = console.screen((80, 24));
        assert!(screen.contains("7: queue:a → rejected") && screen.contains("Save the change?"), "{screen}");
    };
    open(&mut console, &queue);
    assert!(!is_confirmed(console.edit_row(0)));
    ask(&mut console);
    assert!(console.keys("n").is_empty());
    assert!(!is_confirmed(console.key(KeyCode::Enter)));
    ask(&mut console);
    assert!(is_confirmed(console.keys("y")));
}
