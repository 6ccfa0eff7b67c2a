//! Converts the input file to TIFF-F and PDF. A document with any unreadable page is refused as a whole.

use std::fs;
use std::io::ErrorKind;
use std::process::{Command, Output};

use super::library::Library;
use super::page::Page;
use super::pdf;
use super::tiff::{Tiff, has_read_corrupt_data};
use crate::fax::job::{FaxError, INPUT, PDF, TIFF};
use crate::fax::limits::{CONVERSION_CPU_S, DOCUMENT_BYTES_MAX, PAGE_PIXELS_MAX, PAGES_MAX};

/// Ghostscript's output.
pub(super) const RENDERED: &str = "rendered.tiff";

/// Converts a user's PDF or TIFF, and returns its number of pages.
pub(super) fn convert_outbound(library: &Library) -> Result<u32, FaxError> {
    let file = fs::read(INPUT)?;
    let pdf_start = file.windows(5).take(1_024).position(|bytes| bytes == b"%PDF-");
    let source = match (file.as_slice(), pdf_start) {
        ([b'I', b'I', 42 | 43, 0, ..] | [b'M', b'M', 0, 42 | 43, ..], _) => INPUT,
        (_, Some(start)) => render(&file[start..])?,
        ([], None) => return Err(invalid_document("the file is empty")),
        (_, None) => return Err(invalid_document("the file is neither a PDF nor a TIFF")),
    };
    // Read one page more than allowed, so that a longer document is rejected rather than truncated.
    let pages = transcode(library, source, PAGES_MAX + 1, |tiff| {
        let geometry = tiff.geometry()?;
        let native = geometry.native().and_then(|geometry| Some(Page { geometry, bits: tiff.bilevel()? }));
        native.or_else(|| Some(Page::scaled(geometry, &tiff.grey()?))).filter(|_| !has_read_corrupt_data())
    })?;
    if pages > PAGES_MAX {
        return Err(invalid_document(format!("the document has more than {PAGES_MAX} pages")));
    }
    if is_too_large(PDF) {
        return Err(invalid_document(format!("the document is larger than {} MB as a fax", DOCUMENT_BYTES_MAX >> 20)));
    }
    Ok(pages)
}

/// Converts the pages that the modem has received.
pub(super) fn convert_inbound(library: &Library, pages: u32) -> Result<(), FaxError> {
    let read = |tiff: &mut Tiff<'_>| Some(Page { geometry: tiff.geometry()?, bits: tiff.bilevel()? });
    match transcode(library, INPUT, pages, read)? {
        found if found == pages => Ok(()),
        found => Err(FaxError::Process(format!("only {found} of {pages} pages were written to disk"))),
    }
}

pub(super) fn is_too_large(file: &str) -> bool {
    fs::metadata(file).is_ok_and(|file| file.len() > DOCUMENT_BYTES_MAX as u64)
}

pub(super) fn ghostscript(arguments: &[&str]) -> Result<Output, FaxError> {
    Command::new("gs").args(arguments).output().map_err(|error| match error.kind() {
        ErrorKind::NotFound => FaxError::NoGhostscript,
        _ => error.into(),
    })
}

/// Renders a PDF on A4 at fine resolution.
fn render(pdf: &[u8]) -> Result<&'static str, FaxError> {
    // Ghostscript could run anything before the header as PostScript.
    fs::write(INPUT, pdf)?;
    // It would also silently render what is left of a truncated file.
    if !pdf.windows(5).rev().take(4_096).any(|bytes| bytes == b"%%EOF") {
        return Err(invalid_document("the PDF is truncated"));
    }
    let last_page = format!("-dLastPage={}", PAGES_MAX + 1);
    let output = ghostscript(&[
        "-dSAFER",
        "-sDEVICE=tiffg4",
        "-r204x196",
        "-g1728x2292",
        "-dPDFFitPage",
        "-dUseCropBox",
        &last_page,
        "-o",
        RENDERED,
        INPUT,
    ])?;
    let log = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).to_lowercase();
    if output.status.code().is_none() {
        return Err(invalid_document(format!("the PDF is too complex to render in {CONVERSION_CPU_S} s")));
    }
    if log.contains("requires a password") {
        return Err(invalid_document("the PDF is password-protected"));
    }
    // Ghostscript exits with status 0 even after skipping a page, so check its log.
    let has_skipped =
        ["page drawing error", "page not found", "no pages will be processed"].iter().any(|text| log.contains(text));
    if !output.status.success() || has_skipped || !fs::exists(RENDERED)? {
        return Err(invalid_document("the PDF is damaged"));
    }
    Ok(RENDERED)
}

/// Writes up to `limit` pages of `source` to both output files, and returns their number.
fn transcode(
    library: &Library,
    source: &str,
    limit: u32,
    read: impl Fn(&mut Tiff<'_>) -> Option<Page>,
) -> Result<u32, FaxError> {
    let unreadable = |page: u32| {
        invalid_document(format!("page {page} is damaged, or has more than {} megapixels", PAGE_PIXELS_MAX / 1_000_000))
    };
    let unwritable = || FaxError::Process("cannot write to the temporary directory".to_owned());
    let mut source = Tiff::open(library, source, c"r").ok_or_else(|| invalid_document("the TIFF is damaged"))?;
    let mut target = Tiff::open(library, TIFF, c"w").ok_or_else(unwritable)?;
    let mut count = 0;
    while count == 0 || count < limit && source.advance().ok_or_else(|| unreadable(count + 1))? {
        count += 1;
        target.append(read(&mut source).ok_or_else(|| unreadable(count))?).ok_or_else(unwritable)?;
    }
    drop(target);
    let mut written = Tiff::open(library, TIFF, c"r").ok_or_else(unwritable)?;
    let pages = (0..count).map(|_| {
        let page = (written.geometry()?, written.encoded()?);
        written.advance().map(|_| page)
    });
    fs::write(PDF, pdf::write(&pages.collect::<Option<Vec<_>>>().ok_or_else(unwritable)?))?;
    Ok(count)
}

fn invalid_document(reason: impl Into<String>) -> FaxError {
    FaxError::Document(reason.into())
}
