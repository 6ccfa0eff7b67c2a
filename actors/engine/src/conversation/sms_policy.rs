//! Outbound SMS policy: the length limit, allowed destinations and the DNC list.

use strowger_model::conversation::sms::{ANSWER_HEADER, OPT_OUT_HEADER};
use strowger_model::conversation::{ConversationRow, Medium, MessageContent, MessageSender, read};
use strowger_model::encoding::decode_row;
use strowger_model::limits;
use strowger_model::outbound::task::{OptOut, keys};
use strowger_model::ports::{Rows, Table};
use strowger_model::site::SmsSpec;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::conversation::save::message_id;

impl Engine {
    /// Why an outbound SMS is not allowed. Checked when the text is queued, and again when it is sent.
    pub(crate) fn sms_rejection(
        &self,
        rows: &dyn Rows,
        row: &ConversationRow,
        sender: &MessageSender,
        content: &MessageContent,
    ) -> Option<String> {
        let site = self.site(&row.tenant).filter(|_| row.medium() == Medium::Sms)?;
        let (spec, to) = (site.accounts.get(&row.account)?, row.party.address.as_str());
        let (length, prefixes) = (content.text.chars().count(), &spec.sms.destinations);
        if length > limits::SMS_CHARACTERS {
            return Some(format!("the SMS has {length} characters; the limit is {}", limits::SMS_CHARACTERS));
        }
        if !to.trim_start_matches('+').bytes().all(|byte| byte.is_ascii_digit()) {
            return Some("an alphanumeric sender cannot receive SMS".to_owned());
        }
        if !prefixes.is_empty() && !prefixes.iter().any(|prefix| to.starts_with(prefix.as_str())) {
            return Some(format!("the recipient is outside the `destinations` of {}", row.account));
        }
        let number = read::phone_number(to)?;
        let lists = [None, site.client_of_queue(&spec.queue)].map(|list| keys::dnc_entry(&row.tenant, list, number));
        let listed_at =
            lists.iter().filter_map(|key| Some(decode_row::<OptOut>(&rows.get(Table::OptOut, key)?)?.at)).max()?;
        let is_solicited =
            matches!(sender, MessageSender::Agent(_)) && solicited_at(rows, row, &spec.sms) > Some(listed_at);
        (!is_solicited).then(|| "the recipient is on the do-not-call list".to_owned())
    }
}

/// When the customer last wrote in this conversation, unless that was an opt-out.
fn solicited_at(rows: &dyn Rows, row: &ConversationRow, sms: &SmsSpec) -> Option<TimeMs> {
    let latest = (1..=row.messages).rev().take(limits::SMS_CONSENT_MESSAGES);
    let mut latest = latest.filter_map(|seq| read::message(rows, message_id(row.id, seq)));
    let last = latest.find(|message| message.sender == MessageSender::Customer)?;
    let is_flagged = last.content.headers.contains_key(OPT_OUT_HEADER);
    let is_answer = last.content.headers.contains_key(ANSWER_HEADER);
    (!is_flagged && (is_answer || !sms.is_stop(&last.content.text))).then_some(last.at)
}
