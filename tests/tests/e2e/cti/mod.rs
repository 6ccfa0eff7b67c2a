//! AMI, CSTA and the REST API.

mod ami;
mod csta;
mod idempotency;
mod openapi;
