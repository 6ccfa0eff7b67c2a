//! Outbound campaigns and the DNC list.

pub mod campaigns;
pub mod compliance;
pub mod lead_import;
pub mod lists;
pub mod tasks;

routes! {
    campaign_list => campaigns::list,
    campaign_show => campaigns::show,
    campaign_preview => campaigns::test_rule,
    campaign_compliance => compliance::compliance_report,
    campaign_pause => campaigns::pause,
    campaign_resume => campaigns::resume,
    task_import => lead_import::import_default,
    task_preview => lead_import::preview,
    list_import => lead_import::import_list,
    list_list => lists::list,
    list_show => lists::show,
    list_set => lists::set,
    list_delete => lists::delete,
    list_recycle => lists::recycle,
    list_undo => lists::undo,
    list_export => lists::leads,
    task_list => tasks::list,
    task_show => tasks::show,
    task_decision => tasks::decision,
    task_add => lead_import::create,
    task_edit => tasks::edit,
    task_convert => tasks::convert,
    task_drop => tasks::remove,
    dnc_list => tasks::list_dnc,
    dnc_add => tasks::add_dnc,
    dnc_remove => tasks::remove_dnc,
}
