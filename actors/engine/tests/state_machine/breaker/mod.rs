//! Circuit breakers.

mod trunks_and_bots;
