//! Subscriptions (RFC 6665): parses SUBSCRIBE and builds NOTIFY for three event packages: `dialog` for BLF (RFC 4235),
//! `presence` (RFC 3856), and `message-summary` for MWI (RFC 3842).
//!
//! Stateless: the daemon stores the subscriptions. Every NOTIFY carries the full state.

use crate::dialog::Dialog;
use crate::message::{HeaderName, Method, Request, Uri};
use std::fmt::Write;

/// Maximum length of a stored Event header; longer ones are rejected.
const EVENT_BYTES_MAX: usize = 128;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventPackage {
    /// `dialog`: busy lamp field (BLF).
    Dialog,
    /// `presence`: for buddy lists on phones and softphones.
    Presence,
    /// `message-summary`: message waiting indication (MWI).
    MessageSummary,
}

impl EventPackage {
    /// The value of our Allow-Events header.
    #[must_use]
    pub fn allow_events() -> &'static str {
        "dialog, presence, message-summary"
    }

    /// Parses an Event header. `None` if the package is unknown or the header is too long to store.
    #[must_use]
    pub fn from_event(event: &str) -> Option<Self> {
        let name = event.split(';').next()?.trim();
        match name {
            _ if event.len() > EVENT_BYTES_MAX => None,
            "dialog" => Some(Self::Dialog),
            "presence" => Some(Self::Presence),
            "message-summary" => Some(Self::MessageSummary),
            _ => None,
        }
    }

    #[must_use]
    pub fn content_type(self) -> &'static str {
        match self {
            Self::Dialog => "application/dialog-info+xml",
            Self::Presence => "application/pidf+xml",
            Self::MessageSummary => "application/simple-message-summary",
        }
    }

    /// Whether the subscriber accepts this package's content type. A missing Accept header implies that it does.
    #[must_use]
    pub fn is_accepted(self, request: &Request) -> bool {
        let accepted = request.headers.list(&HeaderName::Accept);
        let is_match = |range: &&str| {
            let range = range.split(';').next().unwrap_or_default().trim();
            [self.content_type(), "application/*", "*/*"].iter().any(|allowed| range.eq_ignore_ascii_case(allowed))
        };
        accepted.is_empty() || accepted.iter().any(is_match)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SubscriptionState {
    /// Active for this many more seconds.
    Active(u32),
    /// Terminated: the phone unsubscribed or did not refresh.
    Ended,
    /// Terminated: the monitored resource no longer exists.
    NoResource,
}

/// Builds a NOTIFY with this CSeq in a subscription's dialog. The caller sends it over the dialog's flow, and the
/// endpoint adds our Contact.
#[must_use]
pub fn notify(
    dialog: &mut Dialog,
    cseq: u32,
    event: &str,
    state: SubscriptionState,
    (package, document): (EventPackage, String),
) -> Request {
    dialog.local_cseq = cseq.saturating_sub(1);
    let mut request = dialog.request(Method::Notify);
    let value = match state {
        SubscriptionState::Active(remaining_s) => format!("active;expires={remaining_s}"),
        SubscriptionState::Ended => "terminated;reason=timeout".to_owned(),
        SubscriptionState::NoResource => "terminated;reason=noresource".to_owned(),
    };
    let headers = &mut request.headers;
    headers.push(HeaderName::Event, event);
    headers.push(HeaderName::SubscriptionState, value);
    headers.push(HeaderName::ContentType, package.content_type());
    request.body = document.into();
    request
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchedDialog {
    /// Unique within the document.
    pub id: String,
    pub is_initiator: bool,
    /// Ringing; otherwise the call has been answered.
    pub is_ringing: bool,
}

/// Placeholder for the local and remote tags of a ringing dialog in the dialog-info document. To pick up the call with
/// a BLF key, the phone sends these tags in Replaces, with the dialog's `id` as the Call-ID.
pub const PICKUP_TAG: &str = "pickup";

/// The dialog-info document listing the calls of the phone at `entity` (RFC 4235 §4).
///
/// The real dialog identifiers are hidden, because a watcher could use them to send requests in the dialog. The other
/// party is hidden too, because some phones would call it when the BLF key is pressed; the monitored phone is listed as
/// both the local and the remote party. An idle phone is reported with one terminated dialog, because some phones do
/// not clear the BLF otherwise.
#[must_use]
pub fn dialog_info(entity: &Uri, version: u32, dialogs: &[WatchedDialog]) -> String {
    let entity = entity.to_string();
    let mut xml = Xml::new();
    let version = version.to_string();
    xml.open(
        "dialog-info",
        &[
            ("xmlns", "urn:ietf:params:xml:ns:dialog-info"),
            ("version", &version),
            ("state", "full"),
            ("entity", &entity),
        ],
    );
    for dialog in dialogs {
        let direction = if dialog.is_initiator { "initiator" } else { "recipient" };
        let id = dialog.id.as_str();
        let pickup_attributes = [
            ("id", id),
            ("call-id", id),
            ("local-tag", PICKUP_TAG),
            ("remote-tag", PICKUP_TAG),
            ("direction", direction),
        ];
        let basic_attributes = [("id", id), ("direction", direction)];
        if dialog.is_ringing {
            xml.open("dialog", &pickup_attributes);
        } else {
            xml.open("dialog", &basic_attributes);
        }
        let state = if dialog.is_ringing { "early" } else { "confirmed" };
        xml.element("state", &[], state);
        // Some phones call one of these addresses to pick the call up.
        for side in ["local", "remote"].iter().filter(|_| dialog.is_ringing) {
            xml.open(side, &[]);
            xml.element("identity", &[], &entity);
            xml.element("target", &[("uri", &entity)], "");
            xml.close(side);
        }
        xml.close("dialog");
    }
    if dialogs.is_empty() {
        xml.open("dialog", &[("id", "none")]);
        xml.element("state", &[], "terminated");
        xml.close("dialog");
    }
    xml.close("dialog-info");
    xml.0
}

/// A user's presence state (RFC 4480 §3.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// No phone is reachable.
    Away,
    Available,
    Ringing,
    Dnd,
    OnThePhone,
}

/// The PIDF presence document for `entity` (RFC 3863, RFC 4480).
#[must_use]
pub fn presence_info(entity: &Uri, presence: Presence) -> String {
    let entity = entity.to_string();
    let (basic, activity, note) = match presence {
        Presence::Away => ("closed", None, "Not available"),
        Presence::Available => ("open", None, "Available"),
        Presence::Ringing => ("open", Some("rpid:busy"), "Ringing"),
        Presence::Dnd => ("open", Some("rpid:busy"), "Do not disturb"),
        Presence::OnThePhone => ("open", Some("rpid:on-the-phone"), "On the phone"),
    };
    let mut xml = Xml::new();
    xml.open(
        "presence",
        &[
            ("xmlns", "urn:ietf:params:xml:ns:pidf"),
            ("xmlns:dm", "urn:ietf:params:xml:ns:pidf:data-model"),
            ("xmlns:rpid", "urn:ietf:params:xml:ns:pidf:rpid"),
            ("entity", &entity),
        ],
    );
    xml.open("tuple", &[("id", "phone")]);
    xml.open("status", &[]);
    xml.element("basic", &[], basic);
    xml.close("status");
    xml.element("contact", &[], &entity);
    xml.close("tuple");
    xml.element("note", &[], note);
    if let Some(activity) = activity {
        xml.open("dm:person", &[("id", "person")]);
        xml.open("rpid:activities", &[]);
        xml.element(activity, &[], "");
        xml.close("rpid:activities");
        xml.close("dm:person");
    }
    xml.close("presence");
    xml.0
}

/// The MWI body with the new and old voicemail counts for `entity` (RFC 3842 §5.2).
#[must_use]
pub fn message_summary(entity: &Uri, new: usize, old: usize) -> String {
    let waiting = if new > 0 { "yes" } else { "no" };
    format!(
        "Messages-Waiting: {waiting}\r\nMessage-Account: {entity}\r\n\
         Voice-Message: {new}/{old} (0/0)\r\n"
    )
}

/// A minimal XML writer. Names are trusted; attribute values and text are escaped.
struct Xml(String);

impl Xml {
    fn new() -> Self {
        Self("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".to_owned())
    }

    fn open(&mut self, name: &str, attributes: &[(&str, &str)]) {
        self.0.push('<');
        self.0.push_str(name);
        for (name, value) in attributes {
            self.0.push(' ');
            self.0.push_str(name);
            self.0.push_str("=\"");
            self.text(value);
            self.0.push('"');
        }
        self.0.push('>');
    }

    fn close(&mut self, name: &str) {
        // Writing to a String cannot fail.
        let _ = write!(self.0, "</{name}>");
    }

    fn element(&mut self, name: &str, attributes: &[(&str, &str)], text: &str) {
        self.open(name, attributes);
        self.text(text);
        self.close(name);
    }

    /// Escapes text or an attribute value, dropping characters that XML cannot represent.
    fn text(&mut self, text: &str) {
        for c in text.chars() {
            match c {
                '&' => self.0.push_str("&amp;"),
                '<' => self.0.push_str("&lt;"),
                '>' => self.0.push_str("&gt;"),
                '"' => self.0.push_str("&quot;"),
                '\'' => self.0.push_str("&apos;"),
                '\u{fffe}' | '\u{ffff}' => {}
                c if c.is_control() => {}
                c => self.0.push(c),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{Message, parse};
    use crate::token::LegToken;
    use crate::transport::Flow;

    fn subscribe(lines: &str) -> Request {
        let text = format!(
            "SUBSCRIBE sip:1002@demo.invalid SIP/2.0\r\n\
             Via: SIP/2.0/UDP 10.0.0.1:5060;rport;branch=z9hG4bKx\r\n\
             From: <sip:1001@demo.invalid>;tag=phone\r\nTo: <sip:1002@demo.invalid>\r\n\
             Call-ID: x\r\nCSeq: 1 SUBSCRIBE\r\nContact: <sip:1001@10.0.0.1:5060>\r\n\
             Record-Route: <sip:p1;lr>, <sip:p2;lr>\r\nMax-Forwards: 70\r\n{lines}\r\n"
        );
        match parse(text.as_bytes()) {
            Ok(Message::Request(request)) => request,
            other => panic!("not a request: {other:?}"),
        }
    }

    #[test]
    fn parses_event_packages() {
        let long = format!("dialog;id={}", "1".repeat(EVENT_BYTES_MAX));
        for (event, package) in [
            ("dialog", Some(EventPackage::Dialog)),
            ("dialog;sla", Some(EventPackage::Dialog)),
            (" presence ;id=7", Some(EventPackage::Presence)),
            ("presence.winfo", None),
            ("message-summary", Some(EventPackage::MessageSummary)),
            ("refer", None),
            ("", None),
            (&long, None),
        ] {
            assert_eq!(EventPackage::from_event(event), package, "{event}");
            let is_advertised = EventPackage::allow_events().split(", ").any(|name| name == event);
            assert!(!is_advertised || package.is_some());
        }
    }

    #[test]
    fn accept_header_selects_content_types() {
        for (lines, dialog, presence) in [
            ("", true, true),
            ("Accept: */*\r\n", true, true),
            ("Accept: application/xml, Application/Dialog-Info+xml;v=1\r\n", true, false),
            ("Accept: application/pidf+xml\r\n", false, true),
        ] {
            let request = subscribe(lines);
            assert_eq!(EventPackage::Dialog.is_accepted(&request), dialog, "{lines}");
            assert_eq!(EventPackage::Presence.is_accepted(&request), presence, "{lines}");
        }
    }

    #[test]
    fn notify_follows_the_subscription_dialog() {
        let (local, phone) = ("10.0.0.9:5060", "10.0.0.1:5060");
        let flow = Flow::udp(local.parse().expect("valid"), phone.parse().expect("valid"));
        let token = LegToken { index: 0, n: 0, epoch: 0 };
        let mut dialog = Dialog::from_invite(&subscribe(""), token, "ours".to_owned(), flow);
        let mut notify_text = |cseq, state| {
            let document = (EventPackage::Dialog, "<x/>".to_owned());
            let request = notify(&mut dialog, cseq, "dialog;id=1", state, document);
            String::from_utf8_lossy(&request.to_bytes()).into_owned()
        };
        assert_eq!(
            notify_text(7, SubscriptionState::Active(60)),
            "NOTIFY sip:1001@10.0.0.1:5060 SIP/2.0\r\nMax-Forwards: 70\r\nRoute: <sip:p1;lr>\r\n\
             Route: <sip:p2;lr>\r\nFrom: <sip:1002@demo.invalid>;tag=ours\r\n\
             To: <sip:1001@demo.invalid>;tag=phone\r\nCall-ID: x\r\nCSeq: 7 NOTIFY\r\n\
             Event: dialog;id=1\r\n\
             Subscription-State: active;expires=60\r\n\
             Content-Type: application/dialog-info+xml\r\nContent-Length: 4\r\n\r\n<x/>"
        );
        let last = notify_text(9, SubscriptionState::NoResource);
        assert!(last.contains("CSeq: 9 NOTIFY\r\n"));
        assert!(last.contains("Subscription-State: terminated;reason=noresource\r\n"));
    }

    #[test]
    fn dialog_info_hides_the_remote_party() {
        let entity = Uri::sip(Some("a&<\"b\">'c\u{7}"), "demo.invalid", None);
        let call = |id: &str, is_initiator, is_ringing| WatchedDialog { id: id.to_owned(), is_initiator, is_ringing };
        let calls = [call("leg_1", false, true), call("leg_2", true, false)];
        let document = dialog_info(&entity, 3, &calls);
        let escaped = entity.to_string();
        let escaped = escaped.replace('&', "&amp;").replace('\'', "&apos;");
        let side = format!("<identity>{escaped}</identity><target uri=\"{escaped}\"></target>");
        let ringing = format!(
            "<dialog id=\"leg_1\" call-id=\"leg_1\" local-tag=\"pickup\" remote-tag=\"pickup\" \
             direction=\"recipient\"><state>early</state><local>{side}</local><remote>{side}</remote>\
             </dialog>"
        );
        assert!(document.contains(&ringing), "{document}");
        assert!(
            document.ends_with(
                "<dialog id=\"leg_2\" direction=\"initiator\"><state>confirmed</state></dialog>\
                 </dialog-info>"
            ),
            "{document}"
        );
        assert_eq!(document.matches('<').count(), document.matches('>').count());
        let idle = dialog_info(&entity, 4, &[]);
        let terminated = "<dialog id=\"none\"><state>terminated</state></dialog>";
        assert!(idle.contains(terminated), "{idle}");
    }

    #[test]
    fn mwi_is_set_only_by_new_messages() {
        let entity = Uri::sip(Some("1002"), "demo.invalid", None);
        for (new, old, waiting) in [(2, 8, "yes"), (0, 3, "no")] {
            let text = message_summary(&entity, new, old);
            let lines: Vec<&str> = text.split_terminator("\r\n").collect();
            let waiting = format!("Messages-Waiting: {waiting}");
            let count = format!("Voice-Message: {new}/{old} (0/0)");
            let account = "Message-Account: sip:1002@demo.invalid";
            assert_eq!(lines, [waiting.as_str(), account, count.as_str()]);
        }
    }

    #[test]
    fn presence_maps_to_pidf_status_and_activity() {
        let entity = Uri::sip(Some("1002"), "demo.invalid", None);
        for (presence, basic, activity) in [
            (Presence::Away, "closed", None),
            (Presence::Available, "open", None),
            (Presence::Ringing, "open", Some("<rpid:busy>")),
            (Presence::OnThePhone, "open", Some("<rpid:on-the-phone>")),
        ] {
            let document = presence_info(&entity, presence);
            assert!(document.contains(&format!("<basic>{basic}</basic>")));
            let found = activity.is_none_or(|activity| document.contains(activity));
            assert!(found, "{document}");
            assert_eq!(activity.is_some(), document.contains("<dm:person"));
        }
    }
}
