//! Loads libspandsp 0.0.6 at run time, and through it the libtiff that it is linked with.

#![allow(unsafe_code)]

use std::ffi::{CStr, CString, c_char, c_int, c_void};

use crate::fax::job::{FaxError, LIBRARY_VARIABLE};

/// An opaque C object.
pub(super) type Handle = *mut c_void;
type PacketHandler = unsafe extern "C" fn(Handle, Handle, *const u8, c_int, c_int) -> c_int;
type FrameHandler = unsafe extern "C" fn(Handle, Handle, c_int, *const u8, c_int);
type EndHandler = unsafe extern "C" fn(Handle, Handle, c_int);
type LogHandler = unsafe extern "C" fn(*const c_char, *const c_char, Handle);

/// `t30_stats_t`.
#[derive(Default)]
#[repr(C)]
pub(super) struct Statistics {
    pub bit_rate: c_int,
    _ecm: c_int,
    pub pages_tx: c_int,
    pub pages_rx: c_int,
    pub pages_in_file: c_int,
    _others: [c_int; 12],
}

macro_rules! functions {
    ($($name:ident($($parameter:tt)*) $(-> $result:ty)?;)*) => {
        /// The functions in use. The library is never unloaded.
        #[allow(non_snake_case)]
        pub(super) struct Library {
            $(pub $name: unsafe extern "C" fn($($parameter)*) $(-> $result)?,)*
        }

        impl Library {
            pub(super) fn load() -> Result<Self, FaxError> {
                let path = std::env::var(LIBRARY_VARIABLE).ok().and_then(|path| CString::new(path).ok());
                let path = path.as_deref().unwrap_or(c"libspandsp.so.2");
                // SAFETY: all strings end in NUL, and the signatures are those of the C headers for this soname.
                unsafe {
                    let library = check_handle(libc::dlopen(path.as_ptr(), libc::RTLD_NOW))?;
                    Ok(Self {
                        $($name: std::mem::transmute::<Handle, unsafe extern "C" fn($($parameter)*) $(-> $result)?>(
                            check_handle(libc::dlsym(library, concat!(stringify!($name), "\0").as_ptr().cast()))?,
                        ),)*
                    })
                }
            }
        }
    };
}

functions! {
    fax_init(Handle, c_int) -> Handle;
    fax_free(Handle) -> c_int;
    fax_get_t30_state(Handle) -> Handle;
    fax_rx(Handle, *mut i16, c_int) -> c_int;
    fax_rx_fillin(Handle, c_int) -> c_int;
    fax_tx(Handle, *mut i16, c_int) -> c_int;
    t38_terminal_init(Handle, c_int, PacketHandler, Handle) -> Handle;
    t38_terminal_free(Handle) -> c_int;
    t38_terminal_get_t30_state(Handle) -> Handle;
    t38_terminal_get_t38_core_state(Handle) -> Handle;
    t38_terminal_send_timeout(Handle, c_int) -> c_int;
    t38_core_rx_ifp_packet(Handle, *const u8, c_int, u16) -> c_int;
    t30_completion_code_to_str(c_int) -> *const c_char;
    t30_get_rx_ident(Handle) -> *const c_char;
    t30_get_transfer_statistics(Handle, *mut Statistics);
    t30_set_ecm_capability(Handle, c_int) -> c_int;
    t30_set_phase_e_handler(Handle, EndHandler, Handle);
    t30_set_real_time_frame_handler(Handle, FrameHandler, Handle);
    t30_set_rx_file(Handle, *const c_char, c_int);
    t30_set_supported_compressions(Handle, c_int) -> c_int;
    t30_set_supported_modems(Handle, c_int) -> c_int;
    t30_set_tx_file(Handle, *const c_char, c_int, c_int);
    t30_set_tx_ident(Handle, *const c_char) -> c_int;
    t30_set_tx_page_header_info(Handle, *const c_char) -> c_int;
    t30_terminate(Handle);
    TIFFOpen(*const c_char, *const c_char) -> Handle;
    TIFFClose(Handle);
    TIFFSetErrorHandler(LogHandler) -> Handle;
    TIFFSetWarningHandler(LogHandler) -> Handle;
    TIFFGetField(Handle, u32, ...) -> c_int;
    TIFFSetField(Handle, u32, ...) -> c_int;
    TIFFIsTiled(Handle) -> c_int;
    TIFFLastDirectory(Handle) -> c_int;
    TIFFReadDirectory(Handle) -> c_int;
    TIFFWriteDirectory(Handle) -> c_int;
    TIFFScanlineSize(Handle) -> isize;
    TIFFReadScanline(Handle, *mut u8, u32, u16) -> c_int;
    TIFFReadRGBAImageOriented(Handle, u32, u32, *mut u32, c_int, c_int) -> c_int;
    TIFFRawStripSize(Handle, u32) -> isize;
    TIFFReadRawStrip(Handle, u32, *mut u8, isize) -> isize;
    TIFFWriteEncodedStrip(Handle, u32, *mut u8, isize) -> isize;
}

fn check_handle(handle: Handle) -> Result<Handle, FaxError> {
    if handle.is_null() {
        // SAFETY: dlerror returns a C string or null.
        return Err(FaxError::NoLibrary(unsafe { c_string(libc::dlerror()) }));
    }
    Ok(handle)
}

/// The printable ASCII characters of a C string.
///
/// # Safety
/// `pointer` is null or points to a NUL-terminated string.
pub(super) unsafe fn c_string(pointer: *const c_char) -> String {
    if pointer.is_null() {
        return String::new();
    }
    // SAFETY: guaranteed by the caller.
    let bytes = unsafe { CStr::from_ptr(pointer) }.to_bytes().trim_ascii();
    bytes.iter().filter(|byte| (b' '..=b'~').contains(byte)).copied().map(char::from).collect()
}
