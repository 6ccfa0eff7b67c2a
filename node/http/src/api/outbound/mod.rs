//! Outbound campaigns and the DNC list.

pub mod campaigns;
pub mod compliance;
pub mod tasks;

routes! {
    campaign_list => campaigns::list,
    campaign_show => campaigns::show,
    campaign_try => campaigns::test_rule,
    campaign_compliance => compliance::compliance_report,
    campaign_pause => campaigns::pause,
    campaign_resume => campaigns::resume,
    task_import => campaigns::import,
    task_list => tasks::list,
    task_show => tasks::show,
    task_add => tasks::create,
    task_edit => tasks::edit,
    task_convert => tasks::convert,
    task_drop => tasks::remove,
    dnc_list => tasks::opt_outs,
    dnc_add => tasks::opt_out,
    dnc_remove => tasks::opt_in,
}
