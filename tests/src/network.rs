//! Per-test network isolation, needed because the addresses of the demo (127.0.0.1 to .6) and of the test sites' phones
//! are fixed.

use std::fs::File;

use nix::sched::{CloneFlags, setns, unshare};

use crate::binaries;

/// Exclusive use of the loopback addresses, until dropped.
#[derive(Debug)]
pub struct Network {
    _lock: Option<File>,
}

impl Network {
    /// Moves the calling thread into a private network namespace, which the threads and processes it starts from now on
    /// share. If the host does not allow that, this waits for exclusive use of the host's loopback addresses instead.
    ///
    /// Processes in a namespace can reach only each other.
    pub fn isolated() -> Self {
        let _lock = match enter_namespace() {
            Ok(()) => None,
            Err(reason) => {
                println!("no network namespace for this test ({reason}): waiting for the loopback lock");
                Some(lock_loopback())
            }
        };
        Self { _lock }
    }
}

/// Moves the thread into a namespace that has only a loopback interface. If that fails, the
/// thread stays where it is.
fn enter_namespace() -> Result<(), String> {
    let to_string = |error: nix::Error| error.to_string();
    let original = File::open("/proc/thread-self/ns/net").map_err(|error| error.to_string())?;
    unshare(CloneFlags::CLONE_NEWNET).map_err(to_string)?;
    binaries::ip("link set lo up").inspect_err(|_| {
        setns(&original, CloneFlags::CLONE_NEWNET).expect("setns back succeeds");
    })
}

/// Blocks until no other test uses the host's loopback addresses.
pub fn lock_loopback() -> File {
    lock_file("strowger-tests.lock")
}

/// Blocks until no other CPU-saturating test is running. Three of them at once starve the nodes until they lose their
/// leases. Call this before creating a [`Network`].
pub fn lock_full_load() -> File {
    lock_file("strowger-tests-load.lock")
}

/// Takes the named file lock, which serialises tests across threads and processes.
fn lock_file(name: &str) -> File {
    let path = std::env::temp_dir().join(name);
    // Another user may own the file, and a read-only descriptor can be locked too.
    let file = File::open(&path)
        .or_else(|_| File::create(&path))
        .unwrap_or_else(|error| panic!("cannot open {}: {error}", path.display()));
    file.lock().expect("file locking is supported");
    file
}
