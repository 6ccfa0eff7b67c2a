//! Collects the case actions that a command triggers. They require feature level 3.

use strowger_model::crm::case::{Case, CaseAction, CaseState, CaseTrigger};

use crate::Engine;

impl Engine {
    pub(crate) fn fire_case_trigger(&mut self, case: &Case, trigger: CaseTrigger) {
        self.queue_case_actions(case, |action| action.on == Some(trigger));
    }

    pub(crate) fn fire_case_changes(&mut self, before: Option<&Case>, after: &Case) {
        let (old, new) = (before.map(|case| &case.content), &after.content);
        if after.is_open()
            && after.actions.iter().any(|run| run.result.is_none())
            && old.is_some_and(|old| old.fields != new.fields)
        {
            self.state.batch.case_actions.corrected.push((after.tenant.clone(), after.id));
        }
        let old_state = old.map(|old| old.state).filter(|state| *state != new.state);
        let entered = |state: CaseState| old_state.is_some() && new.state == state;
        let triggers = [
            (CaseTrigger::Opened, old.is_none()),
            (CaseTrigger::Reopened, old_state == Some(CaseState::Closed)),
            (CaseTrigger::Step, old.map_or("", |old| old.step.as_str()) != new.step.as_str()),
            (CaseTrigger::Assigned, old.is_some_and(|old| old.owner != new.owner)),
            (CaseTrigger::Waiting, entered(CaseState::Waiting)),
            (CaseTrigger::Resumed, old_state == Some(CaseState::Waiting) && entered(CaseState::Open)),
            (CaseTrigger::Closed, entered(CaseState::Closed)),
        ];
        for (trigger, _) in triggers.into_iter().filter(|(_, fires)| *fires) {
            self.fire_case_trigger(after, trigger);
        }
    }

    pub(crate) fn queue_case_actions(&mut self, case: &Case, is_triggered: impl Fn(&CaseAction) -> bool) {
        let spec = self.site(&case.tenant).and_then(|site| site.case_kind(&case.content.kind));
        let triggered: Vec<_> = spec
            .into_iter()
            .flat_map(|spec| &spec.actions)
            .filter(|action| is_triggered(action) && action.applies_to(case))
            .map(|action| (case.tenant.clone(), case.id, action.clone()))
            .collect();
        self.state.batch.case_actions.queue.extend(triggered);
    }
}
