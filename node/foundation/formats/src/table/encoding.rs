//! Character encodings and line ends.

use std::io::{BufRead, BufReader};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Decoder, DecoderResult, Encoding, MACINTOSH, UTF_8, UTF_16BE, UTF_16LE};

use crate::table::source::Input;
use crate::table::{Error, Locale, Source, limits};

/// Marks undecodable bytes. Unlike U+FFFD, a valid file does not contain it.
pub const MALFORMED: char = '\u{ffff}';

/// Bytes of non-ASCII text that are sampled for detection.
const SAMPLE_BYTES: usize = 1 << 18;

/// Bytes that are common accented letters in Mac Roman, and rare or unassigned in Windows-1252.
const MAC_LETTERS: [u8; 8] = [0x87, 0x88, 0x8a, 0x8d, 0x8e, 0x8f, 0x9a, 0x9f];

pub fn detect(source: &Source, locale: &Locale) -> Result<&'static Encoding, Error> {
    let mut input = source.reader();
    let head = input.fill_buf()?;
    if let Some((encoding, _)) = Encoding::for_bom(head) {
        return Ok(encoding);
    }
    for (parity, encoding) in [(1, UTF_16LE), (0, UTF_16BE)] {
        let zeros = head.iter().skip(parity).step_by(2).filter(|byte| **byte == 0);
        if zeros.count() > head.len() / 8 {
            return Ok(encoding);
        }
    }
    let sample = non_ascii_lines(&mut input)?;
    let lines = sample.split_inclusive(|byte| *byte == b'\n');
    let invalid = lines.clone().filter(|line| str::from_utf8(line).is_err());
    if 2 * invalid.count() <= lines.count() {
        // The invalid rows are rejected individually.
        return Ok(UTF_8);
    }
    let is_mac_letter = |pair: &[u8]| pair[0].is_ascii_alphabetic() && MAC_LETTERS.contains(&pair[1]);
    if sample.iter().all(|byte| *byte < 0xe0) && sample.windows(2).any(is_mac_letter) {
        return Ok(MACINTOSH);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&sample, true);
    Ok(detector.guess(locale.top_level_domain(), Utf8Detection::Deny))
}

fn non_ascii_lines(input: &mut impl BufRead) -> Result<Vec<u8>, Error> {
    let (mut sample, mut line) = (Vec::new(), Vec::new());
    while sample.len() < SAMPLE_BYTES && line.len() <= limits::ROW_BYTES {
        let buffer = input.fill_buf()?;
        let (end, length) = (memchr::memchr2(b'\n', b'\r', buffer), buffer.len());
        line.extend_from_slice(&buffer[..end.unwrap_or(length)]);
        input.consume(end.map_or(length, |end| end + 1));
        if end.is_some() || length == 0 {
            if !line.is_ascii() {
                sample.append(&mut line);
                sample.push(b'\n');
            }
            line.clear();
        }
        if length == 0 {
            break;
        }
    }
    Ok(sample)
}

/// Decoded lines with their numbers. LF, CR and CR LF each end a line.
pub struct Lines {
    input: BufReader<Box<dyn Input>>,
    decoder: Option<Decoder>,
    text: String,
    start: usize,
    after_cr: bool,
    number: u64,
}

impl Lines {
    pub fn new(source: &Source, encoding: &'static Encoding) -> Self {
        Self {
            input: source.reader(),
            decoder: Some(encoding.new_decoder_with_bom_removal()),
            text: String::new(),
            start: 0,
            after_cr: false,
            number: 0,
        }
    }

    pub fn read(&mut self) -> Result<Option<(u64, String)>, Error> {
        loop {
            let rest = &self.text[self.start..];
            if !rest.is_empty() && std::mem::take(&mut self.after_cr) && rest.starts_with('\n') {
                self.start += 1;
                continue;
            }
            let end = memchr::memchr2(b'\n', b'\r', rest.as_bytes());
            let (line, ending) = rest.split_at(end.unwrap_or(rest.len()));
            if line.len() > limits::ROW_BYTES {
                return Err(limits::row_too_long().at(self.number + 1));
            }
            if end.is_none() && self.decoder.is_some() {
                self.decode()?;
                continue;
            }
            self.after_cr = ending.starts_with('\r');
            self.start += line.len() + usize::from(end.is_some());
            self.number += 1;
            // Concatenated files have further byte-order marks, and DOS ends a file with Ctrl-Z.
            let line = line.trim_matches(['\u{feff}', '\u{1a}', '\0']);
            return Ok((!rest.is_empty()).then(|| (self.number, line.to_owned())));
        }
    }

    fn decode(&mut self) -> Result<(), Error> {
        let Some(decoder) = &mut self.decoder else {
            return Ok(());
        };
        self.text.drain(..std::mem::take(&mut self.start));
        let mut bytes = self.input.fill_buf()?;
        let length = bytes.len();
        let mut buffer = " ".repeat(4_096);
        loop {
            let (result, read, written) = decoder.decode_to_str_without_replacement(bytes, &mut buffer, length == 0);
            self.text.push_str(&buffer[..written]);
            bytes = &bytes[read..];
            match result {
                DecoderResult::InputEmpty => break,
                DecoderResult::OutputFull => {}
                DecoderResult::Malformed(..) => self.text.push(MALFORMED),
            }
        }
        self.input.consume(length);
        if length == 0 {
            self.decoder = None;
        }
        Ok(())
    }
}
