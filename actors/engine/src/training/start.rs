//! Rings a trainee.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::command::{Dial, Rejection, Reply};
use strowger_model::ids::{AgentId, TenantKey};
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;
use strowger_model::site::RecordRule;
use strowger_model::training::{TRAINING, Training};

use crate::Engine;
use crate::pbx::click_to_dial::DialPurpose;

impl Engine {
    /// Rings the phone at which the trainee is signed in, or else the trainee's own extension.
    pub(crate) fn start_training(
        &mut self,
        rows: &dyn Rows,
        key: TenantKey<AgentId>,
        scenario: String,
    ) -> Result<Reply, Rejection> {
        let row = self.state.agents.get(&key);
        let (tenant, agent) = key;
        let site = self.site(&tenant).filter(|site| site.training.contains_key(&scenario));
        let site = site.ok_or_else(|| Rejection::NotFound(format!("training scenario {scenario}")))?;
        let spec = site.agents.get(&agent).ok_or_else(|| Rejection::NotFound(format!("agent {agent}")))?;
        let rejection = |reason: &str| Rejection::Conflict(format!("agent {agent} {reason}"));
        if spec.record == Some(RecordRule::Never) {
            return Err(rejection("has record = \"never\", and training calls are recorded"));
        }
        let current = row.filter(|row| row.signed_in).and_then(|row| row.extension.clone());
        let extension = current
            .or_else(|| spec.extension.clone())
            .ok_or_else(|| rejection("must sign in at an extension first"))?;
        let station = (tenant.clone(), extension.clone());
        if self.signed_in_at(&station).is_some_and(|other| other != agent) {
            return Err(rejection("must sign in first: another agent is using the extension"));
        }
        if self.state.extension_calls.contains_key(&station)
            || row.is_some_and(|row| row.activity != AgentActivity::Idle)
        {
            return Err(rejection("is on a call or in wrap-up"));
        }
        let fields = [("agent", Value::from(agent.as_str())), ("scenario", scenario.as_str().into())];
        let training = Training { scenario, agent, queues: spec.queues.clone() };
        let request = Dial::new(extension, TRAINING.to_owned());
        let (call, leg) =
            self.originate(rows, tenant, &request, self.pick_source_address(), DialPurpose::Training(training))?;
        self.event("training.started", call, fields);
        Ok(Reply::Call { call, leg })
    }
}
