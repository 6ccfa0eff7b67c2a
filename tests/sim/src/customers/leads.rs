//! Two campaigns with shared agents, whose overlapping lead lists are imported, paused, recycled, expired, deleted
//! and undone at random. The `forbidden-call` check uses only the dialled numbers and carrier responses.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{
    LeadAction, LeadBatch, ListChange, ListExpiry, ListSettings, NewLead, NewOptOut, TaskChange,
};
use strowger_model::ids::{CallId, ListId, TaskId};
use strowger_model::number::E164;
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::outbound::list::{ListCounts, RecycleFilter};
use strowger_model::outbound::task::{CallTask, NewTask, Task};
use strowger_model::site::{DiallingMode, Retry, Site};
use strowger_state::State;

use super::oracle::is_trunk_leg;
use super::site;
use crate::carrier::is_refundable;
use crate::site::tenant;
use crate::world::World;

/// The campaigns with lists.
pub const CAMPAIGNS: [&str; 2] = ["leads-a", "leads-b"];
const WEEKLY_CAP: u32 = 3;
/// A number is this prefix, six digits for the person, and one for the phone.
const PREFIX: &str = "4940";
const PHONES: u64 = 3;
/// Imports draw from a sliding window of this many people, which advances by one every `NEW_PERSON_MS`.
const PEOPLE: u64 = 3;
const NEW_PERSON_MS: u64 = 30_000;

/// What the `forbidden-call` check remembers about earlier lead calls.
#[derive(Debug, Default)]
pub struct LeadCalls {
    /// Calls already checked. A CDR is rewritten whenever a late outcome arrives, but must be checked only once.
    checked: BTreeSet<CallId>,
    /// Non-refundable calls per person.
    attempts: BTreeMap<u64, u32>,
    invalid: BTreeSet<(TaskId, E164)>,
    /// The lists that were paused after the previous entry, with their revisions.
    paused: BTreeSet<(ListId, u64)>,
}

/// Adds the campaigns. If the site has a predictive campaign, the second is predictive too and competes with it.
pub fn extend(site: &mut Site) {
    let campaigns = &mut site.records.campaigns;
    for ((name, template), weight) in CAMPAIGNS.into_iter().zip([site::MANUAL_CAMPAIGN, site::PREDICTIVE]).zip(1..) {
        let template = campaigns.iter().find(|(name, _)| name.as_str() == template);
        let mut spec = template.map_or_else(|| site::campaign(0, DiallingMode::Progressive), |(_, spec)| spec.clone());
        (spec.position, spec.weight, spec.attempts_per_week) = (2 + weight, Some(weight), Some(WEEKLY_CAP));
        spec.redial.insert(DialResult::Busy, Retry::After(3_000));
        campaigns.insert(name.into(), spec);
    }
}

/// True if the carrier responds 404 to this dial string.
pub fn is_unallocated(dialled: &str) -> bool {
    suffix(dialled).is_some_and(|digits| digits.is_multiple_of(4))
}

/// A random supervisor action.
pub fn manage(world: &mut World, state: &State) -> Option<TaskChange> {
    let person = world.now() / NEW_PERSON_MS + world.rng.range(1, PEOPLE);
    let campaign = *world.rng.pick(&CAMPAIGNS)?;
    let name = *world.rng.pick(lists_of(person))?;
    let list = state.list_named(&tenant(), &campaign.into(), name);
    let change = match (world.rng.range(0, 19), list) {
        (0, _) if world.oracle.may_opt_out(&world.plan) => {
            let number = number(person, world.rng.range(0, PHONES - 1))?;
            return Some(TaskChange::OptOut(vec![NewOptOut { number, reason: String::new(), call: None }]));
        }
        (1, Some(_)) => ListChange::Delete,
        (draw @ 2..=6, Some(_)) => ListChange::Set(ListSettings {
            is_paused: Some(draw < 4),
            priority: Some(i32::from(world.rng.chance_per_mille(500))),
            expiry: Some(match draw {
                6 => ListExpiry::At(state.meta.now.plus(world.rng.range(0, 5_000))),
                _ => ListExpiry::Never,
            }),
        }),
        (7..=10, Some(_)) => ListChange::Recycle(RecycleFilter {
            results: ["answered", "busy", "no_answer", "machine", "cancelled", "expired"].map(str::to_owned).to_vec(),
            ..RecycleFilter::default()
        }),
        (11, _) => {
            let imports = &state.campaigns.get(&(tenant(), campaign.into()))?.imports;
            let import = imports.iter().rfind(|import| import.list_name == name)?.id;
            return Some(TaskChange::UndoLeadImport { campaign: campaign.into(), import });
        }
        _ => return Some(import(world, (campaign, name), person, state.has_level(4))),
    };
    Some(TaskChange::ChangeList { campaign: campaign.into(), list: list?.id, change })
}

fn import(world: &mut World, (campaign, list): (&str, &str), person: u64, can_undo: bool) -> TaskChange {
    let first = world.rng.range(0, PHONES - 1);
    let mut numbers = (0..PHONES).filter_map(|n| number(person, (first + n) % PHONES));
    let mut new = NewLead::from(NewTask {
        campaign: campaign.into(),
        customer: None,
        number: numbers.next(),
        due: None,
        case: None,
        agent: None,
        reason: String::new(),
        data: Default::default(),
    });
    new.lead.alternates = numbers.collect();
    new.lead.is_priority = world.rng.chance_per_mille(200);
    new.lead.id_hash = world.rng.chance_per_mille(500).then_some(person);
    if world.rng.chance_per_mille(100) {
        new.action = LeadAction::Finish;
    }
    TaskChange::Import(LeadBatch {
        recycle: world.rng.chance_per_mille(300),
        run: can_undo.then(|| world.now() / NEW_PERSON_MS),
        ..LeadBatch::new(campaign.into(), list, vec![new])
    })
}

impl World {
    /// Checks the lead calls that an entry started or ended.
    pub fn check_lead_calls(&mut self, cdrs: &[CdrRow], state: &State) {
        for cdr in cdrs {
            if let Some(reason) = self.check_lead_call(cdr, state.meta.index) {
                self.record_violation("forbidden-call", format!("{} dials {} {reason}", cdr.call, cdr.to));
            }
        }
        if state.breakers.values().any(|row| row.run_status().is_some()) {
            self.oracle.leads.invalid.clear();
        }
        let paused = state.lead_lists.values().filter(|list| list.is_paused).map(|list| (list.id, list.revision));
        let was_paused = std::mem::replace(&mut self.oracle.leads.paused, paused.collect());
        let mut people = BTreeSet::new();
        for call in state.calls.values().filter(|call| !call.is_cdr_written) {
            let Some((task, person)) = call.task.as_ref().and_then(with_person) else {
                continue;
            };
            let is_paused = |name: &&str| {
                let list = state.list_named(&tenant(), &task.campaign, name);
                list.is_some_and(|list| was_paused.contains(&(list.id, list.revision)))
            };
            if call.id.index() == state.meta.index && lists_of(person).iter().all(is_paused) {
                self.record_violation("forbidden-call", format!("{} is for a paused list", call.id));
            }
            if !people.insert(person) {
                self.record_violation("forbidden-call", format!("{} is a second call to person {person}", call.id));
            }
        }
    }

    fn check_lead_call(&mut self, cdr: &CdrRow, index: u64) -> Option<&'static str> {
        let (task, person) = with_person(cdr.task.as_ref()?)?;
        cdr.legs.iter().find(|leg| is_trunk_leg(leg))?;
        let dial_index = *self.oracle.dialled.get(&cdr.call).unwrap_or(&index);
        if !self.oracle.leads.checked.insert(cdr.call) {
            return None;
        }
        self.count("calls to listed leads");
        let oracle = &mut self.oracle;
        let attempts = oracle.leads.attempts.entry(person).or_default();
        *attempts += u32::from(!is_refundable(cdr));
        let mut opt_outs = (0..PHONES).filter_map(|phone| oracle.opted_out.get(&number(person, phone)?));
        if opt_outs.any(|since| *since < dial_index) {
            Some("whose owner has opted out")
        } else if *attempts > WEEKLY_CAP {
            Some("beyond the weekly cap")
        } else if cdr.cause.status == 404 && !oracle.leads.invalid.insert((task.id, task.number)) {
            Some("which is known to be invalid")
        } else {
            None
        }
    }
}

/// Every lead has its list, whose counters and partition heads agree with its leads.
pub fn check_lists(tasks: &[Task], state: &State) -> Result<(), String> {
    if let Some(task) = tasks.iter().find(|task| task.lead.list.is_some() && state.list_of(task).is_none()) {
        return Err(format!("the list of {} is missing", task.id));
    }
    for list in state.lead_lists.values() {
        let (mut counts, mut heads) = (ListCounts::default(), BTreeMap::new());
        for task in tasks.iter().filter(|task| task.lead.list == Some(list.id)) {
            counts.add(task);
            if task.is_waiting() {
                let position = (task.claimable_at(), task.id);
                let head = heads.entry((task.lead.zone, task.lead.is_priority)).or_insert(position);
                *head = position.min(*head);
            }
        }
        let mut shared = ListCounts::default();
        for task in tasks {
            if task.lead.memberships.iter().any(|membership| membership.list == list.id) {
                shared.add(task);
            }
        }
        if shared != list.shared {
            return Err(format!("{list:?} should share {shared:?}"));
        }
        let partitions = list
            .partitions
            .iter()
            .map(|partition| ((partition.zone, partition.is_priority), (partition.due, partition.head)));
        if counts != list.counts || heads != BTreeMap::from_iter(partitions) {
            return Err(format!("{list:?} should have {counts:?} and {heads:?}"));
        }
    }
    Ok(())
}

fn with_person(task: &CallTask) -> Option<(&CallTask, u64)> {
    let digits = suffix(&task.number.to_string())?;
    CAMPAIGNS.contains(&task.campaign.as_str()).then_some((task, digits / 10))
}

fn suffix(number: &str) -> Option<u64> {
    number.split_once(PREFIX)?.1.parse().ok()
}

fn number(person: u64, phone: u64) -> Option<E164> {
    E164::from_digits(&format!("{PREFIX}{person:06}{phone}"))
}

/// The lists that a person may be imported into.
fn lists_of(person: u64) -> &'static [&'static str] {
    match person % 3 {
        0 => &["spring"],
        1 => &["autumn"],
        _ => &["spring", "autumn"],
    }
}
