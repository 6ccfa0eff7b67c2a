//! The descriptions of event fields.

/// Each line has a name and its description. `FAMILY.NAME` or `TYPE.NAME` overrides a plain name.
const DESCRIPTIONS: &str = include_str!("event_fields.txt");

pub fn description(event: &str, field: &str) -> Option<&'static str> {
    let family = event.split('.').next().unwrap_or_default();
    let find = |key: String| DESCRIPTIONS.lines().find_map(|line| line.strip_prefix(&key)?.strip_prefix(' '));
    [format!("{event}.{field}"), format!("{family}.{field}"), field.to_owned()].into_iter().find_map(find)
}
