//! Provisioned BLF keys for parking slots, night mode, DND and agent state.

use strowger_model::ids::HoursName;
use strowger_model::pbx::blf::BlfToggle;
use strowger_model::site::{Site, Target};

/// Parses a BLF target such as `parking:701` or `dnd:1001` into the number to dial. Returns `None` for other kinds of
/// target, and an error if the target does not exist.
pub(crate) fn parse(site: &Site, text: &str) -> Option<Result<Target, String>> {
    let (kind, name) = text.split_once(':')?;
    let number = match kind {
        "parking" => name.to_owned(),
        "night" => site.hours.get(&HoursName::from(name)).map(|spec| spec.night.code.clone()).unwrap_or_default(),
        "dnd" => BlfToggle::Dnd.number(site, name),
        "signed_in" => BlfToggle::SignedIn.number(site, name),
        "not_ready" => BlfToggle::NotReady.number(site, name),
        _ => return None,
    };
    Some(match label(site, &number) {
        Some(_) => Ok(Target::External(number)),
        None => Err(format!("BLF target {text} does not exist")),
    })
}

pub(crate) const HINT: &str = "add its parking slot, extension or feature code to the site file";

pub(super) fn label(site: &Site, number: &str) -> Option<String> {
    if site.is_parking(number) {
        return Some(format!("Park {number}"));
    }
    if let Some(hours) = site.night_mode_hours(number) {
        return Some(format!("Night {hours}"));
    }
    let (toggle, extension) = BlfToggle::parse(site, number)?;
    let name = match toggle {
        BlfToggle::Dnd => "DND",
        BlfToggle::SignedIn => "Signed in",
        BlfToggle::NotReady => "Not ready",
    };
    Some(format!("{name} {extension}"))
}
