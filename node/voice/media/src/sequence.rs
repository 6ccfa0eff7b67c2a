//! Initial sequence numbers of outgoing streams.
//!
//! Some receivers ignore a change of SSRC and discard packets that are behind the last one, modulo 2^16. Every stream
//! of a leg therefore starts ahead of the previous one, by less than half of the range. After a failover, it is enough
//! to know that stream's quadrant: the top two bits of its sequence number.
//!
//! No stream starts just before the wrap, where early losses would desynchronise SRTP's rollover counter (RFC 3711
//! §3.3.1).

const QUADRANT_SHIFT: u32 = 14;
/// Packets by which a checkpoint may lag, and the minimum distance from an initial sequence number to the wrap: 82 s at
/// 20 ms.
const MARGIN: u16 = 4_096;

/// The quadrant of a sequence number, from 0 to 3.
pub fn quadrant(sequence: u16) -> u8 {
    (sequence >> QUADRANT_SHIFT) as u8
}

/// The initial sequence number for a leg that was last checkpointed in `quadrant`.
pub fn after_failover(quadrant: u8) -> u16 {
    let next = u16::from(quadrant.wrapping_add(1) % 4) << QUADRANT_SHIFT;
    next + MARGIN
}

/// The initial sequence number for a new leg: early in quadrant 0, so that short calls need no checkpoint.
pub(crate) fn initial() -> u16 {
    rand::random::<u16>() % MARGIN
}

/// The initial sequence number for a stream that replaces one on the same node.
pub(crate) fn after(last: u16) -> u16 {
    if last > u16::MAX - MARGIN { 0 } else { last }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_start_is_ahead_and_clear_of_the_wrap() {
        for last in 0..=u16::MAX {
            let stale = quadrant(last.wrapping_sub(MARGIN));
            for start in [after(last), after_failover(stale), after_failover(quadrant(last))] {
                assert!(start.wrapping_sub(last) < 30_000, "{last} to {start}");
                assert!(start <= u16::MAX - MARGIN, "{last} to {start}");
            }
        }
    }
}
