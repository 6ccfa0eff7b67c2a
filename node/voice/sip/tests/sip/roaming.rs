//! Tests for which in-dialog requests move a dialog to the peer's new address.

use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::message::response_to;
use strowger_sip::transport::{Flow, Protocol};
use tokio::net::UdpSocket;

use crate::common::{EMPTY_BODY, Events, ROAMING, ScriptedPeer, TestUa, test_ua};
use crate::update::establish_call;

struct Call {
    ua: TestUa,
    phone: ScriptedPeer,
    leg: Leg,
    events: Events,
    tag: String,
}

impl Call {
    async fn new(headers: &str) -> Self {
        let (ua, phone) = (test_ua(), ScriptedPeer::new().await);
        let (leg, events, ok) = establish_call(&ua, &phone, headers).await;
        ROAMING.lock().unwrap().push(leg.token());
        let tag = ok.headers.to_tag().unwrap().to_owned();
        Self { ua, phone, leg, events, tag }
    }

    fn request(&self, method: &str, cseq: u32) -> String {
        self.phone.request_text(method, cseq, &format!("m{cseq}"), &self.tag, EMPTY_BODY)
    }

    /// Injects a request as if another node had received it from `source`. Returns true if the dialog then uses that
    /// flow.
    fn inject_and_check_flow(&self, request: &str, protocol: Protocol, source: &ScriptedPeer) -> bool {
        let flow = Flow::new(protocol, self.ua.address, source.address());
        self.ua.endpoint.inject(request.as_bytes(), flow);
        self.leg.flow() == Some(flow)
    }
}

async fn other_host() -> ScriptedPeer {
    let socket = UdpSocket::bind("127.0.0.2:0").await.unwrap();
    ScriptedPeer { socket }
}

#[tokio::test]
async fn host_change_needs_a_target_refresh_but_port_change_does_not() {
    let (host, port) = (other_host().await, ScriptedPeer::new().await);
    for (method, refreshes) in [("INVITE", true), ("UPDATE", true), ("INFO", false), ("OPTIONS", false)] {
        for (source, follows) in [(&host, refreshes), (&port, true)] {
            let call = Call::new("").await;
            assert_eq!(
                call.inject_and_check_flow(&call.request(method, 2), Protocol::Udp, source),
                follows,
                "{method}"
            );
        }
    }
}

#[tokio::test]
async fn stray_and_replayed_requests_do_not_move_the_dialog() {
    let (call, stray) = (Call::new("").await, other_host().await);
    let update = call.request("UPDATE", 5);
    assert!(call.inject_and_check_flow(&update, Protocol::Udp, &call.phone));
    for request in [
        update,
        call.request("UPDATE", 4),
        call.request("UPDATE", 6).replace("tag=script", "tag=other"),
        call.request("UPDATE", 7).replace(&call.tag, "other"),
        call.request("UPDATE", 8).replace("script-", "other-"),
    ] {
        assert!(!call.inject_and_check_flow(&request, Protocol::Udp, &stray), "{request}");
    }
    let foreign_contact = call.request("UPDATE", 9).replace("script@127.0.0.1", "script@127.0.0.2");
    assert!(call.inject_and_check_flow(&foreign_contact, Protocol::Udp, &call.phone));
}

#[tokio::test]
async fn unauthenticated_peers_and_proxies_cannot_roam() {
    let (guest, other) = (Call::new("").await, other_host().await);
    ROAMING.lock().unwrap().retain(|token| *token != guest.leg.token());
    for call in [guest, Call::new("Record-Route: <sip:127.0.0.1;lr>\r\n").await] {
        assert!(!call.inject_and_check_flow(&call.request("UPDATE", 2), Protocol::Udp, &other));
    }
}

#[tokio::test]
async fn transport_changes_with_the_contact_but_never_downgrades() {
    let call = Call::new("").await;
    let contact = format!("script@{}", call.phone.address());
    for (cseq, protocol, parameter, follows) in [
        (2, Protocol::Tcp, "", false),
        (3, Protocol::Tcp, ";transport=tcp", true),
        (4, Protocol::Udp, "", true),
        (5, Protocol::Tls, ";transport=tls", true),
        (6, Protocol::Tcp, ";transport=tcp", false),
        (7, Protocol::Udp, "", false),
    ] {
        let request = call.request("UPDATE", cseq).replace(&contact, &format!("{contact}{parameter}"));
        assert_eq!(call.inject_and_check_flow(&request, protocol, &call.phone), follows, "{request}");
    }
}

#[tokio::test]
async fn unanswered_probe_is_resent_to_the_new_address() {
    let (mut call, new) = (Call::new("").await, other_host().await);
    call.leg.send_options().unwrap();
    let (lost, _) = call.phone.request("OPTIONS").await;
    new.send(call.request("UPDATE", 2), call.ua.address).await;
    let (resent, from) = new.request("OPTIONS").await;
    assert_eq!(resent.headers.cseq(), lost.headers.cseq());
    new.send(response_to(&resent, 200, "", None).to_bytes(), from).await;
    assert_eq!(call.events.next().await, LegEvent::Moved);
    assert_eq!(call.events.next().await, LegEvent::Replied { status: 200 });
}
