//! Environment variables that override the node file: `STROWGER__SECTION__KEY`.
//!
//! The value is read as TOML if it is valid TOML (`9090`, `["127.0.0.1/32"]`), else as plain
//! text, so that unit files need no quotes.

use std::cell::Cell;

use toml::Spanned;
use toml::de::DeValue;

use crate::operator_error::{OperatorError, code};
use crate::toml_reader::Override;

const PREFIX: &str = "STROWGER__";

/// Returns the variables that override the node file, sorted.
pub(super) fn relevant(variables: impl Iterator<Item = (String, String)>) -> Vec<(String, String)> {
    let mut relevant: Vec<_> = variables.filter(|(name, _)| name.starts_with(PREFIX)).collect();
    relevant.sort();
    relevant
}

/// Splits the variables into section and key.
///
/// # Errors
/// When a name is not `STROWGER__SECTION__KEY`.
pub(super) fn overrides(variables: &[(String, String)]) -> Result<Vec<Override<'_>>, OperatorError> {
    variables
        .iter()
        .map(|(variable, text)| {
            let name = variable.strip_prefix(PREFIX).and_then(|rest| rest.split_once("__"));
            let (section, key) = name.ok_or_else(|| {
                let what = "the environment variable name lacks a section and key";
                let next = "use STROWGER__SECTION__KEY, such as STROWGER__LISTEN__API";
                OperatorError::new(code::NODE_FILE_UNKNOWN_KEY, what, next).at(variable.clone())
            })?;
            let value =
                DeValue::parse(text).unwrap_or_else(|_| Spanned::new(0..text.len(), DeValue::String(text.into())));
            Ok(Override { variable, name: format!("{section}.{key}").to_lowercase(), value, used: Cell::new(false) })
        })
        .collect()
}
