//! Statistics and reports.

pub mod queue_log;
pub mod replay;
pub mod report_page;
pub mod reports;
pub mod saved_reports;
pub mod sql;
pub mod statements;

routes! {
    queue_log => queue_log::export_queue_log,
    statistics_live => reports::live_stats,
    statistics_intervals => reports::intervals,
    statistics_export => reports::download,
    floor_replay => replay::show,
    report_list => reports::list,
    report_html => report_page::download_report,
    report_page => report_page::page,
    sql_query => sql::query,
    sql_schema => sql::schema,
    saved_report_list => saved_reports::list,
    saved_report_run => saved_reports::run,
    statement_show => statements::show,
    statement_export => statements::download,
}
