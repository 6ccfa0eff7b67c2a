//! Built-in customer attributes and multi-value columns.

/// The built-in attribute that this name is reserved for, such as `number` for `phone2`; otherwise the name itself.
pub fn customer_column(name: &str) -> String {
    let lower = name.to_ascii_lowercase();
    let stem = lower.trim_end_matches(|char: char| char.is_ascii_digit() || char == '_');
    match lower.as_str() {
        "id" | "name" | "tier" | "tags" | "owner" | "client" => lower,
        "tag" => "tags".to_owned(),
        _ if matches!(stem, "number" | "numbers" | "phone" | "phones") => "number".to_owned(),
        _ => name.to_owned(),
    }
}

/// Splits a list separated by `,`, `;` or `|`.
pub fn split_values(text: &str) -> Vec<String> {
    let values = text.split([',', ';', '|']).map(str::trim);
    values.filter(|value| !value.is_empty()).map(str::to_owned).collect()
}
