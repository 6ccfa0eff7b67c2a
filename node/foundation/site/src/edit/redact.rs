//! Redacts the site text for auditors, hiding the same secrets as the version history.

use strowger_platform::masking::HIDDEN;
use toml::{Table, Value};

use super::version_diff::{is_secret_key, without_credentials};

/// Removes PINs, the credentials in URLs, and comments, which may quote either. `None` if the text is not TOML.
pub fn redact_site_text(text: &str) -> Option<String> {
    let mut site: Table = text.parse().ok()?;
    redact_table(&mut site);
    toml::to_string(&site).ok()
}

fn redact_table(table: &mut Table) {
    let is_secure_dtmf = table.contains_key("secret");
    for (key, value) in table.iter_mut() {
        if is_secret_key(key) || is_secure_dtmf && key == "is" {
            *value = Value::from(HIDDEN);
        } else {
            redact_value(value);
        }
    }
}

fn redact_value(value: &mut Value) {
    match value {
        Value::String(text) => *text = without_credentials(text),
        Value::Array(items) => items.iter_mut().for_each(redact_value),
        Value::Table(table) => redact_table(table),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacted_site_has_no_secret() {
        let text = "[[room]]\nname = 'board' # was 4711\nmoderator_pin = '4711'\n\
            [[flow]]\nsteps = [{secret = true, is = '4711'}]\n[[webhook]]\nurl = 'https://a.example/4711'\n";
        let redacted = redact_site_text(text).expect("TOML");
        assert!(redacted.contains("board") && redacted.contains("a.example"), "{redacted}");
        assert!(!redacted.contains("4711"), "{redacted}");
    }
}
