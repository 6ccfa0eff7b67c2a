//! Simulated agent desktops: submit wrap-ups, and open and close cases. Like a real desktop, they use the API of any
//! reachable node.
//!
//! The number of cases stays bounded however long the demo runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strowger_api::{Action, Case, CasePage, CaseRequest, Command, Desk, DeskTask, ops};
use tokio::time::sleep;

use super::company::{ANNA, Company};
use super::http::{DemoClient, DemoClientError};

/// Maximum open cases. Above it, only Anna's complaint is opened, and the oldest cases other than hers are closed.
/// Overdue cases are closed too.
const OPEN_MAX: usize = 20;
/// Maximum closed cases retained.
const CLOSED_MAX: usize = 200;
/// How often the case limits are enforced.
const TIDY: Duration = Duration::from_secs(60);
/// How many times an agent polls for the wrap-up state after a call.
const LOOKS: usize = 5;
const LOOK: Duration = Duration::from_millis(300);
const PATIENCE: Duration = Duration::from_secs(5);
/// The campaign that idle agents work on.
const CHECKS: &str = "heat-pump-check";
/// Seed cases: the case type, and when a callback was promised.
const FIRST_CASES: [(&str, Option<&str>); 6] = [
    ("complaint", Some("2 minutes")),
    ("repair", None),
    ("complaint", Some("1 day")),
    ("appointment", None),
    ("repair", Some("4 minutes")),
    ("enquiry", None),
];

/// An agent's wrap-up of a call.
#[derive(Debug, Default)]
struct Words {
    outcome: &'static str,
    note: Option<&'static str>,
    case: Option<CaseRequest>,
}

impl Words {
    fn of(outcome: &'static str) -> Self {
        Self { outcome, ..Self::default() }
    }

    fn settled(case: &str) -> Self {
        let note = "Appliance working again; customer satisfied";
        Self {
            outcome: "settled",
            note: Some(note),
            case: Some(CaseRequest {
                case: Some(case.to_owned()),
                state: Some("closed".to_owned()),
                note: Some(note.to_owned()),
                ..CaseRequest::default()
            }),
        }
    }
}

/// The API client shared by all simulated agents.
#[derive(Clone, Debug)]
pub(super) struct DemoDesk {
    apis: Vec<DemoClient>,
    company: Arc<Company>,
}

impl DemoDesk {
    pub(super) fn new(apis: Vec<DemoClient>, company: Arc<Company>) -> Self {
        Self { apis, company }
    }

    /// Submits the wrap-up for the agent's last call, if any.
    pub(super) async fn wrap_up(&self, agent: &str) {
        for _ in 0..LOOKS {
            sleep(LOOK).await;
            let desk: Option<Desk> = self.get(ops::agent_desk().param("agent", agent).target()).await;
            let is_over = |desk: &Desk| {
                let call = desk.call.as_ref();
                call.is_some_and(|call| call.state == "wrap_up")
            };
            if let Some(desk) = desk.filter(is_over) {
                let open = self.cases("").await.unwrap_or_default();
                let chance = rand::random_range(0..100);
                if let Some(end) = self.end_of(&desk, open.len() >= OPEN_MAX, chance) {
                    self.act(end).await;
                }
                return;
            }
        }
    }

    /// Dials the agent's next campaign task. The PBX refuses this while callers are queued.
    pub(super) async fn call_next(&self, agent: &str) {
        let next = Action::TaskNext { preview: false, agent: agent.to_owned(), campaign: Some(CHECKS.to_owned()) };
        self.act(next).await;
    }

    /// Builds the wrap-up for the desk's call. `roll` is a random number below 100.
    fn end_of(&self, desk: &Desk, is_full: bool, chance: u32) -> Option<Action> {
        let call = desk.call.as_ref()?;
        let card = desk.card.as_ref();
        let customer = card.and_then(|card| card.customer.as_ref());
        let words = match (&desk.tasks.task, card, customer) {
            (Some(task), ..) => called(task, chance),
            (None, Some(card), Some(customer)) => self.calls(&customer.id, card.cases.first(), is_full, chance),
            (None, ..) => Words::of("question"),
        };
        let may_offer = call.offer.is_none() && desk.can.iter().any(|word| word == "offer");
        let offer = match chance % 5 {
            0 if may_offer => Some("taken"),
            1 | 2 if may_offer => Some("declined"),
            _ => None,
        };
        Some(Action::EndTalk {
            call: call.id.to_string(),
            outcome: Some(words.outcome.to_owned()),
            note: words.note.map(str::to_owned),
            offer: offer.map(str::to_owned),
            case: words.case.map(Box::new),
            next: None,
            done: None,
            draft: None,
        })
    }

    /// The wrap-up of an inbound call from a customer, who may already have an open case.
    fn calls(&self, customer: &str, open: Option<&Case>, is_full: bool, chance: u32) -> Words {
        match open {
            // Anna's case is resolved by the promised callback.
            Some(_) if customer == ANNA || chance < 40 => {
                Words { note: Some("Asked for a status update"), ..Words::of("question") }
            }
            Some(case) => Words::settled(&case.id),
            None if customer == ANNA => self.opens("complaint", customer, 0),
            None if is_full => Words::of("question"),
            None => match chance {
                0..12 => self.opens("complaint", customer, chance),
                12..20 => self.opens("repair", customer, chance),
                20..40 => Words::of("order"),
                _ => Words::of("question"),
            },
        }
    }

    /// Opens a complaint or repair case, with a callback tomorrow or in a few minutes.
    fn opens(&self, kind: &'static str, customer: &str, chance: u32) -> Words {
        let call_back = match chance % 4 {
            0 => "1 day".to_owned(),
            _ => format!("{} minutes", 2 + chance % 8),
        };
        Words {
            case: Some(CaseRequest { call_back: Some(call_back), ..self.wish(kind, customer, chance) }),
            ..Words::of(kind)
        }
    }

    /// A case about a product that the customer owns.
    fn wish(&self, kind: &str, customer: &str, chance: u32) -> CaseRequest {
        let product = self.company.product_of(customer);
        let faults = product.faults.iter().cycle();
        let fault = faults.copied().nth(usize::try_from(chance).unwrap_or(0));
        let mut fields = BTreeMap::new();
        if kind != "appointment" {
            fields.insert("product".to_owned(), Some(product.id.to_owned()));
        }
        CaseRequest { kind: Some(kind.to_owned()), subject: fault.map(str::to_owned), fields, ..CaseRequest::default() }
    }

    /// Seeds the initial cases, then keeps the numbers of open and closed cases bounded. Never returns.
    pub(super) async fn maintain_cases(self) {
        loop {
            if let Some((mut open, closed)) = self.cases("").await.zip(self.cases("&state=closed").await) {
                if open.is_empty() && closed.is_empty() {
                    self.begin().await;
                }
                open.retain(|case| case.customer.as_deref() != Some(ANNA));
                for case in stale(open) {
                    let path = ops::case_edit(&case.id).to_string();
                    let close = json!({"state": "closed", "note": "Resolved by e-mail"});
                    self.send("PATCH", &path, &close).await;
                }
                // Sorted newest first.
                for case in closed.iter().skip(CLOSED_MAX) {
                    let path = ops::case_delete(&case.id).to_string();
                    self.send("DELETE", &path, &json!({})).await;
                }
            }
            sleep(TIDY).await;
        }
    }

    async fn begin(&self) {
        let customers = self.company.sample_customer_ids(FIRST_CASES.len());
        for (chance, ((kind, call_back), customer)) in (0..).zip(FIRST_CASES.iter().zip(customers)) {
            let wish = CaseRequest {
                customer: Some(customer.clone()),
                call_back: call_back.map(str::to_owned),
                ..self.wish(kind, &customer, chance)
            };
            self.send("POST", ops::case_open::OPERATION.path, &wish).await;
        }
    }

    /// Lists open cases, unless `query` selects another state; `None` if the request fails.
    async fn cases(&self, query: &str) -> Option<Vec<Case>> {
        let page: CasePage = self.get(&format!("{}?limit=1000{query}", ops::case_list())).await?;
        Some(page.cases)
    }

    async fn act(&self, action: Action) {
        let id = format!("demo-{:x}", rand::random::<u64>());
        let command = Command { id, action };
        self.send("POST", ops::command::OPERATION.path, &command).await;
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Option<T> {
        for api in &self.apis {
            match api.get(path).await {
                Ok(found) => return Some(found),
                // The operator may have killed this node.
                Err(DemoClientError::Unreachable(..)) => {}
                Err(error) => {
                    tracing::debug!(%error, path, "API read failed");
                    return None;
                }
            }
        }
        None
    }

    pub(super) async fn send(&self, method: &str, path: &str, body: &impl Serialize) {
        for api in &self.apis {
            match api.send::<Value>(method, path, body, PATIENCE).await {
                Ok(_) => return,
                Err(DemoClientError::Unreachable(..)) => {}
                Err(error) => {
                    tracing::debug!(%error, path, "API write failed");
                    return;
                }
            }
        }
    }
}

/// The cases to close: overdue ones, since they raise an alarm, and the oldest ones above the limit.
fn stale(mut open: Vec<Case>) -> Vec<Case> {
    open.sort_by(|one, other| one.opened_at.cmp(&other.opened_at));
    let excess = open.len().saturating_sub(OPEN_MAX);
    let cases = open.into_iter().enumerate();
    let stale = cases.filter(|(place, case)| *place < excess || case.overdue);
    stale.map(|(_, case)| case).collect()
}

/// The wrap-up of an outbound campaign call.
fn called(task: &DeskTask, chance: u32) -> Words {
    match (&task.case, chance) {
        (Some(case), _) => Words::settled(case),
        (None, 0..50) => Words::of("appointment"),
        (None, 50..85) => Words::of("later"),
        (None, 85..92) => Words::of("no more calls"),
        (None, _) => Words::of("question"),
    }
}

#[cfg(test)]
mod tests {
    use strowger_api::{Customer, DeskCall, DeskCard};

    use super::*;

    fn clerk() -> DemoDesk {
        DemoDesk::new(Vec::new(), Arc::new(Company::generate()))
    }

    fn customer(id: &str) -> Customer {
        let customer = json!({
            "id": id, "name": "", "tier": null, "tags": [], "fields": {}, "numbers": [], "owner": null, "version": 1,
            "created_at": "", "updated_at": "", "last_contact_at": null, "last_agent": null,
        });
        serde_json::from_value(customer).expect("a customer")
    }

    /// A desk on a call with a customer who has these open cases.
    fn desk(id: &str, cases: &[&str]) -> Desk {
        let case = |id: &&str| Case { id: (*id).into(), ..Case::default() };
        Desk {
            call: Some(DeskCall::default()),
            card: Some(DeskCard {
                customer: Some(customer(id)),
                cases: cases.iter().map(case).collect(),
                ..DeskCard::default()
            }),
            ..Desk::default()
        }
    }

    /// The outcome and case that an agent submits.
    fn written(desk: &Desk, is_full: bool, chance: u32) -> (String, Option<CaseRequest>) {
        match clerk().end_of(desk, is_full, chance) {
            Some(Action::EndTalk { outcome, case, .. }) => {
                (outcome.expect("outcome is set"), case.map(|case| *case))
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn anna_complains_until_she_is_called_back_tomorrow() {
        for chance in 0..100 {
            let (outcome, case) = written(&desk(ANNA, &[]), true, chance);
            let case = case.expect("her complaint is always opened");
            assert_eq!((outcome.as_str(), case.subject.as_deref()), ("complaint", Some("Leaking")));
            assert_eq!(case.call_back.as_deref(), Some("1 day"));
            assert_eq!(case.fields["product"].as_deref(), Some("WM-7"));
            let (outcome, case) = written(&desk(ANNA, &["case_1"]), false, chance);
            assert_eq!((outcome.as_str(), case), ("question", None));
            let mut promised = desk(ANNA, &["case_1"]);
            promised.tasks.task = Some(DeskTask { case: Some("case_1".into()), ..DeskTask::default() });
            let (_, case) = written(&promised, false, chance);
            let case = case.expect("the case is settled");
            assert_eq!((case.case.as_deref(), case.state.as_deref()), (Some("case_1"), Some("closed")));
        }
    }

    #[test]
    fn cases_are_opened_only_while_there_are_few() {
        let opened = |is_full| {
            let chances = 0..100;
            let cases = chances.filter_map(|chance| written(&desk("3001", &[]), is_full, chance).1);
            cases.count()
        };
        assert_eq!((opened(false), opened(true)), (20, 0));
        let case = |minute: usize| Case {
            opened_at: format!("2026-11-22T09:{minute:02}:00.000Z").as_str().into(),
            ..Case::default()
        };
        let many = (0..OPEN_MAX + 2).rev().map(case).collect();
        assert_eq!(stale(many), [case(0), case(1)]);
        let late = Case { overdue: true, ..case(1) };
        assert_eq!(stale(vec![case(0), late.clone()]), [late]);
    }
}
