//! The HTML report of real calls: its values, its links and its scope, after a node failure.

use std::path::Path;
use std::time::Duration;

use serde_json::json;
use strowger_tests::api::Api;
use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

const CUSTOMER: &str = "01020000010";
/// Two days, because the test may run across midnight.
const REPORT: &str = "/reports?period=2d&language=en";

fn extend_site(dir: &Path) {
    let sections = r#"
[[queue]]
name = "sales"
[[outcome]]
name = "order"
[[route]]
prefix = "0"
trunk = "town"
[[rate]]
prefix = ""
per_minute = "0.37"
"#;
    let path = dir.join("customers.toml");
    let site = std::fs::read_to_string(&path).expect("the site");
    let site = site.replace("name = \"main\"", "name = \"main\"\nrecord = \"always\"");
    std::fs::write(path, site + sections).expect("written");
}

fn cli(cluster: &Cluster, line: &str) -> String {
    let (code, out, error) = cluster.command(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{line}: {error}");
    out.trim().to_owned()
}

/// Starts a cluster and places one abandoned, one recorded and one outbound call.
fn cluster_with_three_calls() -> Cluster {
    let cluster = Cluster::start_with("customers.toml", extend_site);
    let (api, server) = (cluster.api(1), cluster.service(1));
    let customer = json!({"name": "王伟 <b>", "numbers": [CUSTOMER]});
    assert_eq!(api.post("/v1/customers", &customer).expect("a response").status, 200);
    let wait_for_call = |state: &str| {
        eventually(DEADLINE, state, || {
            let call = api.list("/v1/calls")?.into_iter().find(|call| call["state"] == state)?;
            call["id"].as_str().map(str::to_owned)
        })
    };
    let wait_for_cdrs = |count: usize| eventually(DEADLINE, "the CDR", || (api.cdrs()?.len() == count).then_some(()));
    let external = Phone::at("127.0.0.71:5070".parse().expect("an address"), CUSTOMER, "", 620);
    let call = external.call(server, "4008");
    eventually(DEADLINE, "the caller is queued", || {
        (api.get("/v1/board").ok()?.json["total"]["waiting"] == 1).then_some(())
    });
    call.hang_up();
    wait_for_cdrs(1);

    let phone = Phone::new([127, 0, 0, 67].into(), "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(server, 600), Some(200));
    for party in [&phone, &external] {
        party.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    }
    cli(&cluster, "agent sign-in a1");
    let call = external.call(server, "4008");
    let id = wait_for_call("bridged");
    let outcome = json!({"id": "1", "type": "outcome", "call": id, "outcome": "order"});
    let response = api.post("/v1/commands", &outcome).expect("a response");
    assert!(response.status < 300, "{}", response.text);
    eventually(DEADLINE, "recorded audio", || {
        api.get(&format!("/v1/recordings/{id}")).ok()?.json["length_ms"].as_u64()
    });
    call.hang_up();
    wait_for_cdrs(2);

    let call = phone.call(server, "01020000099");
    assert!(call.answered(DEADLINE));
    wait_for_call("bridged");
    call.hang_up();
    wait_for_cdrs(3);
    cluster
}

fn get_page(api: &Api, path: &str) -> String {
    let response = api.get(path).expect("a response");
    assert_eq!(response.status, 200, "{path}: {}", response.text);
    response.text.replace("&#x2f;", "/").replace("&amp;", "&")
}

fn assert_call_detail(admin: &Api, reader: &Api, out_of_scope: &Api) {
    let calls = admin.cdrs().expect("the CDRs");
    let call = calls.iter().find(|call| call["queue"] == "main").and_then(|call| call["call"].as_str());
    let path = format!("/reports/calls?call={}&language=en", call.expect("a queue call"));
    assert!(get_page(admin, "/reports/calls?language=en").contains(&path));
    for (api, shows_number) in [(admin, true), (reader, false)] {
        let detail = get_page(api, &path);
        assert!(detail.contains("Timeline"), "{detail}");
        assert_eq!(detail.contains("20000010"), shows_number, "{detail}");
    }
    assert_eq!(out_of_scope.get(&path).expect("a response").status, 404);
}

/// The target and the value of each linked count.
fn linked_counts(html: &str) -> Vec<(&str, usize)> {
    let links = html.split("<a href=\"").filter_map(|link| {
        let (target, rest) = link.split_once("\">")?;
        Some((target, rest.split_once("</a>")?.0.parse().ok()?))
    });
    links.collect()
}

#[test]
fn report_counts_link_to_calls_within_token_scope() {
    let mut cluster = cluster_with_three_calls();
    let [reader, sales] = ["reader", "supervisor --queue sales"]
        .map(|role| cluster.api(1).with_token(&cli(&cluster, &format!("token create --role {role}"))));
    cluster.kill(2);
    let admin = cluster.api(1);
    let report = get_page(&admin, REPORT);
    let counts = linked_counts(&report);
    for (filter, count) in [
        ("=offered", 2),
        ("=abandoned", 1),
        ("=answered&agent=a1", 1),
        ("=outbound", 1),
        ("outcome=order", 1),
        ("trunk=town", 3),
    ] {
        let found = counts.iter().find(|(target, _)| target.contains(filter));
        assert_eq!(found.map(|(_, count)| *count), Some(count), "{filter}");
    }
    for (target, count) in counts {
        assert!(get_page(&admin, target).contains(&format!("Calls ({count})")), "{target}");
    }
    assert!(report.contains("<td>0.37</td>"), "one outbound minute");
    assert!(!report.contains("20000010") && !report.contains('王'), "the report identifies no caller");
    assert!(!get_page(&reader, REPORT).contains("<td>0.37</td>"));

    let search = |api: &Api, text: &str| get_page(api, &format!("/reports/calls?language=en&search={text}"));
    for (text, count) in [("%E7%8E%8B", 2), ("010+2000+009", 1), ("2000001+ORDER", 1)] {
        assert!(search(&admin, text).contains(&format!("Calls ({count})")), "{text}");
        assert!(search(&reader, text).contains("Calls (0)"), "{text} is masked");
    }
    for private in ["王伟 &lt;b&gt;", "20000010", "<audio"] {
        assert!(search(&admin, "").contains(private), "{private}");
        assert!(!search(&reader, "").contains(private), "{private}");
    }
    assert_call_detail(&admin, &reader, &sales);
    assert!(search(&sales, "").contains("Calls (0)"));
    assert!(!get_page(&sales, REPORT).contains("counted="));
    for (query, status) in [("queue=main", 404), ("period=yestreday", 400), ("period=400d", 400)] {
        assert_eq!(sales.get(&format!("/reports?{query}")).expect("a response").status, status);
    }

    let file = cluster.dir().join("report.html");
    cli(&cluster, &format!("report html --period 2d {}", file.display()));
    let html = std::fs::read_to_string(file).expect("written");
    assert_eq!(html.matches("<svg").count(), 4);
    assert!(html.contains("服务水平") && !html.contains(" src="));
}

#[test]
#[ignore = "make test-long PART=browser"]
fn supervisor_drills_down_from_a_metric_to_its_recording() {
    let Some(program) = browser::install() else {
        return;
    };
    browser::axe_source();
    let cluster = cluster_with_three_calls();
    let token = cli(&cluster, "token create --role supervisor");
    let origin = cluster.api(1).base().to_owned();
    let mut page = Browser::start(&program, (1366, 768));
    page.open(&format!("{origin}{REPORT}"));
    page.click("#use-token");
    page.fill("#token", &token);
    page.press("Enter");
    page.wait_for_text(DEADLINE, "Generated");
    page.assert_accessible("report");
    page.click("dl a");
    page.wait_for_text(DEADLINE, "Calls appear once they end");
    page.assert_accessible("call-history");
    page.eval("document.querySelector('audio').play()");
    eventually(DEADLINE, "the recording plays", || {
        (page.eval("document.querySelector('audio').currentTime > 0") == true).then_some(())
    });

    let token = cli(&cluster, "token create --role reader");
    let mut wall = Browser::start(&program, (1920, 1080));
    wall.open(&format!("{origin}/wall#token={token}"));
    wall.wait_for_text(DEADLINE, "80% in 20 s");
    wall.assert_accessible("wallboard");
    let (id, _) = token.split_once('.').expect("an id and a secret");
    cli(&cluster, &format!("token revoke {id}"));
    assert!(!wall.wait_for_text(DEADLINE, "revoked").contains("Service level"));
}
