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
use strowger_platform::lookup::answers::Fields;
use strowger_service::crm::customers::profile_from_line;
use strowger_service::crm::fields;
use strowger_site::record_kind::customer_kind;

/// A mapped customer, with warnings about the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MappedCustomer {
    pub card: ExternalContact,
    /// Warnings about fields that have no effect.
    pub doubts: Vec<String>,
}

/// Maps a lookup response from this CRM to a customer.
pub fn map_customer(
    site: &Site,
    (name, spec): (&CrmName, &CrmSpec),
    answer: &Fields,
) -> Result<MappedCustomer, String> {
    let look_up = spec.card.as_ref();
    let look_up = look_up.and_then(|look_up| site.look_ups.get(look_up));
    let look_up = look_up.ok_or("no lookup is configured for this CRM")?;
    let columns = spec.columns(&look_up.fields);
    let header = CustomerColumns::from_names(columns.iter().map(|(here, _)| here), &customer_kind(site))?;
    let text = |there: &str| answer.get(there).map_or("", String::as_str);
    let cells = columns.iter().map(|(_, there)| text(there).to_owned()).collect();
    let mut row = header.line(&Row { cells, ..Row::default() })?;
    let missing = columns.iter().filter(|(_, there)| text(there).is_empty());
    let missing = missing.map(|(_, there)| format!("the response has no {there}"));
    let mut doubts: Vec<String> = missing.collect();
    leave_out(site, &mut row, &mut doubts);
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
    doubts.extend(without_effect(site, &profile));
    Ok(MappedCustomer { card: ExternalContact { profile, columns }, doubts })
}

/// Drops invalid values, with a warning for each.
fn leave_out(site: &Site, row: &mut CustomerLine, doubts: &mut Vec<String>) {
    row.numbers.retain(|number| {
        let is_number = phone::parse(&site.numbering, number).is_ok();
        if !is_number {
            doubts.push(format!("invalid phone number \"{number}\""));
        }
        is_number
    });
    row.fields.retain(|name, text| {
        let declared = field::find_spec(&site.records.customer_fields, name);
        let why = declared.and_then(|field| fields::normalise_value(site, &field.form, text).err());
        doubts.extend(why.iter().map(|why| format!("{name}: {why}")));
        why.is_none()
    });
    let client = row.client.take_if(|client| {
        let client = ClientName::from(client.as_str());
        !site.clients.contains_key(&client)
    });
    doubts.extend(client.map(|client| format!("unknown client {client}")));
}

/// The client that this CRM's customers belong to, if it serves only one.
fn client_of<'s>(site: &'s Site, spec: &'s CrmSpec) -> Option<&'s ClientName> {
    let mut of_queues = spec.queues.iter().map(|queue| site.client_of_queue(queue));
    let first = of_queues.next().flatten();
    let of_all = first.filter(|_| of_queues.all(|client| client == first));
    spec.client.as_ref().or(of_all)
}

/// Warnings about a tier or owner that the site does not define.
fn without_effect(site: &Site, profile: &Profile) -> Vec<String> {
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
        let look_up = LookupSpec { fields: fields.map(str::to_owned).to_vec(), ..LookupSpec::default() };
        site.look_ups.insert("people".into(), look_up);
        site.tiers.insert("gold".to_owned(), 50);
        let fields = [("id", "number"), ("name", "person.name"), ("tier", "level"), ("owner", "manager")];
        let fields = fields.map(|(here, there)| (here.to_owned(), there.to_owned()));
        let spec = CrmSpec { card: Some("people".into()), fields: fields.into(), ..spec };
        site.crms.insert("own".into(), spec);
        site
    }

    fn map(site: &Site, answer: &[(&str, &str)]) -> Result<MappedCustomer, String> {
        let name = CrmName::from("own");
        let answer = answer.iter();
        let answer = answer.map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
        map_customer(site, (&name, &site.crms[&name]), &answer.collect())
    }

    #[test]
    fn an_answer_becomes_a_customer_and_odd_values_are_told() {
        let site = site(CrmSpec::default());
        let answer = [
            ("number", "4711"),
            ("person.name", "Lee"),
            ("level", "silver"),
            ("manager", "amy"),
            ("phone", "+861062345678; soon"),
        ];
        let MappedCustomer { card, doubts } = map(&site, &answer).expect("a customer");
        let profile = card.profile;
        assert_eq!((profile.id.as_str(), profile.name.as_str()), ("4711", "Lee"));
        assert_eq!(profile.tier.as_deref(), Some("silver"));
        assert_eq!(profile.numbers.len(), 1);
        assert!(card.columns.contains("city"), "a field that is empty in the CRM is cleared locally");
        for words in ["no city", "\"soon\"", "[[tier]] silver", "unknown agent amy"] {
            let is_told = doubts.iter().any(|doubt| doubt.contains(words));
            assert!(is_told, "{words}: {doubts:?}");
        }
        assert_eq!(doubts.len(), 4);
    }

    #[test]
    fn values_are_kept_in_the_form_of_their_field_or_left_out() {
        let mut site = site(CrmSpec::default());
        let since = FieldSpec::new("city", "In the city since", FieldType::Date);
        site.records.customer_fields.push(since);
        for (text, kept) in [("1.2.2026", Some("2026-02-01")), ("always", None)] {
            let answer = [("number", "7"), ("city", text)];
            let MappedCustomer { card, doubts } = map(&site, &answer).expect("a customer");
            let city = card.profile.fields.get("city");
            assert_eq!(city.map(String::as_str), kept);
            let is_told = doubts.iter().any(|doubt| doubt.contains("always"));
            assert_eq!(is_told, kept.is_none(), "{doubts:?}");
        }
    }

    #[test]
    fn customers_of_a_clients_own_system_belong_to_the_client() {
        let queues =
            |names: &[&str]| -> BTreeSet<QueueName> { names.iter().map(|name| QueueName::from(*name)).collect() };
        let named = CrmSpec { client: Some("acme".into()), ..CrmSpec::default() };
        let by_queues = CrmSpec { queues: queues(&["main", "night"]), ..CrmSpec::default() };
        for (own, of_client, wanted) in [
            (CrmSpec::default(), queues(&["main"]), None),
            (named, queues(&["main"]), Some("acme")),
            (by_queues.clone(), queues(&["main", "night"]), Some("acme")),
            (by_queues, queues(&["main"]), None),
        ] {
            let mut site = site(own);
            let acme = ClientSpec { queues: of_client, ..ClientSpec::default() };
            site.clients.insert("acme".into(), acme);
            let card = map(&site, &[("number", "7")]).expect("a customer").card;
            let client = card.profile.client.as_ref().map(ClientName::as_str);
            assert_eq!(client, wanted);
            assert_eq!(card.columns.contains("client"), wanted.is_some());
        }
    }

    #[test]
    fn an_answer_without_id_is_no_customer() {
        let told = map(&site(CrmSpec::default()), &[("level", "gold")]);
        assert_eq!(told, Err("missing id".to_owned()));
        let limited = site(CrmSpec { queues: ["main".into()].into(), ..CrmSpec::default() });
        let told = map(&limited, &[("level", "gold")]);
        assert_eq!(told, Err("missing id".to_owned()));
        let found = map(&limited, &[("number", "7")]).expect("a customer");
        assert_eq!(found.card.profile.id.as_str(), "own:7");
    }
}
