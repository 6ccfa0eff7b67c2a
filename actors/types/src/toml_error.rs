//! Improves the TOML parser's error messages for duplicate keys and curly quotes.

/// Typographic quotes, which word processors and web pages substitute for straight ones.
const CURLY_QUOTES: [char; 6] = ['“', '”', '„', '‘', '’', '‚'];

/// Maximum characters of a key quoted in a message.
const KEY_CHARS_MAX: usize = 60;

/// Describes a parse error. `message` and the byte `offset` come from the parser.
pub fn explain_toml_error(text: &str, offset: Option<usize>, message: &str) -> String {
    let message = message.lines().collect::<Vec<_>>().join(", ");
    let Some(before) = offset.and_then(|offset| text.get(..offset)) else {
        return message;
    };
    let line_start = before.rfind('\n').map_or(0, |end| end + 1);
    let line = text[line_start..].lines().next().unwrap_or_default().trim();
    let (key, value) = line.split_once('=').unwrap_or((line, ""));
    let key: String = key.trim().chars().take(KEY_CHARS_MAX).collect();
    if message == "duplicate key" {
        return match key.starts_with('[') {
            true => format!("duplicate table {key}: move its keys to the first one and remove this header"),
            false => format!("duplicate key `{key}`: remove one of them"),
        };
    }
    let value = value.trim_start_matches([' ', '[', '{']);
    if value.starts_with(CURLY_QUOTES) {
        return format!("the value of `{key}` has curly quotes: use straight quotes, as in \"…\"");
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explains_duplicate_keys_and_curly_quotes() {
        let text = "[tenant]\nname = \"a\"\nname = \"b\"\n[tenant]\ncity = „Köln“\n";
        for (needle, message, expected) in [
            ("name = \"b\"", "duplicate key", "duplicate key `name`"),
            ("tenant]\ncity", "duplicate key", "duplicate table [tenant]"),
            ("„Köln", "string values must be quoted", "straight quotes"),
            ("name = \"a\"", "something\nelse", "something, else"),
        ] {
            let explanation = explain_toml_error(text, text.find(needle), message);
            assert!(explanation.contains(expected), "{explanation}");
        }
        assert_eq!(explain_toml_error(text, None, "no"), "no");
    }
}
