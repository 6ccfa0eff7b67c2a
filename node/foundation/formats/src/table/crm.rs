//! Customer and record imports: recognises other products' headings, and converts rows to API requests.

use std::collections::{BTreeMap, BTreeSet};

use strowger_api::{CustomerLine, Kind, KindField, RecordLine, split_values};

use crate::table::{CellFormat, Error, Field, Locale, Row, Schema, Table, cell, fold};

pub const CUSTOMER_ID: &str =
    "customerid customernumber customerno kundennummer kundennr kundenid kdnr 客户编号 客户号";

/// Headings of a do-not-call flag, as [`fold`] returns them.
pub const DO_NOT_CALL: &str =
    "donotcall dnc donotphone donotcontact donotallowphonecalls nichtanrufen anrufsperre 勿扰 禁止外呼";

/// The most columns that a node accepts in an import.
const WIDE_COLUMNS: usize = 72;

const COUNTRY_CODE: &str = "phonecode countrycode dialcode callingcode ländervorwahl";
const AREA_CODE: &str = "areacode npa vorwahl 区号";
const FULL_NAME: &str = "fullname customername contactname displayname kundenname 姓名 客户姓名 客户名称 名称";
const LAST_NAME: &str = "lastname surname familyname nachname familienname 姓";
/// Parts of the name. The dot prevents collisions with a site's custom fields.
const FIRST_NAME: &str = "name.first";
const MIDDLE_NAME: &str = "name.middle";

/// A phone column's heading consists of these words and optional qualifiers. Each word is listed before any shorter
/// word that is its prefix, so that the longest one matches.
const PHONE_WORDS: &str = "telephone téléphone teléfono telefono telefone telefon phones phone mobile mobil móvil cellular celular cell landline \
    festnetz handy rufnummer msisdn tel 电话 手机 座机";
const PHONE_QUALIFIERS: &str = "numbers number nummer num no nr value home business work office company main primary secondary other \
    alternative alternate alt direct private privat personal contact customer daytime day evening car geschäftlich dienstlich büro firma \
    weiteres 号码 号 联系 家庭 住宅 办公 工作 移动 固定";

/// The field `number`, from every column with phone numbers.
pub fn phone_field() -> Field {
    Field { pattern: Some(is_phone_heading), ..Field::new("number", "").repeated() }
}

/// The fields `country_code` and `area_code`, for lists that store the parts of a phone number in separate columns.
pub fn prefix_fields() -> [Field; 2] {
    [Field::new("country_code", COUNTRY_CODE), Field::new("area_code", AREA_CODE)]
}

fn is_phone_heading(folded: &str) -> bool {
    let letters = folded.replace(|char: char| char.is_ascii_digit(), "");
    if folded.len() - letters.len() > 2 {
        return false;
    }
    let mut is_phone = ["number", "numbers", "contactnumber", "contactno", "号码"].contains(&letters.as_str());
    let mut rest = letters.as_str();
    while !rest.is_empty() {
        let strip = |words: &str| words.split(' ').find_map(|word| rest.strip_prefix(word));
        is_phone |= strip(PHONE_WORDS).is_some();
        let Some(remainder) = strip(PHONE_WORDS).or_else(|| strip(PHONE_QUALIFIERS)) else {
            return false;
        };
        rest = remainder;
    }
    is_phone
}

/// Prepends the country and area codes, taken from separate columns, to a number that lacks them.
pub fn with_prefixes(number: &str, country: Option<&str>, area: Option<&str>, locale: &Locale) -> String {
    if number.starts_with('+') || number.starts_with("00") {
        return number.to_owned();
    }
    let area = area.filter(|_| !number.starts_with('0') && cell::count_digits(number) <= 8);
    let national = area.map_or_else(|| number.to_owned(), |area| format!("{area} {number}"));
    let country = country.map(|code| code.trim_start_matches(['+', '0']));
    match country.filter(|code| code.parse::<u16>().is_ok() && *code != locale.country) {
        Some(code) => format!("+{code} {national}"),
        None => national,
    }
}

fn is_one_of(words: &str, heading: &str) -> bool {
    let heading = fold(heading);
    words.split(' ').any(|word| word == heading)
}

/// Whether a do-not-call cell is set. Any value other than a clear "no" or an empty placeholder counts as set, such as
/// the date of the request.
pub fn is_flagged(text: &str) -> bool {
    cell::parse_bool(text).unwrap_or_else(|| !cell::is_placeholder(text) && fold(text) != "allow")
}

/// Whether a customer's fields include a do-not-call flag that is set.
pub fn forbids_calls(fields: &BTreeMap<String, String>) -> bool {
    fields.iter().any(|(name, text)| is_one_of(DO_NOT_CALL, name) && is_flagged(text))
}

/// The `built_in` fields together with those that the site declares, which also match by title.
pub fn schema_with<'k>(
    built_in: impl IntoIterator<Item = Field>,
    declared: impl IntoIterator<Item = &'k KindField>,
) -> Schema {
    let mut schema = Schema::new(built_in);
    for kind_field in declared {
        let index = schema.fields.iter().position(|field| field.name == kind_field.name);
        let synonyms = match kind_field.name.as_str() {
            "city" => "town ort stadt wohnort 城市",
            "product" => "produkt artikel 产品",
            "date" => "datum kaufdatum purchasedate orderdate 日期",
            "price" => "preis amount betrag 价格 金额",
            _ => "",
        };
        let mut field =
            index.map_or_else(|| Field::new(&kind_field.name, synonyms), |index| schema.fields.remove(index));
        field.synonyms.insert(0, kind_field.title.clone());
        field.format = match kind_field.value_type.as_str() {
            "number" => CellFormat::Number,
            "money" => CellFormat::Money,
            "date" => CellFormat::Date,
            _ => field.format,
        };
        schema.fields.insert(0, field);
    }
    schema
}

pub fn record_schema(kind: &Kind) -> Schema {
    let customer = Field::new("customer", &format!("{CUSTOMER_ID} kunde 客户"));
    schema_with([Field::new("id", "recordid nr 编号"), customer, Field::new("client", "")], &kind.fields)
}

pub fn customer_schema(kind: &Kind) -> Schema {
    let built_in = [
        Field::new("id", &format!("{CUSTOMER_ID} recordid contactid leadid vendorleadcode nr 编号")),
        Field::new("name", &format!("{FULL_NAME} {LAST_NAME}")),
        Field::new(FIRST_NAME, "firstname givenname forename vorname 名"),
        Field::new(MIDDLE_NAME, "middlename"),
        phone_field(),
        Field::new("tier", "customertier kundenstufe 客户等级 会员等级"),
        Field::new("tags", "tag"),
        Field::new("owner", ""),
        Field::new("client", ""),
        Field::new("email", "emailaddress email1 email1value mail emailadresse 邮箱 电子邮件 电子邮箱"),
    ];
    Schema { keeps_unknown: true, adjust: Some(keep_name_parts), ..schema_with(built_in, &kind.fields) }
}

/// If a table has both a full name and a last name column, the full name may be a company's. The first and middle names
/// are then kept as separate fields instead of being merged into it.
fn keep_name_parts(headings: &[String], fields: &mut [Option<String>]) {
    let is_unmatched_last_name =
        |(heading, field): (&String, &Option<String>)| is_one_of(LAST_NAME, heading) && field.as_ref() == Some(heading);
    if headings.iter().zip(&*fields).any(is_unmatched_last_name) {
        for (heading, field) in headings.iter().zip(fields) {
            if matches!(field.as_deref(), Some(FIRST_NAME | MIDDLE_NAME)) {
                *field = Some(heading.clone());
            }
        }
    }
}

/// Joins the parts of a name. `last` may already be the full name.
pub fn full_name(first: &str, middle: &str, last: &str) -> String {
    let is_chinese = |text: &str| text.chars().all(|char| ('\u{4e00}'..='\u{9fff}').contains(&char));
    if last == first || last.starts_with(&format!("{first} ")) || last.ends_with(&format!(" {first}")) {
        last.to_owned()
    } else if is_chinese(first) && is_chinese(last) {
        format!("{last}{middle}{first}")
    } else {
        [first, middle, last].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    }
}

/// Maps the columns of a customer table to fields.
#[derive(Clone, Debug)]
pub struct CustomerColumns {
    fields: Vec<Option<String>>,
    /// The columns with the country code and the area code.
    prefixes: [Option<usize>; 2],
    locale: Locale,
}

impl CustomerColumns {
    /// For a table that was opened with [`customer_schema`].
    pub fn from_table(table: &Table, locale: &Locale) -> Self {
        // Address books export dozens of empty columns. Drop these from wide tables, which would otherwise exceed the
        // limit on a customer's fields.
        let is_wide = table.columns.len() > WIDE_COLUMNS;
        let fields: Vec<Option<String>> =
            table.columns.iter().map(|column| column.field.clone().filter(|_| column.has_data || !is_wide)).collect();
        let position =
            |words| fields.iter().position(|field| field.as_ref().is_some_and(|field| is_one_of(words, field)));
        Self { prefixes: [COUNTRY_CODE, AREA_CODE].map(position), fields, locale: locale.clone() }
    }

    /// For named values that do not come from a file, such as a lookup's response.
    ///
    /// # Errors
    /// A field occurs twice, or the ID is missing.
    pub fn from_names(names: impl IntoIterator<Item = impl AsRef<str>>, kind: &Kind) -> Result<Self, String> {
        let names: Vec<String> = names.into_iter().map(|name| name.as_ref().trim().to_owned()).collect();
        let fields = customer_schema(kind).resolve(&names, &[]).map_err(|Error { what, .. }| what)?;
        if !fields.iter().flatten().any(|field| field == "id") {
            return Err("missing column id".to_owned());
        }
        Ok(Self { fields, prefixes: [None; 2], locale: Locale::default() })
    }

    /// The customer's fields that the columns supply.
    pub fn names(&self) -> BTreeSet<String> {
        let names = self
            .fields
            .iter()
            .flatten()
            .map(|name| if [FIRST_NAME, MIDDLE_NAME].contains(&name.as_str()) { "name" } else { name });
        names.map(str::to_owned).collect()
    }

    /// Parses the customer in a row.
    pub fn parse_row(&self, row: &Row) -> Result<CustomerLine, String> {
        check_row(row, self.fields.len())?;
        let mut line = CustomerLine { line: row.line, ..CustomerLine::default() };
        let [country, area] = self.prefixes.map(|index| Some(row.cells.get(index?)?.as_str()));
        let (mut first, mut middle) = ("", "");
        for (field, text) in self.fields.iter().zip(&row.cells) {
            let text = text.trim();
            match field.as_deref().filter(|_| !text.is_empty()) {
                None => {}
                Some("id") => line.id = text.to_owned(),
                Some("name") => line.name = text.to_owned(),
                Some(FIRST_NAME) => first = text,
                Some(MIDDLE_NAME) => middle = text,
                Some("tier") => line.tier = Some(text.to_owned()),
                Some("owner") => line.owner = Some(text.to_owned()),
                Some("client") => line.client = Some(text.to_owned()),
                Some("tags") => line.tags = split_values(text),
                Some("number") => line.numbers.extend(
                    cell::split_phones(text).iter().map(|number| with_prefixes(number, country, area, &self.locale)),
                ),
                Some(name) => drop(line.fields.insert(name.to_owned(), text.to_owned())),
            }
        }
        line.name = full_name(first, middle, &line.name).replace(['\n', '\t', '\u{a0}'], " ");
        Ok(line)
    }
}

/// Parses the record in a row of a table that was opened with [`record_schema`].
pub fn record_line(table: &Table, row: &Row) -> Result<RecordLine, String> {
    check_row(row, table.columns.len())?;
    let mut line = RecordLine { line: row.line, ..RecordLine::default() };
    for (column, text) in table.columns.iter().zip(row.cells.iter().cloned()) {
        match column.field.as_deref().filter(|_| !text.is_empty()) {
            None => {}
            Some("id") => line.id = text,
            Some("customer") => line.customer = Some(text),
            Some("client") => line.client = Some(text),
            Some(name) => drop(line.fields.insert(name.to_owned(), text)),
        }
    }
    Ok(line)
}

/// Rejects rows with errors or too few cells. A short row may be truncated or shifted, and importing it would clear
/// stored values.
fn check_row(row: &Row, width: usize) -> Result<(), String> {
    match &row.error {
        Some(error) => Err(error.clone()),
        None if row.cells.len() < width => Err(format!("{} fields, but the header has {width}", row.cells.len())),
        None => Ok(()),
    }
}
