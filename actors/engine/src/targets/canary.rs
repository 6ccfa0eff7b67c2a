//! Splits calls between a canary's baseline and candidate versions, and rolls the canary back in the same commit as the
//! call that breaches one of its targets.

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, Disposition};
use strowger_model::ids::{CallId, TenantKey};
use strowger_model::ivr::flow::ScriptRun;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::security::access::AuditRow;
use strowger_model::site::{Script, Site};
use strowger_model::statistics::counted_event::CountedEvent;
use strowger_model::targets::Goal;
use strowger_model::targets::canary::{CanaryChoice, CanaryMark, CanaryRollback, CanaryRow, CanarySpec, Cohort};
use strowger_model::targets::metric::{Metric, Sample};
use strowger_state::call::parties::lookup_number;
use strowger_state::store::truncate_for_audit;

use crate::Engine;

impl Engine {
    /// Starts new and edited canaries. A rolled-back canary stays rolled back after an edit, and for a retention period
    /// after it is removed from the site.
    pub(crate) fn reconcile_canaries(&mut self, before: Option<&Site>, site: &Site) {
        let obsolete = self.state.canaries.keys_if(|_, row| {
            row.tenant == site.tenant
                && !site.canaries.contains_key(&row.name)
                && row
                    .rollback
                    .as_ref()
                    .is_none_or(|rollback| self.retention_age(None, rollback.at) > limits::REMOVED_RETENTION_MS)
        });
        for key in obsolete {
            self.state.canaries.remove(&key);
        }
        for (name, spec) in &site.canaries {
            let key = (site.tenant.clone(), name.clone());
            let row = self.state.canaries.get(&key).filter(|row| row.script == spec.candidate);
            let is_unchanged = before.is_some_and(|before| samples_stay_valid(before, site, name, spec));
            if !row.is_some_and(|row| row.rollback.is_some() || is_unchanged) {
                self.start_canary(key, spec);
            }
        }
    }

    pub(crate) fn start_canary(&mut self, (tenant, name): TenantKey<String>, spec: &CanarySpec) {
        let fields = [
            ("baseline", Value::from(spec.baseline.to_string())),
            ("candidate", spec.candidate.to_string().into()),
            ("percent", spec.percent.into()),
        ];
        self.event("canary.started", &name, fields);
        let run = self.mint_id();
        self.state.canaries.insert(CanaryRow {
            tenant,
            name,
            script: spec.candidate.clone(),
            run,
            started_at: self.state.meta.now,
            baseline: Cohort::default(),
            candidate: Cohort::default(),
            rollback: None,
        });
    }

    /// The version of each canary that a call would get now. A call keeps the version that it first got, unless that
    /// has been rolled back.
    pub(crate) fn canary_choices(&self, id: CallId) -> Vec<CanaryChoice> {
        let choice = |row: &CanaryRow| {
            let call = self.state.calls.get(&id).filter(|call| call.tenant == row.tenant)?;
            let spec = self.site(&row.tenant)?.canaries.get(&row.name)?;
            let earlier = call.canaries.iter().find(|mark| mark.name == row.name);
            let is_candidate = match earlier {
                Some(mark) => mark.is_candidate,
                None => row.next_is_candidate(spec, lookup_number(self.served_party(call)).as_deref()),
            };
            Some(CanaryChoice {
                baseline: spec.baseline.clone(),
                candidate: spec.candidate.clone(),
                mark: row.mark(spec, is_candidate),
                is_reached: false,
            })
        };
        self.state.canaries.values().filter_map(choice).collect()
    }

    /// Marks a call with the canaries that its last IVR steps reached.
    pub(crate) fn mark_canaries(&mut self, id: CallId, run: &mut ScriptRun) {
        let reached = std::mem::take(&mut run.canaries).into_iter().filter(|choice| choice.is_reached);
        for CanaryChoice { mark, .. } in reached {
            let call = self.state.calls.get_mut(&id);
            let Some(call) = call.filter(|call| call.canaries.iter().all(|canary_mark| canary_mark.name != mark.name))
            else {
                continue;
            };
            if mark.run.is_some()
                && let Some(row) = self.state.canaries.get_mut(&(call.tenant.clone(), mark.name.clone()))
            {
                row.cohort_mut(mark.is_candidate).calls += 1;
            }
            call.canaries.push(mark);
        }
    }

    /// Counts a finished call for its canaries, before it is reclassified as self-service.
    pub(crate) fn count_for_canaries(&mut self, cdr: &mut CdrRow) {
        let mut marks = std::mem::take(&mut cdr.canaries);
        for mark in &mut marks {
            self.count_for_canary(cdr, mark);
        }
        cdr.canaries = marks;
    }

    fn count_for_canary(&mut self, cdr: &CdrRow, mark: &mut CanaryMark) -> Option<()> {
        let (site, key) = (self.site(&cdr.tenant)?.clone(), (cdr.tenant.clone(), mark.name.clone()));
        let spec = site.canaries.get(&mark.name)?;
        self.state.canaries.get(&key).filter(|row| mark.run == Some(row.run) && row.rollback.is_none())?;
        let mut breach = None;
        for (name, target) in spec.targets.iter().filter_map(|name| site.targets.get_key_value(name)) {
            let goal = &target.goal;
            let call_sample = match goal.metric {
                Metric::Abandonment if cdr.attribution().routed_queues().next().is_none() => {
                    Sample { misses: u64::from(is_lost_in_ivr(cdr, &mark.script)), size: 1 }
                }
                _ => sample_of_events(goal, &site, &cdr.counted),
            };
            if call_sample.misses > 0 {
                mark.missed.insert(name.clone());
            }
            let cohort = self.state.canaries.get_mut(&key)?.cohort_mut(mark.is_candidate);
            cohort.add_sample(name, call_sample);
            let finished = cohort.sample(name);
            let breaches = |sample| goal.is_met(goal.metric.measure(sample)) == Some(false);
            // Abandoned calls end sooner than answered ones, so finished calls alone look worse than they are.
            if mark.is_candidate
                && breach.is_none()
                && breaches(finished)
                && breaches(finished.plus(self.active_sample(goal, &site, mark.run, cdr.call)))
            {
                breach = Some(CanaryRollback {
                    at: cdr.ended_at,
                    target: Some(name.clone()),
                    reason: format!("target {name} breached: {}", goal.describe(goal.metric.measure(finished))),
                    is_mail_due: !target.email.is_empty(),
                });
            }
        }
        self.roll_back_canary(&key, breach?);
        Some(())
    }

    /// The partial sample from the candidate's other active calls.
    fn active_sample(&self, goal: &Goal, site: &Site, run: Option<u64>, ended: CallId) -> Sample {
        let is_active_candidate = |call: &&CallRow| {
            call.id != ended
                && !call.is_cdr_written
                && call.canaries.iter().any(|mark| mark.is_candidate && mark.run == run)
        };
        let samples = self.state.calls.values().filter(is_active_candidate).map(|call| match goal.metric {
            Metric::Abandonment => Sample { misses: 0, size: 1 },
            _ => sample_of_events(goal, site, &call.counted),
        });
        samples.fold(Sample::default(), Sample::plus)
    }

    pub(crate) fn roll_back_canary(&mut self, key: &TenantKey<String>, rollback: CanaryRollback) {
        let fields = [("target", Value::from(rollback.target.clone())), ("reason", rollback.reason.as_str().into())];
        self.event("canary.rolled_back", &key.1, fields);
        // Only an automatic rollback needs an audit entry here; a manual one is audited like any other command.
        if rollback.target.is_some() {
            let entry = AuditRow {
                at: self.state.meta.now,
                by: "system".to_owned(),
                token: None,
                operation: "canary rollback".to_owned(),
                target: truncate_for_audit(format!("{}: {}", key.1, rollback.reason)),
                refused: None,
                reason: None,
                link: None,
            };
            let id = self.mint_id();
            self.state.batch.audits.push((id, entry));
        }
        if let Some(row) = self.state.canaries.get_mut(key) {
            row.rollback = Some(rollback);
        }
    }
}

/// Whether a canary's samples stay valid after a site change, for example one that only alters a percentage or
/// threshold.
fn samples_stay_valid(before: &Site, site: &Site, name: &str, spec: &CanarySpec) -> bool {
    let is_same_script = match &spec.candidate {
        Script::Menu(menu) => before.menus.get(menu) == site.menus.get(menu),
        Script::Flow(flow) => before.flows.get(flow) == site.flows.get(flow),
        Script::Mailbox(_) | Script::Fax(_) => true,
    };
    let mut targets = spec.targets.iter().filter_map(|name| before.targets.get(name).zip(site.targets.get(name)));
    is_same_script
        && before.canaries.get(name).is_some_and(|old| old.baseline == spec.baseline && old.targets == spec.targets)
        && targets.all(|(old, new)| old.goal.metric == new.goal.metric && old.goal.queues == new.goal.queues)
}

fn sample_of_events(goal: &Goal, site: &Site, events: &[CountedEvent]) -> Sample {
    events.iter().map(|event| goal.sample_of(site, event)).fold(Sample::default(), Sample::plus)
}

/// True if a call that reached no queue failed, or its caller gave up without using `script` or voicemail.
fn is_lost_in_ivr(cdr: &CdrRow, script: &Script) -> bool {
    let first = cdr.menus.iter().position(|menu| menu.script == *script);
    let mut menus = cdr.menus.iter().skip(first.unwrap_or(0));
    match cdr.disposition {
        Disposition::Abandoned => {
            !menus.any(|menu| menu.script.mailbox().is_some() || cdr.legs.len() <= 1 && menu.has_input())
        }
        Disposition::Failed | Disposition::Rejected | Disposition::Busy | Disposition::NoAnswer => true,
        Disposition::Answered
        | Disposition::SelfService
        | Disposition::Overflowed
        | Disposition::CallbackTaken
        | Disposition::NodeLost => false,
    }
}
