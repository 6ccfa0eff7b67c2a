//! Live calls and CDRs.

pub mod actions;
pub mod cdrs;
pub mod data;
pub mod dial;
pub mod dtmf;
pub mod explain;
pub mod history_page;
pub mod ladder;
pub mod live;
pub mod transfer;

routes! {
    call_list => live::calls,
    call_show => live::call,
    call_create => actions::create,
    call_answer => actions::answer,
    call_decline => actions::decline,
    call_hangup => actions::hangup,
    call_hold => actions::hold,
    call_resume => actions::resume,
    call_transfer => actions::transfer,
    call_complete => actions::complete,
    call_reconnect => actions::reconnect,
    call_redirect => actions::redirect,
    call_conference => actions::conference,
    call_park => actions::park,
    call_dtmf => actions::dtmf,
    call_data => actions::data,
    call_record => actions::record,
    call_monitor => actions::monitor,
    call_routing_decisions => explain::routing_decisions,
    call_summary => explain::explain_call,
    call_ladder => ladder::ladder,
    cdr_list => cdrs::cdrs,
    cdr_page => cdrs::page,
    cdr_show => cdrs::show,
    call_history_page => history_page::page,
}
