//! Checksums on stored values: the first 8 bytes of a BLAKE3 hash over family, key and value, appended to the value.
//! Covering the key detects a value stored under the wrong key.

use super::Family;
use crate::error::StoreError;

const CHECKSUM_LEN: usize = 8;

/// Appends checksums to values, reusing one buffer.
#[derive(Default)]
pub struct Checksummer(Vec<u8>);

impl Checksummer {
    pub fn append_checksum(&mut self, family: Family, key: &[u8], value: &[u8]) -> &[u8] {
        // Hashing one contiguous buffer is faster than incremental updates.
        // The key's length is covered too, so that the boundary between key and value is unambiguous.
        let length = (key.len() as u64).to_be_bytes();
        let parts = [family.name().as_bytes(), &length, key, value];
        let covered: usize = parts.iter().map(|part| part.len()).sum();
        self.0.clear();
        self.0.reserve(covered + CHECKSUM_LEN);
        for part in parts {
            self.0.extend_from_slice(part);
        }
        let hash = blake3::hash(&self.0);
        self.0.extend_from_slice(&hash.as_bytes()[..CHECKSUM_LEN]);
        &self.0[covered - value.len()..]
    }
}

/// Verifies and strips the checksum of `stored`.
pub fn verify_checksum(family: Family, key: &[u8], mut stored: Vec<u8>) -> Result<Vec<u8>, StoreError> {
    let corrupt = || StoreError::Corrupt { family: family.name(), key: hex::encode(key) };
    let length = stored.len().checked_sub(CHECKSUM_LEN).ok_or_else(corrupt)?;
    if stored != Checksummer::default().append_checksum(family, key, &stored[..length]) {
        return Err(corrupt());
    }
    stored.truncate(length);
    Ok(stored)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bit_flip_is_detected() {
        let stored = Checksummer::default().append_checksum(Family::State, b"key", b"value").to_vec();
        let covered = blake3::hash(b"state\0\0\0\0\0\0\0\x03keyvalue");
        assert_eq!(stored, [b"value", &covered.as_bytes()[..CHECKSUM_LEN]].concat());
        assert_eq!(verify_checksum(Family::State, b"key", stored.clone()).expect("intact"), b"value");
        for bit in 0..stored.len() * 8 {
            let mut corrupt = stored.clone();
            corrupt[bit / 8] ^= 1 << (bit % 8);
            assert!(verify_checksum(Family::State, b"key", corrupt).is_err(), "bit {bit}");
        }
        assert!(verify_checksum(Family::State, b"kez", stored.clone()).is_err());
        assert!(verify_checksum(Family::Crm, b"key", stored).is_err());
        assert!(verify_checksum(Family::Crm, b"key", vec![1, 2]).is_err());
    }
}
