//! The site configuration.

pub mod check;
pub mod edits;
pub mod files;
pub mod history;
mod ownership_changes;
pub mod predecessors;
pub mod secret_history;
pub mod versions;

routes! {
    site_apply => versions::upload,
    site_show => versions::current,
    site_check => check::check,
    site_sections => edits::list_sections,
    site_list => edits::list_objects,
    site_get => edits::show_object,
    site_add => edits::create_object,
    site_set => edits::update_object,
    site_remove => edits::delete_object,
    site_edit => edits::edit_site,
    site_history => history::list,
    site_rollback => versions::rollback,
}
