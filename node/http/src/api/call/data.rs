//! Validates the call data in commands.

use strowger_api::Action;
use strowger_core::call::data::{FROM_CARRIER, is_private};
use strowger_core::limits::{CALL_VARIABLES, LOOK_UP_VALUE_BYTES};
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

const NAME_BYTES: usize = 64;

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
        let is_valid = (1..=NAME_BYTES).contains(&name.len())
            && name
                .chars()
                .all(|letter| letter.is_alphanumeric() || "_-.()".contains(letter));
        if !is_valid {
            let next = format!("use up to {NAME_BYTES} bytes of letters, digits and _-.()");
            return Err(ApiError::bad_request(
                format!("invalid variable name {name:?}"),
                &next,
            ));
        }
        if is_private(name) || name == "caller" || FROM_CARRIER.contains(&name.as_str()) {
            return Err(ApiError::bad_request(
                format!("the variable name {name} is reserved"),
                "use another name",
            ));
        }
        if value.len() > LOOK_UP_VALUE_BYTES || value.contains(char::is_control) {
            let next = format!("use one line of up to {LOOK_UP_VALUE_BYTES} bytes");
            return Err(ApiError::bad_request(
                format!("invalid value of variable {name}"),
                &next,
            ));
        }
    }
    Ok(())
}
