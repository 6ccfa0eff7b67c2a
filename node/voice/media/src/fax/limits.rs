//! Limits of fax documents and of the child process.

/// Pages in one fax, about an hour on the line. A longer document is refused; a longer reception is cut off.
pub const PAGES_MAX: u32 = 100;
/// Bytes of a document, before and after conversion. A reception is cut off when it grows beyond this.
pub const DOCUMENT_BYTES_MAX: usize = 10 * 1024 * 1024;
/// Pixels of one page. A4 at 600 dpi has 35 million.
pub const PAGE_PIXELS_MAX: usize = 40_000_000;
/// CPU seconds for Ghostscript, and again for the rest of a conversion.
pub const CONVERSION_CPU_S: u64 = 20;
/// CPU seconds of a modem, which needs about five for an hour on the line.
pub const MODEM_CPU_S: u64 = 600;
/// Heap of the child, in bytes.
pub const MEMORY_BYTES: u64 = 1 << 30;
pub const FILE_BYTES: u64 = 64 << 20;
