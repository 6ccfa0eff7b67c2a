//! Alarms, jobs and routine operations.

mod alarm_delivery;
pub(crate) mod alarms;
mod bad_input;
mod certificate_renewal;
mod day_two;
pub(crate) mod http_proxy;
mod monitoring;
mod operator_errors;
pub(crate) mod provider_faults;
mod routine;
