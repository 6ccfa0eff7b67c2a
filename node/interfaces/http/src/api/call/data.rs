//! Validates the call data in commands.

use strowger_api::Action;
use strowger_model::call::data::{NAME_BYTES, is_reserved, is_valid_name, is_valid_value};
use strowger_model::limits::{CALL_VARIABLES, LOOKUP_VALUE_BYTES};
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

pub(crate) fn validate(reader: &Reader, action: &Action) -> Result<(), ApiError> {
    let data = match action {
        Action::CallData { data, .. } => data,
        Action::CallDial { data, .. } if !data.is_empty() => data,
        _ => return Ok(()),
    };
    reader.require_level(2, "call data")?;
    if !(1..=CALL_VARIABLES).contains(&data.len()) {
        return Err(ApiError::bad_request(
            format!("`data` has {} variables", data.len()),
            &format!("send 1 to {CALL_VARIABLES}"),
        ));
    }
    for (name, value) in data {
        if !is_valid_name(name) {
            let next = format!("use up to {NAME_BYTES} bytes of letters, digits and _-.()");
            return Err(ApiError::bad_request(format!("invalid variable name {name:?}"), &next));
        }
        // AMI clients track channels by these ids, so only the originating command sets them.
        let is_immutable =
            name.starts_with("CHANNEL(") && name.ends_with("uniqueid)") && matches!(action, Action::CallData { .. });
        if is_reserved(name) || is_immutable {
            return Err(ApiError::bad_request(format!("the variable name {name} is reserved"), "use another name"));
        }
        if !is_valid_value(value) {
            let next = format!("use one line of up to {LOOKUP_VALUE_BYTES} bytes");
            return Err(ApiError::bad_request(format!("invalid value of variable {name}"), &next));
        }
    }
    Ok(())
}
