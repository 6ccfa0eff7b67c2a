//! The columns of a table of customers or records, by their names or the titles of their fields: the same for a file
//! that somebody imports and for one that the exchange copies by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use super::{CustomerLine, Kind, RecordLine};

/// The meaning of a column.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Column {
    Id,
    Name,
    /// Stands before what the column of names has.
    FirstName,
    Tier,
    Tags,
    Number,
    Owner,
    Client,
    Field(String),
}

impl Column {
    fn of(name: &str) -> Self {
        match name.to_ascii_lowercase().as_str() {
            "id" => Self::Id,
            "name" => Self::Name,
            "tier" => Self::Tier,
            "tags" | "tag" => Self::Tags,
            "owner" => Self::Owner,
            "client" => Self::Client,
            number if is_number(number) => Self::Number,
            _ => Self::Field(name.to_owned()),
        }
    }

    fn as_str(&self) -> &str {
        match self {
            Self::Id => "id",
            Self::Name | Self::FirstName => "name",
            Self::Tier => "tier",
            Self::Tags => "tags",
            Self::Number => "number",
            Self::Owner => "owner",
            Self::Client => "client",
            Self::Field(name) => name,
        }
    }
}

/// The columns of a table of customers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CustomerColumns(Vec<Column>);

impl CustomerColumns {
    /// Reads the names in a header. `headings` are those that the site gives its fields, see [`Kind::headings`].
    ///
    /// # Errors
    /// The fault of the header, in words.
    pub fn of<'n>(
        header: impl IntoIterator<Item = &'n [u8]>,
        headings: &BTreeMap<String, String>,
    ) -> Result<Self, String> {
        let mut columns: Vec<(&str, Column)> = Vec::new();
        for name in header {
            let name = heading(name)?;
            let own = headings.get(&name.to_lowercase());
            columns.push((name, Column::of(own.map_or(name, String::as_str))));
        }
        understand(&mut columns, headings);
        let mut known: BTreeSet<&Column> = BTreeSet::new();
        for (name, column) in &columns {
            if !known.insert(column) && *column != Column::Number {
                return Err(format!("duplicate column {name}"));
            }
        }
        if !known.contains(&Column::Id) {
            return Err("missing id column: name it id, Kundennummer or 客户编号".to_owned());
        }
        let columns = columns.into_iter().map(|(_, column)| column);
        Ok(Self(columns.collect()))
    }

    /// The things that the columns say of a customer: `id`, `name`, `tier`, `tags`, `number`, `owner`, `client`, and
    /// the names of further fields.
    pub fn names(&self) -> BTreeSet<String> {
        let names = self.0.iter().map(Column::as_str);
        names.map(str::to_owned).collect()
    }

    /// The row at this line of a file.
    ///
    /// # Errors
    /// Why it cannot be taken, in words.
    pub fn line<'f>(
        &self,
        line: u64,
        fields: impl ExactSizeIterator<Item = &'f [u8]>,
    ) -> Result<CustomerLine, String> {
        if fields.len() != self.0.len() {
            let (fields, wanted) = (fields.len(), self.0.len());
            return Err(format!(
                "found {fields} fields, but the header has {wanted}"
            ));
        }
        let mut row = CustomerLine {
            line,
            ..CustomerLine::default()
        };
        let (mut more, mut first_name) = (BTreeMap::new(), "");
        for (column, bytes) in self.0.iter().zip(fields) {
            let text = std::str::from_utf8(bytes).map_err(|_| "invalid UTF-8".to_owned())?;
            let text = text.trim();
            if text.is_empty() {
                continue;
            }
            match column {
                Column::Id => row.id = text.to_owned(),
                Column::Name => row.name = text.to_owned(),
                Column::FirstName => first_name = text,
                Column::Tier => row.tier = Some(text.to_owned()),
                Column::Owner => row.owner = Some(text.to_owned()),
                Column::Client => row.client = Some(text.to_owned()),
                Column::Tags => row.tags = values_in(text),
                Column::Number => row.numbers.extend(values_in(text)),
                Column::Field(name) => {
                    more.insert(name.clone(), text.to_owned());
                }
            }
        }
        row.name = full_name(first_name, row.name);
        row.fields = more;
        Ok(row)
    }
}

/// The name of somebody, from a column of first names and one of names. The latter may have both.
fn full_name(first: &str, name: String) -> String {
    let is_chinese = |text: &str| {
        let mut letters = text.chars();
        letters.all(|letter| ('\u{4e00}'..='\u{9fff}').contains(&letter))
    };
    let has_both = name.starts_with(&format!("{first} ")) || name.ends_with(&format!(" {first}"));
    if first.is_empty() || name == first || has_both {
        name
    } else if name.is_empty() {
        first.to_owned()
    } else if is_chinese(first) && is_chinese(&name) {
        format!("{name}{first}")
    } else {
        format!("{first} {name}")
    }
}

/// The thing of a customer that is in a column of this name: `number` for `phone`. For most names it is a field of the
/// same name.
pub fn customer_column(name: &str) -> String {
    Column::of(name).as_str().to_owned()
}

/// The same for a list that somebody else has made, with headings that are usual elsewhere: `number` for `Telefon`.
pub fn usual_column(name: &str) -> String {
    let column = usual(name).unwrap_or_else(|| Column::of(name));
    column.as_str().to_owned()
}

/// Gives columns with usual headings their meaning, unless the site knows the heading, or another column has the same
/// meaning.
fn understand(columns: &mut [(&str, Column)], headings: &BTreeMap<String, String>) {
    let mut taken: BTreeSet<Column> = columns.iter().map(|(_, column)| column.clone()).collect();
    let is_name = |(name, column): &&(&str, Column)| {
        *column == Column::Name || usual(name) == Some(Column::Name)
    };
    // Beside a last name, another column of names has something else, such as that of the company.
    let is_whole = columns.iter().filter(is_name).count() > 1;
    for (name, column) in columns {
        let is_free = matches!(column, Column::Field(_));
        if !is_free || headings.contains_key(&name.to_lowercase()) {
            continue;
        }
        let meant = usual(name).filter(|meant| match meant {
            Column::FirstName => !is_whole,
            Column::Field(field) => field == EMAIL || headings.contains_key(field),
            Column::Id
            | Column::Name
            | Column::Tier
            | Column::Tags
            | Column::Number
            | Column::Owner
            | Column::Client => true,
        });
        if let Some(meant) = meant
            && (meant == Column::Number || taken.insert(meant.clone()))
        {
            *column = meant;
        }
    }
}

/// The name of the field for e-mail addresses.
const EMAIL: &str = "email";

/// A heading in small letters, without signs and without the number behind it.
fn bare(name: &str) -> String {
    let letters = name.chars().filter(|letter| letter.is_alphanumeric());
    let letters = letters.collect::<String>().to_lowercase();
    letters
        .trim_end_matches(|letter: char| letter.is_ascii_digit())
        .to_owned()
}

/// The meaning of a heading that is usual in lists of customers: English, German and Chinese.
fn usual(name: &str) -> Option<Column> {
    let column = match bare(name).as_str() {
        "customerid" | "customernumber" | "customerno" | "kundennummer" | "kundennr"
        | "kundenid" | "kdnr" | "nr" | "客户编号" | "客户号" | "编号" => Column::Id,
        "fullname" | "customername" | "lastname" | "surname" | "familyname" | "kundenname"
        | "nachname" | "familienname" | "姓名" | "客户姓名" | "客户名称" | "名称" | "姓" => {
            Column::Name
        }
        "firstname" | "givenname" | "forename" | "vorname" | "名" => Column::FirstName,
        "telephone" | "telephonenumber" | "phonenumber" | "mobile" | "mobilephone"
        | "mobilenumber" | "cellphone" | "landline" | "tel" | "telefon" | "telefonnummer"
        | "telefonnr" | "rufnummer" | "festnetz" | "mobil" | "mobilnummer" | "mobiltelefon"
        | "handy" | "handynummer" | "电话" | "电话号码" | "联系电话" | "手机" | "手机号"
        | "手机号码" | "座机" => Column::Number,
        "customertier" | "kundenstufe" | "客户等级" | "会员等级" => Column::Tier,
        "email" | "emailaddress" | "mail" | "emailadresse" | "邮箱" | "电子邮件" | "电子邮箱" => {
            Column::Field(EMAIL.to_owned())
        }
        "town" | "ort" | "stadt" | "wohnort" | "城市" => Column::Field("city".to_owned()),
        _ => return None,
    };
    Some(column)
}

/// The same for lists of purchases and other records. The kind may lack the field.
fn usual_of_record(name: &str) -> Option<&'static str> {
    let column = match bare(name).as_str() {
        "nr" | "编号" => "id",
        "customerid" | "customernumber" | "customerno" | "kunde" | "kundennummer" | "kundennr"
        | "kundenid" | "kdnr" | "客户" | "客户编号" | "客户号" => "customer",
        "produkt" | "artikel" | "产品" => "product",
        "datum" | "kaufdatum" | "日期" => "date",
        "preis" | "价格" | "金额" => "price",
        _ => return None,
    };
    Some(column)
}

/// A name in a header.
fn heading(name: &[u8]) -> Result<&str, String> {
    let name = std::str::from_utf8(name).map_err(|_| "invalid UTF-8 in the header")?;
    let name = name.trim_start_matches('\u{feff}').trim();
    match name {
        "" => Err("a column has no name".to_owned()),
        name => Ok(name),
    }
}

/// The columns of a table of records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordColumns(Vec<String>);

impl RecordColumns {
    /// Reads the names in a header: `id`, `customer`, `client`, and fields of the kind by name or title.
    ///
    /// # Errors
    /// The fault of the header, in words.
    pub fn of<'n>(header: impl IntoIterator<Item = &'n [u8]>, kind: &Kind) -> Result<Self, String> {
        let headings = kind.headings();
        let mut columns: Vec<String> = Vec::new();
        for name in header {
            let name = heading(name)?;
            let own = headings.get(&name.to_lowercase());
            let Some(column) = own.or_else(|| headings.get(usual_of_record(name)?)) else {
                let known: Vec<&str> = kind.fields.iter().map(|one| one.title.as_str()).collect();
                let known = known.join(", ");
                return Err(format!(
                    "record type {} has no field {name}; valid columns: id, customer, client, {known}",
                    kind.name
                ));
            };
            if columns.contains(column) {
                return Err(format!("duplicate column {name}"));
            }
            columns.push(column.clone());
        }
        if !columns.iter().any(|column| column == "id") {
            return Err("missing id column".to_owned());
        }
        Ok(Self(columns))
    }

    /// The things that the columns say of a record.
    pub fn names(&self) -> BTreeSet<String> {
        self.0.iter().cloned().collect()
    }

    /// The row at this line of a file.
    ///
    /// # Errors
    /// Why it cannot be taken, in words.
    pub fn line<'f>(
        &self,
        line: u64,
        fields: impl ExactSizeIterator<Item = &'f [u8]>,
    ) -> Result<RecordLine, String> {
        if fields.len() != self.0.len() {
            let (fields, wanted) = (fields.len(), self.0.len());
            return Err(format!(
                "found {fields} fields, but the header has {wanted}"
            ));
        }
        let mut row = RecordLine {
            line,
            ..RecordLine::default()
        };
        for (column, bytes) in self.0.iter().zip(fields) {
            let text = std::str::from_utf8(bytes).map_err(|_| "invalid UTF-8".to_owned())?;
            let text = text.trim().to_owned();
            match column.as_str() {
                _ if text.is_empty() => {}
                "id" => row.id = text,
                "customer" => row.customer = Some(text),
                "client" => row.client = Some(text),
                _ => drop(row.fields.insert(column.clone(), text)),
            }
        }
        Ok(row)
    }
}

/// A table without its carriage returns. With Windows line ends, its reader would otherwise count the next
/// row's line too early.
#[derive(Debug)]
pub struct UnixLines<R>(pub R);

impl<R: Read> Read for UnixLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        loop {
            let read = self.0.read(buffer)?;
            let mut kept = 0;
            for place in 0..read {
                if buffer[place] != b'\r' {
                    buffer.swap(kept, place);
                    kept += 1;
                }
            }
            if kept > 0 || read == 0 {
                return Ok(kept);
            }
        }
    }
}

/// `number`, `numbers`, `number2`, `phone`, `phone_2` …
fn is_number(name: &str) -> bool {
    let stem = name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '_');
    matches!(stem, "number" | "numbers" | "phone" | "phones")
}

/// The values in a text that has several, between `,`, `;` or `|`.
pub fn values_in(text: &str) -> Vec<String> {
    let values = text.split([',', ';', '|']).map(str::trim);
    values
        .filter(|value| !value.is_empty())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::KindField;
    use super::*;

    fn kind(fields: &[(&str, &str)]) -> Kind {
        let fields = fields.iter().map(|(name, title)| KindField {
            name: (*name).to_owned(),
            title: (*title).to_owned(),
            ..KindField::default()
        });
        Kind {
            name: "purchase".to_owned(),
            fields: fields.collect(),
            ..Kind::default()
        }
    }

    fn header<'h>(names: &[&'h str]) -> Vec<&'h [u8]> {
        names.iter().map(|name| name.as_bytes()).collect()
    }

    #[test]
    fn usual_headings_are_understood_in_three_languages() {
        let site = kind(&[("city", "City")]);
        let read = |names: &[&str], cells: &[&str]| {
            let columns = CustomerColumns::of(header(names), &site.headings()).expect("a header");
            let row = columns.line(2, header(cells).into_iter()).expect("a row");
            (row.id, row.name, row.numbers.len(), row.fields)
        };
        let german = [
            "Kunden-Nr.",
            "Vorname",
            "Nachname",
            "Telefon",
            "Mobil",
            "Ort",
            "E-Mail",
        ];
        let (id, name, numbers, fields) =
            read(&german, &["7", "Anna", "Meyer", "1", "2", "Köln", "a@b"]);
        assert_eq!(
            (id.as_str(), name.as_str(), numbers),
            ("7", "Anna Meyer", 2)
        );
        assert_eq!(
            (fields["city"].as_str(), fields["email"].as_str()),
            ("Köln", "a@b")
        );
        let (_, name, numbers, _) = read(&["编号", "姓", "名", "手机"], &["8", "王", "伟", "3"]);
        assert_eq!((name.as_str(), numbers), ("王伟", 1));
        for (names, cells, wanted) in [
            (
                &["id", "Name", "Vorname"],
                &["9", "Meyer", "Anna"],
                "Anna Meyer",
            ),
            (
                &["id", "Name", "First name"],
                &["9", "Anna Meyer", "Anna"],
                "Anna Meyer",
            ),
        ] {
            assert_eq!(read(names, cells).1, wanted);
        }
        let company = ["id", "name", "Vorname", "Nachname"];
        let (_, name, _, fields) = read(&company, &["9", "Meyer AG", "Anna", "Meyer"]);
        assert_eq!((name.as_str(), fields.len()), ("Meyer AG", 2), "{fields:?}");
        let bought = kind(&[("date", "Date"), ("price", "Price")]);
        let names = header(&["Nr", "Kundennummer", "Datum", "Preis"]);
        let columns = RecordColumns::of(names, &bought).expect("a header");
        assert_eq!(columns.0, ["id", "customer", "date", "price"]);
    }

    #[test]
    fn columns_are_named_by_titles_or_names() {
        let own = kind(&[
            ("id", "Kundennummer"),
            ("number", "Telefon"),
            ("city", "Ort"),
        ]);
        let names = header(&["KUNDENNUMMER", "Telefon", "ort", "Note"]);
        let columns = CustomerColumns::of(names, &own.headings()).expect("a header");
        let row = columns.line(2, header(&["7", "1;2", "Köln", "x"]).into_iter());
        let row = row.expect("a row");
        assert_eq!((row.id.as_str(), row.numbers.len()), ("7", 2));
        assert_eq!(
            (row.fields["city"].as_str(), row.fields["Note"].as_str()),
            ("Köln", "x")
        );
        let own = Kind {
            name: "customer".to_owned(),
            ..kind(&[("animal", "Tier")])
        };
        let columns = CustomerColumns::of(header(&["id", "tier"]), &own.headings());
        let names = columns.expect("a header").names();
        assert!(names.contains("tier"), "no title takes it: {names:?}");
        let bought = kind(&[("customer", "Kunde"), ("price", "Preis")]);
        let names = header(&["id", "Kunde", "Preis"]);
        let columns = RecordColumns::of(names, &bought).expect("a header");
        let row = columns.line(2, header(&["P1", "7", " 5 "]).into_iter());
        let row = row.expect("a row");
        assert_eq!(
            (row.customer.as_deref(), row.fields["price"].as_str()),
            (Some("7"), "5")
        );
        for (names, words) in [
            (&["id", "colour"][..], "has no field colour"),
            (&["id", "price", "Preis"], "duplicate column"),
            (&["price"], "missing id column"),
        ] {
            let why = RecordColumns::of(header(names), &bought).expect_err(words);
            assert!(why.contains(words), "{why}");
        }
    }
}
