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

use super::http::{DemoClient, DemoClientError};

/// The id of the customer with the leaking washing machine in the quickstart.
pub(super) const ANNA: &str = "1234";

/// Generated customers, in addition to those in `ORDERS`.
const PEOPLE: usize = 118;
/// The id of the first generated customer.
const FIRST_ID: usize = 3_001;
/// Anonymous sales, and as many repairs: two a day for six weeks.
const COUNTER_TRADE: i64 = 84;
const SEED: u64 = 1_889;

/// Customers whose orders can be looked up in the IVR: id, name, shipping date and total.
const ORDERED: [(&str, &str, &str, &str); 2] =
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

fn before(today: Date, days: i64) -> String {
    today.saturating_sub(Span::new().days(days)).to_string()
}

impl Company {
    pub(super) fn generate() -> Self {
        Self::of(Timestamp::now().to_zoned(TimeZone::UTC).date())
    }

    fn of(today: Date) -> Self {
        let mut dice = SmallRng::seed_from_u64(SEED);
        let mut company = Self::default();
        for (id, name, sent, total) in ORDERED {
            let order = [("sent", sent), ("total", total)];
            company.meet(id, name, &order);
            company.sell(id, &PRODUCTS[0], (today, 400), &mut dice);
        }
        for place in 0..PEOPLE {
            let first = FIRST_NAMES[place % FIRST_NAMES.len()];
            // Keeps full names unique.
            let last = (place * 7 + place / FIRST_NAMES.len()) % LAST_NAMES.len();
            let (id, name) = ((FIRST_ID + place).to_string(), format!("{first} {}", LAST_NAMES[last]));
            company.meet(&id, &name, &[]);
            let bought = [1, 1, 1, 2, 2, 3][dice.random_range(0..6_usize)];
            for _ in 0..bought {
                let product = &PRODUCTS[dice.random_range(0..PRODUCTS.len())];
                let days = dice.random_range(20..2_200_i64);
                company.sell(&id, product, (today, days), &mut dice);
            }
        }
        company.add_counter_trade(today, &mut dice);
        company
    }

    /// Adds recent sales and repairs for walk-in customers who are not in the CRM.
    fn add_counter_trade(&mut self, today: Date, dice: &mut SmallRng) {
        for number in 0..COUNTER_TRADE {
            let product = &PRODUCTS[dice.random_range(0..PRODUCTS.len())];
            let (date, price) = (before(today, number / 2), product.price.to_string());
            let dealer = format!("D{}", dice.random_range(1..=3_u32));
            let sale = [
                ("product", product.id),
                ("date", date.as_str()),
                ("dealer", dealer.as_str()),
                ("price", price.as_str()),
            ];
            self.purchases.push(record(format!("P{}", 5_001 + number), None, &sale));
            let station = format!("S{}", dice.random_range(1..=4_u32));
            let cost = dice.random_range(45..240_u32).to_string();
            let repair = [
                ("date", date.as_str()),
                ("fault", product.faults[0]),
                ("station", station.as_str()),
                ("under_warranty", if dice.random_bool(0.6) { "yes" } else { "no" }),
                ("cost", cost.as_str()),
                ("state", "returned"),
            ];
            self.repairs.push(record(format!("R{}", 501 + number), None, &repair));
        }
    }

    /// Adds a customer. Some have no city, so that agents have something to ask.
    fn meet(&mut self, id: &str, name: &str, more: &[(&str, &str)]) {
        let place = self.customers.len();
        let (city, region, numbers) = CITIES[place % CITIES.len()];
        let mail = format!("{}@example.org", name.to_lowercase().replace(' ', "."));
        let mut fields = vec![("email", mail.as_str())];
        if place % 7 != 3 {
            fields.extend([("city", city), ("region", region)]);
        }
        fields.extend(more);
        let fields = fields.into_iter();
        self.customers.push(CustomerLine {
            id: id.to_owned(),
            name: name.to_owned(),
            fields: fields.map(|(name, text)| (name.to_owned(), text.to_owned())).collect(),
            numbers: vec![format!("{numbers}{}", 100 + place)],
            ..CustomerLine::default()
        });
    }

    /// Adds a purchase made `days` ago, with repairs for some appliances.
    fn sell(&mut self, customer: &str, product: &'static Product, (today, days): (Date, i64), dice: &mut SmallRng) {
        let id = format!("P{}", 1_001 + self.purchases.len());
        let price = product.price * dice.random_range(90..=100_u32) / 100;
        let dealer = format!("D{}", 1 + self.purchases.len() % 3);
        let (serial, date) = (format!("{}-{}", product.id, 70_000 + days), before(today, days));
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
            let ago = dice.random_range(5..days.clamp(6, 300));
            self.repair((customer, id.as_str()), product, (today, days, ago));
        }
    }

    fn repair(
        &mut self,
        (customer, purchase): (&str, &str),
        product: &Product,
        (today, bought, ago): (Date, i64, i64),
    ) {
        let place = self.repairs.len();
        let is_free = bought - ago < i64::from(product.warranty_months) * 30;
        let state = if ago < 14 { "received" } else { "returned" };
        let fields = [
            ("date", before(today, ago)),
            ("purchase", purchase.to_owned()),
            ("fault", product.faults[place % 3].to_owned()),
            ("station", format!("S{}", 1 + place % 4)),
            ("under_warranty", if is_free { "yes" } else { "no" }.to_owned()),
            ("cost", if is_free { "0" } else { "89" }.to_owned()),
            ("state", state.to_owned()),
        ];
        let fields = fields.each_ref().map(|(name, text)| (*name, text.as_str()));
        let id = format!("R{}", 101 + place);
        self.repairs.push(record(id, Some(customer), &fields));
    }

    pub(super) fn numbers(&self) -> Vec<String> {
        let customers = self.customers.iter();
        customers.flat_map(|one| one.numbers.clone()).collect()
    }

    pub(super) fn sample_customer_ids(&self, count: usize) -> Vec<String> {
        let every = (self.customers.len() / count.max(1)).max(1);
        let customers = self.customers.iter().skip(every - 1).step_by(every);
        customers.take(count).map(|one| one.id.clone()).collect()
    }

    pub(super) fn number_of(&self, customer: &str) -> Option<String> {
        let mut customers = self.customers.iter();
        let customer = customers.find(|one| one.id == customer)?;
        customer.numbers.first().cloned()
    }

    /// The id of the customer with this number.
    pub(super) fn customer_at(&self, number: &str) -> Option<&str> {
        let customer = self.customers.iter().find(|one| one.numbers.iter().any(|own| own == number))?;
        Some(&customer.id)
    }

    pub(super) fn product_of(&self, customer: &str) -> &'static Product {
        self.owned.get(customer).copied().unwrap_or(&PRODUCTS[0])
    }

    /// All records by kind, with referenced kinds first.
    fn records(self) -> Vec<(&'static str, Vec<RecordLine>)> {
        let products = PRODUCTS.iter().map(|product| {
            let warranty = product.warranty_months.to_string();
            let fields = [("model", product.model), ("warranty_months", warranty.as_str())];
            record(product.id.to_owned(), None, &fields)
        });
        let place = |id: &str, name: &str, city: usize| {
            let (city, _, numbers) = CITIES[city];
            let phone = format!("{numbers}00{}", &id[1..]);
            let fields = [("name", name), ("city", city), ("phone", phone.as_str())];
            record(id.to_owned(), None, &fields)
        };
        let mut dealers =
            [place("D1", "Elektro Nord", 1), place("D2", "Haus und Herd", 0), place("D3", "Wärme Süd", 4)];
        for (dealer, percent) in dealers.iter_mut().zip(["5", "6", "4.5"]) {
            dealer.fields.insert("commission_percent".to_owned(), percent.to_owned());
        }
        let stations = [
            place("S1", "Service Hamburg", 1),
            place("S2", "Service Berlin", 0),
            place("S3", "Service München", 4),
            place("S4", "Service Köln", 2),
        ];
        let part = |id: &str, name: &str, product: &str, price: &str, left: &str| {
            let fields = [("name", name), ("product", product), ("price", price), ("in_stock", left)];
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
    let taken: CustomerImport = api.post(path, upload).await?;
    match taken.rejected {
        0 => Ok(()),
        rejected => Err(DemoClientError::Incomplete(taken.id, rejected)),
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
    fn the_sample_site_takes_every_customer_and_record() {
        let sample = DemoSite::sample().expect("valid");
        let site = &sample.read.site;
        let company = Company::of(TODAY);
        let mut ids = BTreeSet::new();
        for row in company.customers.clone() {
            let profile = profile_from_line(site, row).expect("a customer");
            assert_eq!(profile.numbers.len(), 1, "{profile:?}");
            assert!(ids.insert(profile.id.to_string()), "{profile:?}");
        }
        assert_eq!(ids.len(), PEOPLE + ORDERED.len());
        let numbers: BTreeSet<String> = company.numbers().into_iter().collect();
        assert_eq!(numbers.len(), ids.len());
        for (kind, rows) in company.records() {
            let spec = site.kind(&KindName::from(kind)).expect(kind);
            for row in rows {
                let names = row.fields.keys();
                let unknown: Vec<_> = names.filter(|name| spec.field(name).is_none()).collect();
                assert!(unknown.is_empty(), "{kind} {}: {unknown:?}", row.id);
                assert!(row.customer.is_none_or(|customer| ids.contains(&customer)));
                let kept = fields::normalise_fields(site, &spec.fields, &BTreeMap::new(), row.fields);
                assert!(kept.is_ok(), "{kind} {}: {kept:?}", row.id);
            }
        }
    }

    #[test]
    fn only_the_days_differ_from_start_to_start() {
        let (one, other) = (Company::of(TODAY), Company::of(TODAY));
        assert_eq!(one.customers, other.customers);
        assert_eq!(one.purchases, other.purchases);
        assert_eq!(one.repairs, other.repairs);
        let later = Company::of(Date::constant(2027, 3, 1));
        assert_eq!(one.customers, later.customers);
        assert_ne!(one.purchases, later.purchases);
        assert_eq!(one.product_of(ANNA).id, "WM-7");
        assert_eq!(one.number_of(ANNA).as_deref(), Some("+493023125100"));
    }
}
