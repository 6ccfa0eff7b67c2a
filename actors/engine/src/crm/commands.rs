//! Dispatches CRM commands to their handlers.

use strowger_model::command::{CrmChange, Rejection, Reply, TaskChange, TaskReply};
use strowger_model::ids::TenantId;
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;

use crate::Engine;
use crate::outbound::call_list::AddedTask;
use crate::outbound::dialer::TaskRequest;

impl Engine {
    pub(crate) fn record_command_outcome(&mut self, id: &str, rejection: Option<&Rejection>) {
        let outcome = if rejection.is_some() { "refused" } else { "done" };
        let error = rejection.map(ToString::to_string);
        let fields = [("outcome", outcome.into()), ("error", Value::from(error))];
        self.event("command.outcome", id, fields);
    }

    pub(crate) fn change_crm(
        &mut self,
        rows: &mut dyn Rows,
        id: String,
        tenant: &TenantId,
        change: CrmChange,
    ) -> Reply {
        if matches!(change, CrmChange::Put { .. } | CrmChange::Import(_) | CrmChange::Merge(..) | CrmChange::Lead(_)) {
            self.recheck_required_fields();
        }
        let result = self.execute_crm_change(rows, tenant, change);
        if !id.is_empty() && result != Ok(Reply::More) {
            self.record_command_outcome(&id, result.as_ref().err());
        }
        result.unwrap_or_else(Reply::Refused)
    }

    fn execute_crm_change(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        change: CrmChange,
    ) -> Result<Reply, Rejection> {
        match change {
            CrmChange::Put { profile, expected } => self.put_customer(rows, tenant, profile, expected),
            CrmChange::Delete { customer } => self.delete_customer(rows, tenant, &customer),
            CrmChange::Import(batch) => self.import_batch(rows, tenant, batch).map(Reply::Import),
            CrmChange::ImportWithDnc(batch, numbers) => self.import_with_dnc(rows, tenant, *batch, numbers),
            CrmChange::CaseJob(queue, item, fields) => self.complete_case_job(rows, tenant, (&queue, &item), fields),
            CrmChange::UndoImport(run) => self.undo_import(rows, tenant, run),
            CrmChange::Attach { call, customer } => self.attach_customer(rows, tenant, call, customer),
            CrmChange::Sync { name, update } => self.record_sync_status(rows, tenant, &name, update),
            CrmChange::ScreenPop(answer) => self.apply_screen_pop(rows, tenant, answer),
            CrmChange::AckWriteBacks { crm, calls } => self.ack_write_backs(rows, tenant, &crm, calls),
            CrmChange::PutRecord { content, expected } => self.put_record(rows, tenant, content, expected),
            CrmChange::DeleteRecord { kind, id } => self.delete_record(rows, tenant, &kind, &id),
            CrmChange::Case(change) => self.change_case(rows, tenant, *change),
            CrmChange::DeleteCase { case } => self.delete_case(rows, tenant, case),
            CrmChange::SubmitWrapUp(end) => self.submit_wrap_up(rows, tenant, *end),
            CrmChange::Resegment { site_version, step } => {
                self.apply_segmentation_step(rows, tenant, (site_version, step))
            }
            CrmChange::Task(change) => self.change_tasks(rows, tenant, change),
            CrmChange::Erase(request) => {
                self.with_receipt(rows, None, |engine, rows| engine.begin_erasure(rows, tenant, request))
            }
            CrmChange::ContinueErasure(batch) => {
                self.with_receipt(rows, Some(batch.erasure), |engine, rows| engine.erase_batch(rows, tenant, batch))
            }
            CrmChange::Draft(agent, draft) => self.save_wrap_up_draft(rows, &(tenant.clone(), agent), *draft),
            CrmChange::CallForCase(agent, case) => self.call_for_case(rows, &(tenant.clone(), agent), case),
            CrmChange::CreateForCall { call, profile } => self.create_customer_for_call(rows, tenant, (call, profile)),
            CrmChange::Merge(from, into) => self.merge_customers(rows, tenant, (from, into)),
            CrmChange::Lead(lead) => self.write_lead(rows, tenant, *lead),
            CrmChange::Appointment(case, change) => {
                self.change_appointment(rows, tenant, (case, change), self.written_by())
            }
            CrmChange::Visit(visit) => self.record_on_site_visit(rows, tenant, *visit),
            CrmChange::SkipFields(agent, call, reason) => {
                self.skip_required_fields(&(tenant.clone(), agent), call, reason)
            }
            CrmChange::FaqOpened(question) => Ok(self.record_faq_opened(rows, tenant, &question)),
            CrmChange::Confirm(customer, field) => self.confirm_field(rows, tenant, (customer, field)),
        }
    }

    fn change_tasks(&mut self, rows: &mut dyn Rows, tenant: &TenantId, change: TaskChange) -> Result<Reply, Rejection> {
        match change {
            TaskChange::Next { agent, campaign, is_auto_dialled } => {
                let key = (tenant.clone(), agent);
                let request = match is_auto_dialled {
                    true => TaskRequest::AutoDial,
                    false => TaskRequest::Manual,
                };
                return self.take_next_task(rows, &key, campaign.as_ref(), request);
            }
            TaskChange::Preview { agent, campaign, confirm } => {
                let key = (tenant.clone(), agent);
                let request = match confirm {
                    true => TaskRequest::Preview,
                    false => TaskRequest::RingingPreview,
                };
                return self.take_next_task(rows, &key, campaign.as_ref(), request);
            }
            TaskChange::Pacing(plan) => self.pace_campaign(rows, tenant, &plan)?,
            TaskChange::Blend { campaign, sl_permille } => {
                self.blend_campaign(&(tenant.clone(), campaign), sl_permille)
            }
            TaskChange::Add(request) => {
                let AddedTask { id, is_new } = self.add_task(rows, tenant, request)?;
                return Ok(Reply::Task(TaskReply::Created { task: id, is_new }));
            }
            TaskChange::AddUnlessFinished(request) => {
                let AddedTask { id, is_new } = self.add_task_unless_finished(rows, tenant, request)?;
                return Ok(Reply::Task(TaskReply::Created { task: id, is_new }));
            }
            TaskChange::UndoLeadImport { campaign, import } => {
                self.undo_lead_import(&(tenant.clone(), campaign), import)?;
            }
            TaskChange::List(batch) => return self.add_task_batch(rows, tenant, batch),
            TaskChange::Import(batch) => {
                let imported = self.import_leads(rows, tenant, batch)?;
                self.cancel_withdrawn_previews(rows);
                return Ok(Reply::Task(TaskReply::Imported(Box::new(imported))));
            }
            TaskChange::ChangeList { campaign, list, change } => {
                self.change_list(&(tenant.clone(), campaign, list), change)?;
                self.cancel_withdrawn_previews(rows);
            }
            TaskChange::Agentless(campaign) => self.run_agentless(rows, &(tenant.clone(), campaign))?,
            TaskChange::Convert { task, converted } => self.report_conversion(rows, tenant, task, converted)?,
            TaskChange::Drop { task, reason } => {
                self.drop_task(rows, tenant, task, reason)?;
                self.cancel_previews(|call| call.task.as_ref().is_some_and(|call_task| call_task.id == task));
            }
            TaskChange::Reschedule { task, at, agent } => {
                let before = self.validate_reschedule(rows, tenant, task, (at, agent.as_ref()))?;
                self.reschedule_task(rows, &before, (at, agent));
            }
            TaskChange::Pause { campaign, on } => {
                self.pause_campaign(tenant, campaign.clone(), on)?;
                let paused = Some((tenant.clone(), campaign));
                self.cancel_previews(|call| on && call.campaign_key() == paused);
            }
            TaskChange::OptOut(entries) => self.opt_out_by_command(rows, (tenant, None), entries)?,
            TaskChange::ClientOptOut { client, entries } => {
                self.opt_out_by_command(rows, (tenant, Some(&client)), entries)?;
            }
            TaskChange::ClientOptIn { client, number } => {
                self.opt_in(rows, (tenant, Some(&client)), number)?;
            }
            TaskChange::OptIn { number } => self.opt_in(rows, (tenant, None), number)?,
        }
        Ok(Reply::Done)
    }
}
