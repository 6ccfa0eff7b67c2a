//! Formats clock offsets.

/// Describes an offset, such as `2 h ahead of`; negative offsets are behind.
pub fn describe_offset(offset_ms: i64) -> String {
    const UNITS: [(u64, &str); 4] = [(86_400_000, "days"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")];
    let ms = offset_ms.unsigned_abs();
    let unit = UNITS.iter().find(|(length, _)| ms >= 2 * length);
    let direction = if offset_ms < 0 { "behind" } else { "ahead of" };
    match unit {
        Some((length, name)) => format!("{} {name} {direction}", (ms + length / 2) / length),
        None => format!("{ms} ms {direction}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_use_largest_fitting_unit() {
        assert_eq!(describe_offset(-700), "700 ms behind");
        assert_eq!(describe_offset(7_200_000), "2 h ahead of");
        assert_eq!(describe_offset(-3_600_000), "60 min behind");
        assert_eq!(describe_offset(400 * 86_400_000), "400 days ahead of");
    }
}
