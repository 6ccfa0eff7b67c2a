//! CDR details that only client statements need: whether a call came after hours, how long wrap-up took, and which
//! client an outbound call was made for. Also stores statements as they were sent.
//!
//! Invariant: the wrap-up times attached to calls and CDRs sum to the wrap-up time in the statistics.

use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::command::{Rejection, Reply};
use strowger_model::limits;
use strowger_model::outbound::response::SurveyStatus;
use strowger_model::outbound::task::read_task;
use strowger_model::pbx::dial_plan::Destination;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::Site;
use strowger_model::statistics::campaign_call::CampaignCall;
use strowger_model::statistics::statement::StatementRow;

use crate::Engine;

impl Engine {
    /// Whether a call arrives at a number outside its business hours. Emergency calls and feature codes do not count.
    pub(crate) fn is_after_hours(&self, site: &Site, to: &str, destination: &Destination) -> bool {
        let is_routed =
            !matches!(destination, Destination::Emergency { .. } | Destination::Refused(_) | Destination::Code(..));
        let number = site.numbers.get(to).filter(|_| is_routed);
        let hours = number.and_then(|number| number.hours.as_ref());
        hours.is_some_and(|(hours, _)| !self.is_open(&site.tenant, hours))
    }

    /// Classifies the new CDR of a campaign call for billing. Must run after the call's survey answers have been copied
    /// to its task.
    pub(crate) fn classify_campaign_call(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) -> Option<()> {
        let call_task = cdr.task.as_ref().filter(|_| self.has_level(3))?;
        let content = self.site(&cdr.tenant)?.campaign(&call_task.campaign).map(|spec| &spec.content);
        let last_question = content.and_then(|content| content.questions.last());
        let call = CampaignCall {
            result: cdr.dial_result()?,
            is_agentless: content.is_some_and(|content| content.is_agentless()),
            completes_survey: last_question.is_some_and(|name| cdr.data.contains_key(name))
                && read_task(rows, &cdr.tenant, call_task.id)
                    .is_some_and(|task| task.response.survey == Some(SurveyStatus::Complete)),
        };
        self.state.batch.cdrs.iter_mut().rfind(|new| new.id == cdr.id)?.campaign_call = Some(call);
        Some(())
    }

    /// Adds the wrap-ups that ended in this command to the CDRs of their calls.
    pub(crate) fn complete_wrap_ups(&mut self, rows: &mut dyn Rows) {
        for (id, wrap_up) in std::mem::take(&mut self.state.batch.finished_wrap_ups) {
            let mut new_cdrs = self.state.batch.cdrs.iter_mut();
            if let Some(cdr) = new_cdrs.find(|cdr| cdr.call == id) {
                cdr.counted.push(wrap_up.clone());
                let cdr = cdr.clone();
                self.count_for_client(&cdr, &wrap_up);
                continue;
            }
            let record = read_cdr(rows, id);
            let has_capacity = |cdr: &CdrRow| cdr.counted.len() < limits::STATS_EVENTS_PER_CALL;
            let Some(mut cdr) = record.filter(has_capacity) else {
                continue;
            };
            self.count_for_client(&cdr, &wrap_up);
            cdr.counted.push(wrap_up);
            self.rewrite_cdr(rows, &cdr);
        }
    }

    /// Stores a statement as sent to its client. The first one for a month wins, so that a node taking over after a
    /// crash sends the same one.
    pub(crate) fn store_statement(&mut self, rows: &mut dyn Rows, row: &StatementRow) -> Reply {
        if self.site(&row.tenant).is_none() {
            return Reply::Refused(Rejection::NotFound(format!("tenant {}", row.tenant)));
        }
        let key = row.key();
        if rows.get(Table::Statement, &key).is_none() {
            self.writer(rows).put(Table::Statement, &key, row);
        }
        Reply::Done
    }
}
