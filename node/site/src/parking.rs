//! Parking places of a site file.

use strowger_core::ids::Extension;
use strowger_core::pbx::parking::ParkSpec;
use strowger_platform::fault::{OperatorError, code};

use super::emergency;
use super::keys::{ParkKey, fill};
use super::read::{Part, SiteReader, duplicate, expand_names, validate_name};
use crate::limits;

pub(super) const PARK: &[ParkKey] = &[
    ParkKey::manual("range", "\"701-720\"", "parking slot number or range")
        .since(1)
        .required(),
    ParkKey::seconds(
        "return_s",
        "120",
        10..=3_600,
        "parking timeout, after which the call returns to the phone that parked it",
        |park| &mut park.return_ms,
    )
    .since(1),
];

impl SiteReader<'_> {
    /// Reads `[[park]]`.
    pub(super) fn park(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = ParkSpec::default();
        fill(&[PARK], self, &mut part, &mut spec)?;
        let range = part.required("range")?;
        for value in expand_names(&range)? {
            let place = range.with_value(value);
            validate_name(&place)?;
            let site = &mut self.read.site;
            emergency::check_conflict(site, &place)?;
            if site
                .extensions
                .contains_key(&Extension::from(&*place.value))
            {
                return Err(duplicate("extension", &place));
            }
            if site.parking.len() >= limits::PARKING_PLACES_MAX {
                let next = format!("use at most {}", limits::PARKING_PLACES_MAX);
                let fault = OperatorError::new(code::SITE_VALUE, "too many parking slots", next);
                return Err(fault.at(place.place));
            }
            if site
                .parking
                .insert(place.value.clone(), spec.clone())
                .is_some()
            {
                return Err(duplicate("parking slot", &place));
            }
        }
        Ok(())
    }
}
