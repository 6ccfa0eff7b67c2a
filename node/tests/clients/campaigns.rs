//! Campaigns that supervisors and client administrators manage.

use serde_json::{Map, Value, json};

use crate::Bench;

const EXTRA_CONFIG: &str = r#"[[hours]]
name = "calls"
mon = "09:00-17:00"
[[trunk]]
name = "out"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
auth = "ip"
qualify_s = 0
[[route]]
prefix = "0"
trunk = "out"
[[flow]]
name = "zeta-flow"
steps = [{go = "queue:zeta-sales"}]
[[campaign]]
name = "strict"
queue = "main"
hours = "calls"
trunk = "out"
abandon_max_percent = 2
calls_per_day = 50
[[campaign]]
name = "theirs"
queue = "zeta-sales"
hours = "calls"
"#;

/// One edit per line, with a substring of its expected error, or nothing if it succeeds.
const EDITS: &str = "
create new queue=zeta-sales | `queue` is in scope
create new queue= | `queue` is in scope
create new client=zeta | `client` is acme
create new agents=zelda | `agents`
create new agents=zorro | `agents`
create new caller_id=994-499-449 | `caller_id`
create new flow=zeta-flow | `flow`
create new variants=[{name='a'},{name='b',flow='zeta-flow'}] | `variants`
create new sms=other text=Hi | `sms`
create new trunk=out | `trunk`
create new when=true | `when`
create new weight=9 | `weight`
create new local_hours=false | `local_hours`
create new abandon_max_percent=3 | limit of 2
create new calls_per_customer=3 | limit of 2
create new calls_per_day=0 | use 1 to
create new supervisor_limits.calls_per_day=99 | `supervisor_limits`
update theirs attempts=1 | may not change
delete theirs | may not change
update strict calls_per_day=51 | limit of 50
update strict queue=zeta-sales | `queue` is in scope
delete strict | the last with
create new pace=predictive caller_id=4008 abandon_max_percent=1 attempts=5 |
update new abandon_max_percent=2 calls_per_day= pace=preview |
delete strict |
update new calls_per_day=51 | limit of 50
delete new | the last with
create brief calls_per_day=5 |
delete brief |";

/// Sends `OP NAME KEY=VALUE…`.
async fn edit(bench: &Bench, token: &str, line: &str) -> (u16, String) {
    let mut tokens = line.split_whitespace();
    let (op, name) = (tokens.next(), tokens.next());
    let required = ["queue=main", "hours=calls"].into_iter().filter(|_| op == Some("create"));
    let pairs = required.chain(tokens).filter_map(|pair| pair.split_once('='));
    let values: Map<String, Value> = pairs.map(|(key, value)| (key.to_owned(), value.into())).collect();
    let body = json!({"edits": [{"op": op, "section": "campaign", "name": name, "values": values}]});
    let (status, _, text) = bench.request_as(Some(token), "POST", "/v1/site/edits", Some(&body)).await;
    (status, text)
}

#[tokio::test(flavor = "multi_thread")]
async fn delegated_campaign_stays_within_scope_and_limits() {
    for scope in [json!({"role": "admin", "client": "acme"}), json!({"role": "supervisor", "queues": ["main"]})] {
        let bench = Bench::with_two_clients(EXTRA_CONFIG, &[]).await;
        let token = bench.token(scope).await;
        for (line, error) in EDITS.lines().filter_map(|line| line.split_once('|')) {
            let (status, text) = edit(&bench, &token, line).await;
            assert!((status == 200) == error.is_empty() && text.contains(error.trim()), "{line}: {text}");
        }
        let site = bench.context.site().expect("applied");
        let new = site.campaign(&"new".into()).expect("created");
        assert_eq!((new.dialer.abandon_max_percent, new.calls_per_day, new.attempts), (2, Some(50), 5));
        assert!(new.dialer.local_hours);
        assert_eq!(new.trunk, Some("out".into()));

        let rollback = async || bench.status(&token, "POST", "/v1/site/rollback", &json!({})).await.0;
        assert_eq!(rollback().await, 200);
        assert_eq!(bench.get("/v1/campaigns/brief").await["calls_per_day"], 5);
        assert_eq!(edit(&bench, &bench.token, "update brief calls_per_day=10").await.0, 200);
        assert_eq!(rollback().await, 403, "it would restore a higher limit");
        assert_eq!(bench.get("/v1/campaigns/brief").await["calls_per_day"], 10);
        bench.context.stop.cancel();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reused_campaign_name_does_not_inherit_other_clients_leads() {
    let bench = Bench::with_two_clients(EXTRA_CONFIG, &[]).await;
    let lead = json!({"campaign": "theirs", "number": "+493012345600", "list": "secret"});
    let (status, _, text) = bench.request("POST", "/v1/tasks", Some(&lead)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(edit(&bench, &bench.token, "delete theirs").await.0, 200);
    let token = bench.token(json!({"role": "admin", "client": "acme"})).await;
    let (_, text) = edit(&bench, &token, "create theirs").await;
    assert!(text.contains("SW0490"), "{text}");

    let owner = bench.token(json!({"name": "owner", "role": "admin", "client": "zeta"})).await;
    let (_, text) = edit(&bench, &owner, "create theirs queue=zeta-sales").await;
    assert!(text.contains("resumes the 1 open lead"), "{text}");
    let paused = bench.status(&owner, "PATCH", "/v1/campaigns/theirs/lists/secret", &json!({"paused": true})).await;
    assert_eq!(paused.0, 200, "{}", paused.1);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn import_preview_matches_import_and_stores_nothing() {
    let bench = Bench::with_two_clients(EXTRA_CONFIG, &[]).await;
    let post = async |path: &str, body: &Value| {
        let (status, result, text) = bench.request("POST", &format!("/v1/campaigns/strict/{path}"), Some(body)).await;
        assert_eq!(status, 200, "{text}");
        result
    };
    let upload = |treatment: &str, people: &[u8]| {
        let row = |n: &u8| json!({"line": n, "number": format!("+49302312577{n}"), "lead": {"treatment": treatment}});
        json!({"rows": people.iter().map(row).collect::<Vec<_>>()})
    };
    post("lists/old/leads", &upload("finished", &[1])).await;
    post("lists/old/leads", &upload("dial", &[2, 3])).await;
    let uploads = [upload("dnc", &[3]), upload("dial", &[1, 2, 3, 4, 4]), upload("dial", &[4])];
    let preview = post("import-preview", &json!({"list": "new", "uploads": uploads})).await;
    assert_eq!(["reached", "known", "dnc", "made"].map(|count| preview[1][count].clone()), [1, 2, 1, 1]);
    for (index, upload) in uploads.iter().enumerate() {
        assert_eq!(post("lists/new/leads", upload).await, preview[index]);
    }
    bench.context.stop.cancel();
}
