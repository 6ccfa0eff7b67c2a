//! Renders a page of a stored fax as a PNG. It reads only the PDFs that [`super::pdf`] writes, and needs no Ghostscript.

use std::fs;
use std::io::Write;

use flate2::write::ZlibEncoder;
use flate2::{Compression, Crc};

use super::library::Library;
use super::tiff::Tiff;
use crate::fax::job::{FaxError, INPUT, PNG, TIFF};

/// A page of the PDF.
struct Image<'a> {
    width: u32,
    height: u32,
    /// How often a row is repeated to make the pixels square: twice at standard resolution.
    repeat: u32,
    /// T.6 data.
    strip: &'a [u8],
}

/// Writes the PNG of one page. Page numbers start at 1.
pub(super) fn render(library: &Library, page: u32) -> Result<(), FaxError> {
    let missing = || FaxError::Document(format!("the document has no fax page {page}"));
    let pdf = fs::read(INPUT)?;
    let image = find_page(&pdf, page).ok_or_else(missing)?;
    fs::write(TIFF, wrap_in_tiff(&image))?;
    let bits = Tiff::open(library, TIFF, c"r").and_then(|mut tiff| tiff.bilevel());
    Ok(fs::write(PNG, encode_png(&image, &bits.ok_or_else(missing)?)?)?)
}

fn find_page(mut pdf: &[u8], page: u32) -> Option<Image<'_>> {
    let mut image = None;
    for _ in 0..page {
        // The page object, its content stream, and the dictionary of its image.
        let (head, rest) = split_once(pdf, b"endstream\n")?;
        let (dictionary, rest) = split_once(rest, b"stream\n")?;
        let (strip, rest) = rest.split_at_checked(number(dictionary, "/Length", 0)?)?;
        let (width, height): (u32, u32) = (number(dictionary, "/Columns", 0)?, number(dictionary, "/Rows", 0)?);
        let (page_width, page_height): (f64, f64) = (number(head, "/MediaBox", 2)?, number(head, "/MediaBox", 3)?);
        let is_stretched = page_height / f64::from(height) > 1.5 * page_width / f64::from(width);
        image = Some(Image { width, height, repeat: 1 + u32::from(is_stretched), strip });
        pdf = split_once(rest, b"endstream\n")?.1;
    }
    image
}

fn split_once<'a>(bytes: &'a [u8], delimiter: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let at = bytes.windows(delimiter.len()).position(|window| window == delimiter)?;
    Some((bytes.get(..at)?, bytes.get(at + delimiter.len()..)?))
}

/// The number at `index` in the value of a dictionary entry.
fn number<T: std::str::FromStr>(dictionary: &[u8], key: &str, index: usize) -> Option<T> {
    let value = String::from_utf8_lossy(split_once(dictionary, key.as_bytes())?.1);
    value.split_whitespace().nth(index)?.trim_matches(['[', ']']).parse().ok()
}

/// Wraps the image in a minimal TIFF file, so that libtiff can decode it.
fn wrap_in_tiff(image: &Image<'_>) -> Vec<u8> {
    const LONG: u16 = 4;
    const ENTRIES: u16 = 6;
    // Width, length, T.6 compression, white is zero, and the strip's offset and size.
    let entries: [(u16, u32); ENTRIES as usize] = [
        (256, image.width),
        (257, image.height),
        (259, 4),
        (262, 0),
        (273, 14 + 12 * u32::from(ENTRIES)),
        (279, u32::try_from(image.strip.len()).unwrap_or(0)),
    ];
    let mut file = b"II*\0\x08\0\0\0".to_vec();
    file.extend(ENTRIES.to_le_bytes());
    for (tag, value) in entries {
        file.extend([tag, LONG].map(u16::to_le_bytes).concat());
        file.extend([1, value].map(u32::to_le_bytes).concat());
    }
    file.extend(0_u32.to_le_bytes());
    file.extend_from_slice(image.strip);
    file
}

fn encode_png(image: &Image<'_>, bits: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut pixels = ZlibEncoder::new(Vec::new(), Compression::default());
    for row in bits.chunks(image.width.div_ceil(8) as usize) {
        // No filter; in PNG, 1 is white.
        let line: Vec<u8> = std::iter::once(0).chain(row.iter().map(|byte| !byte)).collect();
        for _ in 0..image.repeat {
            pixels.write_all(&line)?;
        }
    }
    let mut header = [image.width, image.height * image.repeat].map(u32::to_be_bytes).concat();
    // Greyscale of one bit, not interlaced.
    header.extend_from_slice(&[1, 0, 0, 0, 0]);
    let mut png = b"\x89PNG\r\n\x1a\n".to_vec();
    for (name, content) in [(b"IHDR", header), (b"IDAT", pixels.finish()?), (b"IEND", Vec::new())] {
        let (chunk, mut crc) = ([name.as_slice(), content.as_slice()].concat(), Crc::new());
        crc.update(&chunk);
        png.extend(u32::try_from(content.len()).map_err(std::io::Error::other)?.to_be_bytes());
        png.extend(chunk);
        png.extend(crc.sum().to_be_bytes());
    }
    Ok(png)
}

#[cfg(test)]
mod tests {
    use super::super::page::Geometry;
    use super::*;

    #[test]
    fn pages_are_found_with_their_resolution() {
        let geometry = |y_dpi| Geometry { width: 1_728, height: 1_000, x_dpi: 204.0, y_dpi };
        let pdf =
            super::super::pdf::write(&[(geometry(196.0), b"endstream\n".to_vec()), (geometry(98.0), b"two".to_vec())]);
        let page = |number| find_page(&pdf, number).map(|image| (image.height * image.repeat, image.strip.len()));
        assert_eq!([0, 1, 2, 3].map(page), [None, Some((1_000, 10)), Some((2_000, 3)), None]);
    }
}
