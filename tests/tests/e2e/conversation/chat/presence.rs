//! Web chat presence, typing indicators and image uploads, tested through the public protocols with the visitor and the
//! agent on different nodes.

use std::time::Instant;

use strowger_tests::poll::DEADLINE;

use super::*;

const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01\x08\0\0\0\0";
/// How long presence is watched after a node kill: longer than the grace period in which clients may reconnect after a
/// failover.
const OBSERVATION_PERIOD: Duration = Duration::from_secs(36);

#[test]
#[ignore = "make test-long PART=scenarios"]
fn presence_crosses_nodes_and_does_not_flap_in_a_failover() {
    let mut cluster = start("auto_accept = true");
    let leader = cluster.leader();
    let [first, second, third] = [2, 0, 1].map(|n| cluster.api((leader + n) % 3 + 1));
    assert_eq!(cluster.command(&["agent", "sign-in", "a1"]).0, 0);
    let token = cluster.command(&["token", "create", "--role", "agent", "--agent", "a1"]).1;
    let mut visitor = Visitor::new(first.base(), 1);
    assert_eq!(visitor.status["online"], false);
    let _lost_stream = first.with_token(token.trim()).events("now").expect("a stream");
    visitor.read_until(|frame| frame["online"] == true).expect("the stream connects the inbox");
    visitor.send_message("hello");
    let path = visitor.path();
    let presence = || third.get(&path).expect("a survivor").json["presence"].clone();
    let agent = || third.list("/v1/agents").expect("a survivor").remove(0);
    eventually(DEADLINE, "the agent has the chat", || (agent()["chats"] == 1).then_some(()));

    // The visitor and the agent both reconnect after their default timeouts have expired, but within the failover grace
    // period.
    cluster.kill(leader);
    let (killed_at, mut stream) = (Instant::now(), None);
    eventually(DEADLINE, "the grace period ends", || {
        assert_eq!(
            json!([presence()["gone_at"], agent()["inbox_connected"], agent()["state"]]),
            json!([null, true, "talking"])
        );
        if stream.is_none() && killed_at.elapsed() > Duration::from_secs(21) {
            visitor.connect(second.base()).expect("a survivor");
            stream = Some(third.with_token(token.trim()).events("now").expect("a stream"));
        }
        (killed_at.elapsed() > OBSERVATION_PERIOD).then_some(())
    });

    visitor.write(&json!({"type": "page", "url": "https://shop.example/cart?token=1"}));
    visitor.write(&json!({"type": "typing", "typing": true}));
    let expected = json!({"gone_at": null, "page": "https://shop.example/cart", "typing": true});
    eventually(DEADLINE, "the page and typing updates arrive", || (presence() == expected).then_some(()));
    ureq::put(format!("{}{path}/typing", third.base()))
        .header("authorization", format!("Bearer {}", token.trim()))
        .send_json(json!({"typing": true}))
        .expect("accepted");
    for is_typing in [true, false] {
        visitor.read_until(|frame| frame["typing"] == is_typing).expect("the indicator appears and expires");
    }

    drop((visitor, stream));
    eventually(DEADLINE, "both are disconnected", || {
        (presence()["gone_at"].is_string() && agent()["inbox_connected"] == false).then_some(())
    });
    assert_eq!(agent()["state"], "no_phone");
    assert_eq!(Visitor::new(second.base(), 2).status["online"], false);
    let _returned = Visitor::new(second.base(), 1);
    eventually(DEADLINE, "the visitor is back", || presence()["gone_at"].is_null().then_some(()));
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn images_are_deduplicated_and_limited() {
    let cluster = start("pictures_per_chat = 2");
    let api = cluster.api(2);
    let upload = |visitor: usize, id: &str, bytes: &[u8]| {
        let request = ureq::post(format!("{}/chat/picture?id={id}&file=../leak.exe", api.base()));
        match request.header("authorization", format!("Bearer {visitor:032}")).send(bytes) {
            Err(ureq::Error::StatusCode(status)) => status,
            response => response.expect("node 2 is up").status().as_u16(),
        }
    };
    let mut visitors = [1, 2].map(|number| Visitor::new(api.base(), number));
    assert_eq!(upload(1, "a", PNG), 400, "no chat is open");
    visitors.iter_mut().for_each(|visitor| visitor.send_message("hello"));
    let mut oversized = PNG.to_vec();
    oversized.resize((10 << 20) + 1, 0);
    assert_eq!([upload(1, "a", b"<svg/>"), upload(1, "a", &oversized)], [400; 2]);
    assert_eq!(["a", "a", "b", "c", "b"].map(|id| upload(1, id, PNG)), [204, 204, 204, 400, 204]);

    let path = visitors[0].path();
    assert_eq!(get(&cluster, &path)["messages"], 3);
    let file = get(&cluster, &format!("{path}/messages"))[1]["attachments"][0].clone();
    assert_eq!([&file["name"], &file["media_type"]], ["leak.png", "image/png"]);
    let id = file["id"].as_str().expect("an id");
    assert_eq!(api.download(&format!("{path}/attachments/{id}")).expect("stored"), PNG);
    assert!((0..30).any(|_| upload(2, "a", b"text") == 429), "the hourly limit");
}
