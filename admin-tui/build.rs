//! Embeds the pages of `docs/errors` for `strowger explain`, and the version.

#[path = "../packaging/build/version.rs"]
mod version;

use std::path::Path;
use std::{env, fs, io};

const PAGES: &str = "../docs/errors";

fn main() -> io::Result<()> {
    println!("cargo::rustc-env=STROWGER_BUILD_VERSION={}", version::with_commit());
    println!("cargo::rerun-if-changed={PAGES}");
    let pages = fs::read_dir(PAGES)?.map(|entry| fs::read_to_string(entry?.path()));
    let mut pages = pages.collect::<io::Result<Vec<String>>>()?;
    pages.sort();
    let directory = env::var_os("OUT_DIR").expect("OUT_DIR is set by cargo");
    fs::write(Path::new(&directory).join("errors.txt"), pages.join("\0"))
}
