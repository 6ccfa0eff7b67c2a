//! Reports the presence of the visitor on one socket.

use std::time::{Duration, Instant};

use strowger_model::conversation::Participant;
use strowger_model::ids::InteractionId;
use strowger_service::NodeContext;
use strowger_service::conversation::presence::{Page, Side, set_typing};
use strowger_service::conversation::presence_monitor::VISITOR_TTL;

use super::protocol::Hint;
use crate::limits;

/// The page URL is re-reported at this interval, so that a restarted node recovers it.
const PAGE_REPEAT: Duration = Duration::from_secs(15);

pub(super) struct Reporter<'a> {
    context: &'a NodeContext,
    chat: Option<InteractionId>,
    page: Option<String>,
    page_reported: Option<Instant>,
}

impl<'a> Reporter<'a> {
    pub(super) fn new(context: &'a NodeContext, page: Option<&str>) -> Self {
        Self { context, chat: None, page: page.map(page_url), page_reported: None }
    }

    /// Marks the visitor of the open chat as connected.
    pub(super) fn heartbeat(&mut self, chat: Option<InteractionId>) {
        if std::mem::replace(&mut self.chat, chat) != chat {
            self.page_reported = None;
        }
        let Some(id) = chat else { return };
        let presence = &self.context.presence;
        presence.heartbeat(Participant::Visitor(id), VISITOR_TTL);
        if self.page_reported.is_none_or(|at| at.elapsed() >= PAGE_REPEAT)
            && let Some(url) = self.page.clone()
        {
            let is_repeat = self.page_reported.replace(Instant::now()).is_some();
            presence.report_page(id, Page { url, is_repeat });
        }
    }

    pub(super) fn report(&mut self, hint: Hint) {
        match (hint, self.chat) {
            (Hint::Typing { typing }, Some(id)) => set_typing(self.context, id, Side::Visitor, typing),
            (Hint::Typing { .. }, None) => {}
            (Hint::Page { url }, chat) => {
                (self.page, self.page_reported) = (Some(page_url(&url)), None);
                self.heartbeat(chat);
            }
        }
    }
}

/// Strips the query and fragment, which often hold tokens or personal data.
fn page_url(url: &str) -> String {
    let mut url = url.split(['?', '#']).next().unwrap_or_default().replace(char::is_control, "");
    url.truncate(url.floor_char_boundary(limits::CHAT_PAGE_URL_BYTES));
    url
}
