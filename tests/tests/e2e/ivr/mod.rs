//! IVR menus, flows and voice bots.

mod bots;
mod databases;
mod digit_collection;
mod failover;
mod many_callers;
mod prompt_packs;
