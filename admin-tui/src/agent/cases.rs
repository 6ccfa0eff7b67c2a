//! The agent's own cases between calls, most urgent first. Shortcuts act on the selected one.

use strowger_api::{Case, CaseId, Desk};

use crate::text;

/// Case list state beyond what the desk provides.
#[derive(Debug, Default)]
pub struct Cases {
    /// All cases, if the agent has requested them. Otherwise only due cases are shown.
    pub all: Option<Vec<Case>>,
    /// The explicit selection; defaults to the most urgent case.
    selected_id: Option<CaseId>,
    /// The selected case with its notes.
    pub opened: Option<Case>,
    /// The case being edited. It is pinned, since another may become the most urgent while a note is typed.
    pub editing: Option<CaseId>,
    /// The draft note, kept until the server has stored it.
    pub note: String,
}

/// A case's earliest due time; `None` if it has no deadline.
pub fn due_at(case: &Case) -> Option<&str> {
    let dates = [&case.call_back_at, &case.step_due_at, &case.due_at];
    let dates = dates.into_iter().flatten().map(|date| date.as_str());
    dates.min_by_key(|date| text::parse_timestamp_ms(date).unwrap_or(i64::MAX))
}

pub fn is_overdue(case: &Case, at: &str) -> bool {
    let now = text::parse_timestamp_ms(at).unwrap_or(i64::MIN);
    let due = due_at(case).and_then(text::parse_timestamp_ms);
    case.overdue || due.is_some_and(|due| due < now)
}

impl Cases {
    /// Sets the desk's case list, most urgent first.
    pub fn merge_into(&self, desk: &mut Desk) {
        if let Some(all) = &self.all {
            desk.cases.clone_from(all);
        }
        // The selected case stays listed even when it is no longer due.
        let selected = self.opened.as_ref();
        let selected = selected.filter(|case| self.selected_id.as_ref() == Some(&case.id));
        if let Some(selected) = selected.filter(|case| case.state != "closed")
            && desk.cases.iter().all(|listed| listed.id != selected.id)
        {
            desk.cases.push(selected.clone());
        }
        let due_ms = |case: &Case| due_at(case).and_then(text::parse_timestamp_ms).unwrap_or(i64::MAX);
        desk.cases.sort_by_key(due_ms);
    }

    /// The case that shortcuts act on.
    pub fn selected<'d>(&self, desk: &'d Desk) -> Option<&'d Case> {
        let selected_id = self.selected_id.as_ref();
        let chosen = desk.cases.iter().find(|case| selected_id == Some(&case.id));
        chosen.or(desk.cases.first())
    }

    /// Starts editing the selected case. Discards an unsaved note for another case.
    pub fn begin_edit(&mut self, desk: &Desk) {
        let case = self.selected(desk).map(|case| case.id.clone());
        if case != self.editing {
            self.note.clear();
        }
        self.editing = case;
    }

    /// Selects the case at `index` and returns its id.
    pub fn select(&mut self, desk: &Desk, index: usize) -> Option<String> {
        let id = desk.cases.get(index)?.id.clone();
        self.selected_id = Some(id.clone());
        Some(id.into())
    }

    /// Updates the lists with a fetched or edited case. A closed case is removed.
    pub fn update(&mut self, case: Case, desk: &mut Desk) {
        let is_closed = case.state == "closed";
        let lists = self.all.iter_mut().chain([&mut desk.cases]);
        for list in lists {
            if let Some(listed) = list.iter_mut().find(|listed| listed.id == case.id) {
                listed.clone_from(&case);
            }
            list.retain(|listed| listed.state != "closed");
        }
        self.selected_id = (!is_closed).then(|| case.id.clone());
        self.opened = (!is_closed).then_some(case);
    }
}
