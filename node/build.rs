//! Embeds the version. A development build also embeds a fingerprint of the sources that define the open (unreleased)
//! feature level.

#[path = "../packaging/build/version.rs"]
mod version;

use std::path::Path;
use std::{fs, io};

/// The files that define a feature level: the state machine's sources, and the frozen encoding listings of the records
/// outside it. Hashing the sources also catches behaviour changes that no golden log exercises.
const LEVEL_SOURCES: [&str; 7] = [
    "../actors/engine/src",
    "../actors/model/src",
    "../actors/state/src",
    "../actors/types/src",
    "../cluster/port/src",
    "../cluster/tests/frozen",
    "tests/frozen",
];

/// FNV-1a, which unlike the standard hasher is the same in every toolchain.
const FNV_OFFSET: u32 = 0x811c_9dc5;
const FNV_PRIME: u32 = 0x0100_0193;

fn main() -> io::Result<()> {
    let mut version = version::with_commit();
    // Only pre-release versions have an open feature level; a test enforces this.
    if env!("CARGO_PKG_VERSION").contains('-') {
        let mut hash = FNV_OFFSET;
        for directory in LEVEL_SOURCES {
            println!("cargo::rerun-if-changed={directory}");
            hash_sources(Path::new(directory), &mut hash)?;
        }
        println!("cargo::rustc-env=STROWGER_BUILD_FINGERPRINT={hash:08x}");
        version = format!("{version}.{hash:08x}");
    }
    println!("cargo::rustc-env=STROWGER_BUILD_VERSION={version}");
    Ok(())
}

/// Hashes the `.rs` and `.txt` files under `path`, ignoring comment lines, indentation and line endings.
fn hash_sources(path: &Path, hash: &mut u32) -> io::Result<()> {
    if path.is_dir() {
        let entries = fs::read_dir(path)?.map(|entry| Ok(entry?.path()));
        let mut entries = entries.collect::<io::Result<Vec<_>>>()?;
        entries.sort();
        return entries.iter().try_for_each(|entry| hash_sources(entry, hash));
    }
    if path.extension().is_some_and(|kind| kind == "rs" || kind == "txt") {
        let text = fs::read_to_string(path)?;
        let code = text.lines().map(str::trim).filter(|line| !line.starts_with("//"));
        for byte in code.flat_map(str::bytes) {
            *hash = (*hash ^ u32::from(byte)).wrapping_mul(FNV_PRIME);
        }
    }
    Ok(())
}
