//! Site changes that reassign a name to a new owner: warns about the data left behind, and rejects the change if the
//! data cannot be separated.

use std::ops::Range;

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::cdr::CdrRow;
use strowger_model::crm::{self, Customer};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ClientName, TenantId};
use strowger_model::outbound::task::keys::dnc_list;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::security::ownership::{NameHandover, NameKind, OwnershipPeriod};
use strowger_model::site::Site;
use strowger_model::statistics::statement::statement_key;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::crm::customers::read_blocking;
use strowger_service::error::ApiError;
use strowger_state::State;

/// Prefix of the warning about the voicemail of a reassigned name.
pub(super) const VOICEMAIL_WARNING: &str = "the previous owner's voicemail";

/// Checks the change from version `base` to `site`, and returns its warnings.
pub(super) async fn check(
    context: &NodeContext,
    site: &Site,
    base: u64,
    rollback: Option<u64>,
) -> Result<Vec<String>, ApiError> {
    let ownership_history = context.state.read().ownership_history_after(site, rollback);
    let handovers: Vec<NameHandover<'_>> = ownership_history.name_handovers(base + 1).collect();
    let mut warnings = displaced_users(&context.state.read(), site, &handovers);
    for handover in handovers {
        let (kind, name) = (handover.kind.as_str(), handover.name);
        let is_reuse = handover.is_reuse() && rollback.is_none();
        let mut blocker = live_blocker(&context.state.read(), &site.tenant, handover);
        if is_reuse && handover.kind == NameKind::Client {
            let (tenant, client) = (site.tenant.clone(), ClientName::from(name));
            let periods = ownership_history.periods(handover.kind, name).iter();
            let spans: Vec<_> = periods.filter_map(id_range).collect();
            let found = read_blocking(context, move |rows| client_data(rows, &tenant, &client, &spans)).await?;
            blocker =
                found.map(|data| (data, "choose another name, or restore the client with `strowger site rollback`"));
        }
        if let Some((data, next)) = blocker {
            let what = format!("{kind} {name} would be reassigned to a new owner, but still has {data}");
            return Err(ApiError::new(code::NAME_HAS_DATA, what, next));
        }
        if is_reuse && matches!(handover.kind, NameKind::Agent | NameKind::Queue) {
            warnings.push(format!("{kind} {name} does not inherit the history, users and tokens of its removed predecessor; `strowger site rollback` restores the predecessor"));
        }
        if is_reuse && handover.kind == NameKind::Campaign {
            let key = (site.tenant.clone(), name.into());
            let open = context.state.read().campaigns.get(&key).map_or(0, |row| row.counts.remaining());
            warnings.extend((open > 0).then(|| format!("campaign {name} resumes the {open} open lead(s) of its removed predecessor; use another name to start empty")));
        }
        let count =
            context.state.read().handed_over_voicemails(&site.tenant, handover).filter(|row| row.is_message()).count();
        if count > 0 {
            warnings.push(format!("{VOICEMAIL_WARNING} at {kind} {name} is hidden ({count} message(s)); `strowger site rollback` restores it"));
        }
    }
    Ok(warnings)
}

/// Warns about portal users whose extension is reassigned to an agent or another client.
fn displaced_users(state: &State, site: &Site, handovers: &[NameHandover<'_>]) -> Vec<String> {
    let warnings = state.users.values().filter_map(|user| {
        let (name, number) = (user.name(), user.access.extension.as_ref()?);
        let is_reassigned = !user.access.has_owner_in(site)
            || handovers.iter().any(|handover| handover.kind == NameKind::Extension && handover.name == number.as_str());
        (is_reassigned && site.extensions.contains_key(number)).then(|| {
            format!("user {name} is removed, because extension {number} is reassigned; `strowger site rollback` restores the user")
        })
    });
    warnings.collect()
}

fn id_range(period: &OwnershipPeriod) -> Option<Range<u64>> {
    Some(period.from.first_id..period.until?.first_id)
}

/// Live work that the new owner would inherit, and how to resolve it.
fn live_blocker(state: &State, tenant: &TenantId, handover: NameHandover<'_>) -> Option<(&'static str, &'static str)> {
    let name = handover.name;
    match handover.kind {
        NameKind::Campaign => {
            let has_list = state.campaigns.contains_key(&(tenant.clone(), name.into()));
            (has_list && handover.old.ownership != handover.new.ownership)
                .then_some(("its call list and results", "use a different campaign name for the new client or queue"))
        }
        NameKind::Queue => {
            let mut open = state.conversations.values();
            open.any(|row| row.queue.as_str() == name).then_some(("open conversations", "close or transfer them first"))
        }
        NameKind::Agent if handover.is_reuse() => {
            let agent = state.agents.get(&(tenant.clone(), name.into()))?;
            let is_busy = matches!(agent.activity, AgentActivity::Offered(_) | AgentActivity::Talking(_))
                || !agent.inbox.slots.is_empty();
            is_busy.then_some(("a call or conversation", "wait until it has ended, or choose another ID"))
        }
        NameKind::Agent | NameKind::Client | NameKind::Team | NameKind::Extension => None,
    }
}

/// Names the first kind of leftover data that billing, dialling or screen pops would attribute to a new client with
/// this name.
fn client_data(
    rows: &dyn RowsRead,
    tenant: &TenantId,
    client: &ClientName,
    spans: &[Range<u64>],
) -> Option<&'static str> {
    let has_rows = |table, prefix: &[u8]| !rows.scan(table, prefix, None, 1).is_empty();
    let mut statements = statement_key(tenant, client, TimeMs(0));
    statements.truncate(statements.len() - size_of::<u64>());
    let has_cdrs = |span: &Range<u64>| {
        scan_all(rows, Table::Cdr, Vec::new(), Some(span.start.saturating_sub(1).to_be_bytes().into()))
            .filter_map(|(_, value)| decode_row::<CdrRow>(&value))
            .take_while(|cdr| cdr.id.0 < span.end)
            .any(|cdr| cdr.client.as_ref() == Some(client))
    };
    if has_rows(Table::OptOut, &dnc_list(tenant, Some(client))) {
        Some("a DNC list")
    } else if has_rows(Table::Statement, &statements) {
        Some("statements")
    } else if spans.iter().any(has_cdrs) {
        Some("CDRs")
    } else {
        scan_all(rows, Table::Customer, crm::keys::customers(tenant), None)
            .filter_map(|(_, value)| decode_row::<Customer>(&value))
            .any(|customer| customer.profile.client.as_ref() == Some(client))
            .then_some("customers")
    }
}
