//! Carrier charges other than outbound minutes: toll-free inbound minutes and trunk rental.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::ids::{ClientName, TrunkName};
use strowger_model::site::Site;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Section;

use super::call_limits::parse_money;
use super::keys::{NumberKey, TrunkKey};
use super::read::SiteReader;

/// One cent, in millionths of the currency unit.
const CENT: u64 = 10_000;

pub(super) const NUMBER: NumberKey = NumberKey::manual(
    "cost_per_minute",
    "\"0.04\"",
    "carrier rate per inbound minute (rounded up) for a toll-free number, in the tenant's `currency`",
)
.since(2);

pub(super) const TRUNK: &[TrunkKey] = &[
    TrunkKey::manual("rental_per_month", "\"300.00\"", "monthly trunk rental, in the tenant's `currency`").since(2),
    TrunkKey::manual(
        "rental_clients",
        "[\"acme\"]",
        "clients whose statements share the rental equally as a cost; all by default",
    )
    .since(2)
    .requires("rental_per_month"),
];

impl SiteReader<'_> {
    /// Reads a trunk's rental, and divides it among clients.
    pub(super) fn trunk_rental(&mut self, section: &mut Section<'_, '_>, trunk: &str) -> Result<(), OperatorError> {
        let Some(text) = section.text("rental_per_month")? else {
            return Ok(());
        };
        let mut unallocated = parse_money(&text)?;
        let payers: BTreeSet<ClientName> = match section.texts("rental_clients")? {
            Some(names) => names.iter().map(|name| self.client_named(name)).collect::<Result<_, _>>()?,
            None => self.parsed.site.clients.keys().cloned().collect(),
        };
        let site = &mut self.parsed.site;
        site.tariff.rentals.insert(TrunkName::from(trunk), unallocated);
        let specs = site.clients.iter_mut().filter(|(name, _)| payers.contains(*name));
        for ((_, spec), remaining) in specs.zip((1..=payers.len() as u64).rev()) {
            // Round each share up to a whole cent. The last client pays the remainder, so the shares add up to the
            // rental.
            let share = unallocated.div_ceil(remaining).next_multiple_of(CENT).min(unallocated);
            spec.trunk_rental.insert(TrunkName::from(trunk), share);
            unallocated -= share;
        }
        Ok(())
    }
}

/// Inbound prices and rentals by label, for diffs.
pub(super) fn prices_by_label(site: &Site) -> BTreeMap<String, u64> {
    let inbound = site.tariff.inbound.iter().map(|(number, price)| (format!("per minute to {number}"), *price));
    let rentals = site.tariff.rentals.iter().map(|(trunk, price)| (format!("per month of {trunk}"), *price));
    let shares = site.clients.iter().flat_map(|(client, spec)| {
        spec.trunk_rental.iter().map(move |(trunk, share)| (format!("per month of {trunk} for {client}"), *share))
    });
    inbound.chain(rentals).chain(shares).collect()
}
