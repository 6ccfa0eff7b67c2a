//! Appointments and on-site visits through the REST API.

use serde_json::{Value, json};

use super::{SITE, bench, text_at, upload};

const STATION: &str = r#"[[hours]]
name = "workshop"
timezone = "Asia/Shanghai"
mon = "09:00-12:00"
[[station]]
name = "north"
hours = "workshop"
notice = "1 hour"
[[case]]
name = "repair"
fields = [{name = "station"}]
"#;

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_concurrent_bookings_gets_the_last_place() {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{STATION}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    bench.ask("PUT", "/v1/customers/C1", Some(&json!({"name": "Ann"}))).await;
    let mut paths = Vec::new();
    for _ in 0..2 {
        let repair = json!({"kind": "repair", "customer": "C1"});
        let (_, case, _) = bench.ask("POST", "/v1/cases", Some(&repair)).await;
        paths.push(format!("/v1/cases/{}/appointments", text_at(&case, "/id")));
    }
    let slot = bench.get("/v1/stations/north/slots?days=21").await[1].clone();
    let at = |start: Value| json!({"station": "north", "start": start});
    let off_grid = at(text_at(&slot, "/local_start").replace(":00", ":10").into());
    let (status, _, text) = bench.ask("POST", &paths[0], Some(&off_grid)).await;
    assert!(status == 409 && text.contains("SW1293"), "{text}");

    let (local, utc) = (at(slot["local_start"].clone()), at(slot["start_at"].clone()));
    let (one, other) =
        tokio::join!(bench.ask("POST", &paths[0], Some(&local)), bench.ask("POST", &paths[1], Some(&utc)));
    let (won, lost) = if one.0 == 200 { (one, other) } else { (other, one) };
    assert_eq!(text_at(&won.1, "/fields/station"), "north", "{}", won.2);
    assert!(lost.0 == 409 && lost.2.contains("SW1293"), "{}", lost.2);
    let page = bench.get("/v1/appointments?station=north&state=booked").await;
    assert_eq!(page["appointments"], won.1["appointments"]);

    let path = format!("/v1/cases/{}/appointment", text_at(&won.1, "/id"));
    for edit in [json!({"start": "next"}), json!({"state": "cancelled"})] {
        let (status, _, text) = bench.ask("PATCH", &path, Some(&edit)).await;
        assert_eq!(status, 200, "{text}");
    }
    let visit = json!({"at": "yesterday", "minutes": 20, "direction": "out", "note": "换了密封圈"});
    let (status, _, text) = bench.ask("POST", "/v1/customers/C1/visits", Some(&visit)).await;
    assert_eq!(status, 200, "{text}");
    let card = bench.get("/v1/customers/C1").await;
    assert_eq!(text_at(&card, "/interactions/0/channel"), "visit", "{card}");
    assert_eq!(card["interactions"][0]["note"], visit["note"]);
}
