//! The API contract of every operation: strict request handling, enums, renamed paths and filters.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strowger_api::ops::Content;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::assert_none;
use super::fixture::Fixture;
use super::operations::templates;
use super::requests::{Request, items};
use crate::{Bench, SITE, bench, text_at, upload};

/// Returns the response with its headers.
async fn send_strict(bench: &Bench, request: &Request) -> String {
    let (Request { method, path, body }, token) = (request, &bench.token);
    let body = body.to_string();
    let message = format!(
        "{method} {path} HTTP/1.0\r\nAuthorization: Bearer {token}\r\nPrefer: handling=strict\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut stream = TcpStream::connect(bench.address).await.expect("connected");
    stream.write_all(message.as_bytes()).await.expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).await.expect(path);
    response
}

/// Appends an error for each value that its schema's enum lacks.
fn check_enums(document: &Value, schema: &Value, value: &Value, errors: &mut Vec<String>) {
    if schema.is_null() || value.is_null() {
        return;
    }
    if let Some(name) = schema["$ref"].as_str() {
        let target = document.pointer(&name[1..]).expect(name);
        if target["enum"].as_array().is_some_and(|all| !all.contains(value)) {
            errors.push(format!("{name} lacks {value}"));
        }
        check_enums(document, target, value, errors);
    }
    for part in items(&schema["allOf"]).chain(items(&schema["oneOf"])) {
        check_enums(document, part, value, errors);
    }
    for item in items(value) {
        check_enums(document, &schema["items"], item, errors);
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        check_enums(document, &schema["properties"][name], field, errors);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_operation_rejects_unknown_inputs_and_matches_its_enums() {
    let fixture = Fixture::seed("").await;
    let bench = &fixture.bench;
    let document = bench.get("/v1/openapi.json").await;
    let mut errors = Vec::new();
    for template in templates(&fixture, 0) {
        let (operation, mut request) = (template.operation, template.minimal());
        if operation.path.starts_with("/reports") {
            continue;
        }
        if operation.method == "GET" && matches!(operation.response, Content::Json(_) | Content::List(_)) {
            let token = template.setting("$token").as_str().unwrap_or(&bench.token);
            let body = serde_json::from_str(&fixture.send(token, &request).await.1).unwrap_or_default();
            let content = &document["paths"][operation.path]["get"]["responses"]["200"]["content"];
            check_enums(&document, &content["application/json"]["schema"], &body, &mut errors);
        }
        let separator = if request.path.contains('?') { "&" } else { "?" };
        request.path.extend([separator, "typo=1"]);
        let has_fields = match operation.body {
            Content::Json(schema) => schema(&mut Vec::new())["$ref"].is_string(),
            Content::Unspecified => operation.method != "GET",
            Content::List(_) | Content::File(..) => false,
        };
        let mut expected = "unknown-inputs: query.typo\r";
        if has_fields {
            request.body["typo"] = json!(1);
            expected = "unknown-inputs: body.typo, query.typo\r";
        }
        let response = send_strict(bench, &request).await;
        if !response.contains(expected) || !response.contains("SW1282") {
            errors.push(format!("{request}: {response:.500}"));
        }
    }
    assert_none(errors);

    let dispositions = async |query: &str| {
        let page = bench.get(&format!("/v1/cdrs/page?{query}")).await;
        Vec::from_iter(items(&page["records"]).map(|cdr| text_at(cdr, "/disposition").to_owned()))
    };
    let all = dispositions("").await;
    let names = BTreeSet::from_iter(&all);
    assert!(names.len() > 1, "{names:?}");
    for name in names {
        let expected = Vec::from_iter(all.iter().filter(|disposition| *disposition == name).cloned());
        assert_eq!(dispositions(&format!("disposition={name}")).await, expected);
    }
}

async fn configured_bench() -> Bench {
    let bench = bench().await;
    let site = SITE.replace("[tenant]", "[privacy]\nsupervisor = 'last 4'\n[tenant]");
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&upload(&site, &[], false))).await;
    assert_eq!(status, 200, "{text}");
    bench
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_field_is_rejected_only_in_strict_mode() {
    let bench = configured_bench().await;
    let mut request = Request::new("PUT", "/v1/customers/c1", json!({"name": "Ann", "teir": "gold"}));
    let rejected = send_strict(&bench, &request).await;
    assert!(rejected.starts_with("HTTP/1.0 400"), "{rejected}");
    assert_eq!(bench.get("/v1/customers").await, json!([]));
    let (status, _, text) = bench.request("PUT", &request.path, Some(&request.body)).await;
    assert!(status == 200 && text.contains("strowger-unknown-inputs: body.teir\r"), "{text}");
    request.body = json!({"name": "Bea"});
    let text = send_strict(&bench, &request).await;
    assert!(text.contains("preference-applied: handling=strict") && text.contains("Bea"), "{text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn deprecated_path_aliases_the_renamed_operation() {
    let bench = configured_bench().await;
    let agent = bench.token(json!({"role": "agent", "agent": "a1", "name": "a1"})).await;
    let document = bench.get("/v1/openapi.json").await;
    for (path, is_deprecated) in [("/v1/figures", true), ("/v1/statistics", false)] {
        let (_, body, text) = bench.request("GET", &format!("{path}?of=agent"), None).await;
        assert_eq!(body[0]["name"], "a1", "{text}");
        assert_eq!(text.contains("deprecation: @"), is_deprecated);
        assert_eq!(text.contains("link: </v1/statistics>"), is_deprecated);
        assert_eq!(document["paths"][path]["get"]["deprecated"].is_boolean(), is_deprecated);
        assert_eq!(bench.request_as(Some(&agent), "GET", path, None).await.0, 403);
    }
    assert_eq!(bench.request_as(Some(&agent), "GET", "/v1/record-types", None).await.0, 200);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn customers_are_found_by_phone_and_email() {
    let bench = configured_bench().await;
    for (id, name, number, field) in [
        ("c1", "Ann Meyer", "+4930111207", "dealer_email"),
        ("c2", "Bea Meyer", "+4930111207", "email"),
        ("c3", "Cem Kaya", "+4930111208", "work_email"),
    ] {
        let body = json!({"name": name, "numbers": [number], "fields": {field: "Shop@a.example"}});
        let (status, _, text) = bench.request("PUT", &format!("/v1/customers/{id}"), Some(&body)).await;
        assert_eq!(status, 200, "{text}");
    }
    let masked = bench.token(json!({"role": "supervisor", "name": "masked"})).await;
    for (query, expected) in [
        ("phone=%2B4930111207", "c1 c2"),
        ("phone=+4930111207&after=c1", "c2"),
        ("phone=%2B4930111207&name=ann", "c1"),
        ("phone=%2B4930111209", ""),
        ("email=shop@A.example", "c2 c3"),
        ("email=shop@a.example&limit=1", "c2"),
        ("email=shop@a.example&after=c2", "c3"),
        ("email=shop@a.example&phone=%2B4930111208", "c3"),
        ("email=hop@a.example", ""),
    ] {
        let path = format!("/v1/customers?{query}");
        let found = bench.get(&path).await;
        let ids = Vec::from_iter(items(&found).map(|customer| text_at(customer, "/id")));
        assert_eq!(ids.join(" "), expected, "{query}");
        assert_eq!(bench.request_as(Some(&masked), "GET", &path, None).await.0, 403);
    }
    for invalid in ["customers?phone=", "customers?phone=anonymous", "customers?email=", "cdrs?disposition=lost"] {
        assert_eq!(bench.request("GET", &format!("/v1/{invalid}"), None).await.0, 400, "{invalid}");
    }
    bench.context.stop.cancel();
}
