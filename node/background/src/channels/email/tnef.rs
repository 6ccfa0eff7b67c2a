//! Unpacks `winmail.dat`, in which Outlook wraps the attachments of a rich-text message (MS-OXTNEF).
//!
//! The RTF body is not read: Outlook sends its text in a MIME part too.

use super::encoding::decode_text;
use crate::channels::attachment::File;
use crate::channels::limits;

const SIGNATURE: &[u8] = b"\x78\x9f\x3e\x22";

const ATT_BODY: u16 = 0x800c;
const ATT_ATTACH_DATA: u16 = 0x800f;
const ATT_ATTACH_TITLE: u16 = 0x8010;
/// Begins an attachment.
const ATT_ATTACH_REND_DATA: u16 = 0x9002;
const ATT_MSG_PROPS: u16 = 0x9003;
const ATT_ATTACHMENT: u16 = 0x9005;

const PR_BODY: u16 = 0x1000;
const PR_HTML: u16 = 0x1013;
const PR_ATTACH_DATA: u16 = 0x3701;
const PR_ATTACH_LONG_FILENAME: u16 = 0x3707;
const FIRST_NAMED_PROPERTY: u16 = 0x8000;

const PT_OBJECT: u16 = 0x000d;
const PT_STRING8: u16 = 0x001e;
const PT_UNICODE: u16 = 0x001f;
const PT_BINARY: u16 = 0x0102;
const MULTI_VALUED: u16 = 0x1000;

#[derive(Default)]
pub(super) struct Tnef {
    pub text: Option<String>,
    /// Not sanitised.
    pub html: Option<String>,
    pub files: Vec<File>,
    /// Damaged, or embeds an OLE object or Outlook item.
    pub is_partial: bool,
}

/// `None` if the bytes are not TNEF.
pub(super) fn unpack(bytes: &[u8]) -> Option<Tnef> {
    let mut tnef = Tnef::default();
    let is_damaged = tnef.read_attributes(Input(bytes.strip_prefix(SIGNATURE)?)).is_none();
    tnef.is_partial |= is_damaged;
    tnef.files.retain(|file| !file.bytes.is_empty());
    Some(tnef)
}

impl Tnef {
    fn read_attributes(&mut self, mut input: Input<'_>) -> Option<()> {
        let _key = input.read_u16()?;
        while !input.0.trim_ascii().is_empty() {
            let (_level, id, _type) = (input.take(1)?, input.read_u16()?, input.read_u16()?);
            let length = input.read_u32()?;
            let (value, _checksum) = (input.take(length)?, input.read_u16()?);
            match id {
                ATT_BODY => self.text = Some(decode_string(PT_STRING8, value)),
                ATT_ATTACH_REND_DATA if self.files.len() >= limits::MIME_PARTS => return None,
                ATT_ATTACH_REND_DATA => self.files.push(File::new("", "application/octet-stream", Vec::new())),
                ATT_ATTACH_TITLE => self.files.last_mut()?.name = decode_string(PT_STRING8, value),
                ATT_ATTACH_DATA => self.files.last_mut()?.bytes = value.to_vec(),
                ATT_MSG_PROPS | ATT_ATTACHMENT => {
                    let is_damaged = self.read_properties(Input(value)).is_none();
                    self.is_partial |= is_damaged;
                }
                _ => {}
            }
        }
        Some(())
    }

    fn read_properties(&mut self, mut input: Input<'_>) -> Option<()> {
        for _ in 0..input.read_u32()? {
            let (kind, id) = (input.read_u16()?, input.read_u16()?);
            if id >= FIRST_NAMED_PROPERTY {
                let (_guid, is_string) = (input.take(16)?, input.read_u32()? == 1);
                input.value((!is_string).then_some(4))?;
            }
            let size = match kind & !MULTI_VALUED {
                PT_OBJECT | PT_STRING8 | PT_UNICODE | PT_BINARY => None,
                // Integers, floats, errors and booleans; 64-bit numbers and times; GUIDs.
                0x01..=0x04 | 0x0a | 0x0b => Some(4),
                0x05..=0x07 | 0x14 | 0x40 => Some(8),
                0x48 => Some(16),
                _ => return None,
            };
            let has_count = size.is_none() || kind & MULTI_VALUED != 0;
            let count = if has_count { input.read_u32()? } else { 1 };
            for _ in 0..count {
                let value = input.value(size)?;
                match id {
                    PR_BODY => self.text = Some(decode_string(kind, value)),
                    PR_HTML => self.html = Some(decode_string(kind, value)),
                    PR_ATTACH_DATA if kind == PT_OBJECT => self.is_partial = true,
                    PR_ATTACH_DATA => self.files.last_mut()?.bytes = value.to_vec(),
                    PR_ATTACH_LONG_FILENAME => self.files.last_mut()?.name = decode_string(kind, value),
                    _ => {}
                }
            }
        }
        Some(())
    }
}

fn decode_string(kind: u16, bytes: &[u8]) -> String {
    decode_text(bytes, (kind == PT_UNICODE).then_some("utf-16le")).replace('\0', "")
}

/// The unread part of a little-endian stream.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (head, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(head)
    }

    fn read_u16(&mut self) -> Option<u16> {
        Some(u16::from_le_bytes(self.take(2)?.try_into().ok()?))
    }

    fn read_u32(&mut self) -> Option<usize> {
        usize::try_from(u32::from_le_bytes(self.take(4)?.try_into().ok()?)).ok()
    }

    /// A value of a fixed size, or else one with a length prefix. Both are padded to four bytes.
    fn value(&mut self, size: Option<usize>) -> Option<&'a [u8]> {
        let length = size.or_else(|| self.read_u32())?;
        self.take(length.checked_next_multiple_of(4)?)?.get(..length)
    }
}
