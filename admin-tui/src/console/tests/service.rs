//! Case, campaign and customer views, and their actions.

use strowger_api::{Action, Campaign, CampaignDryRun, CaseCount, Task, TaskAttempt};

use super::*;
use crate::console::act::WriteRequest;
use crate::console::app::Mode;
use crate::console::model::{CaseCauses, CustomerRecords, FunnelData, PathResponse};
use crate::console::paths;
use crate::console::target::{Target, TargetKind};
use crate::console::trial::DryRunPage;
use crate::limits;

const SIZE: (u16, u16) = (80, 24);

/// An overdue complaint, a repair with a scheduled callback, and an enquiry from an unknown caller.
fn cases() -> Vec<Value> {
    let complaint = json!({ "id": "case_1", "kind": "complaint", "title": "Complaint",
        "subject": "It leaks", "state": "open", "owner": "agent:agent011", "due_at": ago(10_800),
        "overdue": true, "step": "Look into it", "customer": "c1", "name": "王伟", "version": 3,
        "call_back_to": "+861062345761", "calls": ["call_70", "call_71"],
        "fields": { "product": "WM-7" }, "opened_at": ago(200_000) });
    let repair = json!({ "id": "case_2", "kind": "repair", "title": "Repair", "state": "open",
        "owner": "team:service", "due_at": ago(-259_200), "call_back_at": ago(-5_400),
        "customer": "c2", "name": "Müller-Lüdenscheidt GmbH", "version": 1,
        "call_back_to": "+861062345764", "opened_at": ago(7_200) });
    let enquiry = json!({ "id": "case_3", "kind": "enquiry", "title": "Enquiry",
        "state": "waiting", "number": "+861062345799", "call_back_to": "+861062345799",
        "version": 1, "opened_at": ago(600) });
    vec![complaint, repair, enquiry]
}

/// A campaign with two open tasks.
fn campaign(name: &str, title: &str) -> Campaign {
    Campaign {
        name: name.to_owned(),
        title: title.to_owned(),
        state: "calling".to_owned(),
        hours: "office".to_owned(),
        hours_change_at: Some(ago(-7_200).as_str().into()),
        due: 1,
        again: 1,
        left: 2,
        done: 7,
        never: 1,
        all: 10,
        reached: 6,
        calls_today: 3,
        calls_per_day: Some(100),
        ..Campaign::default()
    }
}

fn campaigns() -> Vec<Campaign> {
    let check = Campaign {
        when: Some("count(purchase) > 0".to_owned()),
        held_up: Some("nobody_at_work".to_owned()),
        ..campaign("check", "Winter check")
    };
    vec![check, campaign("call-backs", "")]
}

fn task(id: &str, name: &str, state: &str) -> Task {
    let attempt = TaskAttempt {
        call: "call_72".into(),
        at: ago(3_600).as_str().into(),
        agent: "agent002".to_owned(),
        disposition: Some("no_answer".to_owned()),
        ..TaskAttempt::default()
    };
    Task {
        id: id.into(),
        campaign: "check".to_owned(),
        state: state.to_owned(),
        name: Some(name.to_owned()),
        customer: Some("c1".into()),
        number: "+861062345761".to_owned(),
        why: "wants an offer".to_owned(),
        due_at: ago(60).as_str().into(),
        made_at: ago(90_000).as_str().into(),
        attempts: vec![attempt],
        ..Task::default()
    }
}

fn steps() -> FunnelData {
    let trouble = json!({ "name": "trouble", "title": "Repaired again and again",
        "when": "count(repair) >= 2", "offer": "Say sorry first", "customers": 40, "taken": 3,
        "declined": 4 });
    FunnelData {
        steps: made(json!({ "customers": 1_000, "effective": 800, "in_segments": 40,
            "valued": 630, "with_offer": 40, "taken": 3, "declined": 4,
            "missing": [{ "name": "region", "title": "Region", "customers": 200 }] })),
        segments: made(json!({ "segments": [trouble], "customers": 1_000 })),
    }
}

/// Fixture responses for the CRM and campaign topics.
pub(super) fn answers() -> Vec<TopicResponse> {
    let cases = cases();
    let mut open = cases[0].clone();
    open["notes"] = json!([{ "at": ago(100_000), "by": "sue", "text": "The seal is known to fail" }]);
    let kinds = json!([{ "name": "complaint", "title": "Complaint", "campaign": "call-backs",
        "steps": [{ "title": "Look into it" }, { "title": "Answer" }],
        "fields": [{ "name": "product", "title": "Product", "form": "text" }] }]);
    let count = |name: &str, title: &str| -> Vec<CaseCount> {
        let count = json!([{ "name": name, "title": title, "open": 3, "overdue": 1, "opened": 12,
            "closed": 9 }]);
        made(count)
    };
    let customer = Target::new(TargetKind::Customer, "c1");
    let changed = json!([{ "version": 2, "from_at": ago(5_000), "by": "sue", "texts": {},
        "changes": [{ "name": "tier", "before": "basic", "since": "VIP" }] }]);
    let purchase = json!({ "name": "purchase", "title": "Purchase",
        "fields": [{ "name": "product", "title": "Product", "form": "text" }] });
    let bought = json!([{ "kind": "purchase", "id": "P1001", "fields": { "product": "WM-7" },
        "version": 1, "created_at": AT, "updated_at": AT }]);
    let record = json!({ "id": "cdr_1", "cursor": "1", "call": "call_70", "from": "01062345761",
        "to": "4008", "started_at": ago(200_100), "ended_at": ago(200_000), "wait_ms": 21_000,
        "talk_ms": 79_000, "agent": "agent002", "customer": "c1", "disposition": "answered",
        "outcome": "complaint", "recordings": ["rec_7"], "legs": [] });
    let list = Target::new(TargetKind::Campaign, "check");
    let tasks = [task("task_1", "王伟", "again"), task("task_2", "Ann Lee", "due")];
    vec![
        TopicResponse::Cases(made(json!({ "cases": cases, "next": null }))),
        TopicResponse::Case(made(open.clone())),
        TopicResponse::OwnCases(PathResponse::new(
            &paths::customer_cases("c1"),
            made(json!({ "cases": [open], "next": null })),
        )),
        TopicResponse::CaseKinds(made(kinds)),
        TopicResponse::Causes(CaseCauses {
            kinds: count("complaint", "Complaint"),
            products: count("WM-7", "Washing machine 7"),
        }),
        TopicResponse::Campaigns(campaigns()),
        TopicResponse::Tasks(PathResponse::new(&paths::tasks(&list), made(json!({ "tasks": tasks, "next": null })))),
        TopicResponse::Task(Box::new(task("task_1", "王伟", "again"))),
        TopicResponse::Steps(Box::new(steps())),
        TopicResponse::Versions(PathResponse::new(&paths::versions(&customer), made(changed))),
        TopicResponse::Belongings(PathResponse::new(
            "c1",
            vec![CustomerRecords { kind: made(purchase), records: made(bought) }],
        )),
        TopicResponse::Talk(made(record)),
        TopicResponse::Unwritten(made(json!([{ "crm": "own", "call": "call_70", "since_at": ago(900),
            "number": "+861062345761", "name": "王伟", "agent": "agent002" }]))),
        TopicResponse::Recordings(made(json!([recording("call_70", "Well explained")]))),
    ]
}

/// A recording that has been scored.
fn recording(call: &str, sentence: &str) -> Value {
    let review = json!({ "mark": 4, "text": sentence, "by": "lisa", "at": ago(60) });
    json!({ "id": "rec_7", "cursor": "1", "call": call, "from": "01062345761", "to": "4008",
        "queue": "main", "agents": ["agent002"], "began_at": ago(900), "ended_at": ago(700),
        "held": false, "review": review })
}

#[test]
fn recorded_talks_are_heard_marked_and_linked_from_their_list() {
    let mut desk = Desk::new();
    desk.keys("H");
    let screen = desk.screen(SIZE);
    for word in ["01062345761", "Lisa Berg", "4 Well explained"] {
        assert!(screen.contains(word), "{word}: {screen}");
    }
    assert_eq!(desk.keys("o"), [Effect::Link("call_70".to_owned())]);
    let effects = desk.keys("h1000\n");
    let path = "/v1/recordings/call_70/play".to_owned();
    assert_eq!(desk.done(effects), WriteRequest::Request("POST", path, json!({ "at": "1000" })));
    let effects = desk.keys("m5 Even better\n");
    let path = "/v1/recordings/call_70/review".to_owned();
    let review = json!({ "mark": 5, "text": "Even better" });
    assert_eq!(desk.done(effects), WriteRequest::Request("PUT", path, review));
}

#[test]
fn lists_for_customers_show_the_worst_first() {
    for (name, keys, words) in [
        ("cases", "C", &["王伟", "3 h late", "call in 1 h", "team service", "unassigned"][..]),
        ("causes", "W", &["Complaint", "Washing machine 7", "product"]),
        ("campaigns", "M", &["Winter check", "unstaffed", "call-backs"]),
        ("steps", "V", &["1 key fields complete", "80%", "Repaired again"]),
        ("unwritten", ":unwr\n", &["own", "王伟", "15 min"]),
    ] {
        let mut desk = Desk::new();
        desk.keys(keys);
        assert_look(&mut desk, name, SIZE, words);
    }
}

#[test]
fn everything_about_a_customer_can_be_opened() {
    for (name, keys, words) in [
        ("case", "C\n", &["It leaks", "赵强", "Product", "The seal is known"][..]),
        ("campaign", "M\n", &["awaiting retry", "Winter check", "Selection rule"]),
        ("step", "V↓\n", &["Region", "200", "800"]),
        ("segment", "VG\n", &["count(repair) >= 2", "Say sorry first"]),
        ("talk", ":unwr\n\n", &["Lisa Berg", "complaint", "1:19"]),
    ] {
        let mut desk = Desk::new();
        desk.keys(keys);
        assert_look(&mut desk, &format!("{name}_open"), SIZE, words);
    }
    let mut desk = Desk::new();
    desk.keys("/王伟\n↓↓\n");
    let screen = desk.screen((120, 50));
    for part in ["Complaint", "P1001  WM-7", "tier: basic → VIP"] {
        assert!(screen.contains(part), "{part} in {screen}");
    }
}

/// Test cases: the keys, the expected request and its undo request.
fn changes() -> Vec<(&'static str, WriteRequest, Option<WriteRequest>)> {
    let case = |wish: Value| WriteRequest::Request("PATCH", "/v1/cases/case_1".to_owned(), wish);
    let turn = |word: &str| WriteRequest::Request("POST", format!("/v1/campaigns/check/{word}"), json!({}));
    let dial = WriteRequest::Command(Action::CallDial {
        extension: "1002".to_owned(),
        to: "+861062345761".to_owned(),
        auto_answer: false,
        data: Default::default(),
        caller_id: None,
        customer_first: false,
        timeout_ms: None,
    });
    let listed = |why: Value| {
        let mut wish = json!({ "campaign": "check", "customer": "c1" });
        if why != Value::Null {
            wish["why"] = why;
            wish["number"] = Value::Null;
        }
        WriteRequest::Request("POST", "/v1/tasks".to_owned(), wish)
    };
    let drop = WriteRequest::Request("DELETE", "/v1/tasks/task_2".to_owned(), json!({}));
    let sooner = WriteRequest::Request("PATCH", "/v1/tasks/task_2".to_owned(), json!({ "due": "now" }));
    let call = |at: Value| {
        let path = "/v1/cases/case_2".to_owned();
        WriteRequest::Request("PATCH", path, json!({ "call_back": at }))
    };
    vec![
        ("Cc\n", dial, None),
        ("CtLisa\n", case(json!({ "owner": "agent:agent002" })), Some(case(json!({ "owner": "agent:agent011" })))),
        ("Cnwants tea\n", case(json!({ "note": "wants tea" })), None),
        ("Cf\n", case(json!({ "step": "Answer" })), Some(case(json!({ "step": "Look into it" })))),
        ("Cd3 days\n", case(json!({ "due": "3 days" })), None),
        ("Cxsolved\n", case(json!({ "state": "closed", "note": "solved" })), Some(case(json!({ "state": "open" })))),
        ("Cb\n", listed(json!("It leaks")), None),
        ("Cbcall-b\n", case(json!({ "call_back": "now" })), Some(case(json!({ "call_back": "" })))),
        ("/王伟\n↓↓b\n", listed(Value::Null), None),
        ("Mp", turn("pause"), Some(turn("resume"))),
        ("Mr", turn("resume"), Some(turn("pause"))),
        // The last line of a campaign is a task.
        ("M\nGxy", drop, None),
        ("M\nGdnow\n", sooner, None),
        // The second case has a callback, which is the first of its two dates.
        ("C↓d\nnow\n", call(json!("now")), Some(call(json!(ago(-5_400))))),
    ]
}

#[test]
fn cases_and_campaigns_are_changed_by_key_and_taken_back() {
    for (keys, order, back) in changes() {
        let mut desk = Desk::new();
        let effects = desk.keys(keys);
        assert_eq!(desk.done(effects), order, "{keys:?}");
        assert_eq!(desk.app.mode, Mode::Browse);
        let effects = desk.keys("u");
        match back {
            Some(back) => assert_eq!(desk.done(effects), back, "{keys:?}"),
            None => assert!(effects.is_empty(), "{keys:?}: {effects:?}"),
        }
    }
}

/// Opens the first alarm. Reports are a generic list, which is fetched only then.
fn open_alarm(desk: &mut Desk) {
    desk.keys("7\n");
    if desk.app.listing().is_some() {
        desk.serve(json!([{ "name": "acme-bill" }]));
    }
}

#[test]
fn problem_leads_to_the_list_behind_it() {
    for (code, about, shown) in [
        ("SW0690", "complaint", "Cases /complaint"),
        ("SW0702", "check", "Winter check"),
        ("SW0674", "acme-bill", "▸! acme-bill"),
        ("SW0665", "own", "SYSTEM"),
    ] {
        let mut desk = Desk::new();
        let alarms = made(json!([alarm(code, about, "something is wrong")]));
        let board = Board { alarms, ..board(0) };
        desk.answer(TopicResponse::Board(Box::new(board)));
        open_alarm(&mut desk);
        let screen = desk.screen(SIZE);
        assert!(screen.contains(shown), "{shown} in {screen}");
    }
}

#[test]
fn filter_finds_cases_by_kind_and_product() {
    let mut desk = Desk::new();
    for (filter, rows) in [("complaint", 1), ("wm-7", 1), ("lüden", 1), ("e", 3)] {
        desk.keys(&format!("C/{filter}\n"));
        let grid = desk.app.grid(desk.app.focus(), desk.now);
        assert_eq!(grid.rows.len(), rows, "{filter}");
        desk.keys("\u{1b}");
    }
    let mut page = desk.app.model.cases.clone();
    page.next = Some("00".to_owned());
    desk.answer(TopicResponse::Cases(page));
    assert!(desk.screen(SIZE).contains("more rows available"));
    desk.keys("C/zz\n");
    let screen = desk.screen(SIZE);
    assert!(screen.contains("no match in the first 3 rows"), "{screen}");
}

#[test]
fn whole_reason_of_a_problem_can_be_read() {
    let reason = "2 calls wait to be written to the system own: it answers with HTTP 401";
    for (code, about, keys) in [("SW0665", "own", "\n"), ("SW0674", "acme-bill", "\n"), ("SW0702", "check", "")] {
        let mut desk = Desk::new();
        let alarms = made(json!([alarm(code, about, reason)]));
        let board = Board { alarms, ..board(0) };
        desk.answer(TopicResponse::Board(Box::new(board)));
        open_alarm(&mut desk);
        desk.keys(keys);
        let screen = desk.screen(SIZE);
        assert!(screen.contains("HTTP 401"), "{code}: {screen}");
    }
}

#[test]
fn thing_that_is_not_known_yet_is_opened_first() {
    for (kind, id, key) in [(TargetKind::Case, "case_9", "f"), (TargetKind::Customer, "c9", "c")] {
        let mut desk = Desk::new();
        let mut task = task("task_1", "Ann Lee", "due");
        (task.case, task.customer) = (Some("case_9".into()), Some("c9".into()));
        desk.answer(TopicResponse::Task(Box::new(task)));
        desk.app.open_page(Target::new(TargetKind::Task, "task_1"));
        let target = Target::new(kind, id);
        let (lines, _) = desk.app.detail_lines(desk.now).expect("a task is open");
        let mut lines = lines.iter().map(|line| line.target.as_ref());
        let place = lines.position(|one| one == Some(&target));
        desk.keys(&"↓".repeat(place.expect("a line for the target")));
        desk.keys(key);
        let open = desk.app.opened.last().map(|page| page.target.clone());
        assert_eq!(open, Some(target));
    }
}

#[test]
fn outcomes_of_today_lead_to_their_calls() {
    let mut desk = Desk::new();
    let queue = Target::new(TargetKind::Queue, "sales");
    let below = json!([{ "outcome": "complaint/late", "calls": 2 }]);
    let figures = json!([{ "of": "queue", "name": "sales", "from_at": AT,
        "outcomes": [{ "outcome": "complaint", "calls": 3, "below": below }] }]);
    let path = paths::outcomes(&queue).expect("queues have outcomes");
    desk.answer(TopicResponse::Outcomes(PathResponse::new(&path, made(figures))));
    desk.app.open_page(queue);
    let (lines, _) = desk.app.detail_lines(desk.now).expect("a queue is open");
    let mut targets = lines.into_iter().filter_map(|line| line.target);
    let late = targets.find(|one| one.id.ends_with("\tcomplaint/late"));
    desk.app.open_page(late.expect("a line for the outcome"));
    let paths = paths_of(&desk.send(Msg::Tick));
    let wanted = "/v1/cdrs?last=200&counted=outcomes&queue=sales&from=2026-11-22T06%3A32%3A07.000Z\
                  &outcome=complaint%2Flate";
    assert!(paths.iter().any(|path| path == wanted), "{paths:?}");
    let screen = desk.screen(SIZE);
    assert!(screen.contains("complaint/late"), "{screen}");
}

#[test]
fn time_that_was_promised_before_comes_back() {
    let mut desk = Desk::new();
    let mut page = desk.app.model.cases.clone();
    let promised = ago(-5_400);
    page.cases[0].call_back_at = Some(promised.as_str().into());
    page.cases[0].version += 1;
    desk.answer(TopicResponse::Cases(page));
    let effects = desk.keys("Cbcall-b\n");
    desk.done(effects);
    let effects = desk.keys("u");
    let back = json!({ "call_back": promised });
    let path = "/v1/cases/case_1".to_owned();
    assert_eq!(desk.done(effects), WriteRequest::Request("PATCH", path, back));
}

/// The paths of the fetches among `effects`.
fn paths_of(effects: &[Effect]) -> Vec<String> {
    let asks = effects.iter().filter_map(|effect| match effect {
        Effect::Ask(ask) => Some(ask.path.clone()),
        Effect::Do(_) | Effect::Link(_) | Effect::Form(_) | Effect::Copy(_) | Effect::Browse(_) | Effect::Quit => None,
    });
    asks.collect()
}

#[test]
fn dry_run_goes_on_until_all_customers_were_looked_at() {
    let mut desk = Desk::new();
    desk.keys("Mw");
    for (next, told) in
        [(Some("c1"), "evaluating remaining customers"), (None, "4 of 40000 customers match, 2 would be called")]
    {
        let path = desk.app.model.trial.next_path().expect("another page").to_owned();
        let part = CampaignDryRun {
            customers: 20_000,
            found: 2,
            callable: 1,
            next: next.map(str::to_owned),
            ..CampaignDryRun::default()
        };
        desk.answer(TopicResponse::Trial(DryRunPage { path, part }));
        let screen = desk.screen(SIZE);
        assert!(screen.contains(told), "{told} in {screen}");
    }
    desk.now += 10 * limits::POLL_INTERVAL;
    let asked = paths_of(&desk.send(Msg::Tick));
    assert!(!asked.iter().any(|path| path.contains("/try")), "{asked:?}");
}

#[test]
fn lists_of_cases_follow_events_and_are_not_polled() {
    let mut desk = Desk::new();
    desk.keys("C");
    desk.answer(TopicResponse::Cases(made(json!({ "cases": [], "next": null }))));
    let is_asked = |effects: &[Effect]| {
        let mut paths = paths_of(effects).into_iter();
        paths.any(|path| path.starts_with("/v1/cases?"))
    };
    desk.now += 10 * limits::POLL_INTERVAL;
    assert!(!is_asked(&desk.send(Msg::Tick)), "nothing has happened");
    assert!(!is_asked(&desk.send(event("agent.state", "agent001"))));
    assert!(is_asked(&desk.send(event("case.opened", "case_4"))));
}

#[test]
fn card_that_is_open_follows_only_its_own_customer() {
    let mut desk = Desk::new();
    desk.keys("/王伟\n↓↓\n");
    let card = desk.app.model.card.clone().expect("loaded customer details");
    desk.answer(TopicResponse::Card(card));
    desk.now += 10 * limits::POLL_INTERVAL;
    let is_asked = |effects: &[Effect]| {
        let mut paths = paths_of(effects).into_iter();
        paths.any(|path| path.starts_with("/v1/customers/c1?"))
    };
    assert!(!is_asked(&desk.send(event("customer.sorted", "c2"))));
    assert!(is_asked(&desk.send(event("customer.sorted", "c1"))));
}

#[test]
fn a_campaign_shows_its_lists_and_pauses_one() {
    let mut desk = Desk::new();
    desk.keys("M\n");
    desk.answer(TopicResponse::LeadLists(vec![strowger_api::LeadList {
        campaign: "check".to_owned(),
        name: "monday".to_owned(),
        state: "active".to_owned(),
        leads: 10,
        attempted: 4,
        results: [("no_answer".to_owned(), 3), ("new".to_owned(), 7)].into(),
        ..Default::default()
    }]));
    let screen = desk.screen(SIZE);
    for part in ["monday", "4/10", "no answer", "3/10"] {
        assert!(screen.contains(part), "{part}: {screen}");
    }
    for _ in 0..SIZE.1 {
        if !desk.screen(SIZE).contains("pause list") {
            desk.keys("↓");
        }
    }
    for (key, paused) in [("p", true), ("u", false)] {
        let (path, effects) = ("/v1/campaigns/check/lists/monday".to_owned(), desk.keys(key));
        assert_eq!(desk.done(effects), WriteRequest::Request("PATCH", path, json!({ "paused": paused })));
    }
}
