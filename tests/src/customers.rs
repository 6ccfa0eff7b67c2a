//! Generates customer CSV files for import.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::ops::Range;
use std::path::Path;

/// The id of customer `n` in these files.
pub fn id(n: u64) -> String {
    format!("C{n:07}")
}

/// The main number of customer `n`, in Beijing local format.
pub fn number(n: u64) -> u64 {
    20_000_000 + n
}

/// Writes these customers with two numbers each. The second number is invalid for multiples of `invalid_every`.
pub fn write(path: &Path, customers: Range<u64>, invalid_every: u64) {
    let file = File::create(path).expect("writable path");
    let mut file = BufWriter::new(file);
    writeln!(file, "id,name,tier,number,phone2,city").expect("written");
    for n in customers {
        let tier = if n % 10 == 0 { "vip" } else { "" };
        let second = if n % invalid_every == 0 { "no number".to_owned() } else { format!("138{n:08}") };
        let (id, number) = (id(n), number(n));
        writeln!(file, "{id},Customer {n},{tier},{number},{second},Beijing").expect("written");
    }
    file.flush().expect("written");
}
