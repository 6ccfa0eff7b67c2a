//! E-mail opt-out: STOP or UNSUBSCRIBE as the subject or first line puts the sender on the DNC list.

use strowger_model::conversation::keywords::{is_bare_opt_out, is_unsubscribe};
use strowger_model::conversation::{InboundMessage, InboundRouting, Medium, read, reply_text};
use strowger_model::crm::Direction;
use strowger_model::ids::TenantId;
use strowger_model::outbound::personalisation::address_key;
use strowger_model::ports::Rows;

use crate::Engine;

impl Engine {
    /// Handles an inbound opt-out e-mail. It is routed to an agent only if it may contain more than the opt-out.
    pub(crate) fn unsubscribe_sender(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        inbound: &mut InboundMessage,
    ) -> Option<()> {
        if inbound.account.medium() != Medium::Email {
            return None;
        }
        let is_opt_out_only = match self.has_level(3) {
            true => self.classify_opt_out(rows, tenant, inbound)?,
            false => classify_legacy_opt_out(inbound)?,
        };
        let (site, key) = (self.site(tenant).cloned()?, address_key(&inbound.from.address)?);
        let client = site.client_of_queue(&site.accounts.get(&inbound.account)?.queue);
        if inbound.routing == InboundRouting::Queue && is_opt_out_only {
            inbound.routing = InboundRouting::Store;
        }
        self.add_to_dnc(rows, (tenant, site.dnc_list(client)), key, ("unsubscribed by e-mail".to_owned(), None));
        Some(())
    }

    /// `None` if the message is not an opt-out; `Some(true)` if it contains nothing else.
    fn classify_opt_out(&self, rows: &dyn Rows, tenant: &TenantId, inbound: &InboundMessage) -> Option<bool> {
        let in_subject = is_unsubscribe(&inbound.subject);
        if !in_subject && !inbound.content.text.lines().any(is_unsubscribe) {
            return None;
        }
        let text = reply_text::split(&inbound.content.text).new_text;
        let keyword = text.lines().next().filter(|line| is_unsubscribe(line));
        let thread = self.find_thread(rows, tenant, inbound).map(|(row, _)| row);
        let is_with_agent = thread.as_ref().is_some_and(|row| row.closed().is_none() || !row.agents.is_empty());
        let earlier = thread.or_else(|| read::latest(rows, tenant, &inbound.account, &inbound.from.address));
        let subject = base_subject(&inbound.subject);
        let has_topic = !subject.is_empty()
            && !is_unsubscribe(subject)
            && earlier
                .as_ref()
                .is_none_or(|row| row.direction == Direction::In || base_subject(&row.subject) != subject);
        // "STOP" under the sender's own subject, or in a thread with an agent, refers to that topic and not to
        // mailings.
        let is_new_topic = has_topic && subject == inbound.subject.trim();
        let refers_to_mailings = !is_new_topic && !is_with_agent || earlier.is_some_and(|row| row.campaign.is_some());
        let in_body = keyword.is_some_and(|line| refers_to_mailings || !reply_text::is_one_of(line, "stop"));
        let is_opt_out_only = !has_topic
            && !is_with_agent
            && inbound.content.attachments.is_empty()
            && is_bare_opt_out(&inbound.content.text);
        (in_subject || in_body).then_some(is_opt_out_only)
    }
}

/// The classification used at feature level 2.
fn classify_legacy_opt_out(inbound: &InboundMessage) -> Option<bool> {
    let mut lines = inbound.content.text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('>'));
    let in_body = lines.next().is_some_and(is_unsubscribe);
    (in_body || is_unsubscribe(&inbound.subject)).then(|| lines.all(|line| line.trim_end().ends_with([':', '：'])))
}

/// A subject without its reply prefixes.
fn base_subject(mut subject: &str) -> &str {
    while let Some((prefix, rest)) = subject.split_once([':', '：'])
        && reply_text::is_one_of(prefix, "re|aw|sv|antw|回复|答复|回覆")
    {
        subject = rest;
    }
    subject.trim()
}
