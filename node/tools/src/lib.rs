//! The work of `strowgerd` besides running a node: founding and joining, moving, recovering, and the demonstration.
//!
//! | module | what it does |
//! |---|---|
//! | [`setup`] | `init`, `join` and `move`: node file, checks of the machine |
//! | [`doctor`] | examining the data of a stopped node |
//! | [`recover`] | going on with one survivor |
//! | [`repair`] | replacing a damaged store from the peers |
//! | [`demo`] | a three-node exchange on one machine |

pub mod demo;
pub mod doctor;
pub mod limits;
pub mod recover;
pub mod repair;
pub mod setup;
