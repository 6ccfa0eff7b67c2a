//! Withheld caller IDs (CLIR). Agents and portal users see them neither on the phone nor through the API.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::ids::CallId;
use strowger_model::ports::RowsRead;
use strowger_state::SharedState;

use super::AccessScope;

pub const ANONYMOUS: &str = "anonymous";

/// The numbers in one call that a token may not see.
#[derive(Debug, Default)]
pub struct WithheldNumbers(Vec<String>);

impl AccessScope {
    pub fn redacts_withheld(&self) -> bool {
        matches!(self, Self::Agent(..) | Self::Extension(_))
    }

    pub fn withheld_in_call(&self, call: &CallRow) -> WithheldNumbers {
        self.withheld(call.from.hidden.then_some(&call.from.number), &call.legs)
    }

    pub fn withheld_in_cdr(&self, cdr: &CdrRow) -> WithheldNumbers {
        self.withheld(cdr.is_withheld.then_some(&cdr.from), &cdr.legs)
    }

    /// The hidden numbers of a call that may be live or finished.
    pub fn withheld_in(&self, state: &SharedState, rows: &dyn RowsRead, call: CallId) -> WithheldNumbers {
        if !self.redacts_withheld() {
            return WithheldNumbers::default();
        }
        let live = state.read().calls.get(&call).map(|row| self.withheld_in_call(row));
        let finished = || read_cdr(rows, call).map(|cdr| self.withheld_in_cdr(&cdr));
        live.or_else(finished).unwrap_or_default()
    }

    fn withheld(&self, caller: Option<&str>, legs: &[LegRow]) -> WithheldNumbers {
        // A withheld caller who joined from another call appears as a leg marked `hidden`.
        let joined = legs.iter().filter(|leg| leg.hidden).filter_map(|leg| match &leg.role {
            LegRole::Trunk(_, number) => Some(number.as_str()),
            LegRole::Extension(extension) => Some(extension.as_str()),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => None,
        });
        let all = caller.into_iter().chain(joined).filter(|number| self.redacts_withheld() && !number.is_empty());
        WithheldNumbers(all.map(str::to_owned).collect())
    }
}

impl WithheldNumbers {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes the withheld numbers from every field of an API object.
    pub fn redact<T: Serialize + DeserializeOwned>(&self, object: T) -> T {
        if self.is_empty() {
            return object;
        }
        let redacted = serde_json::to_value(object).and_then(|mut value| {
            self.redact_value(&mut value);
            serde_json::from_value(value)
        });
        redacted.expect("API objects round-trip through JSON, and strings remain strings")
    }

    fn redact_value(&self, value: &mut Value) {
        match value {
            Value::String(text) => {
                let is_number = |word: &str| self.0.iter().any(|number| number == word);
                // A SIP URI may have the number in another format.
                let is_uri = ["sip:", "sips:", "tel:"].iter().any(|scheme| text.starts_with(scheme));
                if is_uri || text.split([' ', ':', '@']).any(is_number) {
                    ANONYMOUS.clone_into(text);
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.redact_value(item)),
            Value::Object(fields) => fields.values_mut().for_each(|item| self.redact_value(item)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}
