//! Agent scripts, and the paths that calls took through them.

use strowger_api as api;
use strowger_model::conversation::ConversationRow;
use strowger_model::desktop::notes::{AgentScriptPath, WrapUpSummary};
use strowger_model::ids::AgentId;
use strowger_model::site::{AgentScriptStep, Site};

pub(crate) fn script(site: &Site, name: &str) -> Option<api::DeskScript> {
    let steps = site.desktop.agent_scripts.get(name)?.steps.iter();
    let step = |step: &AgentScriptStep| api::DeskStep {
        id: step.id.clone(),
        say: step.say.clone(),
        choices: step
            .choices
            .iter()
            .map(|choice| api::DeskChoice { label: choice.label.clone(), next_step: choice.go.clone() })
            .collect(),
    };
    Some(api::DeskScript { name: name.to_owned(), steps: steps.map(step).collect() })
}

/// The script of a conversation's queue, and its answers unless a script change has invalidated them.
pub(crate) fn conversation_script(site: &Site, row: &ConversationRow) -> Option<(api::DeskScript, Vec<String>)> {
    let name = site.queues.get(&row.queue)?.agent_script.as_ref();
    let name = name.filter(|name| site.can_use_script(row.client.as_ref(), name))?;
    let spec = site.desktop.agent_scripts.get(name)?;
    let path = row.script.as_ref();
    let path = path.filter(|path| path.script == *name && spec.is_valid_path(&path.answers));
    let answers = path.map(|path| path.answers.clone()).unwrap_or_default();
    Some((script(site, name)?, answers))
}

/// The script paths of the selected agents.
pub(crate) fn script_paths(
    summary: &WrapUpSummary,
    includes: impl Fn(Option<&AgentId>) -> bool,
) -> Vec<api::CallScriptPath> {
    let paths = summary.script_paths.iter();
    let paths = paths.filter(|path| includes(path.agent.as_ref()));
    let path = |path: &AgentScriptPath| api::CallScriptPath {
        script: path.script.clone(),
        answers: path.answers.clone(),
        agent: path.agent.as_ref().map(ToString::to_string),
        by: path.by.clone(),
        at: path.at.into(),
    };
    paths.map(path).collect()
}
