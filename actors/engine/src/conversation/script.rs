//! Agent scripts on text channels.

use strowger_model::command::Rejection;
use strowger_model::conversation::ConversationRow;
use strowger_model::desktop::notes::AgentScriptPath;

use crate::Engine;

impl Engine {
    pub(super) fn answer_script(
        &self,
        row: &mut ConversationRow,
        name: String,
        answers: Vec<String>,
    ) -> Result<(), Rejection> {
        if row.closed().is_some() {
            return Err(Rejection::Conflict(format!("{} is closed", row.id)));
        }
        self.check_script_path(&row.tenant, row.client.as_ref(), &name, &answers)?;
        let path = AgentScriptPath {
            guide: name,
            answers,
            by: self.writer_name(row.agent.as_ref()),
            agent: row.agent.clone(),
            at: self.state.meta.now,
        };
        row.script = (!path.answers.is_empty()).then(|| Box::new(path));
        Ok(())
    }
}
