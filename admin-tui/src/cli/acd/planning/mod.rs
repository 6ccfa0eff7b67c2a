//! Workforce planning: `strowger forecast`, `staffing` and `shift`.

mod charts;
pub mod forecast;
pub mod shift;
pub mod staffing;

use serde::Serialize;
use serde_json::{Value, json};

use crate::error::{Exit, Failure};
use crate::render::{self, Output, Shape};
use crate::text::sanitise;

/// Parses a fraction below 100%: `30%`, `30` or `0.3`.
fn parse_fraction(text: &str) -> Result<f64, String> {
    let number = text.trim_end_matches('%').trim().parse::<f64>().ok();
    let fraction = number.map(|number| if text.ends_with('%') || number >= 1.0 { number / 100.0 } else { number });
    fraction
        .filter(|fraction| (0.0..1.0).contains(fraction))
        .ok_or_else(|| "use a percentage below 100, such as 30%".to_owned())
}

fn print_notes(notes: &[String]) {
    for note in notes {
        eprintln!("{}", sanitise(note));
    }
}

fn print_list(output: Output, shape: &Shape, items: &[impl Serialize]) -> Result<Exit, Failure> {
    let items: Vec<Value> = items.iter().map(|item| format_percentages(output, json!(item))).collect();
    crate::cli::print(&render::list(output, shape, &items))
}

/// In table output, formats fractions as percentages.
fn format_percentages(output: Output, mut item: Value) -> Value {
    let ratio_fields = [
        "service_level",
        "wait_probability",
        "abandoned",
        "occupancy",
        "shrinkage",
        "blocking",
        "wape",
        "baseline_wape",
    ];
    for field in ratio_fields.into_iter().filter(|_| output == Output::Table) {
        if let Some(fraction) = item[field].as_f64() {
            item[field] = json!(format!("{:.2}%", 100.0 * fraction));
        }
    }
    item
}
