//! Wrappers for bpf(2): maps and program loading.
//!
//! Each unsafe block is one call. The kernel dereferences the pointers in a request only during that call.

#![allow(unsafe_code)]

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::ptr::{self, NonNull};

use super::Key;
use super::assembler::Instruction;
use super::entry::RelayRecord;
use super::program::Scratch;
use crate::socket::owned_fd;

// Commands, types and flags, with their names in linux/bpf.h.
const MAP_CREATE: libc::c_int = 0;
const MAP_UPDATE_ELEM: libc::c_int = 2;
const MAP_DELETE_ELEM: libc::c_int = 3;
const PROG_LOAD: libc::c_int = 5;
const MAP_TYPE_HASH: u32 = 1;
const MAP_TYPE_ARRAY: u32 = 2;
const MAP_TYPE_PERCPU_ARRAY: u32 = 6;
const PROG_TYPE_SCHED_CLS: u32 = 3;
const F_NO_PREALLOC: u32 = 1;
const F_MMAPABLE: u32 = 1 << 10;

/// The name that `tc filter` and `bpftool` show.
const NAME: [u8; 16] = *b"strowger_rtp\0\0\0\0";
/// Load attempts: the kernel aborts a load when a signal arrives.
const LOAD_ATTEMPTS: usize = 5;

/// Prefixes of `union bpf_attr` for each command. The kernel treats the rest as zero.
#[repr(C)]
struct MapCreate {
    kind: u32,
    key_bytes: u32,
    value_bytes: u32,
    entries: u32,
    flags: u32,
}

#[repr(C)]
struct MapElement {
    map: u32,
    padding: u32,
    key: u64,
    value: u64,
}

#[repr(C)]
struct ProgramLoad {
    kind: u32,
    length: u32,
    instructions: u64,
    license: u64,
    /// The verifier's log, a version and flags.
    unused: [u32; 6],
    name: [u8; 16],
}

/// Maps a packet's addresses and ports to a record index.
pub(super) struct RelayIndexMap(OwnedFd);

impl RelayIndexMap {
    pub(super) fn new(entries: u32) -> io::Result<Self> {
        create_map::<Key, u32>(MAP_TYPE_HASH, entries, F_NO_PREALLOC).map(Self)
    }

    pub(super) fn descriptor(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }

    pub(super) fn insert(&self, key: &Key, index: u32) -> io::Result<()> {
        self.element_op(MAP_UPDATE_ELEM, key, address(&raw const index))
    }

    pub(super) fn remove(&self, key: &Key) -> io::Result<()> {
        self.element_op(MAP_DELETE_ELEM, key, 0)
    }

    fn element_op(&self, command: libc::c_int, key: &Key, value: u64) -> io::Result<()> {
        let request = MapElement { map: self.0.as_raw_fd() as u32, padding: 0, key: address(key), value };
        bpf(command, &request).map(drop)
    }
}

/// All relay records, in memory shared with the kernel.
pub(super) struct RelayRecordMap {
    map: OwnedFd,
    records: NonNull<[RelayRecord]>,
}

// SAFETY: this value owns the mapping, and a record contains only atomics.
unsafe impl Send for RelayRecordMap {}
// SAFETY: as above.
unsafe impl Sync for RelayRecordMap {}

impl RelayRecordMap {
    pub(super) fn new(entries: u32) -> io::Result<Self> {
        // The kernel aligns array values to eight bytes.
        const { assert!(size_of::<RelayRecord>().is_multiple_of(8)) };
        let map = create_map::<u32, RelayRecord>(MAP_TYPE_ARRAY, entries, F_MMAPABLE)?;
        let (count, descriptor) = (entries as usize, map.as_raw_fd());
        let bytes = count * size_of::<RelayRecord>();
        let (protection, shared) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED);
        // SAFETY: the kernel chooses the address, so no memory of the process is replaced.
        let start = unsafe { libc::mmap(ptr::null_mut(), bytes, protection, shared, descriptor, 0) };
        let first = NonNull::new(start.cast()).filter(|_| start != libc::MAP_FAILED);
        let records = NonNull::slice_from_raw_parts(first.ok_or_else(io::Error::last_os_error)?, count);
        Ok(Self { map, records })
    }

    pub(super) fn descriptor(&self) -> BorrowedFd<'_> {
        self.map.as_fd()
    }

    pub(super) fn as_slice(&self) -> &[RelayRecord] {
        // SAFETY: the memory stays mapped until this value is dropped. Any bit pattern is a valid record, and atomics
        // may be modified concurrently.
        unsafe { self.records.as_ref() }
    }
}

impl Drop for RelayRecordMap {
    fn drop(&mut self) {
        let bytes = size_of_val(self.as_slice());
        // SAFETY: this is the mapping made in `new`, and no reference to it outlives this value.
        unsafe { libc::munmap(self.records.as_ptr().cast(), bytes) };
    }
}

/// Creates the per-CPU scratch map.
pub(super) fn create_scratch_map() -> io::Result<OwnedFd> {
    create_map::<u32, Scratch>(MAP_TYPE_PERCPU_ARRAY, 1, 0)
}

/// Loads a tc classifier, which the kernel verifies and compiles.
pub(super) fn load_program(instructions: &[Instruction]) -> io::Result<OwnedFd> {
    let request = ProgramLoad {
        kind: PROG_TYPE_SCHED_CLS,
        length: instructions.len() as u32,
        instructions: address(instructions.as_ptr()),
        // The program uses no GPL-only helper.
        license: address(c"".as_ptr()),
        unused: [0; 6],
        name: NAME,
    };
    for _ in 1..LOAD_ATTEMPTS {
        match bpf(PROG_LOAD, &request) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            loaded => return owned_fd(loaded?),
        }
    }
    owned_fd(bpf(PROG_LOAD, &request)?)
}

/// The current time on the clock that the program reads.
pub(super) fn monotonic_ns() -> u64 {
    let mut time = libc::timespec::default();
    // SAFETY: writes one `timespec`, which outlives the call.
    unsafe { libc::syscall(libc::SYS_clock_gettime, libc::CLOCK_MONOTONIC, &raw mut time) };
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

fn create_map<K, V>(kind: u32, entries: u32, flags: u32) -> io::Result<OwnedFd> {
    let request =
        MapCreate { kind, key_bytes: size_of::<K>() as u32, value_bytes: size_of::<V>() as u32, entries, flags };
    owned_fd(bpf(MAP_CREATE, &request)?)
}

fn address<T>(pointer: *const T) -> u64 {
    pointer.expose_provenance() as u64
}

fn bpf<R>(command: libc::c_int, request: &R) -> io::Result<libc::c_int> {
    let (request, bytes) = (ptr::from_ref(request), size_of::<R>());
    // SAFETY: the kernel only reads the request and the memory it points to. Callers in this file keep that memory
    // alive during the call, and it has the size that the map or request specifies.
    let result = unsafe { libc::syscall(libc::SYS_bpf, command, request, bytes) };
    if result < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(result as libc::c_int)
}
