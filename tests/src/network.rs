//! A network for one test, since the addresses of a demonstration (127.0.0.1 to .6) and of the
//! test sites' phones are fixed.

use std::fs::File;

use nix::sched::{CloneFlags, setns, unshare};

use crate::programs;

/// The right to use this machine's loopback addresses, until it is dropped.
#[derive(Debug)]
pub struct Network {
    _alone: Option<File>,
}

impl Network {
    /// Gives the calling thread loopback addresses of its own, by a network namespace. Threads and
    /// programs that it starts from now on share them. If the machine does not allow that, this
    /// waits until no other test uses the common addresses.
    ///
    /// Programs in a namespace reach only each other.
    pub fn own() -> Self {
        let _alone = match make() {
            Ok(()) => None,
            Err(why) => {
                println!("no network of its own for this test ({why}): it waits for its turn");
                Some(alone())
            }
        };
        Self { _alone }
    }
}

/// Moves the thread into a namespace that has only a loopback interface. If that fails, the
/// thread stays where it is.
fn make() -> Result<(), String> {
    let text = |error: nix::Error| error.to_string();
    let common = File::open("/proc/thread-self/ns/net").map_err(|error| error.to_string())?;
    unshare(CloneFlags::CLONE_NEWNET).map_err(text)?;
    programs::ip("link set lo up").inspect_err(|_| {
        setns(&common, CloneFlags::CLONE_NEWNET).expect("a thread may return to where it was");
    })
}

/// Waits until no other test uses the machine's own loopback addresses.
pub fn alone() -> File {
    turn("strowger-tests.lock")
}

/// Waits until no other test runs that loads the processors fully. Three such tests at once leave each node so
/// little time that it loses its lease. A test calls this first, before it takes a [`Network`].
pub fn turn_at_full_load() -> File {
    turn("strowger-tests-load.lock")
}

/// Waits for the lock of this name. It lets tests of all threads and processes run one after
/// the other.
fn turn(name: &str) -> File {
    let path = std::env::temp_dir().join(name);
    // Another user may own the file, and a read-only descriptor can be locked too.
    let file = File::open(&path)
        .or_else(|_| File::create(&path))
        .unwrap_or_else(|error| panic!("cannot open {}: {error}", path.display()));
    file.lock().expect("a local file system has locks");
    file
}
