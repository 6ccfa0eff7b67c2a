//! The recording and Follow Me columns of FreePBX and 3CX exports.

use super::{User, flag, integer, invalid_cell};
use crate::table::{Error, Field, Row, Table, cell, fold};

/// FreePBX has a recording rule per direction, whereas our extensions have a single rule.
const DIRECTIONS: [&str; 4] =
    ["recording_in_external", "recording_out_external", "recording_in_internal", "recording_out_internal"];
const RECORDING: [&str; 3] = ["record", "record_calls", "recording_ondemand"];

/// FreePBX's `findmefollow_*` columns; `None` stands for an absent one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FollowMeColumns {
    /// The list, without the extension itself.
    pub numbers: Vec<String>,
    pub enabled: Option<bool>,
    /// The initial ring time.
    pub delay_s: Option<u64>,
    /// The ring time of the list.
    pub ring_s: Option<u64>,
    /// Answer confirmation.
    pub confirm: Option<bool>,
}

pub(super) fn fields() -> impl Iterator<Item = Field> {
    let follow_me = ["grplist", "enabled", "pre_ring", "grptime", "needsconf", "strategy"]
        .map(|name| Field::new(&format!("findmefollow_{name}"), ""));
    let recording = RECORDING.into_iter().chain(DIRECTIONS).map(|name| Field::new(name, ""));
    recording.chain([Field::new("record_external", "recordexternalcallsonly")]).chain(follow_me)
}

impl User {
    /// True if a table has a column for [`Self::record`].
    pub fn has_recording_column(table: &Table) -> bool {
        RECORDING.into_iter().chain(DIRECTIONS).any(|field| table.has(field))
    }

    /// Drops the Follow Me list with a note, because a site file cannot hold it.
    pub fn defer_follow_me(&mut self) {
        if self.follow_me.take().is_some_and(|list| !list.numbers.is_empty()) {
            self.notes.push("Follow Me is not part of a site file: after applying it, run `strowger extension import` on this export".to_owned());
        }
    }

    pub(super) fn read_recording(&mut self, table: &Table, row: &Row) -> Result<(), Error> {
        let value = |field: &str| table.value(row, field).filter(|text| !cell::is_placeholder(text));
        if let Some(text) = value("record") {
            let rule = ["always", "on-demand", "never"].into_iter().find(|rule| fold(rule) == fold(text));
            self.record =
                Some(rule.ok_or_else(|| invalid_cell(row, "record", text, "use always, on-demand or never"))?);
            return Ok(());
        }
        let mut rules = [None; DIRECTIONS.len()];
        for (rule, field) in rules.iter_mut().zip(DIRECTIONS) {
            let text = value(field).unwrap_or_default();
            *rule = match fold(text).as_str() {
                "force" | "yes" | "always" => Some("always"),
                "never" => Some("never"),
                // Unlike `never`, `no` still lets a queue or route record the call.
                "" | "dontcare" | "no" => None,
                _ => {
                    return Err(invalid_cell(row, field, text, "use force, yes, dontcare, no or never"));
                }
            };
        }
        if flag(table, row, "record_calls")? == Some(true) {
            let internal = (flag(table, row, "record_external")? != Some(true)).then_some("always");
            rules = [Some("always"), Some("always"), internal, internal];
        }
        let on_demand =
            value("recording_ondemand").is_some_and(|text| matches!(fold(text).as_str(), "enabled" | "override"));
        let is_uniform = rules.iter().all(|rule| *rule == rules[0]);
        if !is_uniform {
            self.notes.push(
                "recording by direction ignored: set `record` on the extension, or on its [[number]] and [[route]]"
                    .to_owned(),
            );
        }
        self.record = rules[0].filter(|_| is_uniform).or(on_demand.then_some("on-demand"));
        Ok(())
    }

    pub(super) fn read_follow_me(&mut self, table: &Table, row: &Row) -> Result<(), Error> {
        if !table.has("findmefollow_grplist") {
            return Ok(());
        }
        let value = |field: &str| table.value(row, field).filter(|text| !cell::is_placeholder(text));
        // Hyphens separate the numbers, and `#` marks an external one.
        let list = integer(value("findmefollow_grplist").unwrap_or_default());
        let numbers = list.split(['-', '#', ',', ';', '\t', '\n']).map(str::trim).filter(|number| !number.is_empty());
        let (own_numbers, numbers): (Vec<_>, Vec<_>) =
            numbers.map(str::to_owned).partition(|number| *number == self.extension);
        if numbers.is_empty() {
            self.follow_me = Some(FollowMeColumns::default());
            return Ok(());
        }
        // FreePBX exports "off" as an empty cell.
        let switch = |field: &str| flag(table, row, field).map(|value| table.has(field).then_some(value == Some(true)));
        let seconds = |field: &str| {
            let parse = |text: &str| {
                integer(text).parse::<u64>().map_err(|_| invalid_cell(row, field, text, "use whole seconds"))
            };
            value(field).map(parse).transpose()
        };
        if let Some(strategy) = value("findmefollow_strategy").filter(|text| !fold(text).starts_with("ringall")) {
            self.notes.push(format!(
                "Follow Me strategy \"{}\" ignored: all numbers ring simultaneously",
                cell::excerpt(strategy)
            ));
        }
        if own_numbers.is_empty() {
            self.notes.push("the extension's phones still ring, although the Follow Me list omits them".to_owned());
        }
        self.follow_me = Some(FollowMeColumns {
            numbers,
            enabled: switch("findmefollow_enabled")?,
            delay_s: seconds("findmefollow_pre_ring")?,
            ring_s: seconds("findmefollow_grptime")?,
            confirm: switch("findmefollow_needsconf")?,
        });
        Ok(())
    }
}
