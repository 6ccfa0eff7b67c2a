//! Extensions and voicemail boxes that are not defined in the site file itself, but in a CSV table that it references
//! or by an import.

use strowger_formats::table::pbx::User;
use strowger_model::ids::Extension;
use strowger_platform::operator_error::OperatorError;
use toml_edit::Table;

use super::{Draft, Objects, Values, document, object_names, schema, string};
use crate::users;

struct Row {
    number: String,
    extension: Values,
    mailbox: Option<Values>,
    /// The index of its `[[extension]]` section, and the table's path; `None` if imported.
    source: Option<(usize, String)>,
}

fn values_from<const N: usize>(pairs: [(&str, &Option<String>); N]) -> Values {
    let pairs = pairs.into_iter();
    pairs.filter_map(|(key, value)| Some((key.to_owned(), value.clone()?.into()))).collect()
}

fn unlisted(is_set: bool) -> Option<(String, serde_json::Value)> {
    is_set.then(|| ("unlisted".to_owned(), true.into()))
}

impl Draft {
    /// The paths of the extension tables.
    pub fn table_paths(&self) -> Vec<String> {
        let entries = document::entries(&self.document, "extension");
        entries.iter().filter_map(|values| Some(string(values, "file")?.to_owned())).collect()
    }

    pub(super) fn row_objects(&self, section: &str) -> Result<Objects, OperatorError> {
        Ok(match section {
            "extension" => self.rows()?.into_iter().map(|row| (row.number, row.extension)).collect(),
            "mailbox" => self.rows()?.into_iter().filter_map(|row| Some((row.number, row.mailbox?))).collect(),
            _ => Objects::new(),
        })
    }

    /// If the extension is defined by a table row or an import, moves its definition into the site file. The password
    /// is stored separately and stays valid.
    pub(super) fn detach_row(&mut self, number: &str) -> Result<(), OperatorError> {
        let Some(row) = self.rows()?.into_iter().find(|row| row.number == number) else {
            return Ok(());
        };
        self.imported.remove(&Extension::from(number));
        if let Some((index, path)) = row.source {
            let mut rest = self.users(&path)?;
            rest.retain(|user| user.extension != number);
            if rest.is_empty() {
                document::remove(&mut self.document, "extension", index)?;
            }
            let table = users::to_csv(&rest).ok_or_else(|| document::malformed("extension"))?;
            self.files.insert(path, table);
        }
        for (section, values) in [("extension", Some(row.extension)), ("mailbox", row.mailbox)] {
            let section = schema::section(section)?;
            let is_defined = self.objects(section)?.contains_key(number);
            let Some(values) = values.filter(|_| !is_defined) else {
                continue;
            };
            let mut table = Table::new();
            object_names::assign(section, &mut table, number, &self.site);
            for (key, value) in &values {
                document::set(&mut table, key, value);
            }
            document::append(&mut self.document, section.name, table)?;
        }
        Ok(())
    }

    fn rows(&self) -> Result<Vec<Row>, OperatorError> {
        let imported = self.imported.iter().map(|(number, (spec, mailbox))| Row {
            number: number.to_string(),
            extension: values_from([
                ("name", &spec.name),
                ("caller_id", &spec.caller_id),
                ("pickup", &spec.pickup),
                ("emergency_caller_id", &spec.emergency_caller_id),
                ("record", &spec.record.map(|rule| rule.as_str().to_owned())),
            ])
            .into_iter()
            .chain(unlisted(spec.is_unlisted))
            .collect(),
            mailbox: mailbox.as_ref().map(|spec| values_from([("pin", &spec.pin), ("email", &spec.email)])),
            source: None,
        });
        let mut rows: Vec<Row> = imported.collect();
        for (index, mut shared) in document::entries(&self.document, "extension").into_iter().enumerate() {
            let Some(serde_json::Value::String(path)) = shared.remove("file") else {
                continue;
            };
            for user in self.users(&path)? {
                let mut extension = shared.clone();
                extension.extend(values_from([
                    ("name", &user.name),
                    ("caller_id", &user.caller_id),
                    ("pickup", &user.pickup),
                    ("emergency_caller_id", &user.emergency_caller_id),
                    ("record", &user.record.map(str::to_owned)),
                ]));
                extension.extend(unlisted(user.is_unlisted));
                rows.push(Row {
                    extension,
                    mailbox: user.voicemail.then(|| values_from([("pin", &user.pin), ("email", &user.email)])),
                    number: user.extension,
                    source: Some((index, path.clone())),
                });
            }
        }
        Ok(rows)
    }

    fn users(&self, path: &str) -> Result<Vec<User>, OperatorError> {
        let bytes = self.files.get(path).ok_or_else(|| document::malformed("extension"))?;
        Ok(users::read_table(&self.site, path, bytes)?.0)
    }
}
