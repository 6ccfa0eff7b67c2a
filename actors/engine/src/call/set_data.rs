//! Call data that a CTI application sets.

use strowger_model::call::data::Variables;
use strowger_model::command::Rejection;
use strowger_model::ids::{CallId, TenantId};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Sets variables of a live call, and removes those with an empty value.
    pub(crate) fn set_call_data(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        data: Variables,
    ) -> Result<(), Rejection> {
        let call = self
            .state
            .calls
            .get_mut_quietly(&id)
            .filter(|call| call.tenant == *tenant && !call.recorded);
        let call = call.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let merge = |variables: &mut Variables| {
            for (name, value) in &data {
                match value.is_empty() {
                    true => variables.remove(name),
                    false => variables.insert(name.clone(), value.clone()),
                };
            }
        };
        let mut variables = call.data.variables.clone();
        merge(&mut variables);
        if variables.len() > limits::CALL_VARIABLES.max(call.data.variables.len()) {
            return Err(Rejection::Conflict(format!(
                "{id} would have more than {} variables",
                limits::CALL_VARIABLES
            )));
        }
        call.data.variables = variables;
        // The next step of a flow replaces the call's variables with its own.
        if let Some(values) = call.flow_values_mut() {
            merge(values);
        }
        Ok(())
    }
}
