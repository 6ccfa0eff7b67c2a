//! A safe wrapper of libspandsp's audio and T.38 terminals.

#![allow(unsafe_code)]

use std::cell::{Cell, RefCell};
use std::ffi::{CString, c_int};
use std::ptr::null_mut;
use std::rc::Rc;

use super::library::{Handle, Library, Statistics, c_string};
use crate::fax::job::{FaxError, INPUT, Report, Settings};
use crate::fax::link::T38;

// T.30 facsimile control fields, in libspandsp's bit order and without the direction bit.
const EOP: u8 = 0x2E;
const PRI_EOP: u8 = 0x3E;
const MPS: u8 = 0x4E;
const EOM: u8 = 0x8E;
const PPS: u8 = 0xBE;
const MCF: u8 = 0x8C;
const RTP: u8 = 0xCC;
const RTN: u8 = 0x4C;

const V27TER: c_int = 0x01;
const V29: c_int = 0x02;
const V17: c_int = 0x04;
const MH_MR_MMR: c_int = 0x0E;

/// State recorded by the callbacks.
#[derive(Default)]
struct CallbackState {
    /// IFP packets to send, each with its repeat count.
    packets: RefCell<Vec<(Vec<u8>, c_int)>>,
    is_last_page: Cell<bool>,
    is_confirmed: Cell<bool>,
    has_rejected_page: Cell<bool>,
    completion: Cell<Option<c_int>>,
}

/// One T.30 session. All `unsafe` blocks rely on `front_end` and `t30` staying valid until this value is dropped.
pub(super) struct Terminal<'l> {
    library: &'l Library,
    front_end: Handle,
    t30: Handle,
    is_t38: bool,
    is_sender: bool,
    state: Rc<CallbackState>,
}

impl<'l> Terminal<'l> {
    pub(super) fn new(
        library: &'l Library,
        settings: &Settings,
        is_sender: bool,
        t38: Option<T38>,
    ) -> Result<Self, FaxError> {
        let state = Rc::<CallbackState>::default();
        let context: Handle = Rc::as_ptr(&state).cast_mut().cast();
        let modems = match t38.map_or(14_400, |t38| t38.bit_rate) {
            14_400.. if !settings.slow => V27TER | V29 | V17,
            9_600.. => V27TER | V29,
            _ => V27TER,
        };
        let [file, station_id, header] =
            [INPUT, &settings.station_id, &settings.header].map(|text| CString::new(text).unwrap_or_default());
        // SAFETY: the library allocates the terminal and copies the strings. `state` outlives the terminal.
        unsafe {
            let (front_end, get_t30) = match t38 {
                Some(_) => (
                    (library.t38_terminal_init)(null_mut(), is_sender.into(), on_packet, context),
                    library.t38_terminal_get_t30_state,
                ),
                None => ((library.fax_init)(null_mut(), is_sender.into()), library.fax_get_t30_state),
            };
            if front_end.is_null() {
                return Err(FaxError::Process("out of memory".to_owned()));
            }
            let t30 = get_t30(front_end);
            if is_sender {
                (library.t30_set_tx_file)(t30, file.as_ptr(), -1, -1);
                (library.t30_set_tx_page_header_info)(t30, header.as_ptr());
            } else {
                (library.t30_set_rx_file)(t30, file.as_ptr(), -1);
            }
            (library.t30_set_tx_ident)(t30, station_id.as_ptr());
            (library.t30_set_ecm_capability)(t30, 1);
            (library.t30_set_supported_compressions)(t30, MH_MR_MMR);
            (library.t30_set_supported_modems)(t30, modems);
            (library.t30_set_phase_e_handler)(t30, on_end, context);
            (library.t30_set_real_time_frame_handler)(t30, on_frame, context);
            Ok(Self { library, front_end, t30, is_t38: t38.is_some(), is_sender, state })
        }
    }

    pub(super) fn receive_audio(&mut self, samples: &mut [i16]) {
        assert!(!self.is_t38);
        // SAFETY: `front_end` is an audio terminal, and the length is that of the buffer.
        unsafe { (self.library.fax_rx)(self.front_end, samples.as_mut_ptr(), c_length(samples.len())) };
    }

    /// Keeps the demodulator in sync across lost samples; silence would look like carrier loss.
    pub(super) fn conceal_loss(&mut self, samples: usize) {
        assert!(!self.is_t38);
        // SAFETY: `front_end` is an audio terminal.
        unsafe { (self.library.fax_rx_fillin)(self.front_end, c_length(samples)) };
    }

    /// Fills `frame` with the modem's output; samples beyond the end of the signal are left unchanged.
    pub(super) fn transmit_audio(&mut self, frame: &mut [i16]) {
        assert!(!self.is_t38);
        // SAFETY: `front_end` is an audio terminal, and the length is that of the buffer.
        unsafe { (self.library.fax_tx)(self.front_end, frame.as_mut_ptr(), c_length(frame.len())) };
    }

    pub(super) fn receive_ifp(&mut self, sequence: u16, packet: &[u8]) {
        assert!(self.is_t38);
        // SAFETY: `front_end` is a T.38 terminal, and the length is that of the buffer.
        unsafe {
            let core = (self.library.t38_terminal_get_t38_core_state)(self.front_end);
            (self.library.t38_core_rx_ifp_packet)(core, packet.as_ptr(), c_length(packet.len()), sequence);
        }
    }

    /// Advances time, and returns the IFP packets that are due with their repeat counts.
    pub(super) fn transmit_ifp(&mut self, samples: u16) -> Vec<(Vec<u8>, c_int)> {
        assert!(self.is_t38);
        // SAFETY: `front_end` is a T.38 terminal.
        unsafe { (self.library.t38_terminal_send_timeout)(self.front_end, samples.into()) };
        self.state.packets.take()
    }

    /// True once the confirmation of the last page has been received, or queued for transmission.
    pub(super) fn is_confirmed(&self) -> bool {
        self.state.is_confirmed.get()
    }

    pub(super) fn is_finished(&self) -> bool {
        self.state.completion.get().is_some()
    }

    pub(super) fn terminate(&mut self) {
        // SAFETY: `t30` is valid until `self` is dropped.
        unsafe { (self.library.t30_terminate)(self.t30) };
    }

    pub(super) fn pages(&self) -> u32 {
        let statistics = self.statistics();
        statistics.pages_rx.max(statistics.pages_tx).unsigned_abs()
    }

    /// The session's result. Success depends only on the page confirmations, because many fax machines hang up without
    /// sending DCN.
    pub(super) fn report(&self) -> Report {
        let statistics = self.statistics();
        // Without ECM, a sender may carry on after a rejected page instead of repeating it.
        let may_have_lost_page = if self.is_sender {
            statistics.pages_tx < statistics.pages_in_file
        } else {
            self.state.has_rejected_page.get()
        };
        let error = match self.state.completion.get() {
            _ if self.is_confirmed() => may_have_lost_page.then(|| "a page was rejected as unreadable".to_owned()),
            None | Some(0) => Some("the call ended before the last page".to_owned()),
            // SAFETY: it returns a static string.
            Some(code) => Some(unsafe { c_string((self.library.t30_completion_code_to_str)(code)) }),
        };
        Report {
            pages: self.pages(),
            t38: self.is_t38,
            bit_rate: statistics.bit_rate.unsigned_abs(),
            // SAFETY: it returns null or a string inside the terminal.
            remote_id: unsafe { c_string((self.library.t30_get_rx_ident)(self.t30)) },
            error,
        }
    }

    fn statistics(&self) -> Statistics {
        let mut statistics = Statistics::default();
        // SAFETY: the structure is at least as large as the library's.
        unsafe { (self.library.t30_get_transfer_statistics)(self.t30, &raw mut statistics) };
        statistics
    }
}

impl Drop for Terminal<'_> {
    fn drop(&mut self) {
        let free = if self.is_t38 { self.library.t38_terminal_free } else { self.library.fax_free };
        // SAFETY: `free` matches the terminal's type, and the terminal is not used again.
        unsafe { free(self.front_end) };
    }
}

fn c_length(count: usize) -> c_int {
    count.try_into().unwrap_or(0)
}

/// # Safety
/// `context` is the one that `Terminal::new` registered, and `bytes` is null or holds `count` bytes.
unsafe fn callback_arguments<'a>(context: Handle, bytes: *const u8, count: c_int) -> (&'a CallbackState, &'a [u8]) {
    let count = usize::try_from(count).ok().filter(|_| !bytes.is_null());
    // SAFETY: guaranteed by the caller.
    unsafe { (&*context.cast(), count.map_or(&[], |count| std::slice::from_raw_parts(bytes, count))) }
}

unsafe extern "C" fn on_packet(_: Handle, context: Handle, bytes: *const u8, count: c_int, repeats: c_int) -> c_int {
    // SAFETY: the library passes our context and its buffer.
    let (state, packet) = unsafe { callback_arguments(context, bytes, count) };
    state.packets.borrow_mut().push((packet.to_vec(), repeats));
    0
}

unsafe extern "C" fn on_frame(_: Handle, context: Handle, _direction: c_int, bytes: *const u8, count: c_int) {
    // SAFETY: the library passes our context and its buffer.
    let (state, frame) = unsafe { callback_arguments(context, bytes, count) };
    let field = |index: usize| frame.get(index).map_or(0, |byte| byte & 0xFE);
    match (field(2), field(3)) {
        (EOP | PRI_EOP, _) | (PPS, EOP | PRI_EOP) => state.is_last_page.set(true),
        (MPS | EOM | PPS, _) => state.is_last_page.set(false),
        (MCF | RTP, _) if state.is_last_page.get() => state.is_confirmed.set(true),
        (RTN, _) => state.has_rejected_page.set(true),
        _ => {}
    }
}

unsafe extern "C" fn on_end(_: Handle, context: Handle, code: c_int) {
    // SAFETY: the library passes our context.
    unsafe { &*context.cast::<CallbackState>() }.completion.set(Some(code));
}
