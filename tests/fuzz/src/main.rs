//! The libFuzzer entry point. `FUZZ_TARGET` selects the target.

#![no_main]

use std::sync::LazyLock;

use strowger_fuzz::{TARGETS, Target};

static SELECTED: LazyLock<Target> = LazyLock::new(|| {
    let selected = std::env::var("FUZZ_TARGET").unwrap_or_default();
    let target = TARGETS.iter().find(|(name, _)| *name == selected);
    target.expect("FUZZ_TARGET names a corpus directory").1
});

libfuzzer_sys::fuzz_target!(|input: &[u8]| SELECTED(input));
