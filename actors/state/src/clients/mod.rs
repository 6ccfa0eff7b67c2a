//! Client queries.

mod attribution;
mod quotas;
