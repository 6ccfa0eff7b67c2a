//! Reads a lead file, and detects which columns hold phone numbers, IDs, names, statuses and DNC flags. A column is
//! dialled only if it is known to hold phone numbers.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use strowger_api::{LeadRequest, LeadTreatment, TaskLine};
use strowger_formats::table::lead_status::{DncColumn, is_state_heading, is_zone_heading, mentions_dnc, treatment_of};
use strowger_formats::table::{
    CellFormat, Column, Error, Field, Locale, Options, Row, Schema, Source, Table, cell, crm, fold,
};

use crate::limits;

/// Column headings for the client's own lead ID, in order of preference.
const EXTERNAL_ID: &str = "externalid vendorleadcode leadid clientleadid clientid clientref reference ref contactid \
    recordid crmid accountid accountnumber accountno";

/// An `id` column with any value below this is treated as row numbers.
const ROW_NUMBERS_BELOW: u64 = 100;

/// An ID shared by this many different numbers is treated as a vendor or batch code.
const SHARED_ID_NUMBERS: u8 = 3;

/// Maximum length of a task's reason in bytes. The stored column keeps the full text.
const REASON_BYTES: usize = 500;

/// The treatments given with `--status`, keyed by normalised status. The empty key applies to all unknown statuses.
pub(super) type StatusRules = BTreeMap<String, LeadTreatment>;

pub(super) struct LeadFile {
    pub(super) table: Table,
    locale: Locale,
    variables: Vec<String>,
    columns: Vec<LeadColumn>,
    /// The ID columns, in order of preference.
    id_columns: Vec<usize>,
    /// Hashes of IDs that are shared by too many leads to identify one.
    shared_ids: HashSet<u64>,
}

struct LeadColumn {
    index: usize,
    /// Unique within the file.
    heading: String,
    /// The built-in field that the column maps to, even if a campaign variable has the same heading.
    role: String,
    dnc: DncColumn,
    is_alternate: bool,
}

impl LeadFile {
    /// Opens the sheet to import. With `own_customer_ids`, and if the file has a phone number column, customer IDs are
    /// treated as the file's own IDs and need not exist in the CRM.
    pub(super) fn open(
        source: &Source,
        options: &Options,
        variables: Vec<String>,
        own_customer_ids: bool,
    ) -> Result<Self, Error> {
        let mut table = Table::open(source, &schema(&variables), options)?;
        if !(table.has("email") && variables.iter().any(|name| name == "email")) {
            infer_number_column(&mut table)?;
        }
        if own_customer_ids && table.has("number") {
            for column in &mut table.columns {
                if !column.is_mapped && column.field.as_deref() == Some("customer") {
                    column.field = Some("id".to_owned());
                }
            }
        }
        let mut file = Self::new(table, &options.locale, variables);
        file.find_ids()?;
        Ok(file)
    }

    /// The workbook's other sheets, which are searched for DNC marks.
    pub(super) fn other_sheets(&self, source: &Source, options: &Options) -> Result<Vec<Self>, Error> {
        if self.table.sheet.is_none() {
            return Ok(Vec::new());
        }
        let options = Options { sheet: None, map: Vec::new(), ..options.clone() };
        let lenient = schema(&[]).fields.into_iter().map(|field| field.repeated().with_format(CellFormat::Text));
        let mut tables = Table::open_all(source, &Schema::new(lenient), &options)?;
        tables.retain(|table| table.sheet != self.table.sheet);
        for column in tables.iter_mut().flat_map(|table| &mut table.columns) {
            let mut primary = self.table.columns.iter();
            if let Some(mapped) = primary.find(|primary| primary.is_mapped && primary.heading == column.heading) {
                (column.field, column.is_mapped) = (mapped.field.clone(), true);
            }
        }
        Ok(tables.into_iter().map(|table| Self::new(table, &self.locale, Vec::new())).collect())
    }

    fn new(mut table: Table, locale: &Locale, variables: Vec<String>) -> Self {
        infer_status_columns(&mut table);
        let (base, mut columns) = (schema(&[]), Vec::<LeadColumn>::new());
        for (index, column) in table.columns.iter_mut().enumerate() {
            let dnc = match column.field.as_deref() {
                None if column.is_mapped => continue,
                Some("do_not_call") => DncColumn::Flag,
                _ => DncColumn::from_heading(&column.heading),
            };
            if column.field.is_none() && matches!(dnc, DncColumn::Flag | DncColumn::Permission) {
                column.field = Some("do_not_call".to_owned());
            }
            if column.field.is_none() && (is_zone_heading(&column.heading) || is_state_heading(&column.heading)) {
                table.notes.push(format!("  {} -> time zone, for `local_hours`", column.heading));
            }
            let mut role = column.field.clone().unwrap_or_default();
            if variables.contains(&role)
                && !column.is_mapped
                && let Some(field) = base.find(&column.heading)
            {
                role.clone_from(&field.name);
            }
            let heading = unique_heading(&column.heading, |name| columns.iter().any(|other| other.heading == name));
            let is_alternate = ["alt", "second", "other"].iter().any(|word| fold(&heading).contains(word));
            columns.push(LeadColumn { index, heading, role, dnc, is_alternate });
        }
        Self { table, locale: locale.clone(), variables, columns, id_columns: Vec::new(), shared_ids: HashSet::new() }
    }

    /// Chooses the ID columns, and finds the ID values that are shared by too many leads to be useful.
    fn find_ids(&mut self) -> Result<(), Error> {
        let mut candidates: Vec<&LeadColumn> =
            self.columns.iter().filter(|column| ["external_id", "id"].contains(&column.role.as_str())).collect();
        if candidates.is_empty() {
            return Ok(());
        }
        candidates.sort_by_key(|column| {
            let rank = EXTERNAL_ID.split(' ').position(|name| name == fold(&column.heading));
            (!self.table.columns[column.index].is_mapped, rank.unwrap_or(usize::MAX))
        });
        let mut seen = HashMap::<u64, (u64, u8)>::new();
        for row in self.table.rows() {
            let row = row?;
            let number = hash(self.values(&row, "number").map(fold).min());
            candidates.retain(|column| {
                let text = cell_at(&row, column.index);
                if !text.is_empty() {
                    let (last, count) = seen.entry(hash((column.index, text))).or_insert((number, 1));
                    *count = count.saturating_add(u8::from(*last != number));
                    *last = number;
                }
                column.role != "id" || !text.parse().is_ok_and(|id: u64| id < ROW_NUMBERS_BELOW)
            });
        }
        self.id_columns = candidates.iter().map(|column| column.index).collect();
        seen.retain(|_, (_, count)| *count >= SHARED_ID_NUMBERS);
        self.shared_ids = seen.into_keys().collect();
        if self.id_columns.is_empty() {
            let note =
                "the IDs look like row numbers; if they identify leads across files, use --map COLUMN=external_id";
            self.table.notes.push(note.to_owned());
        } else if !self.shared_ids.is_empty() {
            let count = self.shared_ids.len();
            self.table.notes.push(format!("IDs shared by many leads are ignored for matching (shared IDs: {count})"));
        }
        Ok(())
    }

    /// The headings of the stored columns.
    pub(super) fn headings(&self) -> Vec<String> {
        self.columns.iter().map(|column| column.heading.clone()).collect()
    }

    /// Returns the strictest treatment that a row's DNC flags and statuses require, along with the status that requires
    /// it. `Err` holds an unknown status.
    pub(super) fn treatment<'r>(&self, row: &'r Row, rules: &StatusRules) -> Result<(LeadTreatment, &'r str), &'r str> {
        let (mut strictest, mut unknown) = ((LeadTreatment::Dial, ""), None);
        for status in self.values(row, "status") {
            let folded = fold(status);
            let rule = rules.get(&folded).copied().filter(|_| !folded.is_empty());
            match rule.or_else(|| treatment_of(status)).or_else(|| rules.get("").copied()) {
                Some(treatment) if treatment > strictest.0 || strictest.1.is_empty() => strictest = (treatment, status),
                Some(_) => {}
                None => unknown = unknown.or(Some(status)),
            }
        }
        let is_marked = match self.is_shifted(row) {
            true => row.non_empty_cells().any(mentions_dnc),
            false => self.cells(row).any(|(column, text)| column.dnc.is_marked(text)),
        };
        match unknown {
            _ if is_marked => Ok((LeadTreatment::Dnc, strictest.1)),
            Some(status) if strictest.0 == LeadTreatment::Dial => Err(status),
            _ => Ok(strictest),
        }
    }

    /// Returns the reason why a row needs manual review although it has no DNC flag, if there is one.
    pub(super) fn review_reason(&self, row: &Row, rules: &StatusRules) -> Option<String> {
        self.columns.iter().find_map(|column| {
            let text = cell_at(row, column.index);
            let reason = column.dnc.review_reason(&column.heading, text)?;
            let has_rule = column.role == "status" && rules.contains_key(&fold(text));
            (!has_rule).then_some(reason)
        })
    }

    /// Whether the sheet has a name such as `DNC`, which makes every number on it do-not-call.
    pub(super) fn is_dnc_sheet(&self) -> bool {
        let name = self.table.sheet.as_deref().unwrap_or_default();
        treatment_of(name) == Some(LeadTreatment::Dnc)
    }

    /// Converts a row to its API representation.
    pub(super) fn line(&self, row: &Row, (treatment, status): (LeadTreatment, &str)) -> TaskLine {
        let owned = |role| self.values(row, role).next().map(str::to_owned);
        let mut numbers = self.numbers(row, treatment).into_iter();
        let name = Some(self.name(row).replace(char::is_control, " ")).filter(|name| !name.is_empty());
        let variable = |field: &String| {
            let value = self.table.value(row, field).map(str::to_owned);
            Some((field.clone(), name.clone().filter(|_| field == "name").or(value)?))
        };
        let has_address = self.table.has("number")
            || self.table.has("email") && self.variables.iter().any(|variable| variable == "email");
        TaskLine {
            line: row.line,
            // If there is a phone column, `id` may be a row number, so it must never select the customer to call.
            customer: self
                .table
                .value(row, "customer")
                .map(str::to_owned)
                .or_else(|| owned("id").filter(|_| !has_address)),
            id: owned("id"),
            number: numbers.next(),
            due: self.table.value(row, "due").map(str::to_owned),
            agent: owned("agent"),
            reason: owned("why").map(|reason| reason[..reason.floor_char_boundary(REASON_BYTES)].to_owned()),
            data: self.variables.iter().filter_map(variable).collect(),
            priority: false,
            lead: Some(LeadRequest {
                external_id: self.external_id(row).map(str::to_owned),
                name: name.clone(),
                email: owned("email"),
                alternates: numbers.collect(),
                status: Some(status.to_owned()),
                treatment: Some(treatment),
                columns: self
                    .cells(row)
                    .filter(|_| treatment != LeadTreatment::Suppress)
                    .map(|(column, text)| (column.heading.clone(), text.to_owned()))
                    .collect(),
            }),
        }
    }

    fn numbers(&self, row: &Row, treatment: LeadTreatment) -> Vec<String> {
        let mut cells: Vec<_> = self.cells(row).filter(|(column, _)| column.role == "number").collect();
        cells.sort_by_key(|(column, _)| column.is_alternate);
        let mut texts: Vec<&str> = cells.into_iter().map(|(_, text)| text).collect();
        if treatment >= LeadTreatment::Dnc {
            // Strip surrounding text, since the DNC flag may be in the same cell as the number.
            for text in &mut texts {
                *text = text
                    .trim_matches(|char: char| !char.is_numeric() && !"+(".contains(char))
                    .trim_end_matches(['(', ' ']);
            }
        }
        if self.is_shifted(row) || treatment == LeadTreatment::Suppress && !self.table.has("number") {
            texts = row.non_empty_cells().filter(|text| cell::is_phone(text)).collect();
        }
        // VICIdial has the calling code in `phone_code`, and an alphabetic code in `country_code`.
        let country = self.values(row, "country_code").find(|code| code.parse::<u16>().is_ok());
        let area = self.values(row, "area_code").next();
        let numbers = texts.into_iter().flat_map(cell::split_phones);
        numbers.map(|number| crm::with_prefixes(&number, country, area, &self.locale)).collect()
    }

    fn name(&self, row: &Row) -> String {
        let part = |role| self.values(row, role).next();
        // In VICIdial's call export, `full_name` is the agent's.
        let is_agent_name = self.columns.iter().any(|column| column.heading == "user_group");
        let last = part("last_name").or_else(|| part("name").filter(|_| !is_agent_name));
        crm::full_name(part("first_name").unwrap_or_default(), "", last.unwrap_or_default())
    }

    fn external_id<'r>(&self, row: &'r Row) -> Option<&'r str> {
        let mut ids = self.id_columns.iter().map(|index| (*index, cell_at(row, *index)));
        let found = ids.find(|id| id.1 != "0" && !cell::is_placeholder(id.1) && !self.shared_ids.contains(&hash(id)));
        found.map(|(_, text)| text).filter(|_| !self.is_shifted(row))
    }

    fn is_shifted(&self, row: &Row) -> bool {
        row.cells.len() > self.table.columns.len()
    }

    fn cells<'s, 'r>(&'s self, row: &'r Row) -> impl Iterator<Item = (&'s LeadColumn, &'r str)> {
        let cells = self.columns.iter().map(move |column| (column, cell_at(row, column.index)));
        cells.filter(|(_, text)| !text.is_empty())
    }

    fn values<'r>(&self, row: &'r Row, role: &'static str) -> impl Iterator<Item = &'r str> {
        self.cells(row).filter(move |(column, _)| column.role == role).map(|(_, text)| text)
    }
}

/// The heading, with a numeric suffix if it is taken.
pub(super) fn unique_heading(heading: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let (mut unique, mut count) = (heading.to_owned(), 1);
    while is_taken(&unique) {
        count += 1;
        unique = format!("{heading}_{count}");
    }
    unique
}

fn cell_at(row: &Row, index: usize) -> &str {
    row.cells.get(index).map_or("", String::as_str)
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

fn schema(variables: &[String]) -> Schema {
    let name = Field::new("name", "fullname customername contactname 姓名");
    let email = Field::new("email", "mail emailaddress emailadresse 邮箱 电子邮件");
    let variables = variables.iter().map(|variable| match variable.as_str() {
        "name" => name.clone(),
        "email" => email.clone(),
        "appointment" => Field::new(variable, "appointmenttime termin 预约时间").with_format(CellFormat::Date),
        _ => Field::new(variable, ""),
    });
    let single = [
        Field::new("customer", crm::CUSTOMER_ID),
        Field::new("id", "nr 编号"),
        Field::new("due", "duedate termin").with_format(CellFormat::Date),
        Field::new("agent", ""),
        Field::new("why", "reason comments comment notes note"),
    ];
    let repeated = [
        crm::phone_field(),
        name.clone(),
        email.clone(),
        Field::new("first_name", "givenname forename vorname 名"),
        Field::new("last_name", "surname familyname nachname 姓"),
        Field::new("external_id", EXTERNAL_ID),
        Field::new("do_not_call", crm::DO_NOT_CALL),
        Field::new(
            "status",
            "leadstatus callstatus dialstatus laststatus statuscode disposition lastdisposition calldisposition dispo \
             result callresult lastresult outcome calloutcome ergebnis 状态 结果",
        ),
    ];
    let repeated = repeated.into_iter().chain(crm::prefix_fields()).map(Field::repeated);
    Schema::new(variables.chain(single).chain(repeated))
}

/// If there is no status heading, infers status columns: those with mostly known statuses, including `NEW` or `SALE`.
fn infer_status_columns(table: &mut Table) {
    if table.has("status") {
        return;
    }
    let sample: Vec<Row> = table.rows().map_while(Result::ok).take(limits::IMPORT_ROWS).collect();
    let is_unassigned = |(_, column): &(usize, &mut Column)| column.field.is_none() && !column.is_mapped;
    for (index, column) in table.columns.iter_mut().enumerate().filter(is_unassigned) {
        let cells: Vec<&str> = sample.iter().map(|row| cell_at(row, index)).filter(|text| !text.is_empty()).collect();
        if cells.iter().any(|text| ["NEW", "SALE"].contains(text))
            && cells.iter().any(|text| treatment_of(text) == Some(LeadTreatment::Finished))
            && 2 * cells.iter().filter_map(|text| treatment_of(text)).count() > cells.len()
        {
            column.field = Some("status".to_owned());
        }
    }
}

/// In a file without headings, uses the only column that contains phone numbers.
fn infer_number_column(table: &mut Table) -> Result<(), Error> {
    if !table.has("number") {
        // In one of VICIdial's call exports, `phone_number_dialed` is the only phone number column.
        let mut columns = table.columns.iter_mut();
        if let Some(column) = columns.find(|column| !column.is_mapped && column.heading == "phone_number_dialed") {
            column.field = Some("number".to_owned());
        }
    }
    if !table.has("number") && table.columns.iter().all(|column| column.heading.starts_with("column ")) {
        let mut has_phones = vec![table.columns.len() == 1; table.columns.len()];
        for row in table.rows() {
            has_phones.iter_mut().zip(&row?.cells).for_each(|(found, text)| *found |= cell::is_phone(text));
        }
        let candidates = table.columns.iter_mut().zip(has_phones).filter(|(column, found)| *found && !column.is_mapped);
        if let [(only, _)] = &mut candidates.collect::<Vec<_>>()[..] {
            only.field = Some("number".to_owned());
        }
    }
    table.require(&["number", "customer", "id"])
}
