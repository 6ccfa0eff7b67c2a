//! Customer lists in the layouts of other products.

use strowger_api::{CustomerLine, Kind, KindField};
use strowger_formats::table::Table;
use strowger_formats::table::crm::{self, CustomerColumns};

use super::options;

/// Parses the first customer, for a site that declares these fields and titles.
fn customer(text: &str, declared: &[(&str, &str)]) -> CustomerLine {
    let fields = declared.iter().map(|(name, title)| KindField {
        name: name.to_string(),
        title: title.to_string(),
        ..KindField::default()
    });
    let (schema, options) =
        (crm::customer_schema(&Kind { fields: fields.collect(), ..Kind::default() }), options("49"));
    let table = Table::open(&text.as_bytes().into(), &schema, &options).expect(text);
    let row = table.rows().flatten().next().expect(text);
    CustomerColumns::from_table(&table, &options.locale).parse_row(&row).expect(text)
}

#[test]
fn third_party_exports_are_parsed() {
    for (text, expected) in [
        ("First Name,Last Name,Phone 1 - Label,Phone 1 - Value\nIda,Roth,Mobile,1 ::: 2", "|Ida Roth|1,2"),
        (
            "First Name,Middle Name,Last Name,Business Fax,Business Phone 2,Car Phone,Assistant's Phone\nIda,B.,Roth,9,1,2,8",
            "|Ida B. Roth|1,2",
        ),
        ("Id,AccountId,FirstName,LastName,MobilePhone,OtherPhone\n003A,001B,Ida,Roth,1,2", "003A|Ida Roth|1,2"),
        ("Record ID,Last Name,Mobile Phone Number,Hotel\n7,Roth,1,9", "7|Roth|1"),
        ("lead_id,phone_code,phone_number,last_name\n7,44,2079460000,Roth", "7|Roth|+44 2079460000"),
        ("Kunden-Nr.;Vorname;Name;Telefon (privat);Handy\n7;Ida;Roth;1;n/a", "7|Ida Roth|1"),
        ("编号,姓,名,手机号码\n8,王,伟,3", "8|王伟|3"),
        ("id,Name,First name\n9,Ida Roth,Ida", "9|Ida Roth|"),
        ("id,name,Vorname,Nachname\n9,Roth AG,Ida,Roth", "9|Roth AG|"),
        (
            "BEGIN:VCARD\nFN:Roth\\, I\n da\nitem1.TEL;VALUE=uri:tel:+1\nTEL;TYPE=fax:9\nTEL:2\nEND:VCARD",
            "|Roth, Ida|+1,2",
        ),
        ("BEGIN:VCARD\nN;CHARSET=ISO-8859-1;ENCODING=QUOTED-PRINTABLE:R=F6=\nth;Ida\nEND:VCARD", "|Ida Röth|"),
    ] {
        let found = customer(text, &[]);
        assert_eq!(format!("{}|{}|{}", found.id, found.name, found.numbers.join(",")), expected);
    }
}

#[test]
fn headings_match_field_names_before_titles() {
    let found =
        customer("KTO,ort,tier,E-Mail,Note\n7,Köln,gold,a@b,x", &[("id", "Kto"), ("city", "City"), ("animal", "Tier")]);
    assert_eq!((found.id.as_str(), found.tier.as_deref()), ("7", Some("gold")));
    assert_eq!(Vec::from_iter(found.fields.keys()), ["Note", "city", "email"]);
}

#[test]
fn any_dnc_value_except_no_forbids_calls() {
    for (value, expected) in [("true", true), ("2025-03-04", true), ("FALSE", false), ("0", false), ("", false)] {
        let found = customer(&format!("id,Do Not Call\n1,{value}"), &[]);
        assert_eq!(crm::forbids_calls(&found.fields), expected, "{value}");
    }
}
