//! The tables of digital channels.

use strowger_model::acd::web_callback::WebCallbackLog;
use strowger_model::conversation::sms::SmsPartsRow;
use strowger_model::conversation::{
    AccountRow, AttachmentRow, ComposeDraftRow, ConversationRow, Message, MessageContent, MessageId, keys,
};
use strowger_model::crm::ownership::SubjectIdentity;
use strowger_model::encoding::decode;
use strowger_model::fax::FaxMailRow;
use strowger_model::ids::{AccountId, InteractionId, TenantKey};
use strowger_model::limits::{COMPOSE_DRAFT_MS, DAY_MS};
use strowger_model::ports::Table;

use super::{Client, Context, Declaration, Erasure, Key, OnRestore, Period, Retention, Subject};

register! {
    CONVERSATION<ConversationRow, InteractionId> in conversations,
    CLOSED_CONVERSATION,
    CONVERSATION_MESSAGE,
    CONVERSATION_DRAFT,
    COMPOSE_DRAFT,
    CONVERSATION_INDEX,
    ATTACHMENT,
    ATTACHMENT_CHUNK,
    SMS_PARTS<SmsPartsRow, u64> in sms_parts,
    ACCOUNT<AccountRow, TenantKey<AccountId>> in accounts,
    FAX_MAIL<FaxMailRow, u64> in fax_mail,
    WEB_CALLBACK,
}

pub const CONVERSATION: Declaration<ConversationRow, InteractionId> = Declaration {
    table: Table::Conversation,
    level: 2,
    contents: "Open conversations",
    key: Key::memory(|row: &ConversationRow| row.id),
    client: Client::Own(|_, row| row.client.clone()),
    subject: Subject::Own(identity, Erasure::Delete),
    parent: None,
    retention: Retention::Until("closed"),
    on_restore: OnRestore::Rewind,
};

pub const CLOSED_CONVERSATION: Declaration<ConversationRow> = Declaration {
    table: Table::ClosedConversation,
    level: 2,
    contents: "Closed conversations, from their closing",
    key: Key::Disk(|row| keys::closed_key(row.id).to_vec()),
    client: Client::Own(|_, row| row.client.clone()),
    subject: Subject::Own(identity, Erasure::Delete),
    parent: None,
    retention: Retention::Rule(Period::Records),
    on_restore: OnRestore::Rewind,
};

pub const CONVERSATION_MESSAGE: Declaration<Message> = Declaration {
    table: Table::ConversationMessage,
    level: 2,
    contents: "Messages and drafts of conversations",
    key: Key::Disk(|row| keys::message_key(row.id)),
    client: Client::Inherited,
    subject: Subject::Inherited(Erasure::Custom(|scanner, ctx, value| scanner.scan_message(ctx, value))),
    parent: Some(|ctx, row| Some(ctx.conversation(row.id.conversation))),
    retention: Retention::WithParent,
    on_restore: OnRestore::Rewind,
};

pub const CONVERSATION_DRAFT: Declaration<MessageContent> = Declaration {
    table: Table::ConversationDraft,
    level: 2,
    contents: "Messages and drafts of conversations",
    key: Key::External,
    client: Client::Inherited,
    subject: Subject::Inherited(Erasure::Custom(|scanner, _, value| scanner.scan_draft(value))),
    parent: Some(|ctx, _| Some(ctx.conversation(InteractionId(ctx.trailing_id()?)))),
    retention: Retention::Cascade(&[(Table::Conversation, |_, key| vec![key.to_vec()])]),
    on_restore: OnRestore::Rewind,
};

pub const COMPOSE_DRAFT: Declaration<ComposeDraftRow> = Declaration {
    table: Table::ComposeDraft,
    level: 4,
    contents: "Agents' drafts of new messages",
    key: Key::External,
    client: Client::Own(|ctx, row| ctx.account_client(&row.draft.account)),
    subject: Subject::Own(draft_identity, Erasure::Delete),
    parent: None,
    retention: Retention::Swept(Period::Fixed(COMPOSE_DRAFT_MS), |age, row| {
        age.since(None, None, row.saved_at).unordered()
    }),
    on_restore: OnRestore::Rewind,
};

pub const CONVERSATION_INDEX: Declaration<Option<MessageId>> = Declaration {
    table: Table::ConversationIndex,
    level: 2,
    contents: "Indexes",
    key: Key::Raw(|_, value| Some(decode(value).ok())),
    client: Client::Inherited,
    subject: Subject::Derived,
    parent: Some(|ctx, message| Some(ctx.conversation(message.as_ref()?.conversation))),
    retention: Retention::WithParent,
    on_restore: OnRestore::Rewind,
};

pub const ATTACHMENT: Declaration<AttachmentRow> = Declaration {
    table: Table::Attachment,
    level: 2,
    contents: "Attachments of conversations; uploads without one expire after a day",
    key: Key::Disk(|row| row.file.id.0.to_be_bytes().to_vec()),
    client: Client::Inherited,
    subject: Subject::Inherited(Erasure::WithParent),
    parent: Some(|ctx, row| Some(ctx.conversation(row.conversation?))),
    retention: Retention::WithParent,
    on_restore: OnRestore::Rewind,
};

pub const ATTACHMENT_CHUNK: Declaration<()> = Declaration {
    table: Table::AttachmentChunk,
    level: 2,
    contents: "Content of attachments that older releases kept in the database",
    key: Key::Raw(|_, _| Some(())),
    client: Client::Inherited,
    subject: Subject::Derived,
    parent: Some(|ctx, _| Some((Table::Attachment, ctx.key.get(..8)?.to_vec()))),
    retention: Retention::WithParent,
    on_restore: OnRestore::Rewind,
};

pub const SMS_PARTS: Declaration<SmsPartsRow, u64> = Declaration {
    table: Table::SmsParts,
    level: 2,
    contents: "Parts of inbound SMS",
    key: Key::memory(|row: &SmsPartsRow| row.id),
    client: Client::Own(|ctx, row| ctx.account_client(&row.envelope.account)),
    subject: Subject::Own(
        |_, row| SubjectIdentity::new(&row.tenant, None).with_numbers([&row.envelope.from]),
        Erasure::Delete,
    ),
    parent: None,
    retention: Retention::Until("the reassembly timeout"),
    on_restore: OnRestore::Rewind,
};

pub const ACCOUNT: Declaration<AccountRow, TenantKey<AccountId>> = Declaration {
    table: Table::Account,
    level: 2,
    contents: "Cursors and counters of channel accounts",
    key: Key::memory(|row: &AccountRow| (row.tenant.clone(), row.id.clone())),
    client: Client::Own(|ctx, row| ctx.account_client(&row.id)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Rewind,
};

pub const FAX_MAIL: Declaration<FaxMailRow, u64> = Declaration {
    table: Table::FaxMail,
    level: 2,
    contents: "Pending fax e-mails",
    key: Key::memory(|row: &FaxMailRow| row.id.0),
    client: Client::Inherited,
    subject: Subject::None,
    parent: Some(|ctx, row| Some(ctx.conversation(row.id))),
    retention: Retention::Until("sent"),
    on_restore: OnRestore::Rewind,
};

pub const WEB_CALLBACK: Declaration<WebCallbackLog> = Declaration {
    table: Table::WebCallback,
    level: 2,
    contents: "Web callback rate limits, with 16-bit hashes of numbers",
    key: Key::External,
    client: Client::Own(|ctx, _| ctx.account_client(&ctx.name(1)?.into())),
    subject: Subject::None,
    parent: None,
    retention: Retention::Swept(Period::Fixed(DAY_MS), |age, log| {
        let last = log.requests.last().map(|(at, _)| *at);
        age.since_level_3(None, last.unwrap_or_default()).unordered()
    }),
    on_restore: OnRestore::Rewind,
};

fn identity(_: &Context<'_>, row: &ConversationRow) -> SubjectIdentity {
    let mut identity = SubjectIdentity::new(&row.tenant, row.customer.as_ref());
    // Ignore an address of bare digits, which may be a messaging service's user ID rather than a phone number.
    let address = Some(&row.party.address).filter(|address| address.contains(['@', '+']));
    for address in address.into_iter().chain([&row.party.claimed]) {
        match address.contains('@') {
            true => identity.emails.push(address.to_lowercase()),
            false => identity.numbers.push(address.clone()),
        }
    }
    let merged = row.merged.values().filter(|address| address.contains('@'));
    identity.emails.extend(merged.map(|address| address.to_lowercase()));
    identity
}

fn draft_identity(_: &Context<'_>, row: &ComposeDraftRow) -> SubjectIdentity {
    let mut identity = SubjectIdentity::new(&row.tenant, row.draft.customer.as_ref());
    for recipient in [&row.draft.to, &row.draft.cc].into_iter().flat_map(|list| list.split([',', ';'])) {
        // A recipient may be typed as `Name <address>`.
        match recipient.split([' ', '<', '>']).find(|word| word.contains('@')) {
            Some(address) => identity.emails.push(address.to_lowercase()),
            None => identity.numbers.push(recipient.replace(|c: char| c != '+' && !c.is_ascii_digit(), "")),
        }
    }
    identity.numbers.retain(|number| !number.is_empty());
    identity
}
