//! Ogg Opus (RFC 7845): reads audio files and writes recordings.
//!
//! Granule positions count at 48 kHz. `pre-skip` is the number of initial samples to discard while the decoder
//! converges.

use std::io::{self, Cursor};

use ::ogg::{OggReadError, PacketReader, PacketWriteEndInfo, PacketWriter};
use ::opus::{Application, Bitrate, Channels, Decoder, Encoder};

use crate::clip::SAMPLE_RATE;
use crate::clock;
use crate::decode::{ClipError, check_length, damaged_error};
use crate::g711::{self, Law};
use crate::opus::PACKET_MAX;

/// The clock rate of granule positions.
const CLOCK_RATE: u32 = 48_000;
/// Offset of the first packet, after its page header.
const FIRST: usize = 28;
/// Minimum length of the identification header.
const HEAD: usize = 19;

/// Samples per channel in the packets that we write (20 ms).
const FRAME: usize = 160;
/// One second per page, so that players can seek quickly.
const PAGE: u32 = 50;
/// Maximum packet size.
const PACKET_BYTES: usize = 1_275;
/// Total bit rate of both channels, in bit/s.
const BITS: i32 = 48_000;

/// True for an Ogg file whose first stream is Opus.
pub(crate) fn is_opus(bytes: &[u8]) -> bool {
    let first = bytes.get(FIRST..).unwrap_or_default();
    bytes.starts_with(b"OggS") && first.starts_with(b"OpusHead")
}

/// Reads a file into 8 kHz mono samples.
pub(crate) fn read(bytes: &[u8]) -> Result<Vec<i16>, ClipError> {
    let mut packets = PacketReader::new(Cursor::new(bytes));
    let unread = |why: &OggReadError| match why {
        OggReadError::ReadError(_) => "unexpected end of file".to_owned(),
        _ => why.to_string(),
    };
    let head = packets.read_packet().map_err(|why| fault(0, &unread(&why)))?;
    let head = head.map(|packet| packet.data).unwrap_or_default();
    let (before, mut decoder) = begin(&head)?;
    let (mut sound, mut part) = (Vec::new(), [0; PACKET_MAX]);
    let (mut end, mut is_over) = (0, false);
    while !is_over {
        let packet = packets.read_packet();
        let packet = packet.map_err(|why| fault(sound.len(), &unread(&why)))?;
        let Some(packet) = packet else { break };
        (end, is_over) = (packet.absgp_page(), packet.last_in_stream());
        if packet.data.starts_with(b"OpusTags") || packet.data.is_empty() {
            continue;
        }
        let count = decoder.decode(&packet.data, &mut part, false);
        let count = count.map_err(|why| fault(sound.len(), why.description()))?;
        sound.extend_from_slice(part.get(..count).unwrap_or_default());
        check_length(sound.len(), SAMPLE_RATE)?;
    }
    let end = end / u64::from(clock::rate_ratio(CLOCK_RATE));
    // The last granule position includes the pre-skip, so trim the end first (RFC 7845 §4).
    sound.truncate(usize::try_from(end).unwrap_or(usize::MAX));
    sound.drain(..before.min(sound.len()));
    if sound.is_empty() {
        return Err(fault(0, "no audio found"));
    }
    Ok(sound)
}

fn fault(samples: usize, why: &str) -> ClipError {
    damaged_error(samples, SAMPLE_RATE, why)
}

/// Parses the identification header. Returns the pre-skip in samples, and a decoder.
fn begin(head: &[u8]) -> Result<(usize, Decoder), ClipError> {
    if head.len() < HEAD {
        return Err(fault(0, "truncated header"));
    }
    let byte = |place: usize| head.get(place).copied().unwrap_or(0);
    let unsupported = |field: &'static str, place: usize| ClipError::Unsupported {
        field,
        value: u32::from(byte(place)),
        offset: FIRST + place,
    };
    // The upper four bits are the major version, which marks incompatible changes.
    if byte(8) >= 16 {
        return Err(unsupported("version", 8));
    }
    // Mono or stereo, with channel mapping family 0.
    if !(1..=2).contains(&byte(9)) || byte(18) != 0 {
        return Err(unsupported("channels", 9));
    }
    let before = u32::from(u16::from_le_bytes([byte(10), byte(11)])) / clock::rate_ratio(CLOCK_RATE);
    let gain = i32::from(i16::from_le_bytes([byte(16), byte(17)]));
    let decoder = Decoder::new(SAMPLE_RATE, Channels::Mono).and_then(|mut decoder| {
        decoder.set_gain(gain)?;
        Ok(decoder)
    });
    let decoder = decoder.map_err(|why| fault(0, why.description()))?;
    Ok((usize::try_from(before).unwrap_or(0), decoder))
}

/// A streaming writer for stereo files, fed with 8 kHz audio.
pub struct OpusWriter {
    encoder: Encoder,
    pages: Pages,
    /// Interleaved samples that do not fill a packet yet.
    waiting: Vec<i16>,
    /// Initial samples that a player discards.
    before: u64,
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
        let position = samples * u64::from(clock::rate_ratio(CLOCK_RATE));
        self.writer.write_packet(packet, self.serial, end, position)
    }
}

impl OpusWriter {
    /// Starts a file with these `NAME=value` comments (RFC 7845 §5.2). `serial` is the random Ogg stream serial number.
    pub fn with_comments(comments: &[String], serial: u32) -> io::Result<Self> {
        let (encoder, before) = encoder().map_err(io::Error::other)?;
        let mut pages = Pages { writer: PacketWriter::new(Vec::new()), serial };
        let skipped = u16::try_from(before * clock::rate_ratio(CLOCK_RATE)).unwrap_or(0);
        let mut head = b"OpusHead\x01\x02".to_vec();
        head.extend(skipped.to_le_bytes());
        head.extend(SAMPLE_RATE.to_le_bytes());
        // Zero gain, and channel mapping family 0.
        head.extend([0, 0, 0]);
        pages.add(head, PacketWriteEndInfo::EndPage, 0)?;

        let number = |value: usize| u32::try_from(value).unwrap_or(0).to_le_bytes();
        let mut tags = b"OpusTags".to_vec();
        tags.extend(number("strowger".len()));
        tags.extend(b"strowger");
        tags.extend(number(comments.len()));
        for comment in comments {
            tags.extend(number(comment.len()));
            tags.extend(comment.bytes());
        }
        pages.add(tags, PacketWriteEndInfo::EndPage, 0)?;
        Ok(Self { encoder, pages, waiting: Vec::new(), before: u64::from(before), samples: 0, packets: 0 })
    }

    /// Adds interleaved samples. Returns the next bytes of the file, possibly none.
    pub fn write(&mut self, sound: &[i16]) -> io::Result<Vec<u8>> {
        self.waiting.extend_from_slice(sound);
        self.samples += u64::try_from(sound.len() / 2).unwrap_or(0);
        let waiting = std::mem::take(&mut self.waiting);
        // Always keep some samples back, so that `finish` can write the final packet.
        let ready = waiting.len().saturating_sub(1) / (2 * FRAME) * (2 * FRAME);
        let (ready, rest) = waiting.split_at(ready);
        for frame in ready.chunks_exact(2 * FRAME) {
            self.add(frame, None)?;
        }
        self.waiting = rest.to_vec();
        Ok(std::mem::take(self.pages.writer.inner_mut()))
    }

    /// Ends the file. Returns its last bytes.
    pub fn finish(mut self) -> io::Result<Vec<u8>> {
        // Append `pre_skip` samples of silence to flush the encoder's lookahead.
        let behind = usize::try_from(self.before).unwrap_or(0);
        let mut rest = std::mem::take(&mut self.waiting);
        rest.resize((rest.len() + 2 * behind).next_multiple_of(2 * FRAME), 0);
        let end = self.before + self.samples;
        let (rest, last) = rest.split_at(rest.len() - 2 * FRAME);
        for frame in rest.chunks_exact(2 * FRAME) {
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
        let all = u64::from(self.packets) * FRAME as u64;
        let info = match end {
            Some(_) => PacketWriteEndInfo::EndStream,
            None if self.packets.is_multiple_of(PAGE) => PacketWriteEndInfo::EndPage,
            None => PacketWriteEndInfo::NormalPacket,
        };
        self.pages.add(packet, info, end.unwrap_or(all))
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
        let (pre_skip, _) = begin(&head.data).map_err(io::Error::other)?;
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
    encoder.set_bitrate(Bitrate::Bits(BITS))?;
    let late = encoder.get_lookahead()?;
    Ok((encoder, u32::try_from(late).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file with these samples in both channels, written in chunks.
    fn file(sound: &[i16]) -> Vec<u8> {
        let mut file = OpusWriter::with_comments(&["TITLE=a call".to_owned()], 1).expect("memory");
        let mut bytes = Vec::new();
        for piece in sound.chunks(777) {
            let pairs: Vec<i16> = piece.iter().flat_map(|one| [*one, *one]).collect();
            bytes.extend(file.write(&pairs).expect("encodes"));
        }
        bytes.extend(file.finish().expect("encodes"));
        bytes
    }

    #[test]
    fn written_sound_is_read_with_its_length_and_place() {
        for samples in [1, 100, 160, 8_000, 8_100, 100_000] {
            // Silence, then a 400 Hz tone from the midpoint.
            let sample = |n: usize| match n * 2 < samples {
                true => 0.0,
                false => (n as f64 / 20.0 * std::f64::consts::TAU).sin() * 8_000.0,
            };
            let sent: Vec<i16> = (0..samples).map(|n| sample(n) as i16).collect();
            let bytes = file(&sent);
            assert!(is_opus(&bytes));
            let heard = read(&bytes).expect("valid");
            assert_eq!(heard.len(), samples);
            if samples < 8_000 {
                continue;
            }
            let loud = heard.iter().position(|sample| sample.abs() > 4_000);
            let loud = loud.expect("a tone");
            assert!(loud.abs_diff(samples / 2) < 80, "{samples}: at {loud}");
        }
    }

    #[test]
    fn positions_and_pages_are_as_the_format_wants_them() {
        let bytes = file(&vec![0; 20_000]);
        let mut packets = PacketReader::new(Cursor::new(&bytes));
        let (mut before, mut all, mut pages) = (0, 0, Vec::new());
        while let Some(packet) = packets.read_packet().expect("valid") {
            if let Some(head) = packet.data.strip_prefix(b"OpusHead") {
                before = u64::from(u16::from_le_bytes([head[2], head[3]]));
                assert!(packet.first_in_stream() && packet.last_in_page());
            } else if packet.data.starts_with(b"OpusTags") {
                assert!(packet.first_in_page() && packet.last_in_page());
            } else {
                all += 960;
                if packet.last_in_page() {
                    pages.push((packet.absgp_page(), all));
                }
            }
        }
        let last = pages.pop().expect("a last page");
        assert!(before > 0 && pages.iter().all(|(position, all)| position == all));
        assert_eq!(last.0, before + 120_000);
        assert!((last.0..last.0 + 960).contains(&last.1), "{last:?}");
    }

    #[test]
    fn damaged_files_are_refused_with_their_place() {
        let whole = file(&vec![1_000; 40_000]);
        let cut = read(&whole[..whole.len() / 2]).expect_err("truncated");
        let cut = cut.to_string();
        assert!(cut.contains(" s of audio: ") && !cut.contains("0.000"), "{cut}");
        let mut changed = whole;
        // A byte of the last packet.
        let place = changed.len() - 1;
        changed[place] ^= 1;
        assert!(matches!(read(&changed), Err(ClipError::Damaged { .. })));

        let surround = b"OpusHead\x01\x06\x38\x01\x80\xbb\x00\x00\x00\x00\x01";
        let refused = begin(surround).map(|_| ());
        let wanted = "unsupported Opus stream: channels is 6 at byte 37";
        assert_eq!(refused.expect_err("six channels").to_string(), wanted);
    }
}
