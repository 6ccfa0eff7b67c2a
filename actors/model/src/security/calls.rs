//! Security: the methods of a call's rows that this domain uses.

use crate::call::Cause;

impl Cause {
    /// The site wants encrypted sound, and the far end offers none, or none that is safe (Q.850: bearer
    /// capability not authorized).
    pub const UNENCRYPTED: Self = Self::new(488, 57);
    /// A phone has refused sound in the clear, and there is no other for it: the site wants none, or the phone is
    /// called over a path that others can read (Q.850: bearer capability not presently available).
    pub const CLEAR_REFUSED: Self = Self::new(488, 58);
}
