//! The OpenAPI 3.1 document, derived from the handlers.

mod complete;

use axum::Json;
use strowger_service::{open_alarms as alarms, page_phone};
use utoipa::OpenApi;

use super::{
    actors, audit, backup, board, campaigns, cards, cases, certificate, changes, compliance,
    copies, crm, customers, dead_letters, faq, health, import_check, imports, ladder, leads, login,
    look_ups, mailboxes, merging, pages, phones, reads, recordings, records, reports, rights, say,
    segments, site_check, sites, spending, statements, tasks, tokens, unwritten, why, workplace,
};

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Strowger",
        description = "The REST API of a Strowger node, version 1."
    ),
    paths(
        reads::cluster,
        reads::overview,
        alarms::list,
        board::show,
        super::planning::forecast_calls,
        super::planning::list_shifts,
        super::planning::import_shifts,
        super::planning::remove_shifts,
        super::planning::shift_coverage,
        super::planning::shift_adherence,
        board::unreached,
        reads::nodes,
        reads::node,
        pages::addresses,
        reads::extensions,
        reads::extension,
        imports::import,
        reads::registrations,
        reads::agents,
        reads::agent,
        workplace::desk,
        super::desk_lists::directory,
        super::desk_interaction::show,
        super::desk_lists::customer_search,
        super::desk_lists::call_history,
        page_phone::begin,
        leads::products,
        faq::faq,
        reads::queues,
        reads::queue,
        reads::all_hours,
        reads::hours,
        reads::hours_day,
        reads::calls,
        reads::call,
        reads::why,
        why::sentence,
        ladder::ladder,
        super::sip_trace::trunk_trace,
        super::sip_trace::extension_trace,
        reads::callbacks,
        reads::trunks,
        reads::trunk,
        reads::route,
        reads::flow,
        spending::list,
        spending::show,
        alarms::acknowledge,
        super::clock::show,
        super::clock::confirm,
        actors::list,
        actors::crash,
        certificate::show,
        certificate::install,
        certificate::remove,
        dead_letters::list,
        dead_letters::resend,
        dead_letters::discard,
        super::restore_hold::list_holds,
        super::restore_hold::resume_hold,
        super::restore_hold::discard_hold,
        super::import_runs::list_runs,
        super::import_runs::show_run,
        super::import_runs::undo_run,
        super::import_runs::spared_rows,
        super::reviews::show_review,
        super::reviews::review_audio,
        super::reviews::review_transcript,
        super::reviews::lists::list_reviews,
        super::reviews::lists::quality_scores,
        super::reviews::lists::quality_context,
        super::reviews::changes::open_review,
        super::reviews::changes::score_review,
        super::reviews::changes::add_comment,
        super::reviews::changes::delete_comment,
        super::reviews::changes::reply_to_review,
        super::reviews::changes::close_calibration,
        super::reviews::changes::delete_review,
        super::blocklist::list,
        super::blocklist::add,
        super::blocklist::remove,
        super::conversations::faxes::lines,
        super::conversations::faxes::list,
        super::conversations::faxes::show,
        super::conversations::faxes::send,
        super::conversations::lists::list,
        super::conversations::show,
        super::conversations::messages::list,
        super::conversations::attachments::download,
        super::conversations::messages::start,
        super::conversations::messages::send,
        super::conversations::attachments::upload,
        super::conversations::attachments::attach,
        super::conversations::messages::draft,
        super::conversations::messages::save_draft,
        super::conversations::command,
        super::conversations::remove,
        super::conversations::lists::problems,
        super::conversations::lists::inbox,
        super::outages::list,
        super::outages::start,
        super::outages::end,
        super::targets::list,
        super::targets::show,
        super::targets::days,
        super::targets::canaries,
        super::targets::canary,
        super::targets::roll_back,
        super::targets::restart,
        super::demo::load,
        spending::bans,
        spending::ban,
        spending::lift,
        look_ups::test,
        records::cdrs,
        records::page,
        records::show,
        super::transcripts::search,
        super::transcripts::show,
        super::transcripts::request,
        super::training::start,
        super::training::list,
        super::training::report,
        recordings::list,
        recordings::show,
        recordings::sound,
        recordings::link,
        recordings::play,
        recordings::review,
        recordings::hold,
        recordings::remove,
        mailboxes::list,
        mailboxes::show,
        mailboxes::sound,
        mailboxes::play,
        mailboxes::forward,
        mailboxes::remove,
        reports::figures,
        reports::intervals,
        reports::file,
        reports::list,
        super::report_page::file,
        statements::show,
        statements::file,
        say::hear,
        say::play,
        sites::upload,
        site_check::check,
        sites::current,
        super::site_edits::edit_site,
        super::site_edits::list_objects,
        super::site_edits::show_object,
        super::site_edits::create_object,
        super::site_edits::update_object,
        super::site_edits::delete_object,
        super::loans::start_loan,
        super::loans::end_loan,
        sites::history,
        sites::rollback,
        changes::command,
        changes::invite,
        changes::withdraw,
        backup::take,
        customers::list,
        customers::create,
        customers::card,
        customers::put,
        customers::patch,
        customers::remove,
        merging::merge,
        customers::import,
        customers::imports,
        import_check::check,
        customers::progress,
        customers::rejects,
        cards::test,
        unwritten::list,
        crm::kinds,
        crm::list,
        crm::create,
        crm::show,
        crm::put,
        crm::patch,
        crm::remove,
        crm::import,
        crm::customer_history,
        crm::record_history,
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
        super::queue_log::export_queue_log,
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
        rights::data,
        rights::erase,
        rights::list,
        copies::list,
        copies::run,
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
        super::audit_findings::list,
        health::live,
        health::ready,
        health::files,
        health::metrics,
    ),
    components(schemas(
        strowger_api::Event,
        strowger_statistics::Of,
        strowger_statistics::By,
        recordings::Format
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
    use strowger_service::operations::{self, Grant};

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
                methods.filter(|method| operations::of_request(method, path).next().is_none());
            missing.extend(unknown.map(|method| format!("{method} {path}")));
        }
        let mut commands = Vec::new();
        types(&description["components"]["schemas"], &mut commands);
        assert!(commands.len() > 10, "{commands:?}");
        commands.retain(|command| operations::of_command(command).is_none());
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
                    operations::of_request("POST", "/v1/interactions/{id}/commands").next()
                } else {
                    operations::of_command(command)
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
