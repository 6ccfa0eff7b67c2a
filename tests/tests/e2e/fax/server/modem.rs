//! The fax child process in isolation: document conversion, and two modems back to back in simulated time.

use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use strowger_media::fax::link::{MESSAGE_BYTES_MAX, Message};
use strowger_media::fax::{FaxError, Modem, Program, Settings};
use strowger_tests::binaries;

use super::pages;

pub fn program() -> Program {
    Program(binaries::path("strowgerd"))
}

/// A sender and a receiver on an audio line.
struct Line([(Modem, UnixDatagram); 2]);

impl Line {
    fn new(bitmaps: &[Vec<u8>]) -> Self {
        let tiff = program().convert(&pages::tiff(bitmaps)).expect("valid").tiff;
        let settings = Settings { station_id: "+49 30 1".to_owned(), ..Settings::default() };
        Self([Some(&tiff[..]), None].map(|tiff| {
            let (modem, link) = program().spawn_modem(settings.clone(), tiff).expect("started");
            link.set_nonblocking(false).expect("a socket");
            link.set_read_timeout(Some(Duration::from_millis(50))).expect("a socket");
            (modem, link)
        }))
    }

    /// Runs until one side exits or `seconds` elapse, then hangs up.
    fn run(self, seconds: u32, stores: bool, is_lost: impl Fn(u32) -> bool) -> [Modem; 2] {
        let mut buffer = [0; MESSAGE_BYTES_MAX];
        let [(sender, a), (receiver, b)] = self.0;
        'call: for frame in 0..seconds * 50 {
            for (from, to) in [(&a, &b), (&b, &a)] {
                let _ = Message::Tick(160).send(from);
                loop {
                    match Message::receive(from, &mut buffer) {
                        Ok(_) if is_lost(frame) => break,
                        Ok(audio) => break drop(audio.send(to)),
                        Err(_) if Message::Transport(None).send(from).is_ok() => {}
                        Err(_) => break 'call,
                    }
                }
            }
            if stores && frame % 25 == 0 {
                let _ = Message::Stored.send(&b);
            }
        }
        let _ = (Message::Hangup.send(&a), Message::Hangup.send(&b));
        [sender, receiver]
    }
}

#[test]
fn thirty_pages_arrive_pixel_identical() {
    let bitmaps = pages::bitmaps(30, 50);
    let [mut sender, mut receiver] = Line::new(&bitmaps).run(600, true, |_| false);
    let report = receiver.report().expect("a report");
    assert_eq!(sender.report(), Ok(report.clone()));
    assert_eq!(
        (report.pages, report.bit_rate, report.remote_id.as_str(), report.error),
        (30, 14_400, "+49 30 1", None)
    );
    assert!(pages::from_pdf(&receiver.pdf().expect("a PDF")) == bitmaps);
}

#[test]
fn packet_loss_during_a_page_is_corrected() {
    let bitmaps = pages::bitmaps(1, 2_000);
    let [_, mut receiver] =
        Line::new(&bitmaps).run(300, true, |frame| (700..1_200).contains(&frame) && frame % 100 == 0);
    assert_eq!(receiver.report().expect("a report").error, None);
    assert!(pages::from_pdf(&receiver.pdf().expect("a PDF")) == bitmaps);
}

#[test]
fn sender_fails_unless_the_fax_is_stored() {
    let [mut sender, mut receiver] = Line::new(&pages::bitmaps(1, 50)).run(60, false, |_| false);
    assert_eq!(receiver.report().expect("a report").error, None);
    assert!(sender.report().expect("a report").error.is_some());
}

#[test]
fn hangup_keeps_the_complete_pages_and_reports_an_error() {
    let bitmaps = pages::bitmaps(2, 1_500);
    let [mut sender, mut receiver] = Line::new(&bitmaps).run(35, true, |_| false);
    for report in [sender.report(), receiver.report()] {
        assert_eq!(report.map(|report| (report.pages, report.error.is_some())), Ok((1, true)));
    }
    assert!(pages::from_pdf(&receiver.pdf().expect("a PDF")) == bitmaps[..1]);
}

#[test]
fn pdfs_and_colour_scans_are_fitted_to_the_page() {
    let half_black = b"0 0 842 297.5 rectfill showpage";
    for device in ["pdfwrite", "tiff24nc -r100"] {
        let script = format!("gs -q -sDEVICE={device} -dDEVICEWIDTHPOINTS=842 -dDEVICEHEIGHTPOINTS=595 -o out in");
        let document = program().convert(&pages::filter(&script, half_black)).expect("valid");
        let page = pages::from_pdf(&document.pdf).concat();
        assert!(page.starts_with(b"P4\n1728 229"), "{device}: rotated to A4 portrait");
        let black_percent = page.iter().filter(|byte| **byte == 0xFF).count() * 100 / page.len();
        assert!((47..=50).contains(&black_percent), "{device}: {black_percent}");
    }
}

#[test]
fn invalid_documents_are_refused_with_the_reason() {
    let tiff = pages::tiff(&pages::bitmaps(2, 50));
    let pdf = program().convert(&tiff).expect("valid").pdf;
    let locked = pages::filter("gs -q -sDEVICE=pdfwrite -sOwnerPassword=a -sUserPassword=b -o out in", &pdf);
    let long = pages::filter("tiffcp $(yes in | head -51) out", &tiff);
    let mut corrupt = tiff.clone();
    corrupt[100..200].fill(0x55);
    for (file, reason) in [
        (&b""[..], "empty"),
        (b"%!PS\nshowpage", "neither"),
        (b"%PDF-1.4\n%%EOF", "damaged"),
        (&pdf[..pdf.len() / 2], "truncated"),
        (&tiff[..tiff.len() * 3 / 4], "page 2 is damaged"),
        (&corrupt, "page 1 is damaged"),
        (&locked, "password"),
        (&long, "more than 100 pages"),
    ] {
        let result = program().convert(file).map(|document| document.pages);
        assert!(matches!(&result, Err(FaxError::Document(cause)) if cause.contains(reason)), "{reason}: {result:?}");
    }
}
