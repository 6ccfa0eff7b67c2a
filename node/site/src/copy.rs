//! Tables of customers that the exchange copies by itself, as a site file names them.

use axum::http::Uri;
use strowger_core::ids::CopyName;
use strowger_core::site::{CopyFrom, CopySpec};
use strowger_platform::fault::{Fault, code};
use strowger_platform::toml_reader::At;

use super::credential::{api_token, single_line};
use super::keys::{SiteKey, fill};
use super::look_up::{authority_words, certificates, check_address, is_open};
use super::read::{Part, Reading, duplicate, named, wrong};
use super::words;
use crate::limits;

type CopyKey = SiteKey<CopySpec>;

pub(super) const COPY: &[CopyKey] = &[
    CopyKey::apart("name", "\"people\"", "name shown in lists and alarms").since(1).needed(),
    CopyKey::text(
        "url",
        "\"https://erp.example/customers.csv\"",
        "URL of the [customer file](../supervisors/customer-import.md) to sync",
        |_, spec, text| {
            check_url(&text)?;
            spec.from = CopyFrom::Url(text.value);
            Ok(())
        },
    ).since(1)
    .shown(|spec| match &spec.from {
        CopyFrom::Url(url) => url.clone(),
        CopyFrom::File(_) | CopyFrom::Line(_) => "none".to_owned(),
    }),
    CopyKey::text(
        "path",
        "\"customers.csv\"",
        "file in `copies` under the data directory; required on every node, since any node may run the sync",
        |_, spec, text| {
            check_path(&text)?;
            spec.from = CopyFrom::File(text.value);
            Ok(())
        },
    ).since(1)
    .instead_of("url")
    .shown(|spec| match &spec.from {
        CopyFrom::File(name) => name.clone(),
        CopyFrom::Url(_) | CopyFrom::Line(_) => "none".to_owned(),
    }),
    CopyKey::text(
        "line",
        "\"192.0.2.70:4780\"",
        "host and port of a [line protocol](../integrators/line-protocol.md) server, such as the SQL connector",
        |_, spec, text| {
            check_address(&text)?;
            spec.from = CopyFrom::Line(text.value);
            Ok(())
        },
    ).since(1)
    .instead_of("path")
    .shown(|spec| match &spec.from {
        CopyFrom::Line(address) => address.clone(),
        CopyFrom::Url(_) | CopyFrom::File(_) => "none".to_owned(),
    }),
    CopyKey::apart(
        "secret_file",
        "\"orders.secret\"",
        "file containing only the bearer token for `url` or the shared secret for `line`; stored \
         encrypted and never displayed",
    ).since(1)
    .shown(|spec| words::secret(spec.has_secret)),
    CopyKey::text(
        "ca_file",
        "\"company-ca.pem\"",
        "CA certificates (PEM) that replace the default trust store; with `line`, also enables TLS",
        |reading, spec, path| {
            spec.authorities = Some(certificates(&path, reading.attachment(&path)?)?);
            Ok(())
        },
    ).since(1)
    .shown(|spec| authority_words(spec.authorities.as_ref())),
    CopyKey::text(
        "items",
        "\"results\"",
        "reads `url` as JSON: path of the customer array, or `.` for the whole response",
        |_, spec, text| {
            spec.json.items = Some(single_line(text)?);
            Ok(())
        },
    ).since(2)
    .shown(|spec| words::optional(spec.json.items.as_ref())),
    CopyKey::own(
        "fields",
        "{id = \"id\", name = \"properties.lastname\"}",
        "path of each column within an item; by default, its fields are the columns",
        |_, spec, part| {
            for (column, path) in part.named_texts("fields")? {
                spec.json.fields.insert(column.value, single_line(path)?);
            }
            Ok(())
        },
    ).since(2)
    .needs("items")
    .shown(|spec| words::list(spec.json.fields.iter().map(|(column, path)| format!("{column}={path}")))),
    CopyKey::text(
        "next_page",
        "\"paging.next.after\"",
        "path of the next page's URL or cursor; see [pagination](../integrators/crm-sync.md#pagination)",
        |_, spec, text| {
            spec.json.next_page = Some(single_line(text)?);
            Ok(())
        },
    ).since(2)
    .needs("items")
    .shown(|spec| words::optional(spec.json.next_page.as_ref())),
    CopyKey::text(
        "page_parameter",
        "\"after\"",
        "query parameter for the cursor or, without `next_page`, the page number",
        |_, spec, text| {
            spec.json.page_parameter = Some(single_line(text)?);
            Ok(())
        },
    ).since(2)
    .needs("items")
    .shown(|spec| words::optional(spec.json.page_parameter.as_ref())),
    CopyKey::seconds(
        "every_s",
        "900",
        60..=604_800,
        "interval from the end of one sync to the start of the next",
        |spec| &mut spec.every_ms,
    ).since(1),
];

/// Checks the address of a file.
fn check_url(text: &At<String>) -> Result<(), Fault> {
    let uri = text.value.parse::<Uri>().unwrap_or_default();
    let is_plain = uri
        .authority()
        .is_some_and(|host| !host.as_str().contains('@'));
    if is_plain && ["http", "https"].contains(&uri.scheme_str().unwrap_or_default()) {
        return Ok(());
    }
    let next = "use a URL such as https://erp.example/customers.csv";
    Err(wrong(text, "a valid URL", next))
}

/// Checks the name of a file. It must not lead out of the folder for such files: the exchange could be made to
/// read its own keys.
fn check_path(text: &At<String>) -> Result<(), Fault> {
    let name = text.value.as_str();
    let leads = name.starts_with('.') || name.contains(['/', '\\']);
    if (1..=255).contains(&name.len()) && !leads && !name.contains(char::is_control) {
        return Ok(());
    }
    let next = "put the file in `copies` under the data directory and give only its name";
    Err(wrong(text, "a valid file name", next))
}

impl Reading<'_> {
    /// Reads `[[copy]]`.
    pub(super) fn copy(&mut self, mut part: Part<'_, '_>) -> Result<(), Fault> {
        let mut spec = CopySpec::default();
        fill(&[COPY], self, &mut part, &mut spec)?;
        let name = named(&mut part, "name")?;
        let own = CopyName::from(name.value.as_str());
        let fault = |what: &str, next: &str, place: String| {
            Err(Fault::new(code::SITE_VALUE, what, next).at(place))
        };
        if let Some(place) = part.written("items")
            && !matches!(spec.from, CopyFrom::Url(_))
        {
            return fault("`items` applies only to `url`", "remove it", place);
        }
        if let Some(place) = part.written("fields")
            && !spec.json.fields.contains_key("id")
        {
            return fault(
                "`fields` has no `id`",
                "add the path of the customer ID",
                place,
            );
        }
        let guarded = ["secret_file", "ca_file"].map(|key| part.written(key));
        if let Some(place) = guarded.into_iter().flatten().next()
            && matches!(spec.from, CopyFrom::File(_))
        {
            let what = "`secret_file` and `ca_file` do not apply to a local file";
            return fault(what, "remove it, or use `url` or `line`", place);
        }
        if let Some(path) = part.text("secret_file")? {
            if matches!(&spec.from, CopyFrom::Url(url) if is_open(url)) {
                let what = "the secret would be sent unencrypted";
                return fault(what, "use an https URL", path.place);
            }
            let secret = api_token(&path, self.attachment(&path)?)?;
            self.read.look_ups.insert(own.secret(), secret);
            spec.has_secret = true;
        } else if let Some(place) = part.written("line") {
            let what = "`line` requires a shared secret";
            let next = "add secret_file and configure the same secret on the server";
            return fault(what, next, place);
        }
        let copies = &mut self.read.site.copies;
        if copies.len() >= limits::COPIES_MAX {
            let next = format!("use at most {}", limits::COPIES_MAX);
            return fault("too many CRM syncs", &next, name.place);
        }
        let known = copies.insert(own, spec);
        known.map_or(Ok(()), |_| Err(duplicate("CRM sync", &name)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::{SiteRead, read};
    use super::*;

    /// A site that has a table with these lines copied.
    fn site(lines: &str) -> Result<SiteRead, Fault> {
        let text = format!(
            "[cluster]\nservice_addresses = [\"192.0.2.10\"]\n[tenant]\nname = \"t\"\n\
             domain = \"t.invalid\"\n[[copy]]\nname = \"people\"\n{lines}\n"
        );
        let files = BTreeMap::from([("own.secret".to_owned(), b"geheim\n".to_vec())]);
        read("site.toml", &text, &files)
    }

    #[test]
    fn tables_are_copied_from_each_kind_of_place() {
        for (lines, from, has_secret) in [
            (
                "url = \"https://erp.example/c.csv?a=1\"\nsecret_file = \"own.secret\"",
                CopyFrom::Url("https://erp.example/c.csv?a=1".to_owned()),
                true,
            ),
            (
                "path = \"c.csv\"",
                CopyFrom::File("c.csv".to_owned()),
                false,
            ),
            (
                "line = \"[::1]:4780\"\nsecret_file = \"own.secret\"",
                CopyFrom::Line("[::1]:4780".to_owned()),
                true,
            ),
        ] {
            let read = site(lines).expect(lines);
            let name = CopyName::from("people");
            let spec = &read.site.copies[&name];
            assert_eq!((&spec.from, spec.has_secret), (&from, has_secret));
            assert_eq!(read.look_ups.contains_key(&name.secret()), has_secret);
            assert_eq!(read.site.hosts_with_secret().len(), read.look_ups.len());
        }
    }

    #[test]
    fn mistakes_in_copies_are_told() {
        for (lines, words) in [
            ("every_s = 900", "requires either `url` or `path` or `line`"),
            ("path = \"../cluster.key\"", "not a valid file name"),
            ("path = \"/etc/passwd\"", "not a valid file name"),
            (
                "path = \"c.csv\"\nsecret_file = \"own.secret\"",
                "do not apply to a local file",
            ),
            ("url = \"ftp://erp.example/c.csv\"", "not a valid URL"),
            (
                "url = \"https://me:pw@erp.example/c.csv\"",
                "not a valid URL",
            ),
            (
                "url = \"http://erp.example/c.csv\"\nsecret_file = \"own.secret\"",
                "secret would be sent unencrypted",
            ),
            ("line = \"h:4780\"", "requires a shared secret"),
            ("path = \"c.csv\"\nevery_s = 5", "every_s"),
        ] {
            let told = site(lines).map(|_| ()).expect_err(lines).to_string();
            assert!(told.contains(words), "{lines}: {told}");
        }
    }
}
