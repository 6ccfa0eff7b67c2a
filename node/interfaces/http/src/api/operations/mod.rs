//! Operating a cluster: alarms, events and recovery.

pub mod backup;
pub mod dead_letters;
pub mod events;
pub mod health;
pub mod jobs;
pub mod reporting;
pub mod restore_hold;

routes! {
    alarm_list => strowger_service::operations::open_alarms::list,
    events => events::connect,
    alarm_acknowledge => strowger_service::operations::open_alarms::acknowledge,
    reporting_status => reporting::status,
    reporting_rebuild => reporting::rebuild,
    job_list => jobs::list,
    job_status => jobs::status,
    job_retry => jobs::retry,
    job_discard => jobs::discard,
    dead_letter_list => dead_letters::list,
    dead_letter_resend => dead_letters::resend,
    dead_letter_discard => dead_letters::discard,
    restore_status => restore_hold::list_holds,
    restore_resume => restore_hold::resume_hold,
    restore_discard => restore_hold::discard_hold,
    metrics => health::metrics as unchecked,
    backup => backup::download,
    openapi_document => super::openapi::document,
    health_live => health::live as unchecked,
    health_ready => health::ready as unchecked,
    health_files => health::files as unchecked,
}
