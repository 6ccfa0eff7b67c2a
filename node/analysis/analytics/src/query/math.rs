//! Common math and percentile functions, which the bundled SQLite is compiled without.

use rusqlite::functions::{Aggregate, Context};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Error, Result};

use super::functions::flags;

pub(super) fn add(db: &Connection) -> Result<()> {
    let functions: [fn(f64) -> f64; 5] = [f64::floor, f64::ceil, f64::sqrt, f64::ln, f64::exp];
    for (name, function) in ["floor", "ceil", "sqrt", "ln", "exp"].into_iter().zip(functions) {
        db.create_scalar_function(name, 1, flags(), move |context| Ok(number(context, 0).map(function)))?;
    }
    db.create_scalar_function("power", 2, flags(), |context| {
        Ok(number(context, 0).zip(number(context, 1)).map(|(base, exponent)| base.powf(exponent)))
    })?;
    db.create_aggregate_function("median", 1, flags(), Percentile)?;
    db.create_aggregate_function("percentile", 2, flags(), Percentile)
}

/// Reads an argument as a number. Text is parsed too, because custom fields store their numbers as text.
fn number(context: &Context<'_>, index: usize) -> Option<f64> {
    match context.get_raw(index) {
        ValueRef::Integer(value) => Some(value as f64),
        ValueRef::Real(value) => Some(value),
        other => other.as_str().ok()?.trim().parse().ok(),
    }
}

/// Interpolates linearly, and ignores NULL.
struct Percentile;

struct Sample {
    percent: f64,
    values: Vec<f64>,
}

impl Aggregate<Sample, Option<f64>> for Percentile {
    fn init(&self, context: &mut Context<'_>) -> Result<Sample> {
        let percent = if context.len() == 2 { number(context, 1) } else { Some(50.0) };
        match percent.filter(|percent| (0.0..=100.0).contains(percent)) {
            Some(percent) => Ok(Sample { percent, values: Vec::new() }),
            None => Err(Error::UserFunctionError("the second argument of percentile() must be from 0 to 100".into())),
        }
    }

    fn step(&self, context: &mut Context<'_>, sample: &mut Sample) -> Result<()> {
        // SQLite's heap limit does not cover this memory.
        if size_of_val(sample.values.as_slice()) as u64 >= super::limits::MEMORY_MB << 20 {
            return Err(Error::SqliteFailure(rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_NOMEM), None));
        }
        sample.values.extend(number(context, 0));
        Ok(())
    }

    fn finalize(&self, _: &mut Context<'_>, sample: Option<Sample>) -> Result<Option<f64>> {
        Ok(sample.and_then(|Sample { percent, mut values }| {
            values.sort_unstable_by(f64::total_cmp);
            let rank = percent / 100.0 * values.len().checked_sub(1)? as f64;
            let (low, high) = (*values.get(rank as usize)?, *values.get(rank.ceil() as usize)?);
            Some(low + (high - low) * rank.fract())
        }))
    }
}
