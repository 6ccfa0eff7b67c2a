//! The tables of extensions, phones, voicemail and trunks.

use strowger_model::breaker::{BreakerRow, CallProvider};
use strowger_model::crm::ownership::SubjectIdentity;
use strowger_model::ids::{Extension, HoursName, Mac, TenantKey, TrunkName};
use strowger_model::pbx::blocklist::BlockRow;
use strowger_model::pbx::business_hours::HoursRow;
use strowger_model::pbx::forwarding::ForwardingRow;
use strowger_model::pbx::phone::{PhoneName, UnreachablePhoneRow};
use strowger_model::pbx::provisioning::PhoneRow;
use strowger_model::pbx::registration::RegistrationRow;
use strowger_model::pbx::subscription::{SubscriptionKey, SubscriptionRow};
use strowger_model::ports::Table;
use strowger_model::security::spending::{Payer, SpendingRow};
use strowger_model::security::usage::UsageRow;
use strowger_model::trunk::TrunkRow;
use strowger_model::voicemail::mailbox::{VoicemailKey, VoicemailRow};
use strowger_model::voicemail::pin::VoicemailPinRow;

use super::{Age, Client, Declaration, Erasure, Key, OnRestore, Period, Retention, Subject};

register! {
    REGISTRATION<RegistrationRow, TenantKey<Extension>> in registrations,
    SUBSCRIPTION<SubscriptionRow, SubscriptionKey> in subscriptions,
    FORWARDING<ForwardingRow, TenantKey<Extension>> in forwarding,
    USAGE<UsageRow, TenantKey<Extension>> in usage,
    PHONE<PhoneRow, Mac> in phones,
    VOICEMAIL<VoicemailRow, VoicemailKey> in messages,
    VOICEMAIL_PIN<VoicemailPinRow, TenantKey<Extension>> in voicemail_pins,
    BLOCKLIST<BlockRow, (String, String)> in blocklist,
    SPENDING<SpendingRow, TenantKey<Payer>> in spending,
    TRUNK<TrunkRow, TenantKey<TrunkName>> in trunks,
    BREAKER<BreakerRow, TenantKey<CallProvider>> in breakers,
    UNREACHABLE_PHONE<UnreachablePhoneRow, TenantKey<PhoneName>> in unreachable_phones,
    HOURS<HoursRow, TenantKey<HoursName>> in hours,
}

pub const REGISTRATION: Declaration<RegistrationRow, TenantKey<Extension>> = Declaration {
    table: Table::Registration,
    level: 1,
    contents: "Registrations and BLF subscriptions, with IP addresses",
    key: Key::memory(|row: &RegistrationRow| (row.tenant.clone(), row.extension.clone())),
    client: Client::Own(|ctx, row| ctx.extension_client(&row.extension)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("they expire"),
    on_restore: OnRestore::Rewind,
};

pub const SUBSCRIPTION: Declaration<SubscriptionRow, SubscriptionKey> = Declaration {
    table: Table::Subscription,
    level: 1,
    contents: "Registrations and BLF subscriptions, with IP addresses",
    key: Key::memory(SubscriptionRow::key),
    client: Client::Own(|ctx, row| ctx.extension_client(&row.subscriber)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("they expire"),
    on_restore: OnRestore::Rewind,
};

pub const FORWARDING: Declaration<ForwardingRow, TenantKey<Extension>> = Declaration {
    table: Table::Forwarding,
    level: 1,
    contents: "Call forwarding, and the countries that an extension has called",
    key: Key::memory(|row: &ForwardingRow| (row.tenant.clone(), row.extension.clone())),
    client: Client::Own(|ctx, row| ctx.extension_client(&row.extension)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("the extension is removed"),
    on_restore: OnRestore::Rewind,
};

pub const USAGE: Declaration<UsageRow, TenantKey<Extension>> = Declaration {
    table: Table::Usage,
    level: 1,
    contents: "Call forwarding, and the countries that an extension has called",
    key: Key::memory(|row: &UsageRow| (row.tenant.clone(), row.extension.clone())),
    client: Client::Own(|ctx, row| ctx.extension_client(&row.extension)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("the extension is removed"),
    on_restore: OnRestore::Rewind,
};

pub const PHONE: Declaration<PhoneRow, Mac> = Declaration {
    table: Table::Phone,
    level: 1,
    contents: "Provisioned phones, with their labels",
    key: Key::memory(|row: &PhoneRow| row.spec.mac),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("removed"),
    on_restore: OnRestore::KeepRevoked,
};

pub const VOICEMAIL: Declaration<VoicemailRow, VoicemailKey> = Declaration {
    table: Table::Voicemail,
    level: 1,
    contents: "Voicemail, with the caller's number and name; kept messages do not expire",
    key: Key::memory(VoicemailRow::key),
    client: Client::Own(|ctx, row| ctx.mailbox_client(&row.mailbox)),
    subject: Subject::Own(
        |_, row| match row.is_recorded_message() {
            true => SubjectIdentity::new(&row.tenant, row.customer.as_ref()).with_caller(&row.from),
            false => SubjectIdentity::new(&row.tenant, None),
        },
        Erasure::Delete,
    ),
    parent: None,
    retention: Retention::Swept(Period::Mailbox, |age, row| {
        let (id, at) = match (row.is_greeting || row.is_kept, row.removal) {
            (false, _) => (Some(row.id.0), row.left_at),
            (true, Some(removal)) => (None, removal.at),
            (true, None) => return Age::Skipped,
        };
        age.since(Some(&row.tenant), id, at).unordered()
    }),
    on_restore: OnRestore::Rewind,
};

pub const VOICEMAIL_PIN: Declaration<VoicemailPinRow, TenantKey<Extension>> = Declaration {
    table: Table::VoicemailPin,
    level: 3,
    contents: "Hashes of voicemail PINs that were set by phone",
    key: Key::memory(|row: &VoicemailPinRow| (row.tenant.clone(), row.extension.clone())),
    client: Client::Own(|ctx, row| ctx.extension_client(&row.extension)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("the PIN is reset or the box is removed"),
    on_restore: OnRestore::KeepRevoked,
};

pub const BLOCKLIST: Declaration<BlockRow, (String, String)> = Declaration {
    table: Table::Blocklist,
    level: 2,
    contents: "Blocklist entries and their reasons",
    key: Key::memory(|row: &BlockRow| BlockRow::key_of(&row.tenant, &row.pattern)),
    client: Client::None,
    subject: Subject::Own(|_, row| SubjectIdentity::new(&row.tenant, None).with_numbers([&row.pattern]), Erasure::Keep),
    parent: None,
    retention: Retention::Until("`strowger blocklist remove`"),
    on_restore: OnRestore::KeepAdded,
};

pub const SPENDING: Declaration<SpendingRow, TenantKey<Payer>> = Declaration {
    table: Table::Spending,
    level: 1,
    contents: "Spending, with the latest calls that a limit has blocked",
    key: Key::memory(|row: &SpendingRow| (row.tenant.clone(), row.payer.clone())),
    client: Client::Own(|ctx, row| ctx.payer_client(&row.payer)),
    subject: Subject::Mentioned(Erasure::Edit(|scanner, row| scanner.redact_spending(row))),
    parent: None,
    retention: Retention::Until("replaced"),
    on_restore: OnRestore::Rewind,
};

pub const TRUNK: Declaration<TrunkRow, TenantKey<TrunkName>> =
    Declaration::system(Table::Trunk, 1, Key::memory(|row: &TrunkRow| (row.tenant.clone(), row.name.clone())));

pub const BREAKER: Declaration<BreakerRow, TenantKey<CallProvider>> =
    Declaration::system(Table::Breaker, 3, Key::memory(|row: &BreakerRow| (row.tenant.clone(), row.provider.clone())));

pub const UNREACHABLE_PHONE: Declaration<UnreachablePhoneRow, TenantKey<PhoneName>> = Declaration::system(
    Table::UnreachablePhone,
    1,
    Key::memory(|row: &UnreachablePhoneRow| (row.tenant.clone(), row.phone.clone())),
);

pub const HOURS: Declaration<HoursRow, TenantKey<HoursName>> =
    Declaration::system(Table::Hours, 1, Key::memory(|row: &HoursRow| (row.tenant.clone(), row.times.name.clone())));
