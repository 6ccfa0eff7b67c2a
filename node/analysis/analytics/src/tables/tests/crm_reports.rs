//! The standard reports on customers, records, cases and leads.

use strowger_model::command::TaskChange;
use strowger_model::crm::case::{CaseChange, CaseEdit, CaseSpec, CaseState, NewCase};
use strowger_model::crm::interaction::OnSiteVisit;
use strowger_model::crm::{Direction, keys};
use strowger_model::demo::{DOMAIN, SyntheticDay, SyntheticLead};
use strowger_model::outbound::task::NewTask;
use strowger_model::ports::Table;
use strowger_model::site::CampaignSpec;

use super::*;
use crate::search::{Collection, Query, SearchIndex};
use crate::tables::dependents;

#[test]
fn churn_counts_buyers_who_have_lapsed_within_the_year() {
    let mut centre = Centre::new(site());
    // A customer counts as active on 2026-09-23 with a purchase since 2024-09-23, and as active a year earlier with one
    // since 2023-09-24.
    for (id, region, dates) in [
        ("at-risk", "north", "2024-09-23"),
        ("lapsed", "north", "2024-09-22 2026-09-24"),
        ("loyal", "north", "2023-10-01 2026-01-01"),
        ("new", "north", "2025-09-24"),
        ("lapsed-first", "south", "2023-09-24"),
        ("long-gone", "south", "2023-09-23"),
    ] {
        centre.add_customer(id, "", &format!("region={region}"));
        for date in dates.split(' ') {
            centre.add_record("purchase", &format!("customer={id} date={date}"));
        }
    }
    assert_eq!(centre.report("churn-by-segment"), ["(all)|4|2|50|3|1", "(none)|1|1|100|0|0", "north|3|1|33.3|3|1"]);
}

#[test]
fn stations_and_dealers_are_scored_from_cases_and_billed_from_records() {
    let mut site = site();
    site.records.cases.insert("job".into(), CaseSpec { fields: text_fields("station dealer"), ..CaseSpec::default() });
    let mut centre = Centre::new(site);
    let [punctual, late, reopened, overdue, _] =
        [("D1", 20), ("D1", 20), ("D2", 40), ("D2", 40), ("D2", 60)].map(|(dealer, due)| {
            let case = NewCase {
                fields: fields(&format!("station=S1 dealer={dealer}")),
                due: Some(hour(due)),
                ..NewCase::new("job".into())
            };
            match centre.crm(CrmChange::Case(Box::new(CaseChange::Open(case)))) {
                Reply::Case { id, .. } => id,
                other => panic!("{other:?}"),
            }
        });
    for (hours, case, state) in [
        (12, punctual, CaseState::Closed),
        (13, reopened, CaseState::Closed),
        (14, reopened, CaseState::Open),
        (24, reopened, CaseState::Closed),
        (36, late, CaseState::Closed),
        (70, overdue, CaseState::Closed),
    ] {
        centre.skip_to(hours);
        let edit = CaseEdit { case, state: Some(state), ..CaseEdit::default() };
        centre.crm(CrmChange::Case(Box::new(CaseChange::Edit(edit))));
    }
    for (kind, pairs) in [
        ("station", "id=S1 name=北站"),
        ("dealer", "id=D1 name=Nord commission_percent=5"),
        ("repair", "station=S1 date=2026-09-22 cost=80.5 under_warranty=yes"),
        ("repair", "station=S1 date=2026-09-23 cost=9 under_warranty=yes"),
        ("repair", "station=S1 date=2026-09-24 cost=1000"),
        ("repair", "station=S2 date=2026-09-23 cost=40"),
        ("purchase", "dealer=D1 date=2026-09-21 product=WM price=1000"),
        ("purchase", "dealer=D1 date=2026-09-22 product=WM price=500"),
        ("purchase", "dealer=D1 date=2026-09-23 product=WM price=449"),
        ("purchase", "dealer=D2 date=2026-09-23 product=HP price=70"),
        ("purchase", "date=2026-09-23 price=1000"),
    ] {
        centre.add_record(kind, pairs);
    }
    assert_eq!(centre.report("station-scorecard"), ["S1|北站|3|1|1|25|2|89.5", "S2||0|0|||1|40"]);
    assert_eq!(centre.report("station-billing"), ["S1|Warranty repair|2|89.5", "S2|Chargeable repair|1|40"]);
    assert_eq!(centre.report("dealer-scorecard"), ["D1|Nord|2|0|1|50|2|949", "D2||1|1|1|0|1|70"]);
    assert_eq!(centre.report("dealer-billing"), ["D1|WM|2|949|47.45", "D2|HP|1|70|"]);
}

#[test]
fn completeness_scores_the_declared_fields() {
    let mut centre = Centre::new(site());
    centre.add_customer("cal", "", "undeclared=1");
    centre.add_record("purchase", "date=2026-01-01 price=1");
    centre.add_record("station", "name=Nord");
    assert_eq!(
        centre.report("record-completeness"),
        ["customer|3|1|66.7|25", "purchase|1|0|40|40", "station|1|1|100|100"]
    );
    assert_eq!(centre.report("incomplete-customers"), ["cal|CAL|25|city, number, region", "ben|BEN|75|city"]);
}

#[test]
fn the_funnel_accounts_for_every_lead() {
    let mut site = Site { domain: DOMAIN.to_owned(), ..site() };
    site.records.campaigns.insert("offer".into(), CampaignSpec { open_max: 10, ..CampaignSpec::default() });
    let mut centre = Centre::new(site);
    let outcomes: [&[Option<&str>]; 6] =
        [&[], &[None], &[None, None], &[Some("none given")], &[Some("question")], &[None, Some("order")]];
    let leads = outcomes.map(|outcomes| SyntheticLead {
        campaign: "offer".into(),
        number: UNKNOWN_CALLER.parse().expect("a number"),
        at: hour(0),
        attempts: outcomes.iter().map(|outcome| (hour(0), "amy".into(), outcome.map(str::to_owned))).collect(),
        is_converted: outcomes.contains(&Some("order")),
    });
    centre.commit(Command::SyntheticDay(Box::new(SyntheticDay {
        queue: "support".into(),
        calls: Vec::new(),
        staffing: Vec::new(),
        is_last: false,
        cases: Vec::new(),
        leads: leads.into(),
        states: Vec::new(),
        interval_counters: Vec::new(),
    })));
    for (hours, customer) in [(47, "ann"), (48, "ben")] {
        centre.skip_to(hours);
        centre.crm(CrmChange::Task(TaskChange::Add(NewTask {
            campaign: "offer".into(),
            customer: Some(customer.into()),
            number: None,
            due: None,
            case: None,
            agent: None,
            reason: String::new(),
            data: Default::default(),
        })));
    }
    assert_eq!(centre.report("campaign-funnel"), ["offer|7|6|5|3|1|2|1|1|2|2"]);
    assert_eq!(centre.query("SELECT result, count(*) FROM lead_attempts GROUP BY 1"), ["answered|3", "no_answer|4"]);
    projection::assert_declared_types(&centre);
}

#[test]
fn case_number_falls_back_to_customer_number() {
    let mut site = site();
    site.records.cases.insert("job".into(), CaseSpec::default());
    let mut centre = Centre::new(site.clone());
    let case = NewCase { customer: Some("ann".into()), ..NewCase::new("job".into()) };
    centre.crm(CrmChange::Case(Box::new(CaseChange::Open(case))));
    assert_eq!(centre.query("SELECT customer_number FROM cases"), [ANN]);

    let db = backfill(&centre.0.replica.rows, &site).expect("backfilled database");
    let index = SearchIndex::from_connection(db.into());
    let found = index.ids(Collection::Cases, &Query::digits(ANN), 0..u64::MAX, true, 9);
    assert_eq!(found.expect("indexed").len(), 1);
    let key = keys::customer(&tenant(), &"ann".into());
    assert_eq!(dependents(Table::Customer, &key)[0].value, "ann");
}

#[test]
fn a_corrected_visit_has_one_row() {
    let mut centre = Centre::new(site());
    for duration_ms in [60_000, 90_000] {
        let visit = OnSiteVisit {
            customer: "ann".into(),
            reference: "job-1".to_owned(),
            at: hour(0).before(duration_ms),
            duration_ms,
            direction: Direction::Out,
            agent: Some("amy".into()),
            outcome: None,
            note: String::new(),
        };
        centre.crm(CrmChange::Visit(Box::new(visit)));
    }
    assert_eq!(
        centre.query("SELECT customer_id, direction, duration_s, agent FROM on_site_visits"),
        ["ann|out|90|amy"]
    );
    projection::assert_declared_types(&centre);
}
