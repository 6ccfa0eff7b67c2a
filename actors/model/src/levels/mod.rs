//! The feature level that a value needs, derived from the variants and fields that it would write.

mod declared;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Serialize;

use crate::encoding::names::visit_names;

/// The first level whose gate is derived from the declarations. The hand-written gate of level 2 is a sealed decision.
pub const FIRST_DERIVED: u32 = 3;

/// The level of each declared name, spelled as in the listings.
pub static DECLARED: LazyLock<BTreeMap<&str, u32>> = LazyLock::new(|| {
    let all = declared::VARIANTS.iter().chain(declared::FIELDS);
    all.copied().collect()
});

/// The highest level of any name in `value`.
pub fn required_by<T: Serialize>(value: &T) -> u32 {
    let mut required = 1;
    visit_names(value, &mut |name| {
        let level = DECLARED.get(name.to_string().as_str());
        required = required.max(level.copied().unwrap_or(1));
    });
    required
}
