//! The MessagePack tokenizer. It is not generic, so it is compiled once.

use super::EncodingError;

/// A scalar, or the header of an array or map.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Token<'de> {
    Nil,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    F32(f32),
    F64(f64),
    Str(&'de str),
    Bin(&'de [u8]),
    Array(usize),
    Map(usize),
}

/// Removes the first token from `input`.
pub(super) fn next<'de>(input: &mut &'de [u8]) -> Result<Token<'de>, EncodingError> {
    let [marker] = array(input)?;
    Ok(match marker {
        0x00..=0x7f => Token::Unsigned(marker.into()),
        0x80..=0x8f => Token::Map((marker & 0x0f).into()),
        0x90..=0x9f => Token::Array((marker & 0x0f).into()),
        0xa0..=0xbf => string(take(input, (marker & 0x1f).into())?),
        0xc0 => Token::Nil,
        0xc2 | 0xc3 => Token::Bool(marker == 0xc3),
        0xc4..=0xc6 => Token::Bin(take_length_prefixed(input, 1 << (marker - 0xc4))?),
        0xca => Token::F32(f32::from_be_bytes(array(input)?)),
        0xcb => Token::F64(f64::from_be_bytes(array(input)?)),
        0xcc => Token::Unsigned(u8::from_be_bytes(array(input)?).into()),
        0xcd => Token::Unsigned(u16::from_be_bytes(array(input)?).into()),
        0xce => Token::Unsigned(u32::from_be_bytes(array(input)?).into()),
        0xcf => Token::Unsigned(u64::from_be_bytes(array(input)?)),
        0xd0 => Token::Signed(i8::from_be_bytes(array(input)?).into()),
        0xd1 => Token::Signed(i16::from_be_bytes(array(input)?).into()),
        0xd2 => Token::Signed(i32::from_be_bytes(array(input)?).into()),
        0xd3 => Token::Signed(i64::from_be_bytes(array(input)?)),
        0xd9..=0xdb => string(take_length_prefixed(input, 1 << (marker - 0xd9))?),
        0xdc | 0xdd => Token::Array(length(input, 2 << (marker - 0xdc))?),
        0xde | 0xdf => Token::Map(length(input, 2 << (marker - 0xde))?),
        0xe0..=0xff => Token::Signed(marker.cast_signed().into()),
        // The reserved marker and the extension types, which the encoder never writes.
        0xc1 | 0xc7..=0xc9 | 0xd4..=0xd8 => {
            return Err(EncodingError::new(format_args!("unsupported marker {marker:#04x}")));
        }
    })
}

fn string(bytes: &[u8]) -> Token<'_> {
    match std::str::from_utf8(bytes) {
        Ok(text) => Token::Str(text),
        Err(_) => Token::Bin(bytes),
    }
}

/// A big-endian length of `width` bytes, at most four.
fn length(input: &mut &[u8], width: usize) -> Result<usize, EncodingError> {
    let bytes = take(input, width)?.iter();
    Ok(bytes.fold(0, |length, byte| length << 8 | usize::from(*byte)))
}

fn take_length_prefixed<'de>(input: &mut &'de [u8], width: usize) -> Result<&'de [u8], EncodingError> {
    let length = length(input, width)?;
    take(input, length)
}

fn take<'de>(input: &mut &'de [u8], count: usize) -> Result<&'de [u8], EncodingError> {
    let (taken, rest) = input.split_at_checked(count).ok_or_else(truncated_error)?;
    *input = rest;
    Ok(taken)
}

fn array<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], EncodingError> {
    let (taken, rest) = input.split_first_chunk().ok_or_else(truncated_error)?;
    *input = rest;
    Ok(*taken)
}

#[cold]
fn truncated_error() -> EncodingError {
    EncodingError::new(format_args!("the record is truncated"))
}
