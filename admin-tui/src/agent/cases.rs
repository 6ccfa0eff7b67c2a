//! The agent's own cases while there is no call: the most urgent first, and one of them at hand for the keys.

use strowger_api::{Case, CaseId, Desk};

use crate::text;

/// The cases of the agent beyond those that the desk has.
#[derive(Debug, Default)]
pub struct Cases {
    /// All of them, if the agent has asked for them; else only those that are due are shown.
    pub all: Option<Vec<Case>>,
    /// The case that the agent has chosen; else the most urgent one is at hand.
    picked: Option<CaseId>,
    /// The chosen case with its notes.
    pub opened: Option<Case>,
    /// The case that the agent changes. Another one may be the most urgent by the time that the note is written.
    pub meant: Option<CaseId>,
    /// The note that is being written, until the exchange has it.
    pub note: String,
}

/// The first time at which something is due for a case; none of an unlimited one.
pub fn due_at(case: &Case) -> Option<&str> {
    let dates = [&case.call_back_at, &case.step_due_at, &case.due_at];
    let dates = dates.into_iter().flatten().map(|date| date.as_str());
    dates.min_by_key(|date| text::instant_ms(date).unwrap_or(i64::MAX))
}

pub fn is_overdue(case: &Case, at: &str) -> bool {
    let now = text::instant_ms(at).unwrap_or(i64::MIN);
    let due = due_at(case).and_then(text::instant_ms);
    case.overdue || due.is_some_and(|due| due < now)
}

impl Cases {
    /// Puts the cases that are to be shown on a desk, the most urgent first.
    pub fn merge_into(&self, desk: &mut Desk) {
        if let Some(all) = &self.all {
            desk.cases.clone_from(all);
        }
        // The one that was chosen stays, also when its date is met.
        let chosen = self.opened.as_ref();
        let chosen = chosen.filter(|one| self.picked.as_ref() == Some(&one.id));
        if let Some(chosen) = chosen.filter(|one| one.state != "closed")
            && desk.cases.iter().all(|known| known.id != chosen.id)
        {
            desk.cases.push(chosen.clone());
        }
        let time = |case: &Case| due_at(case).and_then(text::instant_ms).unwrap_or(i64::MAX);
        desk.cases.sort_by_key(time);
    }

    /// The case for the keys.
    pub fn selected<'d>(&self, desk: &'d Desk) -> Option<&'d Case> {
        let picked = self.picked.as_ref();
        let chosen = desk.cases.iter().find(|case| picked == Some(&case.id));
        chosen.or(desk.cases.first())
    }

    /// The agent begins to change the case at hand. A note that was not taken belongs to the case before.
    pub fn begin_edit(&mut self, desk: &Desk) {
        let case = self.selected(desk).map(|case| case.id.clone());
        if case != self.meant {
            self.note.clear();
        }
        self.meant = case;
    }

    /// Chooses the case at this place. Returns its id.
    pub fn select(&mut self, desk: &Desk, place: usize) -> Option<String> {
        let id = desk.cases.get(place)?.id.clone();
        self.picked = Some(id.clone());
        Some(id.into())
    }

    /// A case was read, or changed. One that is closed leaves the lists.
    pub fn update(&mut self, case: Case, desk: &mut Desk) {
        let is_closed = case.state == "closed";
        let lists = self.all.iter_mut().chain([&mut desk.cases]);
        for list in lists {
            if let Some(known) = list.iter_mut().find(|known| known.id == case.id) {
                known.clone_from(&case);
            }
            list.retain(|known| known.state != "closed");
        }
        self.picked = (!is_closed).then(|| case.id.clone());
        self.opened = Some(case).filter(|_| !is_closed);
    }
}
