//! The OpenAPI 3.1 document, derived from the handlers.

mod complete;

use axum::Json;
use strowger_service::desktop::softphone;
use strowger_service::operations::open_alarms as alarms;
use utoipa::OpenApi;

use super::acd::{agents, board, callbacks, queues};
use super::call::{cdrs, ladder, live, why};
use super::cluster::{actors, nodes};
use super::crm::{
    cases, connector_test, customers, gdpr, import_check, leads, merge, records, segments, sync,
    write_back,
};
use super::desktop::{faq, session};
use super::ivr::{flow_test, lookups, tts};
use super::operations::{backup, dead_letters, health};
use super::outbound::{campaigns, compliance, tasks};
use super::pbx::{extension_import, extensions, hours, phones, route_test};
use super::security::{audit, bans, certificate, login, spending, tokens};
use super::site::{check, versions};
use super::statistics::{reports, statements};
use super::{commands, pages, recording, trunk, voicemail};

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Strowger",
        description = "The REST API of a Strowger node, version 1."
    ),
    paths(
        nodes::cluster,
        board::overview,
        alarms::list,
        board::show,
        super::acd::planning::forecast_calls,
        super::acd::planning::list_shifts,
        super::acd::planning::import_shifts,
        super::acd::planning::remove_shifts,
        super::acd::planning::shift_coverage,
        super::acd::planning::shift_adherence,
        board::unreached,
        nodes::nodes,
        nodes::node,
        pages::addresses,
        extensions::extensions,
        extensions::extension,
        extension_import::import,
        extensions::registrations,
        agents::agents,
        agents::agent,
        session::desk,
        super::desktop::lists::directory,
        super::desktop::screen_pop::show,
        super::desktop::lists::customer_search,
        super::desktop::lists::call_history,
        softphone::begin,
        leads::products,
        faq::faq,
        queues::queues,
        queues::queue,
        hours::all_hours,
        hours::hours,
        hours::hours_day,
        live::calls,
        live::call,
        why::why,
        why::sentence,
        ladder::ladder,
        super::pbx::sip_trace::trunk_trace,
        super::pbx::sip_trace::extension_trace,
        callbacks::callbacks,
        trunk::trunks,
        trunk::trunk,
        route_test::route,
        flow_test::flow,
        spending::list,
        spending::show,
        alarms::acknowledge,
        super::cluster::clock::show,
        super::cluster::clock::confirm,
        actors::list,
        actors::crash,
        certificate::show,
        certificate::install,
        certificate::remove,
        dead_letters::list,
        dead_letters::resend,
        dead_letters::discard,
        super::operations::restore_hold::list_holds,
        super::operations::restore_hold::resume_hold,
        super::operations::restore_hold::discard_hold,
        super::crm::import_runs::list_runs,
        super::crm::import_runs::show_run,
        super::crm::import_runs::undo_run,
        super::crm::import_runs::spared_rows,
        super::quality::show_review,
        super::quality::review_audio,
        super::quality::review_transcript,
        super::quality::lists::list_reviews,
        super::quality::lists::quality_scores,
        super::quality::lists::quality_context,
        super::quality::edits::open_review,
        super::quality::edits::score_review,
        super::quality::edits::add_comment,
        super::quality::edits::delete_comment,
        super::quality::edits::reply_to_review,
        super::quality::edits::close_calibration,
        super::quality::edits::delete_review,
        super::pbx::blocklist::list,
        super::pbx::blocklist::add,
        super::pbx::blocklist::remove,
        super::fax::lines,
        super::fax::list,
        super::fax::show,
        super::fax::send,
        super::conversation::lists::list,
        super::conversation::show,
        super::conversation::messages::list,
        super::conversation::attachments::download,
        super::conversation::messages::start,
        super::conversation::messages::send,
        super::conversation::attachments::upload,
        super::conversation::attachments::attach,
        super::conversation::messages::draft,
        super::conversation::messages::save_draft,
        super::conversation::command,
        super::conversation::remove,
        super::conversation::lists::problems,
        super::conversation::lists::inbox,
        super::acd::outages::list,
        super::acd::outages::start,
        super::acd::outages::end,
        super::targets::list,
        super::targets::show,
        super::targets::days,
        super::targets::canaries,
        super::targets::canary,
        super::targets::roll_back,
        super::targets::restart,
        super::demo::load,
        bans::bans,
        bans::ban,
        bans::lift,
        lookups::test,
        cdrs::cdrs,
        cdrs::page,
        cdrs::show,
        super::transcript::search,
        super::transcript::show,
        super::transcript::request,
        super::training::start,
        super::training::list,
        super::training::report,
        recording::list,
        recording::show,
        recording::sound,
        recording::link,
        recording::play,
        recording::review,
        recording::hold,
        recording::remove,
        voicemail::list,
        voicemail::show,
        voicemail::sound,
        voicemail::play,
        voicemail::forward,
        voicemail::remove,
        reports::figures,
        reports::intervals,
        reports::file,
        reports::list,
        super::statistics::report_page::file,
        statements::show,
        statements::file,
        tts::hear,
        tts::play,
        versions::upload,
        check::check,
        versions::current,
        super::site::edits::edit_site,
        super::site::edits::list_objects,
        super::site::edits::show_object,
        super::site::edits::create_object,
        super::site::edits::update_object,
        super::site::edits::delete_object,
        super::acd::loans::start_loan,
        super::acd::loans::end_loan,
        versions::history,
        versions::rollback,
        commands::command,
        nodes::invite,
        callbacks::withdraw,
        backup::take,
        customers::list,
        customers::create,
        customers::card,
        customers::put,
        customers::patch,
        customers::remove,
        merge::merge,
        customers::import,
        customers::imports,
        import_check::check,
        customers::progress,
        customers::rejects,
        connector_test::test,
        write_back::list,
        records::kinds,
        records::list,
        records::create,
        records::show,
        records::put,
        records::patch,
        records::remove,
        records::import,
        records::customer_history,
        records::record_history,
        cases::list,
        cases::create,
        cases::show,
        cases::patch,
        cases::remove,
        cases::history,
        cases::kinds,
        cases::count,
        segments::list,
        segments::steps,
        segments::try_out,
        campaigns::list,
        campaigns::show,
        campaigns::trial,
        compliance::compliance_report,
        super::statistics::queue_log::export_queue_log,
        campaigns::pause,
        campaigns::resume,
        campaigns::import,
        tasks::list,
        tasks::create,
        tasks::show,
        tasks::edit,
        tasks::remove,
        tasks::convert,
        tasks::opt_outs,
        tasks::opt_out,
        tasks::opt_in,
        gdpr::data,
        gdpr::erase,
        gdpr::list,
        sync::list,
        sync::run,
        phones::list,
        phones::show,
        phones::add,
        phones::import,
        phones::renew,
        phones::remove,
        login::with_password,
        login::accept_invitation,
        login::account::show,
        login::account::token,
        login::account::set_password,
        login::account::new_totp_key,
        login::account::set_totp,
        login::account::set_pin,
        login::account::logout,
        login::users::list,
        login::users::add,
        login::users::reset,
        login::users::logout,
        login::users::remove,
        login::users::set_pin,
        tokens::create,
        tokens::list,
        tokens::revoke,
        tokens::renew_admin,
        audit::list,
        super::security::audit_findings::list,
        health::live,
        health::ready,
        health::files,
        health::metrics,
    ),
    components(schemas(
        strowger_api::Event,
        strowger_statistics::Of,
        strowger_statistics::By,
        recording::Format
    ))
)]
struct Description;

/// Serves the document.
pub async fn document() -> Json<serde_json::Value> {
    Json(complete::complete(
        serde_json::json!(Description::openapi()),
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use strowger_core::security::access::Role;

    use super::*;
    use strowger_service::security::permissions::{self, Grant};

    /// The types of commands that the schemas describe.
    fn types(schema: &Value, found: &mut Vec<String>) {
        let tag = schema.pointer("/properties/type/enum/0");
        found.extend(tag.and_then(Value::as_str).map(str::to_owned));
        match schema {
            Value::Object(parts) => parts.values().for_each(|part| types(part, found)),
            Value::Array(parts) => parts.iter().for_each(|part| types(part, found)),
            _ => {}
        }
    }

    /// The commands of a conversation, which their route authorises as a whole.
    fn conversation_commands(description: &Value) -> Vec<String> {
        let mut found = Vec::new();
        types(
            &description["components"]["schemas"]["ConversationCommand"],
            &mut found,
        );
        found
    }

    #[test]
    fn every_operation_says_which_roles_may_use_it() {
        let text = Description::openapi().to_json().expect("JSON");
        let description: Value = serde_json::from_str(&text).expect("JSON");
        let paths = description["paths"].as_object().expect("paths");
        let mut missing = Vec::new();
        for (path, methods) in paths
            .iter()
            .filter(|(path, _)| !path.starts_with("/health/") && !path.starts_with("/v1/login"))
        {
            let methods = methods.as_object().expect("methods").keys();
            let methods = methods.map(|method| method.to_uppercase());
            let unknown =
                methods.filter(|method| permissions::of_request(method, path).next().is_none());
            missing.extend(unknown.map(|method| format!("{method} {path}")));
        }
        let mut commands = Vec::new();
        types(&description["components"]["schemas"], &mut commands);
        assert!(commands.len() > 10, "{commands:?}");
        commands.retain(|command| permissions::of_command(command).is_none());
        commands.retain(|command| !conversation_commands(&description).contains(command));
        missing.extend(commands);
        assert!(missing.is_empty(), "add to OPERATIONS: {missing:?}");
    }

    #[test]
    fn agents_may_give_every_command_of_their_page() {
        let text = Description::openapi().to_json().expect("JSON");
        let description: Value = serde_json::from_str(&text).expect("JSON");
        let mut known = Vec::new();
        types(&description["components"]["schemas"], &mut known);
        let agent = Role::Agent;
        let mut sent = 0;
        let mut wrong = Vec::new();
        let marks = ["type: '", "needs: '", "Command('", "release('"];
        for file in pages::FILES {
            let uses = marks.iter().flat_map(|mark| file.text.split(*mark).skip(1));
            for rest in uses {
                let command = rest.split('\'').next().unwrap_or_default();
                // The types of an input field, an autosave and a blob.
                if matches!(command, "date" | "draft") || command.contains('/') {
                    continue;
                }
                let operation = if conversation_commands(&description)
                    .iter()
                    .any(|one| one == command)
                {
                    permissions::of_request("POST", "/v1/interactions/{id}/commands").next()
                } else {
                    permissions::of_command(command)
                };
                let may = operation.is_some_and(|one| one.grant(agent) != Grant::No);
                if !may || !known.iter().any(|one| one == command) {
                    wrong.push(format!("{}: {command}", file.name));
                }
                sent += 1;
            }
        }
        assert!(sent > 10, "{sent} commands are found");
        assert!(wrong.is_empty(), "unknown, or not for agents: {wrong:?}");
    }

    #[test]
    fn every_object_of_the_interface_is_described() {
        let text = Description::openapi().to_json().expect("JSON");
        let wanted = [
            "/v1/nodes",
            "/v1/commands",
            "/v1/site/rollback",
            "SiteChange",
            "/v1/extensions/import",
            "\"Cdr\"",
            "/v1/customers/import",
            "\"CustomerCard\"",
            "\"no_new_calls\"",
        ];
        for name in wanted {
            assert!(text.contains(name), "{name}");
        }
    }
}
