//! SMS alphabets (3GPP TS 23.038), and the splitting of long texts into parts (TS 23.040 §9.2.3.24).

use super::SmsAlphabet;

/// The `data_coding` of the SMSC's default alphabet.
pub const DEFAULT: u8 = 0;
/// The `data_coding` of UCS-2. Handsets read it as UTF-16, which covers emoji.
pub const UCS2: u8 = 8;

const ESCAPE: u8 = 0x1b;
const BASIC: &str = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞ\u{1b}ÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?\
    ¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà";
#[rustfmt::skip]
const EXTENSION: [(char, u8); 10] = [
    ('\u{c}', 0x0a), ('^', 0x14), ('{', 0x28), ('}', 0x29), ('\\', 0x2f),
    ('[', 0x3c), ('~', 0x3d), (']', 0x3e), ('|', 0x40), ('€', 0x65),
];

/// A text ready for submission.
#[derive(Debug, PartialEq, Eq)]
pub struct EncodedSms {
    /// [`DEFAULT`] or [`UCS2`].
    pub coding: u8,
    /// The user data of each part, without a header. Septets are not packed.
    pub parts: Vec<Vec<u8>>,
}

/// Encodes in GSM-7 if possible, else in UCS-2. No escape sequence or surrogate pair spans two parts.
pub fn encode(text: &str, alphabet: SmsAlphabet) -> EncodedSms {
    let gsm = text.chars().map(|character| {
        let septets = septets(character)?;
        let size = septets.len();
        match alphabet {
            SmsAlphabet::Gsm => Some((septets, size)),
            SmsAlphabet::Latin1 => Some((vec![u8::try_from(character).ok()?], size)),
        }
    });
    if let Some(characters) = gsm.collect::<Option<Vec<_>>>() {
        return EncodedSms { coding: DEFAULT, parts: split(characters, 160, 153) };
    }
    let characters = text.chars().map(|character| {
        let mut units = [0; 2];
        let bytes = character.encode_utf16(&mut units).iter().flat_map(|unit| unit.to_be_bytes());
        (bytes.collect::<Vec<u8>>(), character.len_utf16())
    });
    EncodedSms { coding: UCS2, parts: split(characters.collect(), 70, 67) }
}

fn septets(character: char) -> Option<Vec<u8>> {
    let basic = BASIC.chars().zip(0..=u8::MAX).find(|(known, code)| *known == character && *code != ESCAPE);
    let extended = EXTENSION.iter().find(|(known, _)| *known == character);
    basic.map(|(_, code)| vec![code]).or(extended.map(|(_, code)| vec![ESCAPE, *code]))
}

/// Splits a text into parts. Each character is given as its bytes and its encoded size on the air interface.
fn split(characters: Vec<(Vec<u8>, usize)>, single: usize, concatenated: usize) -> Vec<Vec<u8>> {
    let total: usize = characters.iter().map(|(_, size)| size).sum();
    let capacity = if total <= single { single } else { concatenated };
    let (mut parts, mut part, mut used) = (Vec::new(), Vec::new(), 0);
    for (bytes, size) in characters {
        if used + size > capacity {
            parts.push(std::mem::take(&mut part));
            used = 0;
        }
        part.extend(bytes);
        used += size;
    }
    parts.push(part);
    parts
}

/// Decodes user data by its `data_coding` (SMPP 3.4 §5.2.19); `None` if it is binary.
pub fn decode(data: &[u8], coding: u8, alphabet: SmsAlphabet) -> Option<String> {
    let encoding = match coding {
        // These ranges mean the default alphabet plus a message class or a message waiting indication.
        DEFAULT | 0x10..=0x13 | 0xc0..=0xdf | 0xf0..=0xf3 => {
            if alphabet == SmsAlphabet::Gsm && data.is_ascii() {
                return Some(decode_gsm(data));
            }
            encoding_rs::WINDOWS_1252
        }
        // Some SMSCs label GSM-7 as IA5. Real IA5 text would not contain these control characters.
        1 if data.is_ascii() && data.iter().any(|byte| *byte < b' ' && !byte.is_ascii_whitespace()) => {
            return Some(decode_gsm(data));
        }
        1 | 3 => encoding_rs::WINDOWS_1252,
        6 => encoding_rs::ISO_8859_5,
        7 => encoding_rs::ISO_8859_8,
        UCS2 | 0x18..=0x1b | 0xe0..=0xef => encoding_rs::UTF_16BE,
        14 => encoding_rs::EUC_KR,
        // Reserved in SMPP, but Chinese gateways use it for GBK, as CMPP does.
        15 => encoding_rs::GBK,
        _ => return None,
    };
    Some(encoding.decode_with_bom_removal(data).0.into_owned())
}

fn decode_gsm(data: &[u8]) -> String {
    let (mut text, mut is_escaped) = (String::new(), false);
    for &septet in data {
        let extended = EXTENSION.iter().find(|(_, code)| is_escaped && *code == septet);
        is_escaped = septet == ESCAPE;
        if !is_escaped {
            text.extend(extended.map(|(character, _)| *character).or(BASIC.chars().nth(septet.into())));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_split_at_character_boundaries() {
        for (text, coding, sizes) in [
            ("a".repeat(160), DEFAULT, vec![160]),
            ("a".repeat(161), DEFAULT, vec![153, 8]),
            ("€".repeat(81), DEFAULT, vec![152, 10]),
            ("中".repeat(70), UCS2, vec![140]),
            ("中".repeat(71), UCS2, vec![134, 8]),
            ("😀".repeat(36), UCS2, vec![132, 12]),
            ("`\u{1b}".to_owned(), UCS2, vec![4]),
        ] {
            let encoded = encode(&text, SmsAlphabet::Gsm);
            assert_eq!(encoded.coding, coding, "{text}");
            assert_eq!(encoded.parts.iter().map(Vec::len).collect::<Vec<_>>(), sizes, "{text}");
            let decoded = encoded.parts.iter().map(|part| decode(part, coding, SmsAlphabet::Gsm));
            assert_eq!(decoded.collect::<Option<String>>(), Some(text));
        }
    }

    #[test]
    fn default_alphabet_follows_carrier_setting() {
        assert_eq!(encode("@_à[", SmsAlphabet::Gsm).parts, [b"\x00\x11\x7f\x1b\x3c"]);
        assert_eq!(encode("@_à[", SmsAlphabet::Latin1).parts, [b"@_\xe0["]);
        assert_eq!(encode("€", SmsAlphabet::Latin1).coding, UCS2);
        assert_eq!(decode(b"\x01\x02", 4, SmsAlphabet::Gsm), None);
    }
}
