//! API views of cases.

use std::collections::BTreeMap;

use strowger_api as api;
use strowger_model::crm::Case;
use strowger_model::crm::case::appointment::Appointment;
use strowger_model::crm::case::{CaseCount, CaseList, CaseSearch, CaseSpec, CountBy, find_cases};
use strowger_model::crm::case_summary::CaseSummaryRow;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::record::read_record;
use strowger_model::ids::{AgentId, ClientName, KindName, RecordId};
use strowger_model::limits::DAY_MS;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_site::record_kind::to_api_kind;
use strowger_state::State;

use super::case_actions::action_run;
use crate::limits;
use crate::security::access_scope::CaseScope;
use crate::view::desktop::current_customer::is_visible_to_client;
use crate::view::operations::alarms::Finding;

const PRODUCT: &str = "product";

/// A case with its notes.
pub fn case(rows: &dyn RowsRead, site: &Site, row: &Case) -> api::Case {
    let notes =
        row.notes.iter().map(|note| api::CaseNote { at: note.at.into(), by: note.by.clone(), text: note.text.clone() });
    api::Case {
        notes: notes.collect(),
        actions: row.actions.iter().map(|run| action_run(rows, run)).collect(),
        ..listed_case(rows, site, row)
    }
}

/// A case without its notes and actions, for lists.
pub fn listed_case(rows: &dyn RowsRead, site: &Site, row: &Case) -> api::Case {
    let content = &row.content;
    let customer = content.customer.as_ref();
    let customer_row = customer.and_then(|id| read_customer(rows, &site.tenant, id));
    let primary = customer_row.as_ref().and_then(|customer_row| customer_row.profile.numbers.first());
    let call_back_to = content.number.as_ref().or(primary).map(ToString::to_string);
    api::Case {
        call_back_to,
        id: row.id.into(),
        kind: content.kind.to_string(),
        title: site.case_title(&content.kind).to_owned(),
        subject: content.subject.clone(),
        state: content.state.as_str().to_owned(),
        owner: content.owner.as_ref().map(ToString::to_string),
        due_at: content.due.map(Into::into),
        overdue: row.is_overdue(),
        call_back_at: content.call_back.map(Into::into),
        call_possible_at: None,
        step: Some(content.step.clone()).filter(|step| !step.is_empty()),
        step_due_at: row.step_due.map(Into::into),
        customer: customer.map(Into::into),
        name: customer_row.map(|customer_row| customer_row.profile.name),
        number: content.number.map(|number| number.to_string()),
        client: content.client.as_ref().map(ToString::to_string),
        queue: row.queue.as_ref().map(ToString::to_string),
        calls: row.calls.iter().map(|&id| id.into()).collect(),
        appointments: row.appointments.iter().map(|booked| appointment(row, booked)).collect(),
        fields: content.fields.clone(),
        notes: Vec::new(),
        actions: Vec::new(),
        opened_at: row.opened_at.into(),
        updated_at: row.updated_at.into(),
        closed_at: row.closed_at.map(Into::into),
        reopened: row.reopened.into(),
        external_id: row.external_id.clone(),
        version: row.version,
        by: row.written_by.label(),
    }
}

pub(crate) fn appointment(case: &Case, row: &Appointment) -> api::Appointment {
    api::Appointment {
        case: case.id.into(),
        customer: case.content.customer.as_ref().map(Into::into),
        station: row.station.clone(),
        start_at: row.start.into(),
        end_at: row.end.into(),
        local_start: row.local_start.clone(),
        state: row.state.as_str().to_owned(),
        remind_at: row.remind_at.map(Into::into),
        rescheduled: row.rescheduled,
    }
}

/// If a case's callback is promised outside its campaign's calling hours, the next time at which those hours open.
pub fn earliest_call_time(state: &State, site: &Site, row: &Case) -> Option<TimeMs> {
    let promised = row.content.call_back.filter(|_| row.is_open())?;
    let campaign = site.case_kind(&row.content.kind)?.campaign.as_ref()?;
    let hours = site.campaign(campaign)?.hours.clone();
    let hours = state.hours.get(&(site.tenant.clone(), hours))?;
    let at = promised.max(state.meta.now);
    hours.next_open_at(at).filter(|opens| *opens > at)
}

/// One finding per case kind that has overdue cases.
pub(crate) fn findings(state: &State) -> Vec<Finding> {
    let sums = state.case_summaries.values().filter(|sum| sum.overdue > 0);
    let finding = |sum: &CaseSummaryRow| {
        let (tenant, kind) = (&sum.tenant, &sum.kind);
        let site = state.site(tenant);
        let title = site.map_or(kind.as_str(), |site| site.case_title(kind));
        let since = sum.first_due.unwrap_or_default();
        let zone = strowger_analytics::statistics::tenant_zone(state, tenant);
        let at = strowger_analytics::statistics::format_time(since, &zone, "%Y-%m-%d %H:%M");
        let what = match sum.overdue {
            1 => format!("{title}: 1 case overdue since {at}"),
            count => format!("{title}: {count} cases overdue, the oldest since {at}"),
        };
        let next = format!("list them with `strowger case list --overdue --kind {kind}`");
        let finding = Finding::new(code::CASES_OVERDUE, kind, what, &next);
        finding.warning().since(since)
    };
    sums.map(finding).collect()
}

pub fn case_kinds(site: &Site) -> Vec<api::CaseKind> {
    let render = |(name, spec): (&KindName, &CaseSpec)| {
        let steps = spec
            .steps
            .iter()
            .map(|step| api::CaseStep { title: step.title.clone(), due: step.due.map(|due| due.to_string()) });
        api::CaseKind {
            name: name.to_string(),
            title: spec.title.clone(),
            due: spec.due.map(|due| due.to_string()),
            remind: spec.remind.map(|remind| remind.to_string()),
            hours: spec.hours.as_ref().map(ToString::to_string),
            steps: steps.collect(),
            fields: to_api_kind(name.as_str(), &spec.title, &spec.fields).fields,
            owner: spec.owner.as_ref().map(ToString::to_string),
            campaign: spec.campaign.as_ref().map(ToString::to_string),
        }
    };
    site.case_kinds().into_iter().map(render).collect()
}

/// Case counts, sorted by cases opened, descending.
pub fn case_counts(
    rows: &dyn RowsRead,
    site: &Site,
    by: CountBy,
    counts: BTreeMap<String, CaseCount>,
) -> Vec<api::CaseCount> {
    let render = |(name, count): (String, CaseCount)| {
        let days = count.days.iter().map(|(day, count)| api::CaseDay {
            day: day.to_string(),
            opened: count.opened,
            closed: count.closed,
        });
        api::CaseCount {
            title: String::new(),
            name,
            open: count.open,
            overdue: count.overdue,
            opened: count.days.values().map(|day| day.opened).sum(),
            closed: count.days.values().map(|day| day.closed).sum(),
            days: days.collect(),
        }
    };
    let mut all: Vec<api::CaseCount> = counts.into_iter().map(render).collect();
    all.sort_by_key(|count| std::cmp::Reverse((count.opened, count.open)));
    all.truncate(limits::PAGE_MAX);
    for count in &mut all {
        count.title = title(rows, site, by, &count.name);
    }
    all
}

/// The display title of a group of cases.
fn title(rows: &dyn RowsRead, site: &Site, by: CountBy, name: &str) -> String {
    let found = match by {
        CountBy::Kind => Some(site.case_title(&KindName::from(name)).to_owned()),
        CountBy::Product => product_title(rows, site, name),
        CountBy::Client => {
            let client = site.clients.get(&ClientName::from(name));
            client.map(|client| client.title.clone())
        }
        CountBy::Owner => None,
    };
    found.unwrap_or_else(|| name.to_owned())
}

/// A product's first field value, such as its model.
pub fn product_title(rows: &dyn RowsRead, site: &Site, id: &str) -> Option<String> {
    let kind = KindName::from(PRODUCT);
    let record = read_record(rows, &site.tenant, &kind, &RecordId::from(id))?;
    let fields = &site.kind(&kind)?.fields;
    let mut texts = fields.iter().filter_map(|field| record.content.fields.get(&field.name));
    texts.next().cloned()
}

/// The open cases of a list, such as a customer's, that are visible when answering for this client.
pub fn open_cases(rows: &dyn RowsRead, site: &Site, list: CaseList, client: Option<&ClientName>) -> Vec<api::Case> {
    desk_cases(rows, site, vec![list], |case| is_visible_to_client(case.content.client.as_ref(), client))
}

/// An agent's open cases whose next date has passed or is less than a day away.
pub fn cases_of_agent(
    rows: &dyn RowsRead,
    site: &Site,
    visible: &CaseScope,
    agent: &AgentId,
    now: TimeMs,
) -> Vec<api::Case> {
    let owners = site.owners_of(agent).into_iter();
    let lists = owners.map(|owner| CaseList::Owner(Some(owner))).collect();
    let is_soon = |case: &Case| {
        let soon = now.plus(DAY_MS);
        case.first_date().is_some_and(|date| date <= soon) && visible.can_view(case)
    };
    desk_cases(rows, site, lists, is_soon)
}

fn desk_cases(
    rows: &dyn RowsRead,
    site: &Site,
    lists: Vec<CaseList>,
    is_visible: impl Fn(&Case) -> bool,
) -> Vec<api::Case> {
    let search = CaseSearch {
        lists,
        is_closed: Some(false),
        limit: limits::DESK_CASES,
        scan_limit: limits::DESK_CASES_SCAN_MAX,
        ..CaseSearch::default()
    };
    let found = find_cases(rows, &site.tenant, &search, is_visible);
    found.cases.iter().map(|case| listed_case(rows, site, case)).collect()
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::TenantId;

    use super::*;
    use crate::view::operations::alarms::alarms;

    #[test]
    fn overdue_cases_raise_one_alarm_per_kind() {
        let mut state = State::default();
        for (kind, overdue) in [("complaint", 3), ("repair", 1), ("enquiry", 0)] {
            let tenant = TenantId::from("t");
            state.case_summaries.insert(CaseSummaryRow {
                open: 7,
                overdue,
                first_due: Some(TimeMs(1_790_000_000_000)),
                ..CaseSummaryRow::new(tenant, kind.into())
            });
        }
        let raised = alarms(findings(&state), |_, _| TimeMs(0));
        let raised: Vec<&str> = raised.iter().map(|alarm| alarm.what.as_str()).collect();
        let expected = [
            "complaint: 3 cases overdue, the oldest since 2026-09-21 14:13",
            "repair: 1 case overdue since 2026-09-21 14:13",
        ];
        assert_eq!(raised, expected);
    }
}
