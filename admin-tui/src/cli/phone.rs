//! `strowger phone …`: phones that fetch their settings from the exchange.

use serde_json::Value;
use strowger_api::PhoneWish;
use strowger_table::pbx;

use super::Session;
use super::args::PhoneVerb;
use super::atomic_import::AtomicImport;
use super::listing;
use super::table::TableArgs;
use crate::client::{Verb, segment};
use crate::error::{Exit, Failure};
use crate::render::{Output, shape};
use crate::text::clean;

/// Runs a verb of phones.
pub fn run(session: &Session, verb: PhoneVerb) -> Result<Exit, Failure> {
    match verb {
        PhoneVerb::Add {
            mac,
            extensions,
            model,
            label,
            lamps,
            auto_answer,
        } => {
            let wish = PhoneWish {
                mac,
                extensions,
                model,
                label: label.unwrap_or_default(),
                lamps,
                auto_answer,
            };
            let phone = session.client.post("/v1/phones", &wish)?;
            match session.output {
                Output::Table => session.print(&to_enter("the phone", &phone)),
                Output::Json | Output::Csv => session.one(&shape::PHONE, &phone),
            }
        }
        PhoneVerb::Import(args) => import(session, &args),
        PhoneVerb::List(asked) => listing::any(session, ("/v1/phones", &shape::PHONE), &asked),
        PhoneVerb::Show { mac } => session.show("/v1/phones", &mac, &shape::PHONE),
        PhoneVerb::Renew { mac } => {
            let path = format!("/v1/phones/{}/renew", segment(&mac));
            let phone = session.client.post(&path, &serde_json::json!({}))?;
            match session.output {
                Output::Table => session.print("done; restart the phone\n"),
                Output::Json | Output::Csv => session.one(&shape::PHONE, &phone),
            }
        }
        PhoneVerb::Remove { mac } => {
            let path = format!("/v1/phones/{}", segment(&mac));
            session.client.send(Verb::Delete, &path, None::<&()>)?;
            session.print("done\n")
        }
    }
}

fn import(session: &Session, args: &TableArgs) -> Result<Exit, Failure> {
    let import = AtomicImport {
        path: "/v1/phones/import",
        schema: pbx::phones(),
        require: pbx::require_phones,
        replace: false,
    };
    let answer = import.run(session, args)?;
    if session.output != Output::Table {
        return session.one(&shape::PHONES_IMPORTED, &answer);
    }
    let count = |field: &str| answer.get(field).and_then(Value::as_u64).unwrap_or(0);
    let counts = format!(
        "{} added, {} changed, {} unchanged\n",
        count("added"),
        count("changed"),
        count("unchanged")
    );
    if args.dry_run {
        return session.print(&format!("dry run, nothing changed; {counts}"));
    }
    let where_to = "the phones or DHCP option 66";
    session.print(&format!("{counts}{}", to_enter(where_to, &answer)))
}

/// The address from which phones fetch their settings, or why there is none yet.
fn to_enter(where_to: &str, answer: &Value) -> String {
    match answer.get("url").and_then(Value::as_str) {
        Some(url) => format!("provisioning URL for {where_to}: {}\n", clean(url)),
        None => "provisioning is disabled: add the phones' networks under [provisioning] in the site file\n"
            .to_owned(),
    }
}
