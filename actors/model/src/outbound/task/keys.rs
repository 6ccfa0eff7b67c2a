//! Storage keys of tasks, opt-outs and the task index. An index key has a tag byte after the tenant that identifies the
//! index, and ends with the task id.

use super::{Task, TaskState};
use crate::ids::{AgentId, CampaignName, CaseId, ClientName, CustomerId, ListId, TaskId, TenantId};
pub use crate::keys::time_of;
use crate::keys::{append, index_prefix, tagged_key, terminated, trailing_u64};
use crate::number::E164;
use crate::time::TimeMs;

fn append_u64(key: Vec<u8>, number: u64) -> Vec<u8> {
    append(key, number.to_be_bytes())
}

/// Key prefix of a tenant's tasks.
pub fn tasks(tenant: &TenantId) -> Vec<u8> {
    terminated(&[tenant.as_str()])
}

pub fn task(tenant: &TenantId, id: TaskId) -> Vec<u8> {
    append_u64(tasks(tenant), id.0)
}

/// Key prefix of a tenant's opt-outs.
pub fn opt_outs(tenant: &TenantId) -> Vec<u8> {
    terminated(&[tenant.as_str()])
}

/// Prefix of all clients' DNC lists. It differs from [`opt_outs`] in the byte after the tenant.
pub fn client_dnc_lists(tenant: &TenantId) -> Vec<u8> {
    [tenant.as_str().as_bytes(), &[1]].concat()
}

/// Prefix of a client's DNC list, or of the global one.
pub fn dnc_list(tenant: &TenantId, client: Option<&ClientName>) -> Vec<u8> {
    match client {
        Some(client) => [client_dnc_lists(tenant).as_slice(), client.as_str().as_bytes(), &[0]].concat(),
        None => opt_outs(tenant),
    }
}

/// Key of a number in a DNC list.
pub fn dnc_entry(tenant: &TenantId, client: Option<&ClientName>, number: E164) -> Vec<u8> {
    append(dnc_list(tenant, client), number.to_be_bytes())
}

/// Key of a number in the global DNC list.
pub fn opt_out(tenant: &TenantId, number: E164) -> Vec<u8> {
    dnc_entry(tenant, None, number)
}

/// Prefix of the keys of a campaign's lead lists.
pub fn lists(tenant: &TenantId, campaign: &CampaignName) -> Vec<u8> {
    terminated(&[tenant.as_str(), campaign.as_str()])
}

pub fn list(tenant: &TenantId, campaign: &CampaignName, id: ListId) -> Vec<u8> {
    append_u64(lists(tenant, campaign), id.0)
}

/// Prefix of the index of a list's leads, in file order.
pub fn by_list(tenant: &TenantId, list: ListId) -> Vec<u8> {
    append_u64(index_prefix(tenant, b'm', ""), list.0)
}

/// The [`by_list`] index key for a lead's line and id.
pub fn list_member(tenant: &TenantId, list: ListId, (line, id): (u64, TaskId)) -> Vec<u8> {
    append_u64(append_u64(by_list(tenant, list), line), id.0)
}

/// The line and id in a [`list_member`] key.
pub fn position_of(key: &[u8]) -> Option<(u64, TaskId)> {
    Some((time_of(key)?.0, id_of(key)?))
}

/// Prefix of the index of a partition's leads, by due time.
pub fn lead_partition(tenant: &TenantId, list: ListId, zone: u32, is_priority: bool) -> Vec<u8> {
    let prefix = append_u64(index_prefix(tenant, b'q', ""), list.0);
    append_u64(prefix, (u64::from(zone) << 1) | u64::from(is_priority))
}

/// Prefix of the index of a campaign's leads whose external ID has this hash, newest first.
pub fn by_external_id(tenant: &TenantId, campaign: &CampaignName, hash: u64) -> Vec<u8> {
    append_u64(index_prefix(tenant, b'i', campaign.as_str()), hash)
}

/// Prefix of the index of a campaign's waiting tasks that belong to no lead list. They are ordered by the time at which
/// they become available to any agent.
pub fn waiting(tenant: &TenantId, campaign: &CampaignName) -> Vec<u8> {
    index_prefix(tenant, b'w', campaign.as_str())
}

/// Prefix of the index of waiting tasks reserved for an agent, by due time.
pub fn reserved_for(tenant: &TenantId, agent: &AgentId) -> Vec<u8> {
    index_prefix(tenant, b'a', agent.as_str())
}

/// Prefix of the index of a campaign's tasks, newest first.
pub fn by_campaign(tenant: &TenantId, campaign: &CampaignName) -> Vec<u8> {
    index_prefix(tenant, b'l', campaign.as_str())
}

/// Prefix of the index of a number's tasks, newest first.
pub fn by_number(tenant: &TenantId, number: E164) -> Vec<u8> {
    index_prefix(tenant, b'n', &number.to_string())
}

/// Prefix of the index of a customer's tasks, newest first.
pub fn by_customer(tenant: &TenantId, customer: &CustomerId) -> Vec<u8> {
    index_prefix(tenant, b'c', customer.as_str())
}

/// Prefix of the index of a case's tasks, newest first.
pub fn by_case(tenant: &TenantId, case: CaseId) -> Vec<u8> {
    index_prefix(tenant, b'k', &case.to_string())
}

/// Prefix of the index of finished tasks, by end time.
pub fn ended(tenant: &TenantId) -> Vec<u8> {
    tagged_key(tenant, b'e', "")
}

/// Prefix of a customer's [`last_listed`] rows.
pub fn listings_by_customer(tenant: &TenantId, customer: &CustomerId) -> Vec<u8> {
    index_prefix(tenant, b'r', customer.as_str())
}

/// Key of the time at which a rule last added a customer to a campaign. The value is eight bytes, ms since 1970.
pub fn last_listed(tenant: &TenantId, customer: &CustomerId, campaign: &CampaignName) -> Vec<u8> {
    append(listings_by_customer(tenant, customer), campaign.as_str())
}

/// Index key that sorts by time, then by task id.
pub fn by_time(prefix: Vec<u8>, time: TimeMs, id: TaskId) -> Vec<u8> {
    append_u64(append_u64(prefix, time.0), id.0)
}

/// Index key that sorts the newest task first.
pub fn newest_first(prefix: Vec<u8>, id: TaskId) -> Vec<u8> {
    append_u64(append_u64(prefix, !id.0), id.0)
}

/// The task id at the end of an index key.
pub fn id_of(key: &[u8]) -> Option<TaskId> {
    trailing_u64(key).map(TaskId)
}

pub fn index_rows(task: &Task) -> Vec<Vec<u8>> {
    let (tenant, id) = (&task.tenant, task.id);
    let lead = &task.lead;
    let mut rows = vec![newest_first(by_campaign(tenant, &task.campaign), id)];
    for number in task.known_numbers() {
        rows.push(newest_first(by_number(tenant, number), id));
    }
    rows.extend(lead.list.map(|list| list_member(tenant, list, (lead.line, id))));
    for membership in &lead.memberships {
        rows.push(list_member(tenant, membership.list, (membership.line, id)));
    }
    for hash in lead.id_hashes() {
        rows.push(newest_first(by_external_id(tenant, &task.campaign, hash), id));
    }
    if let Some(customer) = &task.customer {
        rows.push(newest_first(by_customer(tenant, customer), id));
    }
    if let Some(case) = task.case {
        rows.push(newest_first(by_case(tenant, case), id));
    }
    match task.state {
        TaskState::Due | TaskState::Retry => {
            let prefix = match lead.list {
                Some(list) => lead_partition(tenant, list, lead.zone, lead.is_priority),
                None => waiting(tenant, &task.campaign),
            };
            rows.push(by_time(prefix, task.claimable_at(), id));
            if let Some(agent) = &task.agent {
                rows.push(by_time(reserved_for(tenant, agent), task.due, id));
            }
        }
        TaskState::Done | TaskState::DoNotCall => {
            rows.push(by_time(ended(tenant), task.changed_at, id));
        }
        TaskState::Dialling { .. } | TaskState::Sending => {}
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_keys_sort_and_decode() {
        let (tenant, campaign) = (TenantId::from("t"), CampaignName::from("check"));
        let key = |time, id| by_time(waiting(&tenant, &campaign), TimeMs(time), TaskId(id));
        assert!(key(1, 9) < key(2, 1) && key(2, 1) < key(2, 2));
        assert_eq!(id_of(&key(5, 7)), Some(TaskId(7)));
        assert_eq!(time_of(&key(5, 7)), Some(TimeMs(5)));
        let newest = |id| newest_first(by_campaign(&tenant, &campaign), TaskId(id));
        assert!(newest(2) < newest(1), "newest first");
        assert_eq!(id_of(&newest(3)), Some(TaskId(3)));
        let longer = CampaignName::from("checks");
        assert!(!key(1, 1).starts_with(&waiting(&tenant, &longer)));
        assert_eq!(id_of(b"t"), None);
    }
}
