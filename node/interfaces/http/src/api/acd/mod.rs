//! ACD: agents, queues, callbacks and workforce planning.

pub mod agents;
pub mod callbacks;
pub mod membership;
pub mod outages;
pub mod planning;
pub mod queues;
pub mod supervisor_dashboard;
pub mod temporary_assignments;

routes! {
    agent_list => agents::agents,
    agent_show => agents::agent,
    queue_list => queues::queues,
    queue_show => queues::queue,
    queue_add_agent => temporary_assignments::start_temporary_assignment,
    queue_remove_agent => temporary_assignments::end_temporary_assignment,
    callback_list => callbacks::callbacks,
    callback_cancel => callbacks::cancel,
    forecast => planning::forecast_calls,
    shift_list => planning::list_shifts,
    shift_import => planning::import_shifts,
    shift_remove => planning::remove_shifts,
    shift_coverage => planning::shift_coverage,
    shift_adherence => planning::shift_adherence,
    overview => supervisor_dashboard::overview,
    dashboard => supervisor_dashboard::show,
    live => supervisor_dashboard::live,
    abandoned_caller_list => supervisor_dashboard::abandoned_callers,
    outage_list => outages::list,
    outage_start => outages::start,
    outage_end => outages::end,
}
