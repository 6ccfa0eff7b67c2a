//! Initial sequence numbers of outgoing streams.
//!
//! Some receivers ignore a change of SSRC and discard packets that are behind the last one, modulo 2^16. Every new
//! stream of a leg therefore starts ahead of the previous one, by less than half of the range. To do this after a
//! failover, the new node needs only the previous stream's quadrant: the top two bits of its sequence number.
//!
//! No stream starts just before the wraparound, because losing its first packets would desynchronise SRTP's rollover
//! counter (RFC 3711 §3.3.1).

const QUADRANT_SHIFT: u32 = 14;
/// A safety margin in packets (82 s at 20 ms). It is both how far the checkpointed quadrant may lag behind the stream,
/// and the minimum distance from an initial sequence number to the wraparound.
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
    fn initial_sequence_number_advances_and_avoids_wraparound() {
        for last in 0..=u16::MAX {
            let stale = quadrant(last.wrapping_sub(MARGIN));
            for start in [after(last), after_failover(stale), after_failover(quadrant(last))] {
                assert!(start.wrapping_sub(last) < 30_000, "{last} to {start}");
                assert!(start <= u16::MAX - MARGIN, "{last} to {start}");
            }
        }
    }
}
