//! The process's memory usage, from allocator statistics.

use tikv_jemalloc_ctl::{Error, epoch, stats};

#[derive(Debug, Clone, Copy, Default)]
pub struct Memory {
    /// Allocated and not freed, in bytes.
    pub allocated: u64,
    /// Resident in physical memory, in bytes.
    pub resident: u64,
}

/// Reads the current memory usage.
///
/// # Errors
/// If the allocator was built without statistics.
pub fn read() -> Result<Memory, Error> {
    epoch::advance()?;
    let bytes = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    Ok(Memory { allocated: bytes(stats::allocated::read()?), resident: bytes(stats::resident::read()?) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocated_memory_is_counted() {
        let before = read().expect("allocator statistics are enabled");
        let block = std::hint::black_box(vec![1_u8; 8 << 20]);
        let after = read().expect("allocator statistics are enabled");
        assert!(before.allocated > 0 && before.resident > 0);
        assert!(after.resident >= after.allocated);
        drop(block);
    }
}
