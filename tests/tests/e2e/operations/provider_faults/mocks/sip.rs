//! A mock SIP carrier whose callees answer immediately and hang up a second later. When the provider under test is a
//! bot, the carrier injects no faults.

use std::collections::BTreeMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use strowger_tests::phone::message::{Message, audio_sdp, response_to, uri_of};

use crate::operations::provider_faults::kinds::{Protocol, recipient_in};
use crate::operations::provider_faults::provider::{Outage, Provider, RETRY_AFTER, Reply};

const TALK_TIME: Duration = Duration::from_secs(1);
/// RFC 3261 §17.1.1.1.
const T1: Duration = Duration::from_millis(500);

pub fn error(outage: Outage) -> &'static str {
    match outage {
        Outage::Down => "503 Service Unavailable",
        Outage::Throttled => "503 CPS Limit Exceeded",
        Outage::OverQuota => "402 Insufficient Balance",
        Outage::ExpiredCredentials => "403 Account Expired",
        Outage::InternalError => "500 Server Internal Error",
    }
}

pub fn start(cell: Arc<Provider>) {
    let address = cell.kind.address();
    let bind = |port| UdpSocket::bind((address.ip(), port)).expect("the port is free");
    let carrier = Arc::new(Carrier { sip: bind(address.port()), rtp: bind(0), cell });
    std::thread::spawn(move || {
        let (mut dialogs, mut buffer) = (BTreeMap::<String, Sender<Message>>::new(), [0; 4_096]);
        while let Ok((length, node)) = carrier.sip.recv_from(&mut buffer) {
            let Some(message) = Message::parse(&buffer[..length]) else {
                continue;
            };
            match (message.method(), dialogs.get(&message.call_id())) {
                (Some("INVITE"), _) if message.tag("To").is_some() => carrier.send(&carrier.answer(&message), node),
                (Some("INVITE"), None) => {
                    let ((sender, inbox), carrier) = (channel(), Arc::clone(&carrier));
                    dialogs.insert(message.call_id(), sender);
                    std::thread::spawn(move || carrier.call(&message, node, &inbox));
                }
                (Some("INVITE" | "ACK") | None, Some(dialog)) => drop(dialog.send(message)),
                (Some("ACK") | None, None) => {}
                (Some(_), _) => carrier.send(&response_to(&message, 200), node),
            }
        }
    });
}

struct Carrier {
    sip: UdpSocket,
    rtp: UdpSocket,
    cell: Arc<Provider>,
}

impl Carrier {
    fn call(&self, invite: &Message, node: SocketAddr, inbox: &Receiver<Message>) {
        let is_ack = |message: &Message| message.method() == Some("ACK");
        self.send(&response_to(invite, 100), node);
        if self.cell.kind.protocol == Protocol::Bot {
            return self.retransmit(&self.answer(invite), node, inbox, is_ack);
        }
        let callee = recipient_in(&invite.start_line).expect("a callee");
        let response = match self.cell.accept(&callee, None) {
            Reply::Accept => self.answer(invite),
            Reply::Refuse(outage @ Outage::Throttled) => {
                self.response(invite, error(outage)).with("Retry-After", RETRY_AFTER.as_secs().to_string())
            }
            Reply::Refuse(outage) => self.response(invite, error(outage)),
            Reply::Reject => self.response(invite, "404 Not Found"),
            Reply::Empty => self.response(invite, "200 OK"),
            Reply::Lose => {
                // The 200 and its first two retransmissions are lost.
                std::thread::sleep(7 * T1);
                self.answer(invite)
            }
        };
        self.retransmit(&response, node, inbox, is_ack);
        if response.status() == Some(200) {
            std::thread::sleep(TALK_TIME);
            self.cell.stall(&callee);
            self.retransmit(&self.bye(invite, &response), node, inbox, |message| message.status().is_some());
        }
    }

    fn answer(&self, invite: &Message) -> Message {
        let rtp = self.rtp.local_addr().expect("bound");
        self.response(invite, "200 OK").with_sdp(audio_sdp(rtp.ip(), rtp.port(), "sendrecv", 1))
    }

    fn response(&self, invite: &Message, status: &str) -> Message {
        let mut response = response_to(invite, 200);
        response.start_line = format!("SIP/2.0 {status}");
        for (name, value) in &mut response.headers {
            if name == "To" && invite.tag("To").is_none() {
                value.push_str(";tag=carrier");
            }
        }
        response.with("Contact", format!("<sip:{}>", self.cell.kind.address()))
    }

    fn bye(&self, invite: &Message, answer: &Message) -> Message {
        let target = uri_of(invite.header("Contact").expect("Contact"));
        let branch = invite.branch().expect("a branch");
        Message::new(format!("BYE {target} SIP/2.0"))
            .with("Via", format!("SIP/2.0/UDP {};branch={branch}bye", self.cell.kind.address()))
            .with("Max-Forwards", "70")
            .with("From", answer.header("To").expect("To"))
            .with("To", invite.header("From").expect("From"))
            .with("Call-ID", invite.call_id())
            .with("CSeq", "1 BYE")
    }

    fn retransmit(
        &self,
        message: &Message,
        node: SocketAddr,
        inbox: &Receiver<Message>,
        is_confirmation: fn(&Message) -> bool,
    ) {
        for _ in 0..64 {
            self.send(message, node);
            if inbox.recv_timeout(T1).is_ok_and(|received| is_confirmation(&received)) {
                return;
            }
        }
    }

    fn send(&self, message: &Message, node: SocketAddr) {
        self.sip.send_to(&message.bytes(), node).expect("sent");
    }
}
