//! An extension that passes to another person loses its SIP password, voicemail PIN and e-mail address.
//!
//! These come from the site's files, which may go on listing them. The site therefore remembers the previous holder's
//! values, and they are withheld from every later version until the files change.

use std::collections::BTreeSet;

use strowger_api as api;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{Extension, MailboxName, TenantId};
use strowger_model::keys::site_key;
use strowger_model::ports::Table;
use strowger_model::security::ownership::{NameKind, OwnershipPeriod};
use strowger_model::site::row::SiteRow;
use strowger_platform::secrets::{Credentials, generate_password};
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_site::ParsedSite;

use super::secret_history::credentials_at;
use super::versions;

/// Prefix of this module's warnings.
pub(super) const WARNING: &str = "the previous holder's";
/// The number of previous holders whose SIP passwords are recognised in the site's files.
const HOLDERS_MAX: usize = 8;

#[derive(Default)]
pub(crate) struct Withheld {
    pub(crate) warnings: Vec<String>,
    pub(crate) passwords: Vec<api::GeneratedSecret>,
}

/// Removes the previous holders' settings from a site that is about to replace version `base`. `is_parsed` is false if it
/// was derived from the stored version, which already lacks the values withheld so far.
pub(crate) fn withhold(context: &NodeContext, parsed: &mut ParsedSite, base: u64, is_parsed: bool) -> Withheld {
    let Some(active) = context.site().ok().filter(|_| context.has_level(4)) else {
        return Withheld::default();
    };
    parsed.site.mailboxes.withheld.clone_from(&active.mailboxes.withheld);
    let history = context.state.read().ownership_history_after(&parsed.site, None);
    let agents = |period: &OwnershipPeriod| {
        BTreeSet::from_iter(period.ownership.of_kind(NameKind::Agent).map(|(name, _)| name.to_owned()))
    };
    let mut passed = Vec::new();
    for handover in history.name_handovers(base + 1).filter(|handover| handover.kind == NameKind::Extension) {
        // An agent who moves to another client stays the same person.
        if !handover.is_reuse() && agents(handover.old).is_disjoint(&agents(handover.new)) {
            let mut periods = history.periods(handover.kind, handover.name).iter().rev().skip(1);
            let held = periods.find(|period| period.ownership.is_foreign_to(&handover.new.ownership));
            let until = held.and_then(|period| period.until).map_or(base, |until| until.version - 1);
            passed.push((Extension::from(handover.name), until));
        }
    }
    let revoked = crate::api::pbx::sip_password::drop_revoked(context, parsed);
    let mut withheld = apply(context, parsed, &passed, is_parsed);
    withheld.warnings.extend(revoked);
    withheld
}

/// Does the same for an extension that was just given to a portal user, in a site version of its own. Returns a warning.
pub(crate) async fn withhold_from_user(
    context: &NodeContext,
    extension: &Extension,
) -> Result<Option<String>, ApiError> {
    let active = context.site_row()?;
    let history = &active.ownership_history;
    if !context.has_level(4) || history.first_visible_id(extension, u64::MAX).is_none() {
        return Ok(None);
    }
    // A user's removal is recorded in the site version that was active then, and in all later ones.
    let vacated = history.vacated.get(extension);
    let has_record = |version: &u64| {
        let row = vacated.and_then(|_| site_at(context, &active.site.tenant, *version));
        row.is_some_and(|row| row.ownership_history.vacated.get(extension) == vacated)
    };
    let user_left = (1..active.version).rev().take_while(has_record).last().or(vacated.map(|_| active.version));
    let periods = history.periods(NameKind::Extension, extension.as_str()).iter();
    let agent_left =
        periods.filter(|period| period.ownership.has_kind(NameKind::Agent)).filter_map(|period| period.until);
    let until = agent_left.map(|until| until.version - 1).chain(user_left).max().unwrap_or(active.version);
    let mut parsed = ParsedSite { site: (*active.site).clone(), text: active.text.clone(), ..ParsedSite::default() };
    let Withheld { warnings, .. } = apply(context, &mut parsed, &[(extension.clone(), until)], false);
    let (plan, (secrets, _)) =
        (versions::plan(context, &parsed.site, active.version), versions::seal_secrets(context, &parsed));
    let _change = versions::activate(context, plan, parsed.site, parsed.text, secrets, Vec::new()).await?;
    Ok(warnings.into_iter().find(|warning| warning.contains(&format!(" extension {extension} "))))
}

fn site_at(context: &NodeContext, tenant: &TenantId, version: u64) -> Option<SiteRow> {
    decode_row(&context.cluster.rows().get(Table::Site, &site_key(tenant, version))?)
}

/// `passed` has each extension that changes hands now, with the last site version of its previous holder.
fn apply(context: &NodeContext, parsed: &mut ParsedSite, passed: &[(Extension, u64)], is_parsed: bool) -> Withheld {
    let (tenant, realm) = (parsed.site.tenant.clone(), parsed.site.realm().to_owned());
    let (mailboxes, extensions) = (&mut parsed.site.mailboxes, &parsed.site.extensions);
    mailboxes.withheld.retain(|extension, _| extensions.contains_key(extension));
    for (extension, version) in passed {
        let held =
            site_at(context, &tenant, *version).map(|row| row.site).or_else(|| context.site().ok()).unwrap_or_default();
        let row = mailboxes.withheld.entry(extension.clone()).or_default();
        if let Some(spec) = held.mailboxes.all.get(&MailboxName::from(extension.as_str())) {
            row.pin = spec.pin.clone().or(row.pin.take());
            row.email = spec.email.clone().or(row.email.take());
        }
        row.versions.push(*version);
        row.versions.drain(..row.versions.len().saturating_sub(HOLDERS_MAX));
    }
    let mut result = Withheld::default();
    for (extension, row) in &mut mailboxes.withheld {
        let mut spec = mailboxes.all.get_mut(&MailboxName::from(extension.as_str()));
        let pin = spec.as_mut().and_then(|spec| spec.pin.take_if(|pin| row.pin.as_ref() == Some(pin)));
        let email = spec.and_then(|spec| spec.email.take_if(|email| row.email.as_ref() == Some(email)));
        // A value that has left the files may be entered again deliberately.
        if is_parsed && !parsed.site.imported.contains(extension) {
            (row.pin, row.email) = (pin.clone(), email.clone());
        }
        let is_former = |credentials: &Credentials| {
            row.versions
                .iter()
                .any(|version| credentials_at(context, &tenant, extension, *version).as_ref() == Some(credentials))
        };
        let listed = parsed
            .passwords
            .get(extension)
            .map(|password| Credentials::from_password(extension.as_str(), &realm, password));
        let is_listed = listed.is_some_and(|credentials| is_former(&credentials));
        if is_listed {
            parsed.passwords.remove(extension);
        }
        let is_active = passed.iter().any(|(number, _)| number == extension)
            && !parsed.passwords.contains_key(extension)
            && context
                .vault
                .credentials(&*context.cluster.rows(), &tenant, extension)
                .is_some_and(|active| is_former(&active));
        if is_active {
            let password = generate_password();
            parsed.generated.remove(extension);
            parsed.passwords.insert(extension.clone(), password.clone());
            result.passwords.push(api::GeneratedSecret { extension: extension.to_string(), password });
        }
        let settings = [
            (is_listed || is_active, "SIP password"),
            (pin.is_some(), "voicemail PIN"),
            (email.is_some(), "e-mail address"),
        ];
        let names: Vec<&str> =
            settings.into_iter().filter_map(|(is_withheld, name)| is_withheld.then_some(name)).collect();
        if !names.is_empty() {
            result.warnings.push(format!(
                "{WARNING} settings at extension {extension} no longer apply ({}): set new ones in the site, or get a \
                 password with `strowger extension reset-password {extension}`",
                names.join(", ")
            ));
        }
    }
    result
}
