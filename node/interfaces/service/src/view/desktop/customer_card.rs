//! The customer record in an agent's screen pop.

use strowger_api as api;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::{Customer, Interaction, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::CustomerId;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;

use crate::limits;

/// The screen pop; `None` if the number matches no customer. `matches` are the customers with this number.
pub(crate) fn customer_screen_pop(
    rows: &dyn RowsRead,
    site: &Site,
    customer: Option<&CustomerId>,
    matches: &[Customer],
) -> Option<api::DeskScreenPop> {
    let tenant = &site.tenant;
    let customer = customer.and_then(|id| read_customer(rows, tenant, id));
    let candidates = matches.iter().filter(|_| matches.len() > 1);
    let candidates: Vec<api::DeskCandidate> = candidates
        .map(|customer| api::DeskCandidate {
            id: customer.profile.id.as_str().into(),
            name: customer.profile.name.clone(),
            tier: customer.tier().map(str::to_owned),
        })
        .collect();
    if customer.is_none() && candidates.is_empty() {
        return None;
    }
    let timeline = customer.as_ref().map(|customer| keys::timeline(tenant, &customer.profile.id));
    let contacts = timeline.map(|timeline| rows.scan(Table::Interaction, &timeline, None, limits::DESK_CONTACTS));
    let contacts = contacts.into_iter().flatten();
    let contacts = contacts.filter_map(|(_, row)| Some(contact(rows, decode_row(&row)?)));
    Some(api::DeskScreenPop {
        contacts: contacts.collect(),
        owner: customer.as_ref().and_then(|customer| customer.profile.owner.as_ref().map(ToString::to_string)),
        segmentation: customer
            .as_ref()
            .map(|customer| crate::view::crm::customer_profile(site, customer))
            .unwrap_or_default(),
        customer: customer.as_ref().map(crate::view::crm::customer),
        candidates,
        cases: Vec::new(),
        records: Vec::new(),
    })
}

fn contact(rows: &dyn RowsRead, row: Interaction) -> api::DeskContact {
    api::DeskContact {
        summary: crate::view::quality::summary::timeline_summary(rows, &row),
        at: row.at.into(),
        id: row.id.into(),
        queue: row.queue.map(|queue| queue.to_string()),
        agent: row.agent.map(|agent| agent.to_string()),
        outcome: row.outcome,
        channel: row.channel.as_str().to_owned(),
        campaign: row.campaign.map(|campaign| campaign.to_string()),
        disposition: row.disposition.as_str().to_owned(),
        talk_ms: row.talk_ms,
        waited_ms: Some(row.wait_ms).filter(|waited| *waited > 0),
        note: Some(row.note).filter(|note| !note.is_empty()),
        script: Some(row.script_paths).filter(|paths| !paths.is_empty()),
    }
}
