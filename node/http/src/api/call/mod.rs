//! Live calls and CDRs.

pub mod cdrs;
pub mod data;
pub mod dial;
pub mod history_page;
pub mod ladder;
pub mod live;
pub mod transfer;
pub mod why;

routes! {
    call_list => live::calls,
    call_show => live::call,
    call_why => why::routing_decisions,
    call_summary => why::explain_call,
    call_ladder => ladder::ladder,
    cdr_list => cdrs::cdrs,
    cdr_page => cdrs::page,
    cdr_show => cdrs::show,
    call_history_page => history_page::page,
}
