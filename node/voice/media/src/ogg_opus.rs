//! Ogg Opus (RFC 7845): reads audio files and writes recordings.
//!
//! Granule positions count at 48 kHz. `pre-skip` is the number of initial samples to discard while the decoder
//! converges.

use std::io::{self, Cursor};

use ::ogg::{OggReadError, PacketReader, PacketWriteEndInfo, PacketWriter};
use ::opus::{Application, Bitrate, Channels, Decoder, Encoder};

use crate::clip::SAMPLE_RATE;
use crate::decode::{ClipError, check_length, corrupt_error};
use crate::g711::{self, Law};
use crate::opus::PACKET_MAX;
use crate::rtp_clock;

/// The clock rate of granule positions.
const CLOCK_RATE: u32 = 48_000;
/// Offset of the first packet, after its page header.
const HEADER_OFFSET: usize = 28;
/// Minimum length of the identification header.
const HEADER_BYTES_MIN: usize = 19;

/// Samples per channel in the packets that we write (20 ms).
const FRAME: usize = 160;
/// One second per page, so that players can seek quickly.
const PACKETS_PER_PAGE: u32 = 50;
/// Maximum packet size.
const PACKET_BYTES: usize = 1_275;
/// Total bit rate of both channels, in bit/s.
const BIT_RATE: i32 = 48_000;

/// True for an Ogg file whose first stream is Opus.
pub(crate) fn is_opus(bytes: &[u8]) -> bool {
    let first = bytes.get(HEADER_OFFSET..).unwrap_or_default();
    bytes.starts_with(b"OggS") && first.starts_with(b"OpusHead")
}

/// Reads a file into 8 kHz mono samples.
pub(crate) fn read(bytes: &[u8]) -> Result<Vec<i16>, ClipError> {
    let mut packets = PacketReader::new(Cursor::new(bytes));
    let describe = |error: &OggReadError| match error {
        OggReadError::ReadError(_) => "unexpected end of file".to_owned(),
        _ => error.to_string(),
    };
    let head = packets.read_packet().map_err(|error| corrupt(0, &describe(&error)))?;
    let head = head.map(|packet| packet.data).unwrap_or_default();
    let (pre_skip, mut decoder) = parse_header(&head)?;
    let (mut pcm, mut frame) = (Vec::new(), [0; PACKET_MAX]);
    let (mut end, mut is_finished) = (0, false);
    while !is_finished {
        let packet = packets.read_packet();
        let packet = packet.map_err(|error| corrupt(pcm.len(), &describe(&error)))?;
        let Some(packet) = packet else { break };
        (end, is_finished) = (packet.absgp_page(), packet.last_in_stream());
        if packet.data.starts_with(b"OpusTags") || packet.data.is_empty() {
            continue;
        }
        let count = decoder.decode(&packet.data, &mut frame, false);
        let count = count.map_err(|error| corrupt(pcm.len(), error.description()))?;
        pcm.extend_from_slice(frame.get(..count).unwrap_or_default());
        check_length(pcm.len(), SAMPLE_RATE)?;
    }
    let end = end / u64::from(rtp_clock::rate_ratio(CLOCK_RATE));
    // The last granule position includes the pre-skip, so trim the end first (RFC 7845 §4).
    pcm.truncate(usize::try_from(end).unwrap_or(usize::MAX));
    pcm.drain(..pre_skip.min(pcm.len()));
    if pcm.is_empty() {
        return Err(corrupt(0, "no audio found"));
    }
    Ok(pcm)
}

fn corrupt(samples: usize, reason: &str) -> ClipError {
    corrupt_error(samples, SAMPLE_RATE, reason)
}

/// Parses the identification header. Returns the pre-skip in samples, and a decoder.
fn parse_header(head: &[u8]) -> Result<(usize, Decoder), ClipError> {
    if head.len() < HEADER_BYTES_MIN {
        return Err(corrupt(0, "truncated header"));
    }
    let byte = |index: usize| head.get(index).copied().unwrap_or(0);
    let unsupported = |field: &'static str, index: usize| ClipError::Unsupported {
        field,
        value: u32::from(byte(index)),
        offset: HEADER_OFFSET + index,
    };
    // The upper four bits are the major version, which marks incompatible changes.
    if byte(8) >= 16 {
        return Err(unsupported("version", 8));
    }
    // Mono or stereo, with channel mapping family 0.
    if !(1..=2).contains(&byte(9)) || byte(18) != 0 {
        return Err(unsupported("channels", 9));
    }
    let pre_skip = u32::from(u16::from_le_bytes([byte(10), byte(11)])) / rtp_clock::rate_ratio(CLOCK_RATE);
    let gain = i32::from(i16::from_le_bytes([byte(16), byte(17)]));
    let decoder = Decoder::new(SAMPLE_RATE, Channels::Mono).and_then(|mut decoder| {
        decoder.set_gain(gain)?;
        Ok(decoder)
    });
    let decoder = decoder.map_err(|error| corrupt(0, error.description()))?;
    Ok((usize::try_from(pre_skip).unwrap_or(0), decoder))
}

/// A streaming writer for stereo files, fed with 8 kHz audio.
pub struct OpusWriter {
    encoder: Encoder,
    pages: Pages,
    /// Interleaved samples that do not fill a packet yet.
    pending: Vec<i16>,
    /// Initial samples that a player discards.
    pre_skip: u64,
    /// Samples per channel so far.
    samples: u64,
    /// Audio packets so far.
    packets: u32,
}

struct Pages {
    writer: PacketWriter<'static, Vec<u8>>,
    /// The Ogg stream serial number.
    serial: u32,
}

impl Pages {
    /// Adds a packet that ends at `samples`, counted at 8 kHz.
    fn add(&mut self, packet: Vec<u8>, end: PacketWriteEndInfo, samples: u64) -> io::Result<()> {
        let position = samples * u64::from(rtp_clock::rate_ratio(CLOCK_RATE));
        self.writer.write_packet(packet, self.serial, end, position)
    }
}

impl OpusWriter {
    /// Starts a file with these `NAME=value` comments (RFC 7845 §5.2). `serial` is the random Ogg stream serial number.
    pub fn with_comments(comments: &[String], serial: u32) -> io::Result<Self> {
        let (encoder, pre_skip) = encoder().map_err(io::Error::other)?;
        let mut pages = Pages { writer: PacketWriter::new(Vec::new()), serial };
        let skipped = u16::try_from(pre_skip * rtp_clock::rate_ratio(CLOCK_RATE)).unwrap_or(0);
        let mut head = b"OpusHead\x01\x02".to_vec();
        head.extend(skipped.to_le_bytes());
        head.extend(SAMPLE_RATE.to_le_bytes());
        // Zero gain, and channel mapping family 0.
        head.extend([0, 0, 0]);
        pages.add(head, PacketWriteEndInfo::EndPage, 0)?;

        let length_bytes = |value: usize| u32::try_from(value).unwrap_or(0).to_le_bytes();
        let mut tags = b"OpusTags".to_vec();
        tags.extend(length_bytes("strowger".len()));
        tags.extend(b"strowger");
        tags.extend(length_bytes(comments.len()));
        for comment in comments {
            tags.extend(length_bytes(comment.len()));
            tags.extend(comment.bytes());
        }
        pages.add(tags, PacketWriteEndInfo::EndPage, 0)?;
        Ok(Self { encoder, pages, pending: Vec::new(), pre_skip: u64::from(pre_skip), samples: 0, packets: 0 })
    }

    /// Adds interleaved samples. Returns the next bytes of the file, possibly none.
    pub fn write(&mut self, pcm: &[i16]) -> io::Result<Vec<u8>> {
        self.pending.extend_from_slice(pcm);
        self.samples += u64::try_from(pcm.len() / 2).unwrap_or(0);
        let pending = std::mem::take(&mut self.pending);
        // Always keep some samples back, so that `finish` can write the final packet.
        let ready = pending.len().saturating_sub(1) / (2 * FRAME) * (2 * FRAME);
        let (ready, rest) = pending.split_at(ready);
        for frame in ready.as_chunks::<{ 2 * FRAME }>().0 {
            self.add(frame, None)?;
        }
        self.pending = rest.to_vec();
        Ok(std::mem::take(self.pages.writer.inner_mut()))
    }

    /// Ends the file. Returns its last bytes.
    pub fn finish(mut self) -> io::Result<Vec<u8>> {
        // Append `pre_skip` samples of silence to flush the encoder's lookahead.
        let padding = usize::try_from(self.pre_skip).unwrap_or(0);
        let mut rest = std::mem::take(&mut self.pending);
        rest.resize((rest.len() + 2 * padding).next_multiple_of(2 * FRAME), 0);
        let end = self.pre_skip + self.samples;
        let (rest, last) = rest.split_at(rest.len() - 2 * FRAME);
        for frame in rest.as_chunks::<{ 2 * FRAME }>().0 {
            self.add(frame, None)?;
        }
        self.add(last, Some(end))?;
        Ok(std::mem::take(self.pages.writer.inner_mut()))
    }

    /// Encodes a packet. For the last one, `end` trims the padding.
    fn add(&mut self, frame: &[i16], end: Option<u64>) -> io::Result<()> {
        let packet = self.encoder.encode_vec(frame, PACKET_BYTES);
        let packet = packet.map_err(io::Error::other)?;
        self.packets += 1;
        let total = u64::from(self.packets) * FRAME as u64;
        let info = match end {
            Some(_) => PacketWriteEndInfo::EndStream,
            None if self.packets.is_multiple_of(PACKETS_PER_PAGE) => PacketWriteEndInfo::EndPage,
            None => PacketWriteEndInfo::NormalPacket,
        };
        self.pages.add(packet, info, end.unwrap_or(total))
    }
}

/// Random access to a file that [`OpusWriter`] wrote.
#[derive(Debug, PartialEq, Eq)]
pub struct OpusReader {
    packets: Vec<Vec<u8>>,
    pre_skip: usize,
}

impl OpusReader {
    /// Packets decoded before a seek target, so that the decoder converges (RFC 7845 §4.6 asks for four).
    const PRE_ROLL: usize = 10;

    /// Splits a file into its packets.
    pub fn new(bytes: &[u8]) -> io::Result<Self> {
        let mut reader = PacketReader::new(Cursor::new(bytes));
        let head = reader.read_packet_expected().map_err(io::Error::other)?;
        let (pre_skip, _) = parse_header(&head.data).map_err(io::Error::other)?;
        let audio = std::iter::from_fn(|| reader.read_packet().transpose()).skip(1);
        let packets = audio.map(|packet| Ok(packet.map_err(io::Error::other)?.data));
        Ok(Self { packets: packets.collect::<io::Result<_>>()?, pre_skip })
    }

    /// Decodes `count` samples per channel from sample `first`, as interleaved A-law like a recording chunk. `None` if
    /// out of range.
    pub fn decode(&self, first: usize, count: usize) -> Option<Vec<u8>> {
        let first = first + self.pre_skip;
        let start = (first / FRAME).saturating_sub(Self::PRE_ROLL);
        let mut decoder = Decoder::new(SAMPLE_RATE, Channels::Stereo).ok()?;
        let (mut audio, mut frame) = (Vec::new(), [0; 2 * FRAME]);
        for packet in self.packets.get(start..(first + count).div_ceil(FRAME))? {
            decoder.decode(packet, &mut frame, false).ok()?;
            audio.extend(frame.map(|sample| g711::encode(Law::A, sample)));
        }
        Some(audio.get(2 * (first - start * FRAME)..)?.get(..2 * count)?.to_vec())
    }
}

/// An encoder and its lookahead in samples.
fn encoder() -> ::opus::Result<(Encoder, u32)> {
    let mut encoder = Encoder::new(SAMPLE_RATE, Channels::Stereo, Application::Voip)?;
    encoder.set_bitrate(Bitrate::Bits(BIT_RATE))?;
    let lookahead = encoder.get_lookahead()?;
    Ok((encoder, u32::try_from(lookahead).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file with these samples in both channels, written in chunks.
    fn opus_file(pcm: &[i16]) -> Vec<u8> {
        let mut writer = OpusWriter::with_comments(&["TITLE=a call".to_owned()], 1).expect("memory");
        let mut bytes = Vec::new();
        for chunk in pcm.chunks(777) {
            let pairs: Vec<i16> = chunk.iter().flat_map(|value| [*value, *value]).collect();
            bytes.extend(writer.write(&pairs).expect("encodes"));
        }
        bytes.extend(writer.finish().expect("encodes"));
        bytes
    }

    #[test]
    fn round_trip_preserves_length_and_timing() {
        for samples in [1, 100, 160, 8_000, 8_100, 100_000] {
            // Silence, then a 400 Hz tone from the midpoint.
            let sample = |n: usize| match n * 2 < samples {
                true => 0.0,
                false => (n as f64 / 20.0 * std::f64::consts::TAU).sin() * 8_000.0,
            };
            let sent: Vec<i16> = (0..samples).map(|n| sample(n) as i16).collect();
            let bytes = opus_file(&sent);
            assert!(is_opus(&bytes));
            let decoded = read(&bytes).expect("valid");
            assert_eq!(decoded.len(), samples);
            if samples < 8_000 {
                continue;
            }
            let onset = decoded.iter().position(|sample| sample.abs() > 4_000);
            let onset = onset.expect("a tone");
            assert!(onset.abs_diff(samples / 2) < 80, "{samples}: at {onset}");
        }
    }

    #[test]
    fn granule_positions_and_pages_follow_rfc_7845() {
        let bytes = opus_file(&vec![0; 20_000]);
        let mut packets = PacketReader::new(Cursor::new(&bytes));
        let (mut pre_skip, mut total, mut pages) = (0, 0, Vec::new());
        while let Some(packet) = packets.read_packet().expect("valid") {
            if let Some(head) = packet.data.strip_prefix(b"OpusHead") {
                pre_skip = u64::from(u16::from_le_bytes([head[2], head[3]]));
                assert!(packet.first_in_stream() && packet.last_in_page());
            } else if packet.data.starts_with(b"OpusTags") {
                assert!(packet.first_in_page() && packet.last_in_page());
            } else {
                total += 960;
                if packet.last_in_page() {
                    pages.push((packet.absgp_page(), total));
                }
            }
        }
        let last = pages.pop().expect("a last page");
        assert!(pre_skip > 0 && pages.iter().all(|(position, total)| position == total));
        assert_eq!(last.0, pre_skip + 120_000);
        assert!((last.0..last.0 + 960).contains(&last.1), "{last:?}");
    }

    #[test]
    fn corrupt_file_errors_give_the_position() {
        let intact = opus_file(&vec![1_000; 40_000]);
        let error = read(&intact[..intact.len() / 2]).expect_err("truncated");
        let error = error.to_string();
        assert!(error.contains(" s of audio: ") && !error.contains("0.000"), "{error}");
        let mut corrupt = intact;
        // A byte of the last packet.
        let index = corrupt.len() - 1;
        corrupt[index] ^= 1;
        assert!(matches!(read(&corrupt), Err(ClipError::Corrupt { .. })));

        let surround = b"OpusHead\x01\x06\x38\x01\x80\xbb\x00\x00\x00\x00\x01";
        let result = parse_header(surround).map(|_| ());
        let expected = "unsupported Opus stream: channels is 6 at byte 37";
        assert_eq!(result.expect_err("six channels").to_string(), expected);
    }
}
