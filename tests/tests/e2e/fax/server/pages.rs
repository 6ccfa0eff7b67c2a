//! Test documents, written by libtiff's tools and read back by Poppler.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

/// Runs a shell script in a new directory, in which `input` is the file `in`.
fn shell(script: &str, input: &[u8]) -> TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("in"), input).expect("written");
    let output = Command::new("sh").args(["-ec", script]).current_dir(&directory).output().expect("a shell");
    assert!(output.status.success(), "{script}: {output:?}");
    directory
}

/// Runs a script on `input` as the file `in`, and returns the file `out`.
pub fn filter(script: &str, input: &[u8]) -> Vec<u8> {
    fs::read(shell(script, input).path().join("out")).expect("its output")
}

/// Distinct pages as PBM images of equal size.
pub fn bitmaps(pages: usize, rows: usize) -> Vec<Vec<u8>> {
    let page = |page: usize| {
        let pixels = (0..rows * 216).map(|at| if (at + page).is_multiple_of(53) { (at / 7) as u8 } else { 0 });
        format!("P4\n1728 {rows}\n").bytes().chain(pixels).collect()
    };
    (0..pages).map(page).collect()
}

/// A fine-resolution TIFF of those pages.
pub fn tiff(bitmaps: &[Vec<u8>]) -> Vec<u8> {
    let script = format!(
        "split -b {} in p; for p in p??; do ppm2tiff -R 196 $p $p.tif; tiffset -s 282 204 $p.tif; done
         tiffcp -c g3 p*.tif out",
        bitmaps[0].len()
    );
    filter(&script, &bitmaps.concat())
}

/// The images of a PDF, as PBM.
pub fn from_pdf(pdf: &[u8]) -> Vec<Vec<u8>> {
    let directory = shell("pdfimages in page", pdf);
    (0..1_000).map_while(|page| fs::read(directory.path().join(format!("page-{page:03}.pbm"))).ok()).collect()
}
