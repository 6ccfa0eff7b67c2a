//! E-mail opt-out: a reply that says only STOP or UNSUBSCRIBE puts its sender on the DNC list.

use crate::conversation::{InboundMessage, InboundRouting, Medium};
use crate::ids::TenantId;
use crate::outbound::recipient::address_key;
use crate::ports::Rows;
use crate::state::State;

impl State {
    /// Handles an inbound e-mail that is an opt-out. An agent sees it only if it may say more.
    pub(crate) fn unsubscribe_sender(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        new: &mut InboundMessage,
    ) -> Option<()> {
        let mut lines = new
            .content
            .text
            .lines()
            .filter(|line| !line.trim().is_empty() && !line.starts_with('>'));
        let in_body = lines.next().is_some_and(is_keyword);
        if new.account.medium() != Medium::Email || !(in_body || is_keyword(&new.subject)) {
            return None;
        }
        let (site, key) = (self.site(tenant).cloned()?, address_key(&new.from.address)?);
        let client = site.client_of_queue(&site.accounts.get(&new.account)?.queue);
        if new.routing == InboundRouting::Queue
            && lines.all(|line| line.trim_end().ends_with([':', '：']))
        {
            new.routing = InboundRouting::Store;
        }
        self.add_to_dnc(
            rows,
            (tenant, site.dnc_list(client)),
            key,
            ("unsubscribed by e-mail".to_owned(), None),
        );
        Some(())
    }
}

fn is_keyword(line: &str) -> bool {
    let word = line.trim_matches(|letter: char| !letter.is_alphanumeric());
    ["stop", "unsubscribe", "退订"]
        .iter()
        .any(|keyword| word.eq_ignore_ascii_case(keyword))
}
