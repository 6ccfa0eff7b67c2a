//! The effects of case actions: edits, messages and campaign tasks.

use strowger_model::call::data::Variables;
use strowger_model::conversation::{
    ConversationParty, ConversationRow, Medium, Message, MessageContent, OutboundMessage,
};
use strowger_model::crm::WrittenBy;
use strowger_model::crm::case::action::{case_variables, render_case_template};
use strowger_model::crm::case::appointment::BOOKING_HEADER;
use strowger_model::crm::case::{
    ActionResult, Case, CaseAction, CaseChange, CaseEdit, CaseEffect, CaseStepTarget, read_case,
};
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{AccountId, CampaignName, TaskId};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::outbound::person::Person;
use strowger_model::outbound::personalisation::{EMAIL, NAME, TaskData, address_key};
use strowger_model::outbound::task::{NewTask, Task, dnc_entry, is_do_not_call, tasks_of_person};
use strowger_model::ports::Rows;
use strowger_model::site::Site;

use crate::Engine;

/// The header of an action's SMS, with the case's id.
const ACTION_HEADER: &str = "case-action";

const NO_ADDRESS: &str = "the customer has no address on this channel";
const OPTED_OUT: &str = "the recipient is on the DNC list";

/// The main mobile ranges of common numbering plans, according to libphonenumber 9.0.46. They only rank a customer's
/// numbers, but that affects replicated decisions, so a change needs a new feature level.
const MOBILE_PREFIXES: &str = "+316 +3245 +3246 +3247 +3248 +3249 +336 +337 +346 +3471 +3472 +3473 +3474 \
    +3478 +3519 +35382 +35383 +35385 +35386 +35387 +35388 +35389 +393 +4168 +4169 +4172 +4173 +4175 +4176 +4177 \
    +4178 +4179 +43650 +43651 +43652 +43653 +43655 +43657 +43659 +43660 +43661 +43663 +43664 +43665 +43666 \
    +43667 +43668 +43669 +4367 +4368 +4369 +4471 +4472 +4473 +4474 +4475 +4477 +4478 +4479 +4670 +4672 +4673 \
    +4676 +4678 +4679 +4915 +49160 +49162 +49163 +4917 +614 +8160 +8170 +8180 +8190 +8210 +8613 +8614 +8615 \
    +8616 +8617 +8618 +8619 +905";

/// The first mobile number of the case or its customer, falling back to the first number.
fn sms_number(rows: &dyn Rows, case: &Case) -> Option<E164> {
    let customer = case.content.customer.as_ref().and_then(|id| read_customer(rows, &case.tenant, id));
    let numbers = customer.into_iter().flat_map(|customer| customer.profile.numbers);
    case.content.number.into_iter().chain(numbers).min_by_key(|number| {
        let text = number.to_string();
        !MOBILE_PREFIXES.split(' ').any(|prefix| text.starts_with(prefix))
    })
}

fn skipped(reason: &str) -> ActionResult {
    ActionResult::Skipped(reason.to_owned())
}

fn announces_booking(site: &Site, case: &Case, action: &CaseAction) -> bool {
    site.case_kind(&case.content.kind).is_some_and(|spec| spec.announces_booking(&action.name))
}

impl Engine {
    /// Applies an action's effect. `fields` come from a remote action's response. On error, nothing has changed.
    pub(crate) fn apply_case_effect(
        &mut self,
        rows: &mut dyn Rows,
        case: &Case,
        action: &CaseAction,
        fields: Variables,
    ) -> Result<ActionResult, String> {
        let site = self.site(&case.tenant).cloned().ok_or("no site is configured")?;
        if site.is_foreign_action(action, case) {
            return Ok(skipped("its target belongs to another client"));
        }
        let mut edit = CaseEdit { case: case.id, ..CaseEdit::default() };
        match &action.effect {
            CaseEffect::Message(_) | CaseEffect::Task(_)
                if announces_booking(&site, case, action) && case.booking_tag(self.state.meta.now).is_none() =>
            {
                return Ok(skipped("the appointment is no longer upcoming"));
            }
            CaseEffect::Message(account) => {
                return self.send_case_message(rows, (&site, case), action, account);
            }
            CaseEffect::Task(campaign) => {
                return self.add_action_task(rows, (&site, case), action, campaign);
            }
            CaseEffect::Step(_) | CaseEffect::State(_) if !case.is_open() => {
                return Ok(skipped("the case is closed"));
            }
            CaseEffect::Step(title) if *title == case.content.step => {
                return Ok(skipped("the case is already at that step"));
            }
            CaseEffect::Step(title) => edit.step = Some(CaseStepTarget::Named(title.clone())),
            CaseEffect::State(state) => edit.state = Some(*state),
            CaseEffect::Assign(owner) => edit.owner = Some(owner.clone()),
            CaseEffect::Lookup(_) | CaseEffect::Webhook(_) => edit.fields = fields,
        }
        let planned = self.plan_case(rows, &case.tenant, CaseChange::Edit(edit)).map_err(|error| error.to_string())?;
        self.write_case(rows, planned, WrittenBy::Action(action.name.clone()));
        Ok(ActionResult::Done(String::new()))
    }

    fn send_case_message(
        &mut self,
        rows: &mut dyn Rows,
        (site, case): (&Site, &Case),
        action: &CaseAction,
        account: &AccountId,
    ) -> Result<ActionResult, String> {
        let (values, is_email) = (case_variables(&*rows, site, case), account.medium() == Medium::Email);
        let customer_address =
            if is_email { values.get(EMAIL).cloned() } else { sms_number(rows, case).map(|number| number.to_string()) };
        let address = match (&action.to, &customer_address) {
            (Some(to), _) => render_case_template(to, &values)?,
            (None, Some(customer_address)) => customer_address.clone(),
            (None, None) => return Ok(skipped(NO_ADDRESS)),
        };
        if is_email {
            address_key(&address).ok_or("the recipient is not an e-mail address")?;
        } else {
            let number = address.parse::<E164>().ok().ok_or("the recipient is not an E.164 number")?;
            if self.may_not_text(rows, (site, case), number) {
                return Ok(skipped(OPTED_OUT));
            }
        }
        let mut subject = render_case_template(&action.subject, &values)?.replace(char::is_control, " ");
        subject.truncate(subject.floor_char_boundary(limits::LABEL_BYTES));
        let mut content = MessageContent::text(render_case_template(&action.text, &values)?);
        if announces_booking(site, case, action)
            && let Some(tag) = case.booking_tag(self.state.meta.now)
        {
            content.headers.insert(BOOKING_HEADER.to_owned(), tag);
        }
        let is_customer = customer_address
            .iter()
            .chain(values.get("number"))
            .any(|customer_address| customer_address.eq_ignore_ascii_case(address.trim()));
        if !is_customer {
            content.headers.insert(MessageContent::THIRD_PARTY_HEADER.to_owned(), "yes".to_owned());
        }
        if !is_email && self.has_level(4) {
            content.headers.insert(ACTION_HEADER.to_owned(), case.id.to_string());
        }
        let message = OutboundMessage {
            account: account.clone(),
            to: ConversationParty {
                address: address.trim().to_lowercase(),
                name: values.get(NAME).filter(|_| action.to.is_none()).cloned().unwrap_or_default(),
                claimed: String::new(),
            },
            subject,
            content,
            // Link the customer even if the recipient is a third party, so that erasing the customer also erases this
            // message.
            customer: case.content.customer.clone(),
            case: Some(case.id),
            ..OutboundMessage::default()
        };
        let reply = self.start_conversation(rows, &case.tenant, message).map_err(|error| error.to_string())?;
        Ok(ActionResult::Done(reply.message.to_string()))
    }

    fn may_not_text(&self, rows: &dyn Rows, (site, case): (&Site, &Case), number: E164) -> bool {
        let client = case.content.client.as_ref();
        match self.has_level(4) {
            true => Person::of_number(rows, site, client, (Some(number), None)).dnc_entry(rows, site, client).is_some(),
            false => dnc_entry(rows, &case.tenant, client, number).is_some(),
        }
    }

    /// Whether the recipient of a case action's SMS has opted out while it was queued; `None` for other messages.
    pub(crate) fn is_action_text_blocked(
        &self,
        rows: &dyn Rows,
        row: &ConversationRow,
        message: &Message,
    ) -> Option<bool> {
        let id = message.content.headers.get(ACTION_HEADER).filter(|_| self.has_level(4))?.parse().ok()?;
        let case = read_case(rows, &row.tenant, id)?;
        Some(self.may_not_text(rows, (self.site(&row.tenant)?, &case), row.party.address.parse().ok()?))
    }

    fn add_action_task(
        &mut self,
        rows: &mut dyn Rows,
        (site, case): (&Site, &Case),
        action: &CaseAction,
        campaign: &CampaignName,
    ) -> Result<ActionResult, String> {
        let content = &site.campaign(campaign).ok_or("the campaign was removed")?.content;
        let mut values = case_variables(&*rows, site, case);
        let number = match content.medium() {
            Some(Medium::Sms) => sms_number(rows, case),
            _ => case.content.number,
        };
        values.extend(number.map(|number| ("number".to_owned(), number.to_string())));
        let recipient = if content.medium() == Some(Medium::Email) {
            values.get(EMAIL).and_then(|address| address_key(address))
        } else {
            values.get("number").and_then(|number| number.parse::<E164>().ok())
        };
        match recipient {
            None => return Ok(skipped(NO_ADDRESS)),
            Some(key) if is_do_not_call(&*rows, site, campaign, key) => {
                return Ok(skipped(OPTED_OUT));
            }
            Some(_) => {}
        }
        let columns = content.list_columns();
        values.retain(|name, value| columns.contains(&name.as_str()) && !value.is_empty());
        let appointment = content.remind_ms.and(case.appointment()).map(|appointment| appointment.start);
        let task = NewTask {
            campaign: campaign.clone(),
            customer: case.content.customer.clone(),
            number,
            due: action.delay.map(|delay| self.state.meta.now.plus(delay.as_ms())),
            case: Some(case.id),
            agent: None,
            reason: action.name.clone(),
            data: TaskData { appointment, values },
        };
        if self.has_level(4)
            && content.is_agentless()
            && let Some(other) = recipient.and_then(|number| self.identical_task(rows, case, &task, number))
        {
            return Ok(ActionResult::Done(other.to_string()));
        }
        let added = self.add_task(rows, &case.tenant, task).map_err(|error| error.to_string())?;
        Ok(ActionResult::Done(added.id.to_string()))
    }

    /// Another case's task that the recipient could not tell from this one, if it is pending or ran within a day.
    fn identical_task(&self, rows: &dyn Rows, case: &Case, request: &NewTask, number: E164) -> Option<TaskId> {
        let is_recent =
            |task: &Task| task.is_attempted() && self.state.meta.now.since(task.changed_at) < limits::DAY_MS;
        let identical = tasks_of_person(rows, &case.tenant, number, None).into_iter().find(|task| {
            task.case.is_some_and(|other| other != case.id)
                && (&task.campaign, &task.reason, &task.data) == (&request.campaign, &request.reason, &request.data)
                && (task.state.is_open() && !task.is_last || is_recent(task))
        });
        identical.map(|task| task.id)
    }
}
