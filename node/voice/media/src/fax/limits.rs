//! Limits of fax documents and of the child process.

/// Pages per fax, about an hour of transmission. A longer document is rejected; a longer reception is aborted.
pub const PAGES_MAX: u32 = 100;
/// Document size, before and after conversion. A reception is aborted when it exceeds this.
pub const DOCUMENT_BYTES_MAX: usize = 10 * 1024 * 1024;
/// Pixels of one page. A4 at 600 dpi has 35 million.
pub const PAGE_PIXELS_MAX: usize = 40_000_000;
/// CPU time limit in seconds. It applies separately to Ghostscript and to the rest of a conversion.
pub const CONVERSION_CPU_S: u64 = 20;
/// CPU seconds for the modem, which needs about five per hour of transmission.
pub const MODEM_CPU_S: u64 = 600;
/// Heap limit of the child, in bytes.
pub const MEMORY_BYTES: u64 = 1 << 30;
pub const FILE_BYTES: u64 = 64 << 20;
