//! Agent scripts on text channels.

use crate::conversation::ConversationRow;
use crate::desktop::notes::AgentScriptPath;
use crate::state::State;
use crate::state::command::Rejection;

impl State {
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
            at: self.meta.now,
        };
        row.script = (!path.answers.is_empty()).then(|| Box::new(path));
        Ok(())
    }
}
