//! The filters of the customer list. The most selective one picks an index, and the others narrow its result.

use strowger_analytics::search::{Field, Query, SearchIndex};
use strowger_model::crm::customer::customers_by_number;
use strowger_model::crm::ownership::own_emails;
use strowger_model::crm::segmentation::customers_in_segment;
use strowger_model::crm::{Customer, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::number::E164;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;

use super::name_search::by_name;
use super::word_search::name_matches;
use crate::limits::PAGE_MAX;

/// The conditions that a customer must meet, and the page to return.
#[derive(Debug, Default)]
pub struct CustomerFilter {
    pub numbers: Vec<E164>,
    /// The customer's own e-mail address, in lower case.
    pub email: Option<String>,
    /// The prefix of a word in the name.
    pub name: Option<String>,
    pub segment: Option<String>,
    /// The last customer of the previous page.
    pub after: Option<CustomerId>,
    /// The page size.
    pub limit: usize,
}

impl CustomerFilter {
    /// Returns the page, ordered by id unless `name` is the only filter. Blocks.
    pub fn find(&self, rows: &dyn RowsRead, index: &SearchIndex<'_>, tenant: &TenantId) -> Vec<Customer> {
        let after = self.after.as_ref();
        let (prefix, start) = (keys::customers(tenant), after.map(|id| keys::customer(tenant, id)));
        if let Some(email) = &self.email {
            let query = Query::is(Field::Email, email);
            let Some(mut found) = index.keys(Table::Customer, &query, PAGE_MAX) else {
                let all = scan_all(rows, Table::Customer, prefix, start);
                return self.page(all.filter_map(|(_, row)| decode_row(&row)));
            };
            found.retain(|key| key.starts_with(&prefix));
            found.sort_unstable();
            self.page(found.iter().filter_map(|key| decode_row(&rows.get(Table::Customer, key)?)))
        } else if let Some(number) = self.numbers.first() {
            self.page(customers_by_number(rows, tenant, *number).into_iter())
        } else if let Some(segment) = &self.segment {
            let mut cursor = self.after.clone();
            let pages = std::iter::from_fn(|| {
                let page = customers_in_segment(rows, tenant, segment, cursor.as_ref(), self.limit);
                cursor = Some(page.last()?.profile.id.clone());
                Some(page)
            });
            self.page(pages.flatten())
        } else if let Some(name) = &self.name {
            by_name(rows, tenant, name, after, self.limit)
        } else {
            let page = rows.scan(Table::Customer, &prefix, start.as_deref(), self.limit);
            page.iter().filter_map(|(_, row)| decode_row(row)).collect()
        }
    }

    fn page(&self, candidates: impl Iterator<Item = Customer>) -> Vec<Customer> {
        candidates.filter(|customer| self.matches(customer)).take(self.limit).collect()
    }

    fn matches(&self, customer: &Customer) -> bool {
        let (profile, segments) = (&customer.profile, &customer.derived.segments);
        // Chinese names have no word boundaries.
        let has_name =
            |text: &str| name_matches(&profile.name, text) || !text.is_ascii() && profile.name.contains(text);
        self.after.as_ref().is_none_or(|id| profile.id.as_str() > id.as_str())
            && self.numbers.iter().all(|number| profile.numbers.contains(number))
            && self.segment.as_ref().is_none_or(|segment| segments.contains(segment))
            && self.name.as_deref().is_none_or(has_name)
            && self.email.as_ref().is_none_or(|email| own_emails(profile).contains(email))
    }
}
