//! Data that an erasure does not cover, and the manual steps to remove it.

use std::collections::BTreeSet;

use strowger_model::crm::DataSubject;
use strowger_model::crm::erasure::ManualAction;
use strowger_model::encoding::{encode, rewrite_strings};
use strowger_model::ports::RowsRead;
use strowger_model::scan::scan_all;
use strowger_state::crm::personal_data::SubjectScanner;
use strowger_state::tables::{self, PersonalData};

use crate::gdpr::subject::Subject;

const ROWS: &str = "unlinked calls, conversations and campaign tasks";

/// The required actions, with instructions. Given `rows`, addresses for which no other client has rows are omitted.
pub fn manual_actions(subject: &Subject, rows: Option<&dyn RowsRead>) -> Vec<(ManualAction, String)> {
    let (site, person) = (&*subject.site, &subject.person);
    let mut found = Vec::new();
    if rewrite_strings(&encode(site), |_, text| person.redact(text)).is_some() {
        let what = "the site file contains the number: remove it and apply the file";
        found.push((ManualAction::SiteFile, what.to_owned()));
    }
    if person.customer.is_none() {
        return found;
    }
    let scope = person.scope.clone().unwrap_or_default();
    let numbers = person.shared.iter().map(ToString::to_string);
    for address in numbers.chain(scope.shared.into_keys()).collect::<BTreeSet<_>>() {
        let place =
            if person.claimed().any(|own| *own == address) { " in other clients, or without a client," } else { "" };
        let what = format!("{address} is shared with another customer: its {ROWS}{place} remain; {}", remedy(&address));
        found.push((ManualAction::SharedAddress, what));
    }
    for address in in_other_clients(subject, rows) {
        let verb = if rows.is_some() { "have" } else { "may have" };
        let what = format!("other clients {verb} data of {address}: their {ROWS} remain; {}", remedy(&address));
        found.push((ManualAction::OtherClients, what));
    }
    for address in scope.third_parties {
        let what =
            format!("{address} counts as a third party's address: if it is this person's, erase it with --email");
        found.push((ManualAction::ThirdParty, what));
    }
    for name in site.copies.keys() {
        let what = format!("CRM sync {name} will re-import the customer unless you first delete them at the source");
        found.push((ManualAction::CrmSync, what));
    }
    for name in site.crms.keys() {
        found.push((ManualAction::ExternalCrm, format!("external CRM {name} retains its own data")));
    }
    found
}

fn remedy(address: &str) -> String {
    let flag = if address.contains('@') { "--email" } else { "--number" };
    format!("export or erase them with {flag} {address} --unlinked [--client NAME]")
}

/// The unshared addresses of a client's customer for which other clients have, or may have, unlinked rows.
fn in_other_clients(subject: &Subject, rows: Option<&dyn RowsRead>) -> BTreeSet<String> {
    let (site, person) = (&*subject.site, &subject.person);
    if person.client().is_none_or(|own| site.clients.keys().all(|client| client == own)) {
        return BTreeSet::new();
    }
    let addresses = person.numbers.iter().map(ToString::to_string).chain(person.emails.iter().cloned());
    let Some(rows) = rows else {
        return addresses.collect();
    };
    let people: Vec<_> = addresses.map(|address| (DataSubject::unlinked(&address, None), address)).collect();
    let searches: Vec<_> =
        people.iter().map(|(one, address)| (SubjectScanner::new(&subject.tenant, site, one), address)).collect();
    let (covered, mut found) = (subject.traces(), BTreeSet::<String>::new());
    for declared in tables::all().filter(|one| one.personal_data() == PersonalData::Owned) {
        for (key, value) in scan_all(rows, declared.table(), Vec::new(), None) {
            let at = covered.context(rows, &key);
            for (unlinked, address) in &searches {
                if !found.contains(*address)
                    && declared.belongs_to(unlinked, &at, &value)
                    && !declared.belongs_to(&covered, &at, &value)
                {
                    found.insert(String::clone(address));
                }
            }
        }
    }
    found
}
