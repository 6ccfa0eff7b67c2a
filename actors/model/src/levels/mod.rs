//! Computes the feature level that a value requires, from the variants and fields that its encoding contains.

mod declared;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Serialize;

use crate::encoding::names::visit_names;

/// The first level whose requirements are derived from the declared lists. Level 2 is checked by hand-written code,
/// which must not change now that the level is sealed.
pub const FIRST_DERIVED: u32 = 3;

/// The feature level of each declared variant and field, keyed by its stored name, such as `Enum::Variant` or
/// `Struct.field`.
pub static DECLARED: LazyLock<BTreeMap<&str, u32>> = LazyLock::new(|| {
    let all = declared::VARIANTS.iter().chain(declared::FIELDS);
    all.copied().collect()
});

/// The highest feature level of any variant or field in `value`.
pub fn required_by<T: Serialize>(value: &T) -> u32 {
    let mut required = 1;
    visit_names(value, &mut |name| {
        let level = DECLARED.get(name.to_string().as_str());
        required = required.max(level.copied().unwrap_or(1));
    });
    required
}
