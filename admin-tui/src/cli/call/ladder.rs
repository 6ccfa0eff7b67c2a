//! `strowger call trace`: a call's SIP messages from all nodes, interleaved with PBX events. `trunk trace` and
//! `extension trace` show REGISTER and OPTIONS in the same format.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use strowger_api::ops::{self, Request};
use strowger_api::{LadderStep, SipTrace};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// Arguments of `call trace`.
#[derive(Debug, clap::Args)]
pub struct LadderArgs {
    /// ID of an active or ended call
    pub id: String,
    #[command(flatten)]
    pub form: TraceArgs,
}

/// Output options for a SIP trace.
#[derive(Debug, clap::Args)]
pub struct TraceArgs {
    /// Show full SIP messages
    #[arg(long)]
    pub full: bool,
    /// Write a pcap file for Wireshark instead; overwritten if it exists
    #[arg(long, value_name = "FILE", conflicts_with = "full")]
    pub pcap: Option<PathBuf>,
    /// Mask all but the last four digits of external numbers, for sharing the trace
    #[arg(long)]
    pub hide_numbers: bool,
}

/// Prints a call's SIP ladder, or writes it as pcap.
pub fn run(session: &Session, args: &LadderArgs) -> Result<Exit, Failure> {
    show(session, ops::call_ladder(&args.id).cast(), &args.form)
}

/// Shows a SIP trace, or writes it as pcap.
pub fn show(session: &Session, mut request: Request<SipTrace>, args: &TraceArgs) -> Result<Exit, Failure> {
    if args.hide_numbers {
        request = request.param("numbers", "last4");
    }
    if session.output == Output::Json && args.pcap.is_none() {
        let ladder = session.client.call(request.json())?;
        return session.print(&render::json(&ladder));
    }
    let ladder = session.client.call(request)?;
    for node in &ladder.unresponsive_nodes {
        let node = text::sanitise(node);
        eprintln!("{node} is not responding; some of its SIP messages may be missing");
    }
    if !ladder.steps.iter().any(|step| step.text.is_some()) {
        eprintln!(
            "no SIP trace: nodes retain only recent messages, and none with ladder = \
             false in the node file"
        );
    }
    if let Some(file) = &args.pcap {
        return write_pcap(session, &ladder, file);
    }
    if session.output == Output::Csv {
        let steps = ladder.steps.iter().map(|step| json!(step));
        let steps: Vec<Value> = steps.collect();
        return session.print(&render::list(Output::Csv, &shape::LADDER, &steps));
    }
    session.print(&render_ladder(&ladder.steps, &session.zone(), args.full))
}

fn render_ladder(steps: &[LadderStep], zone: &TimeZone, full: bool) -> String {
    let rows = steps.iter().map(|step| {
        let time = step.at.parse::<Timestamp>().map(|at| {
            let at = at.to_zoned_datetime(zone.clone());
            at.strftime("%H:%M:%S%.3f").to_string()
        });
        let (peer, direction) = match (&step.text, step.is_sent) {
            (None, _) => (None, "*"),
            (Some(_), true) => (step.to.as_deref(), "<--"),
            (Some(_), false) => (step.from.as_deref(), "-->"),
        };
        let fields = step.fields.iter().filter(|(_, value)| !value.is_null());
        let fields = fields.map(|(name, value)| format!("{name} {}", render::cell(name, value)));
        let fields: Vec<String> = fields.collect();
        let what = format!("{}  {}", step.what, fields.join(", "));
        json!({
            "time": time.unwrap_or_else(|_| step.at.to_string()),
            "peer": peer.unwrap_or_default(),
            "way": direction,
            "node": step.node.as_deref().unwrap_or_default(),
            "what": what.trim_end(),
        })
    });
    let rows: Vec<Value> = rows.collect();
    let table = render::list(Output::Table, &shape::LADDER, &rows);
    if !full {
        return table;
    }
    let mut lines = table.lines();
    // Header row.
    let mut out = format!("{}\n", lines.next().unwrap_or_default());
    for (line, step) in lines.zip(steps) {
        out.push_str(&format!("{line}\n"));
        for line in step.text.iter().flat_map(|text| text.lines()) {
            out.push_str(format!("    {}", text::sanitise(line)).trim_end());
            out.push('\n');
        }
    }
    out
}

fn write_pcap(session: &Session, ladder: &SipTrace, file: &Path) -> Result<Exit, Failure> {
    let name = file.display().to_string();
    std::fs::write(file, encode_pcap(&ladder.steps)).map_err(|error| Failure::write(file, error))?;
    session.print(&format!("{}\n", text::sanitise(&name)))
}

/// Encodes the messages as pcap: <https://www.ietf.org/archive/id/draft-ietf-opsawg-pcap-05.html>. TCP messages are
/// also written as UDP datagrams, so that each is one packet.
fn encode_pcap(steps: &[LadderStep]) -> Vec<u8> {
    /// Link type for packets that start with the IP header.
    const RAW_IP: u32 = 101;
    let mut out = Vec::new();
    out.extend(0xa1b2_c3d4_u32.to_le_bytes());
    out.extend([2, 0, 4, 0]);
    for number in [0, 0, 262_144, RAW_IP] {
        out.extend(number.to_le_bytes());
    }
    for step in steps {
        let address = |end: &Option<String>| end.as_ref()?.parse::<SocketAddr>().ok();
        let (Some(text), Some(from), Some(to), Ok(at)) =
            (&step.text, address(&step.from), address(&step.to), step.at.parse::<Timestamp>())
        else {
            continue;
        };
        let packet = udp_packet(from, to, text.as_bytes());
        let micros = u32::try_from(at.subsec_microsecond()).unwrap_or(0);
        let seconds = u32::try_from(at.as_second()).unwrap_or(0);
        let length = u32::try_from(packet.len()).unwrap_or(0);
        for number in [seconds, micros, length, length] {
            out.extend(number.to_le_bytes());
        }
        out.extend(packet);
    }
    out
}

/// Builds a UDP datagram (RFC 768) in an IP packet (RFC 791, RFC 8200).
fn udp_packet(from: SocketAddr, to: SocketAddr, body: &[u8]) -> Vec<u8> {
    /// Maximum UDP payload size.
    const MAX_PAYLOAD: usize = 65_507;
    const UDP: u8 = 17;
    let body = body.get(..MAX_PAYLOAD).unwrap_or(body);
    let length = u16::try_from(body.len() + 8).unwrap_or(u16::MAX);
    let mut datagram = Vec::with_capacity(body.len() + 8);
    for number in [from.port(), to.port(), length, 0] {
        datagram.extend(number.to_be_bytes());
    }
    datagram.extend(body);
    let mut addresses = Vec::new();
    for end in [from.ip(), to.ip()] {
        match end {
            IpAddr::V4(ip) => addresses.extend(ip.octets()),
            IpAddr::V6(ip) => addresses.extend(ip.octets()),
        }
    }
    let pseudo = [&addresses[..], &[0, UDP], &length.to_be_bytes()].concat();
    let sum = checksum(&[&pseudo, &datagram]);
    // A computed checksum of 0 is sent as 0xffff, since 0 means "no checksum" in UDP.
    let sum = if sum == 0 { u16::MAX } else { sum };
    datagram[6..8].copy_from_slice(&sum.to_be_bytes());
    let mut packet = if from.is_ipv4() {
        let total_length = length.saturating_add(20).to_be_bytes();
        let mut header = vec![0x45, 0, total_length[0], total_length[1], 0, 0, 0, 0, 64, UDP, 0, 0];
        header.extend(&addresses);
        let sum = checksum(&[&header]);
        header[10..12].copy_from_slice(&sum.to_be_bytes());
        header
    } else {
        let length = length.to_be_bytes();
        let mut header = vec![0x60, 0, 0, 0, length[0], length[1], UDP, 64];
        header.extend(&addresses);
        header
    };
    packet.extend(datagram);
    packet
}

/// Internet checksum (RFC 1071). Every part but the last must have an even length.
fn checksum(parts: &[&[u8]]) -> u16 {
    let pairs = parts.iter().flat_map(|part| part.chunks(2));
    let sum: u64 = pairs
        .map(|pair| match *pair {
            [high, low] => u64::from(u16::from_be_bytes([high, low])),
            [high] => u64::from(high) << 8,
            _ => 0,
        })
        .sum();
    // Reducing modulo 0xffff is equivalent to the end-around carry.
    let folded = match sum % 0xffff {
        0 if sum > 0 => 0xffff,
        rest => rest,
    };
    !u16::try_from(folded).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps() -> Vec<LadderStep> {
        let text = "INVITE sip:4008@demo SIP/2.0\r\nCall-ID: x\r\n\r\n";
        let fields = json!({"queue": "main", "agent": null});
        vec![
            LadderStep {
                at: "2026-11-22T01:38:35.123456Z".into(),
                kind: "message".to_owned(),
                what: "INVITE sip:4008@demo SIP/2.0".to_owned(),
                node: Some("node_1".into()),
                from: Some("192.0.2.20:5060".to_owned()),
                to: Some("192.0.2.10:5060".to_owned()),
                text: Some(text.to_owned()),
                ..LadderStep::default()
            },
            LadderStep {
                at: "2026-11-22T01:38:35.125Z".into(),
                kind: "event".to_owned(),
                what: "call.queued".to_owned(),
                fields: fields.as_object().cloned().unwrap_or_default(),
                ..LadderStep::default()
            },
        ]
    }

    #[test]
    fn ladder_interleaves_messages_and_events() {
        let zone = TimeZone::get("Asia/Shanghai").expect("valid time zone");
        let text = render_ladder(&steps(), &zone, false);
        let lines: Vec<&str> = text.lines().skip(1).collect();
        assert!(lines[0].starts_with("09:38:35.123  192.0.2.20:5060  -->"), "{text}");
        assert!(lines[1].ends_with("call.queued  queue main"), "{text}");
        let full = render_ladder(&steps(), &zone, true);
        assert!(full.contains("\n    Call-ID: x\n"), "{full}");
    }

    #[test]
    fn pcap_has_valid_lengths_and_checksums() {
        let bytes = encode_pcap(&steps());
        let (headers, packet) = bytes.split_at(24 + 16);
        assert!(headers.starts_with(&[0xd4, 0xc3, 0xb2, 0xa1, 2, 0, 4, 0]));
        let length = u32::from_le_bytes([headers[32], headers[33], headers[34], headers[35]]);
        assert_eq!(usize::try_from(length), Ok(packet.len()));
        let (ip, datagram) = packet.split_at(20);
        assert_eq!(checksum(&[ip]), 0, "a valid IP header checksums to 0");
        let length = u16::try_from(datagram.len()).expect("length fits in u16").to_be_bytes();
        let pseudo = [&ip[12..20], &[0, 17], &length[..]].concat();
        assert_eq!(checksum(&[&pseudo, datagram]), 0);
        assert!(datagram[8..].starts_with(b"INVITE"));
    }
}
