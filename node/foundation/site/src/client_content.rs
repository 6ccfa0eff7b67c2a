//! Client ownership of outcomes, agent scripts and FAQs, with checks that one client's content is not used for another
//! client.

use strowger_model::ids::ClientName;
use strowger_model::site::{PricedUnit, Site};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Located, Section};

use super::read::{SiteReader, value_error};

impl SiteReader<'_> {
    /// Resolves a section's optional `client` key.
    pub(super) fn owning_client(&self, section: &mut Section<'_, '_>) -> Result<Option<ClientName>, OperatorError> {
        section.text("client")?.map(|text| self.client_named(&text)).transpose()
    }

    /// Assigns agent scripts to their clients, and rejects use across clients. This is a separate pass because scripts
    /// are parsed before clients.
    pub(super) fn resolve_client_content(&mut self) -> Result<(), OperatorError> {
        for (script, owner) in std::mem::take(&mut self.script_owners) {
            let client = self.client_named(&owner)?;
            if let Some(referrer) = find_cross_client_use(&self.parsed.site, &script, &client) {
                let what = format!("script {script} belongs to client {client}, but {referrer} uses it");
                let next = "use another script there, or remove `client` to share this one";
                return Err(value_error(what, next, owner.location));
            }
            if let Some(spec) = self.parsed.site.clients.get_mut(&client) {
                spec.scripts.insert(script);
            }
        }
        self.priced_outcomes.iter().try_for_each(|outcome| check_price(&self.parsed.site, outcome))
    }
}

/// Finds a client, queue or campaign that uses `script` but does not belong to `owner`, and returns its label for the
/// error message.
fn find_cross_client_use(site: &Site, script: &str, owner: &ClientName) -> Option<String> {
    let clients = site.clients.iter().map(|(name, spec)| ("client", name.as_str(), &spec.agent_script, Some(name)));
    let queues =
        site.queues.iter().map(|(name, spec)| ("queue", name.as_str(), &spec.agent_script, site.client_of_queue(name)));
    let campaigns = site.records.campaigns.iter().flat_map(|(name, spec)| {
        let client = site.client_of_campaign(spec);
        let variants = spec.content.variants.iter().map(|variant| &variant.script);
        variants.chain([&spec.agent_script]).map(move |used| ("campaign", name.as_str(), used, client))
    });
    clients
        .chain(queues)
        .chain(campaigns)
        .find(|(_, _, used, client)| used.as_deref() == Some(script) && *client != Some(owner))
        .map(|(section, name, ..)| format!("{section} {name}"))
}

/// Rejects a price for another client's outcome, which would never be billed.
fn check_price(site: &Site, outcome: &Located<String>) -> Result<(), OperatorError> {
    let (name, unit) = (&outcome.value, PricedUnit::Outcome(outcome.value.clone()));
    for (client, spec) in &site.clients {
        if spec.prices.iter().any(|price| price.per == unit)
            && !site.outcomes_for(Some(client)).any(|outcome_name| outcome_name == name)
        {
            let what = format!("client {client} has a price for outcome \"{name}\", but no such outcome");
            let next = "add the outcome for this client, or remove the price";
            return Err(OperatorError::new(code::SITE_REFERENCE, what, next).at(outcome.location.clone()));
        }
    }
    Ok(())
}
