//! The demo's fictitious company. It sells washing machines and heat pumps, and has about a hundred customers with
//! purchases and repairs.
//!
//! The data is deterministic except for dates, which are relative to today so that some appliances are always due for a
//! check. Phone numbers are from the ranges that the German regulator reserves for fiction.

use std::collections::BTreeMap;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde::Serialize;
use strowger_api::{CustomerImport, CustomerLine, CustomerUpload, Record, RecordLine, RecordUpload, ops};

use super::api_client::{DemoClient, DemoClientError};

/// The id of the customer with the leaking washing machine in the quickstart.
pub(super) const ANNA: &str = "1234";

/// Generated customers, in addition to those in `ORDERS`.
const GENERATED_CUSTOMERS: usize = 118;
/// The id of the first generated customer.
const FIRST_ID: usize = 3_001;
/// Anonymous sales, and as many repairs: two a day for six weeks.
const WALK_IN_SALES: i64 = 84;
const SEED: u64 = 1_889;

/// Customers whose orders can be looked up in the IVR: id, name, shipping date and total.
const ORDERS: [(&str, &str, &str, &str); 2] =
    [(ANNA, "Anna Meyer", "2026-12-22", "$12.50"), ("2345", "Wang Wei", "2026-12-23", "¥320.50")];

/// City, region and the prefix of its fictitious numbers. Three digits follow the prefix.
pub(super) const CITIES: [(&str, &str, &str); 5] = [
    ("Berlin", "east", "+493023125"),
    ("Hamburg", "north", "+494066969"),
    ("Köln", "west", "+492214710"),
    ("Frankfurt am Main", "west", "+496990009"),
    ("München", "south", "+498999998"),
];

const FIRST_NAMES: [&str; 24] = [
    "Jan", "Lena", "Mehmet", "Sofia", "Paul", "Marie", "Ali", "Hanna", "Lukas", "Emma", "Piotr", "Julia", "Felix",
    "Amira", "Max", "Clara", "Ivan", "Nora", "Tim", "Elif", "Jonas", "Rosa", "Ben", "Ida",
];

const LAST_NAMES: [&str; 30] = [
    "Schmidt",
    "Schneider",
    "Fischer",
    "Weber",
    "Wagner",
    "Becker",
    "Schulz",
    "Hoffmann",
    "Koch",
    "Richter",
    "Klein",
    "Wolf",
    "Neumann",
    "Schwarz",
    "Braun",
    "Zimmermann",
    "Hartmann",
    "Lange",
    "Krause",
    "Lehmann",
    "Kaya",
    "Demir",
    "Nowak",
    "Kowalski",
    "Rossi",
    "Petrov",
    "Nguyen",
    "Haddad",
    "Jansen",
    "Vogel",
];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Product {
    pub id: &'static str,
    model: &'static str,
    warranty_months: u32,
    /// List price.
    pub price: u32,
    /// Typical fault descriptions.
    pub faults: [&'static str; 3],
}

pub(super) static PRODUCTS: [Product; 6] = [
    Product {
        id: "WM-7",
        model: "Washing machine 7",
        warranty_months: 24,
        price: 549,
        faults: ["Leaking", "Not spinning", "Noisy"],
    },
    Product {
        id: "WM-9",
        model: "Washing machine 9",
        warranty_months: 36,
        price: 799,
        faults: ["Stops mid-cycle", "Door will not open", "Leaking"],
    },
    Product {
        id: "DW-5",
        model: "Dishwasher 5",
        warranty_months: 24,
        price: 529,
        faults: ["Not cleaning glasses", "Not filling", "Bad odour"],
    },
    Product {
        id: "FR-2",
        model: "Fridge 2",
        warranty_months: 24,
        price: 389,
        faults: ["Not cooling", "Light not working", "Noisy"],
    },
    Product {
        id: "HP-4",
        model: "Heat pump 4",
        warranty_months: 60,
        price: 8_900,
        faults: ["No heating", "Error code 12", "Noisy"],
    },
    Product {
        id: "HP-6",
        model: "Heat pump 6",
        warranty_months: 60,
        price: 11_500,
        faults: ["No hot water", "Error code 31", "Icing up"],
    },
];

#[derive(Debug, Default)]
pub(super) struct Company {
    customers: Vec<CustomerLine>,
    purchases: Vec<RecordLine>,
    repairs: Vec<RecordLine>,
    /// One product owned by each customer.
    owned: BTreeMap<String, &'static Product>,
}

/// Creates a record. Its line number is set on upload.
fn record(id: String, customer: Option<&str>, fields: &[(&str, &str)]) -> RecordLine {
    let fields = fields.iter();
    RecordLine {
        id,
        customer: customer.map(str::to_owned),
        fields: fields.map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect(),
        ..RecordLine::default()
    }
}

fn days_before(today: Date, days: i64) -> String {
    today.saturating_sub(Span::new().days(days)).to_string()
}

impl Company {
    pub(super) fn generate() -> Self {
        Self::generate_at(Timestamp::now().to_zoned_datetime(TimeZone::UTC).date())
    }

    fn generate_at(today: Date) -> Self {
        let mut rng = SmallRng::seed_from_u64(SEED);
        let mut company = Self::default();
        for (id, name, sent, total) in ORDERS {
            let order = [("sent", sent), ("total", total)];
            company.add_customer(id, name, &order);
            company.add_purchase(id, &PRODUCTS[0], (today, 400), &mut rng);
        }
        for index in 0..GENERATED_CUSTOMERS {
            let first = FIRST_NAMES[index % FIRST_NAMES.len()];
            // Keeps full names unique.
            let last = (index * 7 + index / FIRST_NAMES.len()) % LAST_NAMES.len();
            let (id, name) = ((FIRST_ID + index).to_string(), format!("{first} {}", LAST_NAMES[last]));
            company.add_customer(&id, &name, &[]);
            let purchases = [1, 1, 1, 2, 2, 3][rng.random_range(0..6_usize)];
            for _ in 0..purchases {
                let product = &PRODUCTS[rng.random_range(0..PRODUCTS.len())];
                let days = rng.random_range(20..2_200_i64);
                company.add_purchase(&id, product, (today, days), &mut rng);
            }
        }
        company.add_walk_in_sales(today, &mut rng);
        company
    }

    /// Adds recent sales and repairs for walk-in customers who are not in the CRM.
    fn add_walk_in_sales(&mut self, today: Date, rng: &mut SmallRng) {
        for number in 0..WALK_IN_SALES {
            let product = &PRODUCTS[rng.random_range(0..PRODUCTS.len())];
            let (date, price) = (days_before(today, number / 2), product.price.to_string());
            let dealer = format!("D{}", rng.random_range(1..=3_u32));
            let sale = [
                ("product", product.id),
                ("date", date.as_str()),
                ("dealer", dealer.as_str()),
                ("price", price.as_str()),
            ];
            self.purchases.push(record(format!("P{}", 5_001 + number), None, &sale));
            let station = format!("S{}", rng.random_range(1..=4_u32));
            let cost = rng.random_range(45..240_u32).to_string();
            let repair = [
                ("date", date.as_str()),
                ("fault", product.faults[0]),
                ("station", station.as_str()),
                ("under_warranty", if rng.random_bool(0.6) { "yes" } else { "no" }),
                ("cost", cost.as_str()),
                ("state", "returned"),
            ];
            self.repairs.push(record(format!("R{}", 501 + number), None, &repair));
        }
    }

    /// Adds a customer. Some have no city or region, so that the agent desktop prompts for a missing field.
    fn add_customer(&mut self, id: &str, name: &str, extra_fields: &[(&str, &str)]) {
        let index = self.customers.len();
        let (city, region, prefix) = CITIES[index % CITIES.len()];
        let email = format!("{}@example.org", name.to_lowercase().replace(' ', "."));
        let mut fields = vec![("email", email.as_str())];
        if index % 7 != 3 {
            fields.extend([("city", city), ("region", region)]);
        }
        fields.extend(extra_fields);
        let fields = fields.into_iter();
        self.customers.push(CustomerLine {
            id: id.to_owned(),
            name: name.to_owned(),
            fields: fields.map(|(name, text)| (name.to_owned(), text.to_owned())).collect(),
            numbers: vec![format!("{prefix}{}", 100 + index)],
            ..CustomerLine::default()
        });
    }

    /// Adds a purchase made `days` ago, with repairs for some appliances.
    fn add_purchase(
        &mut self,
        customer: &str,
        product: &'static Product,
        (today, days): (Date, i64),
        rng: &mut SmallRng,
    ) {
        let id = format!("P{}", 1_001 + self.purchases.len());
        let price = product.price * rng.random_range(90..=100_u32) / 100;
        let dealer = format!("D{}", 1 + self.purchases.len() % 3);
        let (serial, date) = (format!("{}-{}", product.id, 70_000 + days), days_before(today, days));
        let price = price.to_string();
        let fields = [
            ("product", product.id),
            ("serial", serial.as_str()),
            ("date", date.as_str()),
            ("dealer", dealer.as_str()),
            ("price", price.as_str()),
        ];
        self.purchases.push(record(id.clone(), Some(customer), &fields));
        self.owned.insert(customer.to_owned(), product);
        // A few appliances have repeat repairs.
        let repairs = match self.purchases.len() % 20 {
            3 => 3,
            7 | 12 | 18 => 1,
            _ => 0,
        };
        for _ in 0..repairs {
            let days_ago = rng.random_range(5..days.clamp(6, 300));
            self.add_repair((customer, id.as_str()), product, (today, days, days_ago));
        }
    }

    fn add_repair(
        &mut self,
        (customer, purchase): (&str, &str),
        product: &Product,
        (today, purchased_days_ago, repaired_days_ago): (Date, i64, i64),
    ) {
        let index = self.repairs.len();
        let is_under_warranty = purchased_days_ago - repaired_days_ago < i64::from(product.warranty_months) * 30;
        let state = if repaired_days_ago < 14 { "received" } else { "returned" };
        let fields = [
            ("date", days_before(today, repaired_days_ago)),
            ("purchase", purchase.to_owned()),
            ("fault", product.faults[index % 3].to_owned()),
            ("station", format!("S{}", 1 + index % 4)),
            ("under_warranty", if is_under_warranty { "yes" } else { "no" }.to_owned()),
            ("cost", if is_under_warranty { "0" } else { "89" }.to_owned()),
            ("state", state.to_owned()),
        ];
        let fields = fields.each_ref().map(|(name, text)| (*name, text.as_str()));
        let id = format!("R{}", 101 + index);
        self.repairs.push(record(id, Some(customer), &fields));
    }

    pub(super) fn numbers(&self) -> Vec<String> {
        let customers = self.customers.iter();
        customers.flat_map(|line| line.numbers.clone()).collect()
    }

    pub(super) fn sample_customer_ids(&self, count: usize) -> Vec<String> {
        let step = (self.customers.len() / count.max(1)).max(1);
        let customers = self.customers.iter().skip(step - 1).step_by(step);
        customers.take(count).map(|line| line.id.clone()).collect()
    }

    pub(super) fn number_of(&self, customer: &str) -> Option<String> {
        let mut customers = self.customers.iter();
        let customer = customers.find(|line| line.id == customer)?;
        customer.numbers.first().cloned()
    }

    /// The id of the customer with this number.
    pub(super) fn customer_by_number(&self, number: &str) -> Option<&str> {
        let customer = self.customers.iter().find(|line| line.numbers.iter().any(|candidate| candidate == number))?;
        Some(&customer.id)
    }

    pub(super) fn product_of(&self, customer: &str) -> &'static Product {
        self.owned.get(customer).copied().unwrap_or(&PRODUCTS[0])
    }

    /// All records by kind, ordered so that each kind is imported before those that link to it.
    fn records(self) -> Vec<(&'static str, Vec<RecordLine>)> {
        let products = PRODUCTS.iter().map(|product| {
            let warranty = product.warranty_months.to_string();
            let fields = [("model", product.model), ("warranty_months", warranty.as_str())];
            record(product.id.to_owned(), None, &fields)
        });
        let partner = |id: &str, name: &str, city: usize| {
            let (city, _, prefix) = CITIES[city];
            let phone = format!("{prefix}00{}", &id[1..]);
            let fields = [("name", name), ("city", city), ("phone", phone.as_str())];
            record(id.to_owned(), None, &fields)
        };
        let mut dealers =
            [partner("D1", "Elektro Nord", 1), partner("D2", "Haus und Herd", 0), partner("D3", "Wärme Süd", 4)];
        for (dealer, percent) in dealers.iter_mut().zip(["5", "6", "4.5"]) {
            dealer.fields.insert("commission_percent".to_owned(), percent.to_owned());
        }
        let stations = [
            partner("S1", "Service Hamburg", 1),
            partner("S2", "Service Berlin", 0),
            partner("S3", "Service München", 4),
            partner("S4", "Service Köln", 2),
        ];
        let part = |id: &str, name: &str, product: &str, price: &str, in_stock: &str| {
            let fields = [("name", name), ("product", product), ("price", price), ("in_stock", in_stock)];
            record(id.to_owned(), None, &fields)
        };
        let parts = [
            part("X1", "Door seal", "WM-7", "24", "12"),
            part("X2", "Pump", "DW-5", "49", "3"),
            part("X3", "Fan", "HP-4", "180", "1"),
        ];
        vec![
            ("product", products.collect()),
            ("dealer", dealers.into()),
            ("station", stations.into()),
            ("spare_part", parts.into()),
            ("purchase", self.purchases),
            ("repair", self.repairs),
        ]
    }
}

/// True if the sample data is incomplete. Repairs are imported last.
pub(super) async fn needs_seeding(api: &DemoClient) -> bool {
    let repairs = api.get::<Vec<Record>>(ops::record_list("repair").param("limit", 1).target()).await;
    // On error, assume that it is complete, so that edited customers are not overwritten.
    repairs.is_ok_and(|repairs| repairs.is_empty())
}

/// Imports all sample customers and records. Idempotent.
///
/// # Errors
/// Fails if any row is rejected. A lagging node may not have the customers yet when their purchases arrive.
pub(super) async fn seed(api: &DemoClient) -> Result<(), DemoClientError> {
    let mut company = Company::generate();
    let mut rows = std::mem::take(&mut company.customers);
    for (line, row) in (1..).zip(&mut rows) {
        row.line = line;
    }
    let upload =
        CustomerUpload { import: "sample".to_owned(), restart: true, last: true, rows, ..CustomerUpload::default() };
    send(api, ops::customer_import::OPERATION.path, &upload).await?;
    for (kind, mut rows) in company.records() {
        for (line, row) in (1..).zip(&mut rows) {
            row.line = line;
        }
        let upload = RecordUpload {
            import: format!("sample {kind}"),
            restart: true,
            last: true,
            rows,
            ..RecordUpload::default()
        };
        send(api, ops::record_import(kind).target(), &upload).await?;
    }
    Ok(())
}

async fn send(api: &DemoClient, path: &str, upload: &impl Serialize) -> Result<(), DemoClientError> {
    let import: CustomerImport = api.post(path, upload).await?;
    match import.rejected {
        0 => Ok(()),
        rejected => Err(DemoClientError::Incomplete(import.id, rejected)),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use strowger_model::ids::KindName;

    use super::*;
    use crate::demo::site::DemoSite;
    use strowger_service::crm::customers::profile_from_line;
    use strowger_service::crm::fields;

    const TODAY: Date = Date::constant(2026, 11, 22);

    #[test]
    fn sample_site_accepts_every_customer_and_record() {
        let sample = DemoSite::sample().expect("valid");
        let site = &sample.parsed.site;
        let company = Company::generate_at(TODAY);
        let mut ids = BTreeSet::new();
        for row in company.customers.clone() {
            let profile = profile_from_line(site, row).expect("a customer");
            assert_eq!(profile.numbers.len(), 1, "{profile:?}");
            assert!(ids.insert(profile.id.to_string()), "{profile:?}");
        }
        assert_eq!(ids.len(), GENERATED_CUSTOMERS + ORDERS.len());
        let numbers: BTreeSet<String> = company.numbers().into_iter().collect();
        assert_eq!(numbers.len(), ids.len());
        for (kind, rows) in company.records() {
            let spec = site.kind(&KindName::from(kind)).expect(kind);
            for row in rows {
                let names = row.fields.keys();
                let unknown: Vec<_> = names.filter(|name| spec.field(name).is_none()).collect();
                assert!(unknown.is_empty(), "{kind} {}: {unknown:?}", row.id);
                assert!(row.customer.is_none_or(|customer| ids.contains(&customer)));
                let normalised = fields::normalise_fields(site, &spec.fields, &BTreeMap::new(), row.fields);
                assert!(normalised.is_ok(), "{kind} {}: {normalised:?}", row.id);
            }
        }
    }

    #[test]
    fn sample_data_is_deterministic_except_for_dates() {
        let (company, other) = (Company::generate_at(TODAY), Company::generate_at(TODAY));
        assert_eq!(company.customers, other.customers);
        assert_eq!(company.purchases, other.purchases);
        assert_eq!(company.repairs, other.repairs);
        let later = Company::generate_at(Date::constant(2027, 3, 1));
        assert_eq!(company.customers, later.customers);
        assert_ne!(company.purchases, later.purchases);
        assert_eq!(company.product_of(ANNA).id, "WM-7");
        assert_eq!(company.number_of(ANNA).as_deref(), Some("+493023125100"));
    }
}
