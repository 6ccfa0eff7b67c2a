//! ACD: agents, queues, callbacks and workforce planning.

pub mod agents;
pub mod board;
pub mod callbacks;
pub mod loans;
pub mod membership;
pub mod outages;
pub mod planning;
pub mod queues;

routes! {
    agent_list => agents::agents,
    agent_show => agents::agent,
    queue_list => queues::queues,
    queue_show => queues::queue,
    queue_add_agent => loans::start_loan,
    queue_remove_agent => loans::end_loan,
    callback_list => callbacks::callbacks,
    callback_cancel => callbacks::withdraw,
    forecast => planning::forecast_calls,
    shift_list => planning::list_shifts,
    shift_import => planning::import_shifts,
    shift_remove => planning::remove_shifts,
    shift_coverage => planning::shift_coverage,
    shift_adherence => planning::shift_adherence,
    overview => board::overview,
    board => board::show,
    live => board::live,
    callback_unreached => board::abandoned_callers,
    outage_list => outages::list,
    outage_start => outages::start,
    outage_end => outages::end,
}
