//! CRM: customers, records, cases and imports.

mod appointments;
pub mod batch_import;
pub mod cases;
pub mod changes;
mod connector_test;
pub mod contact_import;
mod customer_list;
pub mod customers;
pub mod gdpr;
pub mod import_dry_run;
pub mod import_runs;
pub mod leads;
pub mod merge;
pub mod records;
pub mod segments;
pub mod sync;
mod visits;
pub mod write_back;

routes! {
    product_search => leads::products,
    change_list => changes::list,
    customer_list => customer_list::list,
    customer_show => customers::show,
    customer_visit => visits::record,
    station_list => appointments::stations,
    station_slots => appointments::slots,
    appointment_list => appointments::list,
    appointment_book => appointments::book,
    appointment_edit => appointments::edit,
    customer_create => customers::create,
    customer_replace => customers::put,
    customer_edit => customers::patch,
    customer_remove => customers::remove,
    customer_merge => merge::merge,
    customer_import => customers::import,
    import_check => import_dry_run::check,
    import_batch_list => customers::imports,
    import_batch_show => customers::progress,
    import_rejects => customers::rejects,
    import_list => import_runs::list_runs,
    import_show => import_runs::show_run,
    import_skipped => import_runs::skipped_rows,
    import_undo => import_runs::undo_run,
    customer_fetch => connector_test::test,
    write_back_list => write_back::list,
    customer_history => records::customer_history,
    segment_list => segments::list,
    segment_preview => segments::test_formula,
    sales_funnel => segments::funnel,
    record_kinds => records::kinds,
    record_list => records::list,
    record_show => records::show,
    record_create => records::create,
    record_replace => records::put,
    record_set => records::patch,
    record_delete => records::remove,
    record_import => records::import,
    record_history => records::record_history,
    case_list => cases::list,
    case_show => cases::show,
    case_open => cases::create,
    case_edit => cases::patch,
    case_delete => cases::remove,
    case_history => cases::history,
    case_count => cases::count,
    case_kinds => cases::kinds,
    customer_data => gdpr::export_data,
    customer_erase => gdpr::erase,
    customer_erasure_preview => gdpr::preview,
    customer_erasures => gdpr::list,
    crm_sync_list => sync::list,
    crm_sync_run => sync::run,
}
