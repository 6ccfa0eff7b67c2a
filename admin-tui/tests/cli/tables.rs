//! Spreadsheet export and import, and long lists.

use super::*;

#[test]
fn exported_records_can_be_imported_again() {
    let kinds = r#"[{"name":"purchase","title":"Purchase","fields":[
        {"name":"product","title":"Product","form":"link"},
        {"name":"price","title":"Price","form":"money"},
        {"name":"serial","title":"Serial number","form":"text"}]}]"#;
    let records = r#"[{"kind":"purchase","id":"P1","customer":"C1","client":null,
        "fields":{"price":"499.5","product":"007","serial":"A\n-1"},"version":1}]"#;
    let imported = r#"{"id":"x","state":"running","rows":0,"created":1,"updated":0,"unchanged":0,
        "rejected":0,"began_at":"","updated_at":"","ended_at":null}"#;
    let node = MockNode::start(&[
        ("GET /v1/kinds", 200, kinds),
        ("GET /v1/records/purchase?limit=1000", 200, records),
        ("GET /v1/records/purchase?after=P1&limit=1000", 200, "[]"),
        ("GET /v1/cluster", 200, "{}"),
        ("POST /v1/records/purchase/import", 200, imported),
    ]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    for name in ["a.csv", "a.xlsx"] {
        let path = dir.path().join(name).display().to_string();
        let export = node.run(&["record", "export", "purchase", &path]);
        assert_eq!(exit_code(&export), 0, "{}", stderr(&export));
        let import = node.run(&["record", "import", "purchase", &path]);
        assert_eq!(exit_code(&import), 0, "{}", stderr(&import));
        let requests = node.requests();
        let sent = requests.iter().rfind(|request| request.starts_with("POST"));
        let sent = sent.expect("the rows were sent");
        let row = r#""fields":{"price":"499.5","product":"007","serial":"A\n-1"}"#;
        assert!(sent.contains(row), "{name}: {sent}");
    }
}

#[test]
fn an_assumed_date_order_is_reported() {
    let site = r#"{"country":"49","timezone":"Europe/Berlin"}"#;
    let forbidden = r#"{"error":{"code":"SW0600","what":"not for agents","next":"-"}}"#;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("open.csv").display().to_string();
    std::fs::write(&path, "Betreff;Due\nRouter;3/4/2025\n").expect("written");
    for (status, cluster, flags) in [(200, site, &["--dry-run"][..]), (403, forbidden, &[])] {
        let node = MockNode::start(&[
            ("GET /v1/cases/kinds", 200, "[]"),
            ("GET /v1/cluster", status, cluster),
            ("GET /v1/session", 200, site),
            ("POST /v1/imports/check", 200, "[]"),
            ("POST /v1/cases", 200, "{}"),
        ]);
        let output = node.run(&[&["case", "import", &path, "--json"][..], flags].concat());
        assert_eq!(exit_code(&output), 0, "{}", stderr(&output));
        for text in [stdout(&output), stderr(&output)] {
            assert!(text.contains("assuming --date-order dmy"), "{text}");
        }
        let sent = node.requests().concat();
        assert!(sent.contains(r#""due":"2025-04-03""#), "{sent}");
    }
}

#[test]
fn truncated_audit_log_prints_a_hint() {
    let entry = r#"{"cursor":"01","at":"2026-11-22T01:00:00.000Z","by":"sue","token":null,
        "what":"site apply","on":"","outcome":"done","error":null}"#;
    let newest: &'static str = format!("[{}]", [entry; 100].join(",")).leak();
    let node = MockNode::start(&[("GET /v1/audit?last=100", 200, newest)]);
    let truncated = node.run(&["audit"]);
    assert_eq!(exit_code(&truncated), 0, "{}", stderr(&truncated));
    let hint = "showing the latest 100; use --limit N for more\n";
    assert_eq!(stderr(&truncated), hint);
    let explicit = node.run(&["audit", "--last", "100"]);
    assert_eq!(stderr(&explicit), "");
    assert_eq!(stderr(&node.run(&["audit", "list"])), hint);
}

/// A list of rows in which each cursor is the row's number.
fn rows(numbers: std::ops::RangeInclusive<u32>) -> &'static str {
    let row = |n| format!(r#"{{"id":"{n}","number":"{n}","cursor":"{n}"}}"#);
    format!("[{}]", numbers.map(row).collect::<Vec<_>>().join(",")).leak()
}

#[test]
fn truncated_lists_print_a_hint_in_every_format() {
    let tasks = vec![strowger_api::Task::default(); 100];
    let node = MockNode::start(&[
        ("GET /v1/customers?limit=101", 200, rows(1..=101)),
        ("GET /v1/records/purchase?limit=101", 200, rows(1..=101)),
        ("GET /v1/optouts?limit=101", 200, rows(1..=101)),
        ("GET /v1/recordings", 200, rows(1..=100)),
        (
            "GET /v1/tasks?campaign=check&limit=100",
            200,
            serde_json::json!({"tasks": tasks, "next": "00"}).to_string().leak(),
        ),
    ]);
    for (args, next) in [
        (&["customer", "list"][..], "--after 100"),
        (&["record", "list", "purchase"], "--after 100"),
        (&["optout", "list"], "--after 100"),
        (&["recording", "list"], "--before 100"),
        (&["task", "list", "check"], "--limit N"),
    ] {
        for format in ["table", "csv", "json"] {
            let truncated = node.run(&[args, &["--output", format]].concat());
            let hint = stderr(&truncated);
            assert_eq!(exit_code(&truncated), 0, "{hint}");
            assert!(hint.contains(next), "{args:?} {format}: {hint}");
            assert!(!stdout(&truncated).contains("101"), "{args:?} {format}");
        }
        let help = stdout(&node.run(&[args, &["--help"]].concat()));
        assert!(help.contains("(default 100"), "{help}");
    }
}

#[test]
fn long_list_is_paged_and_complete_list_has_no_hint() {
    let node = MockNode::start(&[
        ("GET /v1/customers?limit=101", 200, rows(1..=100)),
        ("GET /v1/customers?limit=1000", 200, rows(1..=1000)),
        ("GET /v1/customers?after=1000&limit=501", 200, rows(1001..=1200)),
    ]);
    assert_eq!(stderr(&node.run(&["customer", "list"])), "");
    let long = node.run(&["customer", "list", "--limit", "1500", "--output", "csv"]);
    assert_eq!(stdout(&long).lines().count(), 1_201, "{}", stderr(&long));
}

#[test]
fn partial_agent_name_suggests_matches_without_acting() {
    let missing = r#"{"error":{"code":"SW0301","what":"no such agent An"}}"#;
    let node = MockNode::start(&[("POST /v1/commands", 404, missing), ("GET /v1/agents", 200, AGENTS)]);
    let error = stderr(&node.run(&["agent", "pause", "An"]));
    assert!(error.contains("Anna (a1)"), "{error}");
    let commands = node.requests().into_iter().filter(|request| request.starts_with("POST"));
    assert_eq!(commands.count(), 1);
}

#[test]
fn agent_without_a_terminal_reports_a_generic_error() {
    let error = stderr(&MockNode::start(&[]).run(&["agent"]));
    assert!(error.contains("this command needs a terminal"), "{error}");
}

#[test]
fn cases_are_exported_with_the_fields_of_all_kinds() {
    let kinds = r#"[{"name":"complaint","title":"Complaint","fields":[
        {"name":"product","title":"Product","form":"link"},
        {"name":"refund","title":"Refund","form":"money"}]},
        {"name":"repair","title":"Repair","fields":[
        {"name":"product","title":"Product","form":"link"}]}]"#;
    let first = r#"{"cases":[{"id":"case_1","title":"Complaint","subject":"It leaks",
        "state":"open","fields":{"product":"WM-7"}}],"next":"00"}"#;
    let rest = r#"{"cases":[{"id":"case_2","title":"Repair","state":"waiting"}],"next":null}"#;
    let node = MockNode::start(&[
        ("GET /v1/cases/kinds", 200, kinds),
        ("GET /v1/cases?limit=1000", 200, first),
        ("GET /v1/cases?limit=1000&after=00", 200, rest),
    ]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("cases.csv");
    let export = node.run(&["case", "export", &path.display().to_string()]);
    assert_eq!(exit_code(&export), 0, "{}", stderr(&export));
    let text = std::fs::read_to_string(path).expect("written");
    let lines: Vec<&str> = text.lines().collect();
    assert!(lines[0].ends_with(",Client,Product,Refund"), "{text}");
    assert!(lines[1].starts_with("case_1,Complaint,It leaks,open,"));
    assert!(lines[1].ends_with(",WM-7,"), "{text}");
    assert!(lines[2].starts_with("case_2,Repair,,waiting,"), "{text}");
}

#[test]
fn rejected_cases_are_saved_with_reason_and_reimported() {
    let kinds = r#"[{"name":"complaint","title":"Complaint","fields":[
        {"name":"product","title":"Device","form":"link"}]}]"#;
    let refusal = r#"{"error":{"code":"SW0600","what":"there is no customer C9","next":"-"}}"#;
    let rejecting = MockNode::start(&[
        ("GET /v1/cases/kinds", 200, kinds),
        ("GET /v1/cluster", 200, "{}"),
        ("POST /v1/cases", 400, refusal),
    ]);
    let accepting = MockNode::start(&[
        ("GET /v1/cases/kinds", 200, kinds),
        ("GET /v1/cluster", 200, "{}"),
        ("POST /v1/cases", 200, "{}"),
    ]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("open.csv").display().to_string();
    std::fs::write(&path, "Kind,Customer,Device\nComplaint,C9,007\n").expect("written");
    let refused = rejecting.run(&["case", "import", &path]);
    assert_eq!(exit_code(&refused), 1, "{}", stderr(&refused));
    let path = format!("{path}.rejected.csv");
    let text = std::fs::read_to_string(&path).expect("written");
    assert!(text.contains("Kind,Customer,Device,line,reason"), "{text}");
    assert!(text.contains("there is no customer C9"), "{text}");
    let accepted = accepting.run(&["case", "import", &path]);
    assert_eq!(exit_code(&accepted), 0, "{}", stderr(&accepted));
    let requests = accepting.requests();
    let sent = requests.iter().find(|request| request.starts_with("POST"));
    let sent = sent.expect("the case was sent");
    for part in [r#""kind":"complaint""#, r#""fields":{"product":"007"}"#] {
        assert!(sent.contains(part), "{sent}");
    }
    std::fs::write(&path, "Kind,Colour\nComplaint,red\n").expect("written");
    let unknown = accepting.run(&["case", "import", &path]);
    assert_eq!(exit_code(&unknown), 5, "{}", stderr(&unknown));
}

#[test]
fn case_import_runs_actions_only_on_request() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("open.csv").display().to_string();
    std::fs::write(&path, "Kind,Subject\nrepair,Router\n").expect("written");
    for flags in [&["--run-actions"][..], &[]] {
        let node = MockNode::start(&[
            ("GET /v1/cases/kinds", 200, "[]"),
            ("GET /v1/cluster", 200, "{}"),
            ("POST /v1/cases", 200, "{}"),
        ]);
        let output = node.run(&[&["case", "import", &path][..], flags].concat());
        assert_eq!(exit_code(&output), 0, "{}", stderr(&output));
        let sent = node.requests().concat();
        assert!(sent.contains("Router"), "{sent}");
        assert_eq!(sent.contains(r#""skip_actions":true"#), flags.is_empty());
    }
}

#[test]
fn case_import_undo_keeps_changed_cases() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("open.csv").display().to_string();
    std::fs::write(&path, "Kind,Subject,Ticket ID\nrepair,Router,T1\n").expect("written");
    let page = r#"{"cases":[{"id":"case_1","kind":"repair","external_id":"T1"}]}"#;
    for (case, is_deleted) in [(r#"{"id":"case_1","version":1}"#, true), (r#"{"id":"case_1","version":2}"#, false)] {
        let node = MockNode::start(&[
            ("GET /v1/cases/kinds", 200, "[]"),
            ("GET /v1/cluster", 200, "{}"),
            ("GET /v1/cases?state=all&external_id=T1", 200, page),
            ("GET /v1/cases/case_1", 200, case),
            ("DELETE /v1/cases/case_1", 200, "{}"),
        ]);
        let output = node.run(&["case", "import", &path, "--undo"]);
        assert_eq!(exit_code(&output), 0, "{}", stderr(&output));
        assert_eq!(node.requests().concat().contains("DELETE"), is_deleted);
    }
}
