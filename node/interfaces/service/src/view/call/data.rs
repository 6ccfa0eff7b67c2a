//! Call data as the API shows it.

use strowger_model::call::data::Variables;
use strowger_model::call::segment::Segment;
use strowger_model::ivr::flow::MenuVisit;
use strowger_model::site::Script;

/// The variables of a call, and its menus and flows with the caller's menu choices as `ivr_path`.
/// Input to a flow is omitted, because its variable may be private.
/// The path ends at the first conversation, so it has no survey answers.
pub(crate) fn call_data(variables: &Variables, menus: &[MenuVisit], segments: &[Segment]) -> Variables {
    let first_talk = segments.iter().find(|segment| segment.is_talk());
    let visits = menus
        .iter()
        .filter(|visit| visit.script.mailbox().is_none() && first_talk.is_none_or(|talk| visit.from <= talk.from));
    let path: Vec<String> = visits
        .map(|visit| {
            let script = visit.script.to_string();
            let name = script.split_once(':').map_or(script.as_str(), |(_, name)| name);
            match visit.keys.is_empty() || !matches!(visit.script, Script::Menu(_)) {
                true => name.to_owned(),
                false => format!("{name} ({})", visit.keys.join(", ")),
            }
        })
        .collect();
    let mut data = variables.clone();
    if !path.is_empty() {
        data.entry("ivr_path".to_owned()).or_insert_with(|| path.join(" > "));
    }
    data
}

#[cfg(test)]
mod tests {
    use strowger_model::call::LegRole;
    use strowger_model::time::TimeMs;

    use super::*;

    #[test]
    fn ivr_path_has_menu_choices_but_no_flow_input() {
        let visit = |script, keys: &str| MenuVisit {
            script,
            party: LegRole::Caller,
            from: TimeMs(0),
            to: None,
            keys: vec![keys.to_owned()],
            collects: false,
            bots: Vec::new(),
        };
        let menus = [visit(Script::Menu("main".into()), "2"), visit(Script::Flow("birthday".into()), "19700101")];
        let data = call_data(&Variables::new(), &menus, &[]);
        assert_eq!(data["ivr_path"], "main (2) > birthday");
    }
}
