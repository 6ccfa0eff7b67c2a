//! The headers that select and describe the consistency of a read.

/// The `Prefer` token (RFC 7240) for a read from the node's own state, which may miss the latest writes.
pub const PREFER_LOCAL_READ: &str = "local-read";
/// The response header with a log index. The response reflects at least all writes up to it.
pub const LOG_INDEX_HEADER: &str = "strowger-log-index";
/// The response header that is `true` if the node has no quorum, and reports its last known state.
pub const STALE_HEADER: &str = "strowger-stale";
