//! Clients: queries of the state.

mod attribution;
mod quotas;
