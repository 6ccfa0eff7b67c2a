//! The recipients of replies and forwards, for readers who may see only masked addresses.

use strowger_api as api;
use strowger_model::conversation::{
    ConversationAction, ConversationRow, MailEnvelope, Medium, MessageId, participants, read,
};
use strowger_model::limits::MAIL_RECIPIENTS;
use strowger_platform::mail_server::is_address;
use strowger_platform::masking::HIDDEN;
use strowger_platform::operator_error::code;

use super::Reader;
use super::rules::mask_addresses;
use crate::error::ApiError;

impl Reader {
    pub fn masked_addresses(&self, addresses: Vec<String>) -> Vec<String> {
        match self.mask.shows_numbers() {
            true => addresses,
            false => addresses.iter().map(|address| mask_addresses(address)).collect(),
        }
    }

    /// The default sender, signature and recipients of an e-mail reply by `author`.
    pub fn reply_defaults(&self, row: &ConversationRow, author: &str) -> Option<api::ReplyDefaults> {
        self.require_envelopes(row.medium()).ok()?;
        let site = self.site().ok()?;
        let (to, cc) = participants::reply_recipients(self.rows(), &site, row, None);
        Some(api::ReplyDefaults {
            from: participants::reply_address(self.rows(), &site.accounts.get(&row.account)?.email, row),
            signature: site.email_signature(&row.account, author),
            to: self.masked_addresses(to),
            cc: self.masked_addresses(cc),
        })
    }

    /// Fails unless messages of this channel can have an envelope.
    pub fn require_envelopes(&self, medium: Medium) -> Result<(), ApiError> {
        if medium != Medium::Email {
            return Err(ApiError::bad_request(
                "only e-mail supports additional recipients, forwarding and quoting",
                "send only the text",
            ));
        }
        self.require_level(3, "additional recipients, forwarding and quoting")
    }

    /// The envelope of a draft. Its recipients are stored as typed, without validation.
    pub fn draft_envelope(
        &self,
        row: &ConversationRow,
        new: &api::NewConversationMessage,
    ) -> Result<MailEnvelope, ApiError> {
        let mut envelope = self.typed_envelope(row, new)?;
        if new.reply_all {
            let (_, cc) = self.default_recipients(row, &envelope)?;
            let missing: Vec<String> =
                self.masked_addresses(cc).into_iter().filter(|address| !envelope.is_addressed_to(address)).collect();
            envelope.cc.extend(missing);
        }
        Ok(envelope)
    }

    /// The envelope of a reply or forward, with valid and unmasked recipients.
    pub fn reply_envelope(
        &self,
        row: &ConversationRow,
        new: &api::NewConversationMessage,
    ) -> Result<MailEnvelope, ApiError> {
        let mut envelope = self.typed_envelope(row, new)?;
        if envelope == MailEnvelope::default() && !new.reply_all {
            return Ok(envelope);
        }
        if new.note {
            return Err(ApiError::bad_request(
                "an internal note cannot have recipients or quoted text",
                "give only `text` and `attachments`",
            ));
        }
        let (to, cc) = self.default_recipients(row, &envelope)?;
        envelope.to = self.resolve_recipients(row, &new.to, &to)?;
        envelope.cc = self.resolve_recipients(row, &new.cc, &cc)?;
        if envelope.to.is_empty() {
            envelope.to = to;
        }
        if envelope.to.is_empty() {
            return Err(ApiError::bad_request("the message has no recipient", "give an address in `to`"));
        }
        envelope.cc.extend(cc.into_iter().filter(|_| new.reply_all));
        envelope.dedup();
        envelope.masking = self.mask.level();
        Ok(envelope)
    }

    /// Validates recipient addresses, and unmasks masked ones by matching them against `expected`, or failing that
    /// against the conversation's participants. A masked address that matches several addresses must be listed once for
    /// each.
    fn resolve_recipients(
        &self,
        row: &ConversationRow,
        typed: &[String],
        expected: &[String],
    ) -> Result<Vec<String>, ApiError> {
        let mut resolved = Vec::new();
        for recipient in typed {
            if !recipient.starts_with(HIDDEN) {
                resolved.push(parse_email_address(recipient)?);
                continue;
            }
            let matching = |known: &[String]| -> Vec<String> {
                known.iter().filter(|known| mask_addresses(known).eq_ignore_ascii_case(recipient)).cloned().collect()
            };
            let mut found = matching(expected);
            if found.is_empty() {
                found = matching(&participants::addresses(self.rows(), row));
            }
            if found.len() != typed.iter().filter(|other| *other == recipient).count() {
                return Err(ApiError::bad_request(
                    format!("{recipient} matches {} participants", found.len()),
                    "keep all masked recipients of a domain or none, or give the full address",
                ));
            }
            resolved.extend(found);
        }
        Ok(resolved)
    }

    /// The action that resends a message, to a corrected address if there is one.
    pub fn retry_action(
        &self,
        row: &ConversationRow,
        seq: u32,
        to: Option<String>,
        replaces: Option<String>,
    ) -> Result<ConversationAction, ApiError> {
        let Some(to) = to else {
            return match replaces {
                Some(_) => Err(ApiError::bad_request("`replaces` needs a corrected address", "give it in `to`")),
                None => Ok(ConversationAction::Retry(seq)),
            };
        };
        self.require_envelopes(row.medium())?;
        let message = read::message(self.rows(), MessageId { conversation: row.id, seq });
        let failed: Vec<String> =
            message.into_iter().flat_map(|message| message.undelivered).map(|recipient| recipient.address).collect();
        Ok(ConversationAction::Readdress {
            seq,
            replaces: self.resolve_recipients(row, replaces.as_slice(), &failed)?.pop(),
            to: parse_email_address(&to)?,
        })
    }

    fn typed_envelope(
        &self,
        row: &ConversationRow,
        new: &api::NewConversationMessage,
    ) -> Result<MailEnvelope, ApiError> {
        let envelope = MailEnvelope {
            to: new.to.clone(),
            cc: new.cc.clone(),
            parent: new.forward.or(new.reply_to).map(|seq| MessageId { conversation: row.id, seq }),
            is_forward: new.forward.is_some(),
            is_quoting: new.quote,
            ..MailEnvelope::default()
        };
        if envelope != MailEnvelope::default() || new.reply_all {
            self.require_envelopes(row.medium())?;
        }
        let count = envelope.recipients().count();
        if count > MAIL_RECIPIENTS {
            return Err(ApiError::new(
                code::MESSAGE_LIMIT,
                format!("{count} recipients exceed the limit of {MAIL_RECIPIENTS}"),
                "use a campaign for bulk mail",
            ));
        }
        if envelope.is_forward && (new.reply_all || new.reply_to.is_some()) {
            return Err(ApiError::bad_request("a forward cannot also be a reply", "omit `reply_all` and `reply_to`"));
        }
        Ok(envelope)
    }

    fn default_recipients(
        &self,
        row: &ConversationRow,
        envelope: &MailEnvelope,
    ) -> Result<(Vec<String>, Vec<String>), ApiError> {
        let load =
            |id: MessageId| read::message(self.rows(), id).ok_or_else(|| ApiError::not_found(format!("message {id}")));
        let (parent, site) = (envelope.parent.map(load).transpose()?, self.site()?);
        Ok(match envelope.is_forward {
            true => (Vec::new(), Vec::new()),
            false => participants::reply_recipients(self.rows(), &site, row, parent.as_ref()),
        })
    }
}

/// Parses `anna@example.com` or `Anna <anna@example.com>`.
pub fn parse_email_address(text: &str) -> Result<String, ApiError> {
    let text = text.trim();
    let name_addr = text.strip_suffix('>').and_then(|rest| rest.split_once('<'));
    let address = name_addr.filter(|(name, _)| !name.contains('@')).map_or(text, |(_, address)| address);
    match is_address(address) && !address.starts_with(HIDDEN) && !text.contains(char::is_control) {
        true => Ok(address.to_owned()),
        false => Err(ApiError::bad_request(
            format!("invalid e-mail address \"{text:.100}\""),
            "give one address per recipient, such as anna@example.com",
        )),
    }
}
