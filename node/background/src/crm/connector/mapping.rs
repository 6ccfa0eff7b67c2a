//! Maps an external CRM's lookup response to a customer.
//!
//! Field names match the columns of a customer import, unless the site maps them. Unusable values are dropped with a
//! warning, so that one bad value does not prevent the screen pop.

use strowger_api::CustomerLine;
use strowger_dialplan::phone;
use strowger_formats::table::Row;
use strowger_formats::table::crm::CustomerColumns;
use strowger_model::crm::{ExternalContact, Profile, field};
use strowger_model::ids::{ClientName, CrmName};
use strowger_model::site::{CrmSpec, Site};
use strowger_platform::lookup::result::Fields;
use strowger_service::crm::customers::profile_from_line;
use strowger_service::crm::fields;
use strowger_site::record_kind::customer_kind;

/// A mapped customer, with warnings about the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MappedCustomer {
    pub contact: ExternalContact,
    /// Warnings about fields that have no effect.
    pub warnings: Vec<String>,
}

/// Maps a lookup response from this CRM to a customer.
pub fn map_customer(
    site: &Site,
    (name, spec): (&CrmName, &CrmSpec),
    response: &Fields,
) -> Result<MappedCustomer, String> {
    let lookup = spec.customer_lookup.as_ref();
    let lookup = lookup.and_then(|lookup| site.lookups.get(lookup));
    let lookup = lookup.ok_or("no lookup is configured for this CRM")?;
    let columns = spec.columns(&lookup.fields);
    let header = CustomerColumns::from_names(columns.iter().map(|(local, _)| local), &customer_kind(site))?;
    let text = |remote: &str| response.get(remote).map_or("", String::as_str);
    let cells = columns.iter().map(|(_, remote)| text(remote).to_owned()).collect();
    let mut row = header.parse_row(&Row { cells, ..Row::default() })?;
    let missing = columns.iter().filter(|(_, remote)| text(remote).is_empty());
    let missing = missing.map(|(_, remote)| format!("the response has no {remote}"));
    let mut warnings: Vec<String> = missing.collect();
    drop_invalid_values(site, &mut row, &mut warnings);
    if !row.id.is_empty() {
        row.id = name.local_id(spec, &row.id).to_string();
    }
    let mut columns = header.names();
    if let Some(client) = client_of(site, spec) {
        // Restricts the customer to this client's agents, regardless of the response.
        row.client = Some(client.to_string());
        columns.insert("client".to_owned());
    }
    let profile = profile_from_line(site, row)?;
    warnings.extend(unknown_references(site, &profile));
    Ok(MappedCustomer { contact: ExternalContact { profile, columns }, warnings })
}

/// Drops invalid values, with a warning for each.
fn drop_invalid_values(site: &Site, row: &mut CustomerLine, warnings: &mut Vec<String>) {
    row.numbers.retain(|number| {
        let is_number = phone::parse(&site.numbering, number).is_ok();
        if !is_number {
            warnings.push(format!("invalid phone number \"{number}\""));
        }
        is_number
    });
    row.fields.retain(|name, text| {
        let declared = field::find_spec(&site.records.customer_fields, name);
        let reason = declared.and_then(|field| fields::normalise_value(site, &field.field_type, text).err());
        warnings.extend(reason.iter().map(|reason| format!("{name}: {reason}")));
        reason.is_none()
    });
    let client = row.client.take_if(|client| {
        let client = ClientName::from(client.as_str());
        !site.clients.contains_key(&client)
    });
    warnings.extend(client.map(|client| format!("unknown client {client}")));
}

/// The client that this CRM's customers belong to, if it serves only one.
fn client_of<'s>(site: &'s Site, spec: &'s CrmSpec) -> Option<&'s ClientName> {
    let mut queue_clients = spec.queues.iter().map(|queue| site.client_of_queue(queue));
    let first = queue_clients.next().flatten();
    let common_client = first.filter(|_| queue_clients.all(|client| client == first));
    spec.client.as_ref().or(common_client)
}

/// Warnings about a tier or owner that the site does not define.
fn unknown_references(site: &Site, profile: &Profile) -> Vec<String> {
    let tier = profile.tier.as_ref();
    let tier = tier.filter(|tier| !site.tiers.contains_key(*tier));
    let tier = tier.map(|tier| format!("unknown [[tier]] {tier}: no priority applies"));
    let owner = profile.owner.as_ref();
    let owner = owner.filter(|owner| !site.agents.contains_key(*owner));
    let owner = owner.map(|owner| format!("unknown agent {owner}: no preferred agent applies"));
    tier.into_iter().chain(owner).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use strowger_model::crm::{FieldSpec, FieldType};
    use strowger_model::ids::QueueName;
    use strowger_model::site::{ClientSpec, LookupSpec};

    use super::*;

    fn site(spec: CrmSpec) -> Site {
        let mut site = Site::default();
        let fields = ["number", "person.name", "level", "manager", "phone", "city"];
        let lookup = LookupSpec { fields: fields.map(str::to_owned).to_vec(), ..LookupSpec::default() };
        site.lookups.insert("people".into(), lookup);
        site.tiers.insert("gold".to_owned(), 50);
        let fields = [("id", "number"), ("name", "person.name"), ("tier", "level"), ("owner", "manager")];
        let fields = fields.map(|(local, remote)| (local.to_owned(), remote.to_owned()));
        let spec = CrmSpec { customer_lookup: Some("people".into()), fields: fields.into(), ..spec };
        site.crms.insert("own".into(), spec);
        site
    }

    fn map(site: &Site, response: &[(&str, &str)]) -> Result<MappedCustomer, String> {
        let name = CrmName::from("own");
        let response = response.iter();
        let response = response.map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
        map_customer(site, (&name, &site.crms[&name]), &response.collect())
    }

    #[test]
    fn response_maps_to_customer_with_warnings() {
        let site = site(CrmSpec::default());
        let response = [
            ("number", "4711"),
            ("person.name", "Lee"),
            ("level", "silver"),
            ("manager", "amy"),
            ("phone", "+861062345678; soon"),
        ];
        let MappedCustomer { contact, warnings } = map(&site, &response).expect("a customer");
        let profile = contact.profile;
        assert_eq!((profile.id.as_str(), profile.name.as_str()), ("4711", "Lee"));
        assert_eq!(profile.tier.as_deref(), Some("silver"));
        assert_eq!(profile.numbers.len(), 1);
        assert!(contact.columns.contains("city"), "a field that is empty in the CRM is cleared locally");
        for expected in ["no city", "\"soon\"", "[[tier]] silver", "unknown agent amy"] {
            let has_warning = warnings.iter().any(|warning| warning.contains(expected));
            assert!(has_warning, "{expected}: {warnings:?}");
        }
        assert_eq!(warnings.len(), 4);
    }

    #[test]
    fn field_values_are_normalised_or_dropped() {
        let mut site = site(CrmSpec::default());
        let since = FieldSpec::new("city", "In the city since", FieldType::Date);
        site.records.customer_fields.push(since);
        for (text, expected) in [("1.2.2026", Some("2026-02-01")), ("always", None)] {
            let response = [("number", "7"), ("city", text)];
            let MappedCustomer { contact, warnings } = map(&site, &response).expect("a customer");
            let city = contact.profile.fields.get("city");
            assert_eq!(city.map(String::as_str), expected);
            let has_warning = warnings.iter().any(|warning| warning.contains("always"));
            assert_eq!(has_warning, expected.is_none(), "{warnings:?}");
        }
    }

    #[test]
    fn client_crm_customers_belong_to_the_client() {
        let queues =
            |names: &[&str]| -> BTreeSet<QueueName> { names.iter().map(|name| QueueName::from(*name)).collect() };
        let by_client = CrmSpec { client: Some("acme".into()), ..CrmSpec::default() };
        let by_queues = CrmSpec { queues: queues(&["main", "night"]), ..CrmSpec::default() };
        for (spec, client_queues, expected) in [
            (CrmSpec::default(), queues(&["main"]), None),
            (by_client, queues(&["main"]), Some("acme")),
            (by_queues.clone(), queues(&["main", "night"]), Some("acme")),
            (by_queues, queues(&["main"]), None),
        ] {
            let mut site = site(spec);
            let acme = ClientSpec { queues: client_queues, ..ClientSpec::default() };
            site.clients.insert("acme".into(), acme);
            let contact = map(&site, &[("number", "7")]).expect("a customer").contact;
            let client = contact.profile.client.as_ref().map(ClientName::as_str);
            assert_eq!(client, expected);
            assert_eq!(contact.columns.contains("client"), expected.is_some());
        }
    }

    #[test]
    fn response_without_id_is_rejected() {
        let result = map(&site(CrmSpec::default()), &[("level", "gold")]);
        assert_eq!(result, Err("missing id".to_owned()));
        let limited = site(CrmSpec { queues: ["main".into()].into(), ..CrmSpec::default() });
        let result = map(&limited, &[("level", "gold")]);
        assert_eq!(result, Err("missing id".to_owned()));
        let found = map(&limited, &[("number", "7")]).expect("a customer");
        assert_eq!(found.contact.profile.id.as_str(), "own:7");
    }
}
