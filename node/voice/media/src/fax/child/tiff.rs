//! A safe wrapper of libtiff. `None` means that libtiff reported an error.

#![allow(unsafe_code)]

use std::ffi::{CStr, CString, c_char};
use std::sync::atomic::{AtomicBool, Ordering};

use super::library::{Handle, Library, c_string};
use super::page::{Geometry, Page};
use crate::fax::limits;

const WIDTH: u32 = 256;
const LENGTH: u32 = 257;
const BITS_PER_SAMPLE: u32 = 258;
const COMPRESSION: u32 = 259;
const PHOTOMETRIC: u32 = 262;
const FILL_ORDER: u32 = 266;
const ORIENTATION: u32 = 274;
const SAMPLES_PER_PIXEL: u32 = 277;
const ROWS_PER_STRIP: u32 = 278;
const X_RESOLUTION: u32 = 282;
const Y_RESOLUTION: u32 = 283;
const RESOLUTION_UNIT: u32 = 296;

/// libtiff's CCITT decoders only log corrupt data, and carry on.
static IS_CORRUPT: AtomicBool = AtomicBool::new(false);

unsafe extern "C" fn on_log(module: *const c_char, _format: *const c_char, _arguments: Handle) {
    // SAFETY: libtiff passes a C string or null.
    IS_CORRUPT.fetch_or(unsafe { c_string(module) }.starts_with("Fax"), Ordering::Relaxed);
}

/// True if this process has decoded corrupt image data.
pub(super) fn has_read_corrupt_data() -> bool {
    IS_CORRUPT.load(Ordering::Relaxed)
}

/// An open TIFF file, positioned at one page. All `unsafe` blocks rely on `handle` staying valid until this value is
/// dropped.
pub(super) struct Tiff<'l> {
    library: &'l Library,
    handle: Handle,
}

impl<'l> Tiff<'l> {
    pub(super) fn open(library: &'l Library, path: &str, mode: &CStr) -> Option<Self> {
        let path = CString::new(path).ok()?;
        // SAFETY: both are C strings, and the handler does not read its `va_list`.
        let handle = unsafe {
            (library.TIFFSetErrorHandler)(on_log);
            (library.TIFFSetWarningHandler)(on_log);
            (library.TIFFOpen)(path.as_ptr(), mode.as_ptr())
        };
        (!handle.is_null()).then(|| Self { library, handle })
    }

    /// Moves to the next page; false after the last.
    pub(super) fn advance(&mut self) -> Option<bool> {
        // SAFETY: `handle` is valid until `self` is dropped.
        unsafe {
            if (self.library.TIFFLastDirectory)(self.handle) != 0 {
                return Some(false);
            }
            ((self.library.TIFFReadDirectory)(self.handle) == 1).then_some(true)
        }
    }

    /// The page's size and resolution; `None` if it is empty or oversized. If the resolution is missing or implausible,
    /// 200 dpi is assumed.
    pub(super) fn geometry(&self) -> Option<Geometry> {
        // SAFETY: each value has the type that libtiff defines for its tag.
        let ([width, height], resolution, unit) = unsafe {
            (
                [WIDTH, LENGTH].map(|tag| usize::try_from(self.field(tag, 0_u32)).unwrap_or(0)),
                [X_RESOLUTION, Y_RESOLUTION].map(|tag| self.field(tag, 0_f32)),
                self.field(RESOLUTION_UNIT, 2_u16),
            )
        };
        let dpi = resolution.map(|value| if unit == 3 { value * 2.54 } else { value });
        let [x_dpi, y_dpi] = dpi.map(|dpi| if (20.0..5_000.0).contains(&dpi) { dpi } else { 200.0 });
        let fits = (1..=limits::PAGE_PIXELS_MAX).contains(&width.checked_mul(height)?);
        fits.then_some(Geometry { width, height, x_dpi, y_dpi })
    }

    /// The pixels of an untiled, upright bilevel page; `None` for any other format.
    pub(super) fn bilevel(&mut self) -> Option<Vec<u8>> {
        let geometry = self.geometry()?;
        let row_bytes = geometry.width.div_ceil(8);
        let mut bits = vec![0; row_bytes * geometry.height];
        // SAFETY: each value has the type that libtiff defines for its tag, and each row has the size of a scanline.
        unsafe {
            let photometric = self.field(PHOTOMETRIC, 0_u16);
            let is_plain = photometric <= 1
                && self.field(ORIENTATION, 1_u16) == 1
                && (self.library.TIFFIsTiled)(self.handle) == 0
                && (self.library.TIFFScanlineSize)(self.handle) == row_bytes.cast_signed();
            let mut rows = bits.chunks_mut(row_bytes).zip(0..);
            let read = self.library.TIFFReadScanline;
            if !is_plain || !rows.all(|(row, y)| read(self.handle, row.as_mut_ptr(), y, 0) == 1) {
                return None;
            }
            if photometric == 1 {
                bits.iter_mut().for_each(|byte| *byte = !*byte);
            }
        }
        Some(bits)
    }

    /// The luminance of each pixel. Transparent areas are white.
    pub(super) fn grey(&mut self) -> Option<Vec<u8>> {
        let Geometry { width, height, .. } = self.geometry()?;
        let mut pixels = vec![0_u32; width * height];
        let (width, height) = (width.try_into().ok()?, height.try_into().ok()?);
        // SAFETY: the buffer has width × height pixels. The flags mean top-left origin and stop on error.
        let done =
            unsafe { (self.library.TIFFReadRGBAImageOriented)(self.handle, width, height, pixels.as_mut_ptr(), 1, 1) };
        let luminance = |pixel: &u32| {
            let [red, green, blue, alpha] = pixel.to_le_bytes().map(u32::from);
            u8::try_from((77 * red + 150 * green + 29 * blue) / 256 + 255 - alpha).unwrap_or(u8::MAX)
        };
        (done == 1).then(|| pixels.iter().map(luminance).collect())
    }

    /// The T.6 data of a page that [`Tiff::append`] wrote.
    pub(super) fn encoded(&mut self) -> Option<Vec<u8>> {
        // SAFETY: `strip` is `size` bytes long.
        unsafe {
            let size = (self.library.TIFFRawStripSize)(self.handle, 0);
            let mut strip = vec![0; size.try_into().ok()?];
            ((self.library.TIFFReadRawStrip)(self.handle, 0, strip.as_mut_ptr(), size) == size).then_some(strip)
        }
    }

    /// Writes a page as one T.6 strip.
    pub(super) fn append(&mut self, mut page: Page) -> Option<()> {
        let Geometry { width, height, x_dpi, y_dpi } = page.geometry;
        let (width, height) = (u32::try_from(width).ok()?, u32::try_from(height).ok()?);
        let integers = [
            (WIDTH, width),
            (LENGTH, height),
            (ROWS_PER_STRIP, height),
            (BITS_PER_SAMPLE, 1),
            (SAMPLES_PER_PIXEL, 1),
            (COMPRESSION, 4),
            (PHOTOMETRIC, 0),
            (FILL_ORDER, 1),
            (RESOLUTION_UNIT, 2),
        ];
        let (set, size) = (self.library.TIFFSetField, page.bits.len().cast_signed());
        // SAFETY: variadic integers are passed as int and floats as double, and `page.bits` is `size` bytes long.
        let done = unsafe {
            integers.into_iter().all(|(tag, value)| set(self.handle, tag, value) == 1)
                && set(self.handle, X_RESOLUTION, f64::from(x_dpi)) == 1
                && set(self.handle, Y_RESOLUTION, f64::from(y_dpi)) == 1
                && (self.library.TIFFWriteEncodedStrip)(self.handle, 0, page.bits.as_mut_ptr(), size) == size
                && (self.library.TIFFWriteDirectory)(self.handle) == 1
        };
        done.then_some(())
    }

    /// # Safety
    /// `T` is the type that libtiff defines for the tag.
    unsafe fn field<T>(&self, tag: u32, mut default: T) -> T {
        // SAFETY: guaranteed by the caller.
        unsafe { (self.library.TIFFGetField)(self.handle, tag, &raw mut default) };
        default
    }
}

impl Drop for Tiff<'_> {
    fn drop(&mut self) {
        // SAFETY: the handle is not used again.
        unsafe { (self.library.TIFFClose)(self.handle) };
    }
}
