//! A campaign's pool of caller IDs.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::number::E164;
use crate::site::{CampaignSpec, Site};

/// Leading digits that two numbers must share to be in the same area: `1 212`, `49 30`, `44 20`.
const AREA_DIGITS_MIN: usize = 4;
/// Further shared digits count up to here, for longer area codes such as `49 221`.
const AREA_DIGITS_MAX: usize = 6;

named_enum! {
    /// How a call's caller ID is chosen from the pool.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CallerIdSelection {
        /// The number with the fewest calls today.
        #[default]
        Rotation = "rotation",
        /// A number in the callee's area if there is one, otherwise by rotation.
        AreaCode = "area_code",
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallerIdPool {
    pub numbers: Vec<E164>,
    pub selection: CallerIdSelection,
    /// Calls per number and day, counted across campaigns; `None` = unlimited.
    pub calls_per_day: Option<u32>,
}

/// One campaign's calls with one caller ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallerIdUsage {
    /// Day number of the last call.
    pub day: u32,
    /// Calls started on that day.
    pub calls: u32,
    /// Ended calls that reached the trunk.
    pub dialled: u64,
    /// Those that the callee or a machine answered.
    pub answered: u64,
}

impl CallerIdUsage {
    pub fn calls_on(&self, day: u32) -> u32 {
        if self.day == day { self.calls } else { 0 }
    }
}

impl CallerIdPool {
    /// The caller ID for a callee, given each number's calls today; `None` if all are at their cap.
    pub fn select(&self, callee: E164, calls_today: impl Fn(E164) -> u32) -> Option<E164> {
        let callee = (self.selection == CallerIdSelection::AreaCode).then(|| callee.to_string());
        let counted = self.numbers.iter().map(|number| (*number, calls_today(*number)));
        let available = counted.filter(|(_, calls)| self.calls_per_day.is_none_or(|cap| *calls < cap));
        let best = available.min_by_key(|(number, calls)| {
            (std::cmp::Reverse(callee.as_deref().map(|callee| shared_area_digits(callee, *number))), *calls)
        });
        best.map(|(number, _)| number)
    }
}

fn shared_area_digits(callee: &str, number: E164) -> usize {
    // NANP area codes have a fixed length, and the numbers within one should rotate evenly.
    let max = if callee.starts_with("+1") { AREA_DIGITS_MIN } else { AREA_DIGITS_MAX };
    let number = number.to_string();
    let shared = callee.bytes().zip(number.bytes()).skip(1).take(max).take_while(|(left, right)| left == right).count();
    if shared < AREA_DIGITS_MIN { 0 } else { shared }
}

impl CampaignSpec {
    /// True if its calls may show this caller ID.
    pub fn presents(&self, site: &Site, number: E164) -> bool {
        self.caller_ids.numbers.contains(&number)
            || self.caller_id.as_deref().and_then(|text| site.external_number(text)) == Some(number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn area_code_wins_until_its_numbers_reach_the_cap() {
        let number = |text: &str| text.parse::<E164>().expect("a number");
        let numbers = ["+13125550100", "+12125550100", "+12127770100"].map(number);
        let pool =
            CallerIdPool { numbers: numbers.into(), selection: CallerIdSelection::AreaCode, calls_per_day: Some(2) };
        for (callee, calls, expected) in [
            ("+12125559999", [0, 0, 0], Some(1)),
            ("+12125559999", [0, 1, 0], Some(2)),
            ("+12125559999", [1, 2, 2], Some(0)),
            ("+12135559999", [0, 1, 1], Some(0)),
            ("+12125559999", [2, 2, 2], None),
        ] {
            let calls_today = |candidate| calls[numbers.iter().position(|other| *other == candidate).expect("pooled")];
            assert_eq!(pool.select(number(callee), calls_today), expected.map(|index| numbers[index]), "{calls:?}");
        }
    }
}
