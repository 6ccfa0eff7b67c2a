//! Hang-up causes for media encryption policy.

use crate::call::Cause;

impl Cause {
    /// The site requires SRTP, and the far end offers none, or only insecure variants (Q.850: bearer capability not
    /// authorized).
    pub const UNENCRYPTED: Self = Self::new(488, 57);
    /// A phone rejected plain RTP, and SRTP cannot be offered: the site disables it, or the signalling path is
    /// unencrypted (Q.850: bearer capability not presently available).
    pub const PLAIN_RTP_REFUSED: Self = Self::new(488, 58);
}
