//! Reads a site file, and replaces its phones, addresses and external systems with modelled ones.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::net::IpAddr;
use std::path::Path;

use strowger_model::ids::{AgentId, BlobId, TrunkName};
use strowger_model::site::{FailoverMode, OutcomeRule, Site, TrunkSpec};
use strowger_planning::shifts::alias_key;
use strowger_platform::operator_error::OperatorError;
use strowger_site::limits::SITE_TEXT_BYTES_MAX;
use strowger_site::{ParsedSite, audio, files};

use crate::time::DAY;
use crate::{input, workload};

/// TTS speaking rate: about 14 letters, or 4 CJK characters, per second.
const LETTER_MS: u64 = 70;
const CJK_MS: u64 = 250;
/// The inbound trunk of a site that has none. The name is not valid in a site file.
pub const UNLIMITED_TRUNK: &str = "(unlimited trunk)";

pub struct ModelSite {
    pub site: Site,
    /// The lengths of IVR prompts and agent announcements.
    pub audio_ms: BTreeMap<BlobId, u64>,
    /// In hunting order; never empty.
    pub inbound_trunks: Vec<TrunkName>,
    /// Warnings about the settings that the model ignores.
    pub unmodelled: Vec<String>,
    /// Agents by ID, name and extension.
    aliases: BTreeMap<String, BTreeSet<AgentId>>,
}

impl ModelSite {
    pub fn read(file: &Path, nodes: u8) -> Result<Self, OperatorError> {
        let mut text = String::new();
        File::open(file)
            .and_then(|opened| opened.take(SITE_TEXT_BYTES_MAX as u64 + 1).read_to_string(&mut text))
            .map_err(|error| input::input_error(file, error.into()))?;
        let attachments = files::read_referenced(file.parent().unwrap_or(Path::new("")), &text);
        let parsed = strowger_site::read(&file.display().to_string(), &text, &attachments)?;
        Ok(Self::new(parsed, nodes))
    }

    pub fn new(parsed: ParsedSite, nodes: u8) -> Self {
        let audio_ms = audio_lengths(&parsed);
        let mut site = parsed.site;
        let unmodelled = workload::unmodelled(&site);
        site.service_addresses = (1..=nodes).map(|node| IpAddr::from([127, 0, 1, node])).collect();
        site.failover = FailoverMode::Address;
        site.crms.clear();
        model_desktops(&mut site);
        let aliases = agent_aliases(&site);
        connect_phones(&mut site);
        let inbound = site.trunks.iter().filter(|(_, trunk)| !trunk.sources.is_empty() || trunk.registrar().is_some());
        let mut inbound_trunks: Vec<TrunkName> = inbound.map(|(name, _)| name.clone()).collect();
        if inbound_trunks.is_empty() {
            inbound_trunks.extend(site.trunks.keys().cloned());
        }
        if inbound_trunks.is_empty() {
            inbound_trunks.push(UNLIMITED_TRUNK.into());
            site.trunks.insert(UNLIMITED_TRUNK.into(), TrunkSpec { channels: u32::MAX, ..TrunkSpec::default() });
        }
        Self { site, audio_ms, inbound_trunks, unmodelled, aliases }
    }

    /// The agent that a shift plan names, as in `strowger shift import`; `None` if unknown or ambiguous.
    pub fn agent(&self, name: &str) -> Option<&AgentId> {
        if let Some((id, _)) = self.site.agents.get_key_value(&AgentId::from(name)) {
            return Some(id);
        }
        let ids = self.aliases.get(&alias_key(name))?;
        ids.first().filter(|_| ids.len() == 1)
    }
}

fn agent_aliases(site: &Site) -> BTreeMap<String, BTreeSet<AgentId>> {
    let mut aliases = BTreeMap::<String, BTreeSet<AgentId>>::new();
    for (id, spec) in &site.agents {
        let extension = spec.extension.as_ref();
        let name = spec.name.clone().or_else(|| site.extensions.get(extension?)?.name.clone());
        let number = extension.map(ToString::to_string);
        for alias in [Some(id.to_string()), name, number].into_iter().flatten() {
            let ids = aliases.entry(alias_key(&alias)).or_default();
            ids.insert(id.clone());
        }
    }
    aliases
}

/// Simplifies the site to match the simulated behaviour: agents finish outcomes and required fields within the wrap-up
/// time, and accept and answer every chat. Callees are never answering machines, and are in the site's time zone.
fn model_desktops(site: &mut Site) {
    for queue in site.queues.values_mut() {
        queue.outcome = OutcomeRule::Optional;
        queue.required_fields.clear();
    }
    for campaign in site.records.campaigns.values_mut() {
        campaign.outcome = OutcomeRule::Optional;
        campaign.required_fields.clear();
        (campaign.content.amd, campaign.dialer.local_hours, campaign.dialer.preview_ms) = (false, false, None);
    }
    for account in site.accounts.values_mut() {
        (account.auto_accept, account.reply_ms, account.idle_ms) = (true, DAY, DAY);
    }
    for agent in site.agents.values_mut() {
        agent.assume_inbox = true;
    }
}

/// Gives every extension and agent one phone that needs no registration.
fn connect_phones(site: &mut Site) {
    for (number, extension) in &mut site.extensions {
        extension.contact = Some(format!("sip:{number}@phone.invalid"));
    }
    // Simulated parties send no DTMF.
    for group in site.ring_groups.values_mut() {
        group.confirm = false;
    }
    let mut taken = BTreeSet::new();
    for (id, agent) in &mut site.agents {
        agent.extension.take_if(|extension| !taken.insert(extension.clone()));
        agent.contact = agent.extension.is_none().then(|| format!("sip:{id}@agent.invalid"));
        agent.devices.clear();
        agent.external.number = None;
        agent.signed_in = false;
    }
}

fn audio_lengths(parsed: &ParsedSite) -> BTreeMap<BlobId, u64> {
    let recorded = |id: BlobId| {
        let bytes = parsed.blobs.get(&id).filter(|_| !parsed.site.tts_cache.values().any(|spoken| *spoken == id))?;
        Some((id, audio::decode("prompt.wav", bytes).ok()?.duration_ms()))
    };
    let tts_duration_ms =
        |text: &str| text.chars().map(|c| if c < '\u{2e80}' { LETTER_MS } else { CJK_MS }).sum::<u64>();
    let prompts = parsed.site.prompts().filter_map(|(_, prompt)| match prompt.text {
        Some(_) => Some((prompt.audio, tts_duration_ms(&prompt.file))),
        None => recorded(prompt.audio),
    });
    let announcements = parsed.site.queues.values().filter_map(|queue| recorded(queue.agent_announcement?));
    prompts.chain(announcements).collect()
}
