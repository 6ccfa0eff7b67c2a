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
async fn only_one_concurrent_booking_gets_last_slot() {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{STATION}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    bench.request("PUT", "/v1/customers/C1", Some(&json!({"name": "Ann"}))).await;
    let mut paths = Vec::new();
    for _ in 0..2 {
        let repair = json!({"kind": "repair", "customer": "C1"});
        let (_, case, _) = bench.request("POST", "/v1/cases", Some(&repair)).await;
        paths.push(format!("/v1/cases/{}/appointments", text_at(&case, "/id")));
    }
    let slot = bench.get("/v1/stations/north/slots?days=21").await[1].clone();
    let booking = |start: Value| json!({"station": "north", "start": start});
    let off_grid = booking(text_at(&slot, "/local_start").replace(":00", ":10").into());
    let (status, _, text) = bench.request("POST", &paths[0], Some(&off_grid)).await;
    assert!(status == 409 && text.contains("SW1293"), "{text}");

    let (local, utc) = (booking(slot["local_start"].clone()), booking(slot["start_at"].clone()));
    let (first, second) =
        tokio::join!(bench.request("POST", &paths[0], Some(&local)), bench.request("POST", &paths[1], Some(&utc)));
    let (winner, loser) = if first.0 == 200 { (first, second) } else { (second, first) };
    assert_eq!(text_at(&winner.1, "/fields/station"), "north", "{}", winner.2);
    assert!(loser.0 == 409 && loser.2.contains("SW1293"), "{}", loser.2);
    let page = bench.get("/v1/appointments?station=north&state=booked").await;
    assert_eq!(page["appointments"], winner.1["appointments"]);

    let path = format!("/v1/cases/{}/appointment", text_at(&winner.1, "/id"));
    for edit in [json!({"start": "next"}), json!({"state": "cancelled"})] {
        let (status, _, text) = bench.request("PATCH", &path, Some(&edit)).await;
        assert_eq!(status, 200, "{text}");
    }
    let visit = json!({"at": "yesterday", "minutes": 20, "direction": "out", "note": "换了密封圈"});
    let (status, _, text) = bench.request("POST", "/v1/customers/C1/visits", Some(&visit)).await;
    assert_eq!(status, 200, "{text}");
    let customer = bench.get("/v1/customers/C1").await;
    assert_eq!(text_at(&customer, "/interactions/0/channel"), "visit", "{customer}");
    assert_eq!(customer["interactions"][0]["note"], visit["note"]);
}
