//! The contact rules that the API enforces: erased people, warnings on manual calls, and empty filters.

use serde_json::{Value, json};

use super::{CAMPAIGN, NUMBER, campaign_bench};
use crate::{Bench, text_at};

async fn post(bench: &Bench, path: &str, body: &Value) -> Value {
    let (status, response, text) = bench.request("POST", path, Some(body)).await;
    assert_eq!(status, 200, "{path}: {text}");
    response
}

#[tokio::test(flavor = "multi_thread")]
async fn erased_person_is_held_by_every_import_until_included() {
    let bench = campaign_bench().await;
    bench.erase_customer("C1").await;
    let leads = json!({"rows": [{"line": 2, "number": "+493012340000"}, {"line": 3, "number": NUMBER}]});
    let customers = json!({"import": "daily", "offset": 0, "restart": true, "last": true, "rows": [
        {"line": 2, "id": "C1", "name": "Same ID"},
        {"line": 3, "id": "C7", "name": "Same number", "numbers": [NUMBER]},
        {"line": 4, "id": "C8", "name": "Somebody else"},
    ]});
    let task = json!({"campaign": "heat-pump-check", "number": NUMBER});
    let (status, _, text) = bench.request("POST", "/v1/tasks", Some(&task)).await;
    assert!(status == 400 && text.contains("was erased"), "{text}");
    let imports = [
        (format!("{CAMPAIGN}/lists/daily/leads"), leads, vec![3]),
        ("/v1/customers/import".to_owned(), customers, vec![2, 3]),
    ];
    for (path, mut upload, held) in imports {
        for expected in [held, Vec::new()] {
            let result = post(&bench, &path, &upload).await;
            let rejects = result["rejects"].as_array().into_iter().flatten();
            assert_eq!(Vec::from_iter(rejects.filter_map(|row| row["line"].as_u64())), expected, "{result}");
            upload["include_erased"] = true.into();
        }
    }
    post(&bench, "/v1/tasks", &task).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn erased_lead_is_held_by_its_other_number_and_by_its_account() {
    let bench = campaign_bench().await;
    let row = |line: u64, number: &str, id: &str, name: &str| json!({"line": line, "number": number, "lead": {"external_id": id, "name": name}});
    let (path, mut lead) = (format!("{CAMPAIGN}/lists/daily/leads"), row(2, NUMBER, "F1", "Al Tern"));
    lead["lead"]["alternates"] = json!(["+493012340002"]);
    assert_eq!(post(&bench, &path, &json!({"rows": [lead]})).await["made"], 1);
    bench.erase_customer("C1").await;
    let rows = [
        row(2, "+493012340002", "G7", ""),
        row(3, "+493012340003", "F1", "Tern, Al"),
        row(4, "+493012340004", "F1", "Bo Other"),
    ];
    let result = post(&bench, &path, &json!({"rows": rows})).await;
    let held = result["rejects"].as_array().into_iter().flatten().filter_map(|row| row["line"].as_u64());
    assert_eq!((Vec::from_iter(held), &result["made"]), (vec![2, 3], &json!(1)), "{result}");
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_offers_the_accounts_at_a_shared_number() {
    let bench = campaign_bench().await;
    let rows = ["Q1", "Q2"].map(|id| json!({"line": 2, "number": NUMBER, "lead": {"external_id": id}}));
    post(&bench, &format!("{CAMPAIGN}/lists/daily/leads"), &json!({"rows": rows})).await;
    let call = post(&bench, "/v1/calls", &json!({"from": "1050", "to": NUMBER})).await["call"].clone();
    let agent = bench.token(json!({"role": "agent", "agent": "d1", "name": "desk"})).await;
    for expected in ["Q1", "Q2"] {
        let (_, desk, _) = bench.request_as(Some(&agent), "GET", "/v1/desk", None).await;
        assert_eq!(desk["tasks"]["lead"]["external_id"], expected, "{desk}");
        let choose = json!({"id": expected, "type": "call_data", "call": call, "data": {"lead": desk["tasks"]["choices"][1]["task"]}});
        let (status, _, text) = bench.request_as(Some(&agent), "POST", "/v1/commands", Some(&choose)).await;
        assert_eq!(status, 200, "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn manual_call_to_a_listed_person_warns() {
    let bench = campaign_bench().await;
    post(&bench, "/v1/optouts", &json!({"numbers": [NUMBER]})).await;
    for (number, is_listed) in [("+493012345679", false), (NUMBER, true)] {
        let placed = post(&bench, "/v1/calls", &json!({"from": "1050", "to": number})).await;
        assert_eq!(placed["warning"].is_string(), is_listed, "{placed}");
    }
    let task = post(&bench, "/v1/tasks", &json!({"campaign": "heat-pump-check", "number": "+493012340000"})).await;
    post(&bench, "/v1/optouts", &json!({"numbers": ["+493012340000"]})).await;
    let decision = bench.get(&format!("/v1/tasks/{}/decision", text_at(&task, "/id"))).await;
    assert_eq!(decision["decision"], "dnc", "{decision}");
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_number_filter_is_refused() {
    let bench = campaign_bench().await;
    for path in ["/v1/cdrs?number=", "/v1/customers?number=", "/v1/tasks?number=", "/v1/tasks?external_id="] {
        let (status, _, text) = bench.request("GET", path, None).await;
        assert_eq!(status, 400, "{path}: {text}");
    }
}
