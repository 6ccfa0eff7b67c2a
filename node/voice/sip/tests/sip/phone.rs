//! Tests `Phone` against a minimal PBX: digest registration and a challenged call.

use crate::common::{HandlerEvent, LOOPBACK, TestUa, events, next_token, sdp, test_ua};
use std::time::SystemTime;
use strowger_sip::digest::{Algorithm, Challenge, DigestResponse, DigestVerdict, Verifier, ha1};
use strowger_sip::leg::{LegEndedBy, LegEvent};
use strowger_sip::message::{HeaderName, Request, Response};
use strowger_sip::phone::{Phone, PhoneConfig, PhoneError};
use strowger_sip::registrar::{ExpiryBounds, RegisterRequest, parse_register, with_bindings};
use strowger_sip::transport::Protocol;

struct MockPbx {
    ua: TestUa,
    challenge: Challenge,
    verifier: Verifier,
}

impl MockPbx {
    fn new(algorithm: Algorithm) -> Self {
        Self {
            ua: test_ua(),
            challenge: Challenge { realm: "demo.invalid".to_owned(), algorithms: vec![algorithm] },
            verifier: Verifier::new(),
        }
    }

    fn is_authorised(&self, request: &Request) -> bool {
        let Some(digest) = DigestResponse::from_request(request, "demo.invalid") else {
            return false;
        };
        let secret = ha1(digest.algorithm, "1001", "demo.invalid", "right");
        let method = request.method.as_str();
        let verdict = self.verifier.verify(&digest, LOOPBACK, method, &secret, SystemTime::now());
        verdict == DigestVerdict::Valid
    }

    fn with_challenge(&self, mut response: Response) -> Response {
        let now = SystemTime::now();
        let values = self.challenge.header_values(&self.verifier, LOOPBACK, now, false);
        for value in values {
            response.headers.push(HeaderName::WwwAuthenticate, value);
        }
        response
    }

    async fn serve(&self) -> ! {
        let bounds = ExpiryBounds { min_s: 10, max_s: 600, default_s: 300 };
        let mut legs = Vec::new();
        loop {
            match self.ua.next_event().await {
                HandlerEvent::Request(incoming) => {
                    let response = if self.is_authorised(incoming.request()) {
                        let Ok(RegisterRequest::Update(list)) = parse_register(incoming.request(), bounds) else {
                            panic!("expected an update");
                        };
                        let listed = list.iter().map(|binding| (binding, binding.expires_s));
                        with_bindings(incoming.response(200), listed)
                    } else {
                        self.with_challenge(incoming.response(401))
                    };
                    incoming.respond(&response);
                }
                HandlerEvent::Invite(invite) if !self.is_authorised(invite.request()) => {
                    let response = self.with_challenge(invite.response(401));
                    invite.reject(&response);
                }
                HandlerEvent::Invite(invite) => {
                    let (sink, events) = events();
                    let leg = invite.accept(next_token(), sink).unwrap();
                    leg.answer(sdp(2)).unwrap();
                    legs.push((leg, events));
                }
                _ => panic!("unexpected"),
            }
        }
    }

    fn phone(&self, protocol: Protocol, password: &str) -> Phone {
        let server = match protocol {
            Protocol::Tcp => self.ua.tcp,
            _ => self.ua.address,
        };
        let config = PhoneConfig {
            ip: LOOPBACK,
            port: 0,
            protocol,
            server,
            domain: "demo.invalid".to_owned(),
            user: "1001".to_owned(),
            password: password.to_owned(),
        };
        Phone::start(config).unwrap().0
    }
}

#[tokio::test]
async fn phone_registers_and_calls_with_md5_and_sha256() {
    for algorithm in [Algorithm::Md5, Algorithm::Sha256] {
        for protocol in [Protocol::Udp, Protocol::Tcp] {
            let pbx = MockPbx::new(algorithm);
            let phone = pbx.phone(protocol, "right");
            let scenario = async {
                assert_eq!(phone.register(3_600).await.unwrap(), 600);
                let (sink, mut phone_events) = events();
                let leg = phone.call("4008", Some(sdp(1)), sink).unwrap();
                assert!(matches!(phone_events.next().await, LegEvent::Answered { .. }));
                leg.ack(None).unwrap();
                leg.bye(None).unwrap();
                let by = LegEndedBy::Us;
                assert_eq!(phone_events.next().await, LegEvent::Ended { by, q850: None });
            };
            tokio::select! {
                _ = pbx.serve() => {}
                () = scenario => {}
            }
        }
    }
}

#[tokio::test]
async fn wrong_password_is_refused() {
    let pbx = MockPbx::new(Algorithm::Md5);
    let phone = pbx.phone(Protocol::Udp, "wrong");
    tokio::select! {
        _ = pbx.serve() => {}
        result = phone.register(60) => {
            assert!(matches!(result, Err(PhoneError::Refused { status: 401, .. })), "{result:?}");
        }
    }
}
