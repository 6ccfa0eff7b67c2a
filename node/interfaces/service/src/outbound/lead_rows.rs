//! Validates the rows of a lead upload. A do-not-call mark or a finished status takes effect even if the rest of its row
//! is invalid.

use std::cell::RefCell;
use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use strowger_api::{self as api, LeadTreatment};
use strowger_dialplan::phone;
use strowger_formats::table::crm::full_name;
use strowger_formats::table::fold;
use strowger_formats::table::lead_status::{DncColumn, treatment_of};
use strowger_model::call::data::Variables;
use strowger_model::command::{LeadAction, NewLead};
use strowger_model::conversation::Medium;
use strowger_model::conversation::read::customers_at;
use strowger_model::crm::customer::{Customer, customers_by_number, read_customer};
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{AgentId, CampaignName, ClientName, CustomerId};
use strowger_model::limits::{LEAD_BYTES, LEAD_NUMBERS, LEAD_OTHER_NUMBERS, TASK_TEXT_BYTES};
use strowger_model::number::E164;
use strowger_model::outbound::lead::{Lead, id_hash};
use strowger_model::outbound::personalisation::{APPOINTMENT, EMAIL, TaskData, address_key};
use strowger_model::outbound::task::{NewTask, tasks_of_person};
use strowger_model::ports::{FEATURE_LEVEL, RowsRead};
use strowger_model::site::Site;
use strowger_site::lead_zones::LeadZones;

use crate::crm::customers::non_blank;
use crate::crm::erased_people::{ErasedPeople, HELD_FOR_REVIEW};
use crate::reader::Reader;
use crate::security::access_scope::ScopedResource;

/// A valid row.
pub struct ParsedLead {
    pub new: NewLead,
    /// Describes any data that was dropped.
    pub warning: Option<String>,
}

/// Parses rows for one campaign, within a principal's scope. Its methods block.
pub struct LeadParser<'a> {
    pub(crate) reader: &'a Reader,
    pub(crate) rows: &'a dyn RowsRead,
    pub(crate) site: &'a Site,
    pub(crate) campaign: &'a CampaignName,
    pub(crate) zones: RefCell<LeadZones>,
}

impl LeadParser<'_> {
    /// Parses a row into a task with lead data. `headings` gives the order of the row's columns.
    pub fn lead(&self, mut line: api::TaskLine, headings: &[String]) -> Result<ParsedLead, String> {
        let mut input = line.lead.take().unwrap_or_default();
        let action = lead_action(&input)?;
        let raw_numbers = non_blank(line.number.take()).into_iter().chain(std::mem::take(&mut input.alternates));
        let (numbers, mut warning) = match self.numbers(raw_numbers) {
            // The ID may still identify the lead to close.
            Err(reason)
                if matches!(action, LeadAction::Finish | LeadAction::DoNotCall)
                    && (input.external_id.is_some() || line.id.is_some()) =>
            {
                (Vec::new(), Some(format!("a number is skipped: {reason}")))
            }
            parsed => parsed?,
        };
        let primary = numbers.first().copied();
        let mut lead = Lead {
            line: line.line,
            is_priority: line.priority,
            alternates: numbers.iter().take(LEAD_NUMBERS).skip(1).copied().collect(),
            other_numbers: numbers.iter().skip(LEAD_NUMBERS).copied().collect(),
            ..lead_details(input, line.id.as_deref(), headings)
        };
        for unusable in self.add_time_zones(&mut lead, primary) {
            warning = Some(match warning {
                Some(earlier) => format!("{earlier}; {unusable}"),
                None => unusable,
            });
        }
        self.add_variables(&lead, &mut line.data);
        let minimal = api::TaskLine {
            customer: line.customer.clone().filter(|_| primary.is_none()),
            data: line.data.get(EMAIL).map(|address| (EMAIL.to_owned(), address.clone())).into_iter().collect(),
            ..api::TaskLine::default()
        };
        let is_oversized = lead.text_bytes() > LEAD_BYTES;
        let parsed = match is_oversized {
            true => Err(format!("the row has more than {LEAD_BYTES} bytes of text")),
            false => self.build(line, primary).and_then(|task| {
                self.check_references(&task)?;
                self.check(task)
            }),
        };
        let task = match parsed {
            Err(reason) if action != LeadAction::Dial => {
                if is_oversized {
                    lead = lead.without_details();
                    lead.emails.truncate(1);
                    warning = Some(format!("{reason}, so its columns are not stored"));
                }
                self.build(minimal, primary)?
            }
            parsed => parsed?,
        };
        Ok(ParsedLead { new: NewLead { task, lead, action }, warning })
    }

    /// Rejects the row of an erased person, unless the campaign has taken them back since. A DNC mark still applies, but
    /// stores nothing else.
    pub fn hold_if_erased(&self, erased: &ErasedPeople, mut parsed: ParsedLead) -> Result<ParsedLead, String> {
        let NewLead { task, lead, action } = &mut parsed.new;
        let leads_at = |number: E164| {
            let tasks = tasks_of_person(self.rows, &self.site.tenant, number, None).into_iter();
            tasks.filter(|task| task.campaign == *self.campaign)
        };
        let is_back = |number: E164| leads_at(number).next().is_some();
        let is_account_back = || task.number.into_iter().flat_map(leads_at).any(|own| own.lead.id_hash == lead.id_hash);
        let mut numbers = task.number.iter().chain(&lead.alternates).chain(&lead.other_numbers);
        let mut emails = lead.emails.iter().chain(task.data.values.get(EMAIL));
        let recipient = task.number.or_else(|| address_key(task.data.values.get(EMAIL)?));
        let is_erased = numbers.any(|number| erased.has_number(self.client(), *number) && !is_back(*number))
            || emails.any(|address| erased.has_email(self.client(), address)) && !recipient.is_some_and(is_back)
            || erased.has_account(self.client(), lead) && !is_account_back();
        match action {
            _ if !is_erased => {}
            LeadAction::DoNotCall | LeadAction::Suppress => *action = LeadAction::Suppress,
            LeadAction::Dial | LeadAction::Finish => return Err(HELD_FOR_REVIEW.to_owned()),
        }
        Ok(parsed)
    }

    /// Parses a row into a task without lead data.
    pub fn task(&self, mut line: api::TaskLine) -> Result<NewTask, String> {
        let (numbers, _) = self.numbers(non_blank(line.number.take()))?;
        self.check(self.build(line, numbers.first().copied())?)
    }

    /// Sets a lead's time zones from its columns. Returns warnings if the campaign uses local hours.
    fn add_time_zones(&self, lead: &mut Lead, number: Option<E164>) -> Vec<String> {
        let is_nanp = number.map_or(self.site.numbering.country == "1", |number| number.to_string().starts_with("+1"));
        let now = i64::try_from(strowger_platform::alarms::wall().0).unwrap_or_default();
        let now = jiff::Timestamp::from_millisecond(now).unwrap_or_default();
        let (zones, warnings) = self.zones.borrow_mut().resolve(&lead.columns, is_nanp, now);
        lead.time_zones = zones;
        match self.site.campaign(self.campaign) {
            Some(spec) if spec.dialer.local_hours => warnings,
            _ => Vec::new(),
        }
    }

    /// Takes the campaign's missing variables from a lead's columns.
    fn add_variables(&self, lead: &Lead, data: &mut Variables) {
        let spec = self.site.campaign(self.campaign);
        for name in spec.into_iter().flat_map(|spec| spec.content.list_columns()) {
            if let Some(value) = lead.variable(name) {
                data.entry(name.to_owned()).or_insert(value);
            }
        }
    }

    /// The distinct valid numbers, and a warning. It is an error if all are invalid.
    fn numbers(&self, raw_numbers: impl IntoIterator<Item = String>) -> Result<(Vec<E164>, Option<String>), String> {
        let (mut numbers, mut invalid) = (Vec::new(), None);
        for text in raw_numbers.into_iter().take(LEAD_NUMBERS + LEAD_OTHER_NUMBERS) {
            match phone::parse(&self.site.numbering, &text) {
                Ok(number) if numbers.contains(&number) => {}
                Ok(number) => numbers.push(number),
                Err(reason) => invalid = invalid.or(Some(reason)),
            }
        }
        let warning = match invalid {
            Some(reason) if numbers.is_empty() => return Err(reason),
            Some(reason) => Some(format!("a number is skipped: {reason}")),
            None => {
                (numbers.len() > LEAD_NUMBERS).then(|| format!("only the first {LEAD_NUMBERS} numbers are dialled"))
            }
        };
        Ok((numbers, warning))
    }

    fn build(&self, line: api::TaskLine, number: Option<E164>) -> Result<NewTask, String> {
        let zone = TimeZone::get(&self.site.timezone).unwrap_or(TimeZone::UTC);
        let due = non_blank(line.due).map(|text| {
            strowger_analytics::statistics::parse_time(&text, &zone)
                .ok_or_else(|| format!("invalid time \"{text:.40}\""))
        });
        let data = task_data(line.data, &zone)?;
        let (customer_id, agent) = (non_blank(line.customer).map(CustomerId::from), non_blank(line.agent));
        if !self.reader.scope.is_unrestricted() {
            // A task shows its customer's number, so a scoped principal may name only the client's own customers.
            let is_own = |id: &CustomerId| {
                let client = self.customer(id).and_then(|found| found.profile.client);
                client.is_some() && client.as_ref() == self.client()
            };
            if let Some(id) = customer_id.as_ref().filter(|id| !is_own(id)) {
                return Err(format!("no such customer {id}"));
            }
            if let Some(id) = agent.as_deref().filter(|id| !self.reader.can_view(ScopedResource::Agent(id))) {
                return Err(format!("no such agent {id}"));
            }
        }
        Ok(NewTask {
            campaign: self.campaign.clone(),
            customer: customer_id.or_else(|| self.matching_customer(line.id.as_deref(), number, &data)),
            number,
            due: due.transpose()?,
            case: None,
            agent: agent.map(AgentId::from),
            reason: non_blank(line.reason).unwrap_or_default(),
            data,
        })
    }

    fn check(&self, task: NewTask) -> Result<NewTask, String> {
        if task.reason.len() > TASK_TEXT_BYTES {
            return Err(format!("the reason is longer than {TASK_TEXT_BYTES} bytes"));
        }
        if let Some(spec) = self.site.campaign(self.campaign) {
            let now = strowger_platform::alarms::wall();
            spec.content.check_recipient(self.rows, &self.site.tenant, &task, now, FEATURE_LEVEL)?;
        }
        Ok(task)
    }

    /// Checks the references that the commit would reject, so that a dry run reports the same errors.
    fn check_references(&self, task: &NewTask) -> Result<(), String> {
        if let Some(agent) = task.agent.as_ref().filter(|agent| !self.site.agents.contains_key(*agent)) {
            return Err(format!("no such agent {agent}"));
        }
        let customer =
            task.customer.as_ref().map(|id| self.customer(id).ok_or_else(|| format!("no such customer {id}")));
        let has_primary = customer.transpose()?.is_some_and(|found| !found.profile.numbers.is_empty());
        let medium = self.site.campaign(self.campaign).and_then(|spec| spec.content.medium());
        (task.number.is_some() || has_primary || medium == Some(Medium::Email))
            .then_some(())
            .ok_or_else(|| "no phone number".to_owned())
    }

    /// The customer with this number or e-mail address who is visible to the campaign's client. If several match, `id`
    /// must select one of them.
    fn matching_customer(&self, id: Option<&str>, number: Option<E164>, data: &TaskData) -> Option<CustomerId> {
        let mut found = match number {
            Some(number) => customers_by_number(self.rows, &self.site.tenant, number),
            None => customers_at(self.rows, &self.site.tenant, data.values.get(EMAIL)?),
        };
        found.retain(|customer| {
            customer.is_visible_to(self.client())
                && (customer.profile.client.is_some() || !self.reader.scope.is_client_scope())
        });
        let is_only = found.len() == 1;
        let mut ids = found.into_iter().map(|customer| customer.profile.id);
        ids.find(|candidate| is_only || Some(candidate.as_str()) == id)
    }

    fn customer(&self, id: &CustomerId) -> Option<Customer> {
        let tenant = &self.site.tenant;
        read_customer(self.rows, tenant, &canonical_id(self.rows, tenant, id.clone()))
    }

    pub fn client(&self) -> Option<&ClientName> {
        self.site.client_of_campaign(self.site.campaign(self.campaign)?)
    }
}

fn lead_action(input: &api::LeadRequest) -> Result<LeadAction, String> {
    let status = input.status.as_deref().or_else(|| column(&input.columns, "status")).unwrap_or_default();
    let implied = || {
        let mut cells = input.columns.iter();
        let is_marked = cells.any(|(heading, text)| DncColumn::from_heading(heading).is_marked(text));
        is_marked.then_some(LeadTreatment::Dnc).or_else(|| treatment_of(status))
    };
    match input.treatment.or_else(implied) {
        Some(LeadTreatment::Dial) if input.treatment.is_none() => {
            let mut cells = input.columns.iter();
            match cells.find_map(|(heading, text)| DncColumn::from_heading(heading).review_reason(heading, text)) {
                Some(warning) => {
                    Err(format!("{warning}; omit the column, or set `treatment` to dial, finished or dnc"))
                }
                None => Ok(LeadAction::Dial),
            }
        }
        Some(LeadTreatment::Dial) => Ok(LeadAction::Dial),
        Some(LeadTreatment::Finished) => Ok(LeadAction::Finish),
        Some(LeadTreatment::Dnc) => Ok(LeadAction::DoNotCall),
        Some(LeadTreatment::Suppress) => Ok(LeadAction::Suppress),
        None => Err(format!("unknown status \"{status:.40}\": set `treatment` to dial, finished or dnc")),
    }
}

fn column<'c>(columns: &'c BTreeMap<String, String>, name: &str) -> Option<&'c str> {
    let found = columns.iter().find(|(heading, _)| heading.eq_ignore_ascii_case(name));
    found.map(|(_, text)| text.as_str())
}

/// Builds a lead's details. `row_id` may be just a row number, so it is combined with the name to identify the lead.
fn lead_details(input: api::LeadRequest, row_id: Option<&str>, headings: &[String]) -> Lead {
    let part = |name| column(&input.columns, name).unwrap_or_default();
    let name = non_blank(input.name).unwrap_or_else(|| {
        full_name(part("first_name"), "", column(&input.columns, "last_name").unwrap_or(part("name")))
    });
    let external_id = non_blank(input.external_id);
    let weak_id = row_id.filter(|_| !name.is_empty()).map(|id| format!("{id} {name}"));
    let mut columns: Vec<(String, String)> = input.columns.into_iter().filter(|(_, text)| !text.is_empty()).collect();
    columns.sort_by_cached_key(|(heading, _)| headings.iter().position(|candidate| candidate == heading));
    let cells = columns.iter().filter(|(heading, text)| text.contains('@') && is_own_email(heading));
    let texts = cells.map(|(_, text)| text).chain(&input.email);
    let mut emails: Vec<String> = texts
        .flat_map(|text| text.split([',', ';', ' ', '<', '>']))
        .filter(|word| address_key(word).is_some())
        .map(str::to_lowercase)
        .collect();
    emails.sort();
    emails.dedup();
    Lead {
        id_hash: external_id.as_ref().or(weak_id.as_ref()).map(|id| id_hash(id)),
        external_id: external_id.unwrap_or_default(),
        status: input.status.unwrap_or_default(),
        name,
        emails,
        columns,
        ..Lead::default()
    }
}

/// True if a column holds the lead's own e-mail address. Other addresses, such as the sales representative's, are
/// excluded so that erasing that person's data does not delete the lead.
fn is_own_email(heading: &str) -> bool {
    let folded = fold(heading);
    let has_any = |keywords: &str| keywords.split(' ').any(|keyword| folded.contains(keyword));
    has_any("mail 邮 courriel correo") && !has_any("owner agent dealer rep manager vendor broker referr")
}

/// Drops empty values, and normalises the e-mail address and the appointment.
fn task_data(values: Variables, zone: &TimeZone) -> Result<TaskData, String> {
    let values = values.into_iter().filter_map(|(name, value)| Some((name, non_blank(Some(value))?)));
    let mut data = TaskData { appointment: None, values: values.collect() };
    if let Some(address) = data.values.get_mut(EMAIL) {
        *address = address.trim().to_lowercase();
    }
    if let Some(text) = data.values.get_mut(APPOINTMENT) {
        data.appointment = strowger_analytics::statistics::parse_time(text, zone).filter(|_| text.contains(':'));
        let local = text.parse::<jiff::civil::DateTime>().or_else(|_| text.parse().map(|utc| zone.to_datetime(utc)));
        let local = local.ok().filter(|_| data.appointment.is_some());
        let local = local.ok_or_else(|| {
            format!("invalid appointment \"{text:.40}\": use a date and time such as 2027-03-01 09:30")
        })?;
        *text = local.strftime("%Y-%m-%d %H:%M").to_string();
    }
    Ok(data)
}
