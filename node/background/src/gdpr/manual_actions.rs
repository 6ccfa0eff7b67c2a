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
    let mut actions = Vec::new();
    if rewrite_strings(&encode(site), |_, text| person.redact(text)).is_some() {
        let what = "the site file contains the number: remove it and apply the file";
        actions.push((ManualAction::SiteFile, what.to_owned()));
    }
    if person.customer.is_none() {
        return actions;
    }
    let scope = person.scope.clone().unwrap_or_default();
    let numbers = person.shared.iter().map(ToString::to_string);
    for address in numbers.chain(scope.shared.into_keys()).collect::<BTreeSet<_>>() {
        let qualifier = if person.attributable_addresses().any(|attributable| *attributable == address) {
            " in other clients, or without a client,"
        } else {
            ""
        };
        let what =
            format!("{address} is shared with another customer: its {ROWS}{qualifier} remain; {}", remedy(&address));
        actions.push((ManualAction::SharedAddress, what));
    }
    for address in in_other_clients(subject, rows) {
        let verb = if rows.is_some() { "have" } else { "may have" };
        let what = format!("other clients {verb} data for {address}: their {ROWS} remain; {}", remedy(&address));
        actions.push((ManualAction::OtherClients, what));
    }
    for address in scope.third_parties {
        let what = format!(
            "{address} is treated as a third-party address: if it belongs to this person, erase it with --email"
        );
        actions.push((ManualAction::ThirdParty, what));
    }
    for name in site.syncs.keys() {
        let what = format!("CRM sync {name} will re-import the customer unless you first delete them at the source");
        actions.push((ManualAction::CrmSync, what));
    }
    for name in site.crms.keys() {
        actions.push((ManualAction::ExternalCrm, format!("external CRM {name} retains its own data")));
    }
    actions
}

fn remedy(address: &str) -> String {
    let flag = if address.contains('@') { "--email" } else { "--number" };
    format!("export or erase them with {flag} {address} --unlinked [--client NAME]")
}

/// The unshared addresses of a client's customer for which other clients have, or may have, unlinked rows.
fn in_other_clients(subject: &Subject, rows: Option<&dyn RowsRead>) -> BTreeSet<String> {
    let (site, person) = (&*subject.site, &subject.person);
    if person.client().is_none_or(|subject_client| site.clients.keys().all(|client| client == subject_client)) {
        return BTreeSet::new();
    }
    let addresses = person.numbers.iter().map(ToString::to_string).chain(person.emails.iter().cloned());
    let Some(rows) = rows else {
        return addresses.collect();
    };
    let unlinked_subjects: Vec<_> = addresses.map(|address| (DataSubject::unlinked(&address, None), address)).collect();
    let searches: Vec<_> = unlinked_subjects
        .iter()
        .map(|(data_subject, address)| (SubjectScanner::new(&subject.tenant, site, data_subject), address))
        .collect();
    let (covered, mut found) = (subject.scanner(), BTreeSet::<String>::new());
    for declaration in tables::all().filter(|declaration| declaration.personal_data() == PersonalData::Owned) {
        for (key, value) in scan_all(rows, declaration.table(), Vec::new(), None) {
            let row_context = covered.context(rows, &key);
            for (unlinked, address) in &searches {
                if !found.contains(*address)
                    && declaration.belongs_to(unlinked, &row_context, &value)
                    && !declaration.belongs_to(&covered, &row_context, &value)
                {
                    found.insert(String::clone(address));
                }
            }
        }
    }
    found
}
