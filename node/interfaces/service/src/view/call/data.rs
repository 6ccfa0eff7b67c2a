//! Call data as the API shows it.

use strowger_model::call::data::Variables;
use strowger_model::call::segment::Segment;
use strowger_model::ivr::flow::IvrSession;
use strowger_model::site::Script;

/// The variables of a call, and its menus and flows with the caller's menu choices as `ivr_path`.
/// Input to a flow is omitted, because its variable may be private.
/// The path ends at the first conversation, so it has no survey answers.
pub(crate) fn call_data(variables: &Variables, menus: &[IvrSession], segments: &[Segment]) -> Variables {
    let first_connected = segments.iter().find(|segment| segment.is_connected());
    let sessions = menus.iter().filter(|session| {
        session.script.mailbox().is_none() && first_connected.is_none_or(|connected| session.from <= connected.from)
    });
    let path: Vec<String> = sessions
        .map(|session| {
            let script = session.script.to_string();
            let name = script.split_once(':').map_or(script.as_str(), |(_, name)| name);
            match session.inputs.is_empty() || !matches!(session.script, Script::Menu(_)) {
                true => name.to_owned(),
                false => format!("{name} ({})", session.inputs.join(", ")),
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
        let session = |script, keys: &str| IvrSession {
            script,
            party: LegRole::Caller,
            from: TimeMs(0),
            to: None,
            inputs: vec![keys.to_owned()],
            is_retrieval: false,
            bots: Vec::new(),
            codes_accepted: None,
        };
        let menus = [session(Script::Menu("main".into()), "2"), session(Script::Flow("birthday".into()), "19700101")];
        let data = call_data(&Variables::new(), &menus, &[]);
        assert_eq!(data["ivr_path"], "main (2) > birthday");
    }
}
