//! Targets and IVR canaries. Each row opens the calls that counted against it.

use strowger_api::{Canary, CanaryResult, KpiTarget};

use super::Look;
use crate::console::grid::{Cell, Column, Grid, Row, Tone, left, maybe, number, right, row, words};
use crate::console::target::Kind;
use crate::text;

/// The alarm of a breached target.
pub const TARGET_BREACHED: &str = "SW0880";
/// The alarm of a canary that was rolled back.
pub const CANARY_ROLLED_BACK: &str = "SW0881";

/// The columns of the list.
pub static COLUMNS: [Column; 7] = [
    left("NAME", 14),
    left("STATE", 11),
    right("GOAL", 8),
    right("RESULT", 7),
    right("TODAY", 7),
    right("SAMPLE", 6),
    left("OWNER", 10),
];

/// Targets, breached ones first, each followed by the canaries that it guards.
pub fn grid(look: &Look<'_>) -> Grid {
    let (targets, canaries) = &look.model.targets;
    let mut targets: Vec<&KpiTarget> = targets.iter().collect();
    targets.sort_by_key(|target| target.state != "breached");
    let mut rows = Vec::new();
    for target in targets {
        let bound = if target.metric == "abandonment" {
            '≤'
        } else {
            '≥'
        };
        let cells = vec![
            words(&target.name),
            state(look, &target.state),
            words(&format!("{bound}{}", text::share(target.goal_permille))),
            share(target.value_permille),
            share(target.today_permille),
            number(target.sample),
            words(&target.owner),
        ];
        rows.push(row(Kind::Talks, &format!("target\t{}", target.name), cells));
        for canary in canaries {
            let result = canary
                .targets
                .iter()
                .find(|result| result.target == target.name);
            rows.extend(result.map(|result| canary_row(look, canary, result)));
        }
    }
    Grid::new(&COLUMNS, rows, look.words)
}

fn canary_row(look: &Look<'_>, canary: &Canary, result: &CanaryResult) -> Row {
    let cells = vec![
        words(&format!(
            "└ {}",
            look.words
                .fill("canary {name}", &[("name", canary.name.as_str())])
        )),
        state(
            look,
            if canary.reason.is_some() {
                &canary.state
            } else {
                &result.state
            },
        ),
        words(""),
        share(result.candidate_permille),
        words(""),
        number(result.candidate_sample),
        words(""),
    ];
    row(
        Kind::Talks,
        &format!("canary\t{}\t{}", canary.name, result.target),
        cells,
    )
}

fn share(permille: Option<u64>) -> Cell {
    maybe(permille.map(text::share).as_deref())
}

fn state(look: &Look<'_>, state: &str) -> Cell {
    match state {
        "met" => words(look.say("met")),
        "breached" => words(look.say("breached")).tone(Tone::Bad),
        "rolled_back" => words(look.say("rolled back")).tone(Tone::Warn),
        "low_sample" => words(look.say("low sample")).tone(Tone::Dim),
        _ => words(look.say("not checked")).tone(Tone::Dim),
    }
}
