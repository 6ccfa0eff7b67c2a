//! The feature level that introduced each stored enum variant and, from level 3 on, each field. A test compares these
//! lists with the schema recorded for each level, so that nothing can be added to a sealed level.
//!
//! Types, fields and variants appear under their stored (serde) names, which are frozen and may differ from the Rust
//! names.

/// Fields added to a type of an earlier level, as `("Struct.field", 3)` or `("Enum::Variant.field", 3)`.
pub(super) const FIELDS: &[(&str, u32)] = &[
    ("AbandonMessage.waiting_since", 3),
    ("UnreachedRow.last_call", 3),
    ("AccountRow.is_probing", 3),
    ("AccountRow.is_rewound", 3),
    ("AccountSpec.assign_ms", 3),
    ("AccountSpec.pending_ms", 3),
    ("ConversationRow.counts", 3),
    ("ConversationRow.merged", 3),
    ("ConversationRow.merged_into", 3),
    ("ConversationRow.owner", 3),
    ("ConversationRow.priority", 3),
    ("ConversationRow.reopened", 3),
    ("FigureRow.retracted", 3),
    ("HoursRow.closed", 3),
    ("ConversationRow.script", 3),
    ("AccountRow.mail_import", 3),
    ("EmailSpec.import_history", 3),
    ("EmailSpec.rules", 3),
    ("EmailSpec.start_date", 3),
    ("Inbound.priority", 3),
    ("Outbound.queue", 3),
    ("MessageContent.notices", 3),
    ("MessageContent.original", 3),
    ("Attempt.result", 3),
    ("AddressRow.routed", 3),
    ("AddressRow.serial", 3),
    ("Site.routed_networks", 3),
    ("AskSpec.accept", 3),
    ("AttachmentRow.hash", 3),
    ("AgentRow.memberships", 3),
    ("FigureRow.at_reset", 3),
    ("Command::TokenCreate.options", 3),
    ("TokenRow.ami", 3),
    ("TokenRow.auto_answer", 3),
    ("AuditRow.reason", 3),
    ("Given.reason", 3),
    ("Given.idempotency", 3),
    ("MetaRow.level_3_at", 3),
    ("Binding.token", 3),
    ("Binding.user_agent", 3),
    ("BotReport.error", 3),
    ("CallArrived.received_at", 3),
    ("CallbackRow.refunds", 3),
    ("Case.actions", 3),
    ("Case.external_id", 3),
    ("NewCase.external_id", 3),
    ("NewCase.progress", 3),
    ("CaseSpec.actions", 3),
    ("NewCase.skip_actions", 3),
    ("MetaRow.restored_at", 3),
    ("CampaignRow.hold", 3),
    ("CampaignRow.credit", 3),
    ("CampaignRow.cap_release", 3),
    ("CampaignSpec.attempts_per_week", 3),
    ("CampaignSpec.has_default_delays", 3),
    ("CampaignSpec.pop", 3),
    ("CampaignSpec.redial", 3),
    ("LegRow.invite_epoch", 3),
    ("LegRow.is_unsent", 3),
    ("LegRow.recovery_until", 3),
    ("Visit.is_rescue", 3),
    ("Visit.route_until", 3),
    ("QueueSpec.route_wait_ms", 3),
    ("AgentRow.manual_wrap_up", 3),
    ("Site.embed_origins", 3),
    ("CampaignSpec.weight", 3),
    ("RecordsSpec.attempts_per_week", 3),
    ("CallRow.auto_dial", 3),
    ("CallRow.caller_id", 3),
    ("CallRow.customer_first", 3),
    ("CallRow.dtmf", 3),
    ("CdrRow.is_undialled_outbound", 3),
    ("Action::Listen.whisper_to", 3),
    ("Listener.whisper_to", 3),
    ("CallRow.redirected_to", 3),
    ("Dial.options", 3),
    ("CallRow.hangup_prompt", 3),
    ("CallRow.paced_since", 3),
    ("CallRow.receivers", 3),
    ("CallRow.unconfirmed_since", 3),
    ("CallTask.queue", 3),
    ("CallTask.time_zones", 3),
    ("CdrRow.campaign_call", 3),
    ("CdrRow.campaign_queue", 3),
    ("CdrRow.former_queues", 3),
    ("CdrRow.hangup_prompt", 3),
    ("CdrRow.unowned_queues", 3),
    ("ChosenOutcome.credited_to", 3),
    ("RecordingRow.campaign_queue", 3),
    ("EmailSpec.has_smtp_password", 3),
    ("EmailSpec.smtp_user", 3),
    ("EmailSpec.unsubscribe_url", 3),
    ("EraseWish.original", 3),
    ("EraseWish.client", 3),
    ("EraseWish.is_unlinked", 3),
    ("EraseWish.manual_actions", 3),
    ("EraseWish.shared", 3),
    ("ErasureRow.manual_actions", 3),
    ("ErasureRow.archive_objects", 3),
    ("ErasureRow.client", 3),
    ("ErasureRow.original_id", 3),
    ("ErasureRow.tables", 3),
    ("ContactWish.token", 3),
    ("ContactWish.user_agent", 3),
    ("ImportRow.run", 3),
    ("AgentSpec.outside", 3),
    ("AgentSpec.assume_inbox", 3),
    ("ChatSpec.pictures_per_chat", 3),
    ("ConversationRow.gone_at", 3),
    ("Inbox.is_assumed", 3),
    ("Inbox.is_connected", 3),
    ("Codes.follow_me", 3),
    ("ForwardingRow.follow_me", 3),
    ("LegRow.external", 3),
    ("NumberSpec.alerting", 3),
    ("RingGroupSpec.alerting", 3),
    ("RingGroupSpec.confirm", 3),
    ("RingGroupSpec.outside", 3),
    ("Ringing.follow_me", 3),
    ("Ringing.redial", 3),
    ("Codes.voicemail", 3),
    ("Collecting.greeting", 3),
    ("Collecting.is_member", 3),
    ("Collecting.new_pin", 3),
    ("Collecting.shared", 3),
    ("Mailboxes.operator", 3),
    ("MailboxSpec.members", 3),
    ("MailboxSpec.operator", 3),
    ("MessageRow.greeting", 3),
    ("MessageRow.is_kept", 3),
    ("MessageRow.is_unscreened", 3),
    ("Message.accepted", 3),
    ("Message.undelivered", 3),
    ("MessageContent.envelope", 3),
    ("Inbound.acknowledge", 3),
    ("ConversationRow.survey_sent", 3),
    ("EmailSpec.aliases", 3),
    ("EmailSpec.reply_from_alias", 3),
    ("EmailSpec.signature", 3),
    ("SmsEnvelope.to", 3),
    ("OptOut.sms_stops", 3),
    ("Person.scope", 3),
    ("Provisioning.contacts", 3),
    ("Provisioning.has_phonebook", 3),
    ("ExtensionSpec.is_unlisted", 3),
    ("MetaRow.clock", 3),
    ("MetaRow.restore_hold", 3),
    ("ReportSpec.saved", 3),
    ("Site.saved_reports", 3),
    ("RouteSpec.name", 3),
    ("RouteSpec.pattern", 3),
    ("RouteSpec.prepend", 3),
    ("RouteSpec.extensions", 3),
    ("Host.awaits_postgres", 3),
    ("Host.zone", 3),
    ("MetaRow.failbacks", 3),
    ("Site.failback_ms", 3),
    ("Site.preferred_zones", 3),
    ("HoursSpec.night", 3),
    ("Codes.echo_test", 3),
    ("ParkSpec.lot", 3),
    ("ParkSpec.announce_call", 3),
    ("Parked.announcement", 3),
    ("Prompting.report", 3),
    ("RoomSpec.moderator_pin", 3),
    ("RoomSpec.wait_for_moderator", 3),
    ("RoomSpec.end_with_moderator", 3),
    ("Conference.moderation", 3),
    ("Entering.is_optional", 3),
    ("ExtensionSpec.record", 3),
    ("RingGroupSpec.record", 3),
    ("RouteSpec.record", 3),
    ("RoomSpec.record", 3),
    ("LegRow.record", 3),
    ("Recording.room", 3),
    ("ResponseCounts.deferred", 3),
    ("ScoreRow.contact", 3),
    ("CallRow.return_path", 3),
    ("CallRow.returned_at", 3),
    ("ExtensionSpec.directory_name", 3),
    ("ExtensionSpec.no_direct_dial", 3),
    ("FlowSpec.attendant", 3),
    ("MenuSpec.attendant", 3),
    ("ScriptRun.client", 3),
    ("ScriptRun.failure", 3),
    ("ScriptRun.invalid_targets", 3),
    ("ScriptRun.notice", 3),
    ("ScriptRun.offered", 3),
    ("Site.failed_transfer", 3),
    ("QueueSpec.thresholds", 3),
    ("SiteRow.delegated_routes", 3),
    ("SiteRow.tenures", 3),
    ("SyntheticCall.details", 3),
    ("SyntheticDay.cases", 3),
    ("SyntheticDay.leads", 3),
    ("SyntheticDay.states", 3),
    ("SyntheticDay.tallies", 3),
    ("Task.disputed", 3),
    ("Task.lead", 3),
    ("Task.refunds", 3),
    ("TaskBatch.skip_reached", 3),
    ("TaskReply::Listed.reached", 3),
    ("TaskMessage.is_deferred", 3),
    ("TokenSpec.extension", 3),
    ("TokenSpec.teams", 3),
    ("Case.appointments", 3),
    ("RecordsSpec.stations", 3),
    ("QueueSpec.required_fields", 3),
    ("CampaignSpec.required_fields", 3),
    ("LastTalk.missing_fields", 3),
    ("Summary.skipped_fields", 3),
    ("TrunkSpec.cps_out", 3),
    ("TrunkSpec.network", 3),
    ("Site.networks", 3),
    ("AddressRow.membership", 3),
    ("UserRow.inviter", 3),
    ("UserRow.is_disabled", 3),
    ("UserRow.regrant_id", 3),
    ("WebhookSpec.concurrency", 3),
    ("AgentRow.signed_in_downtime_ms", 4),
    ("AgentRow.state_downtime_ms", 4),
    ("CallRow.handover_round", 4),
    ("CallRow.moved_at", 4),
    ("ClockRow.set_back_ms", 4),
    ("Host.is_degraded", 4),
    ("LegRow.handover", 4),
    ("LegRow.pending_invite", 4),
    ("Mailboxes.withheld", 4),
    ("Message.timeline", 4),
    ("MetaRow.lineage", 4),
    ("NodeRow.handover", 4),
    ("AutoDial.list", 4),
    ("CallTask.caller_id", 4),
    ("CalleeResult.list", 4),
    ("CampaignRow.caller_ids", 4),
    ("CampaignRow.imports", 4),
    ("CampaignRow.undo", 4),
    ("CampaignSpec.caller_ids", 4),
    ("CdrRow.sales", 4),
    ("DtmfSequence.sealed", 4),
    ("LeadBatch.run", 4),
    ("LeadsImported.shared", 4),
    ("OpenBreaker.list", 4),
    ("Task.agreed_at", 4),
    ("Task.contact_outcome", 4),
    ("Task.import", 4),
    ("LegRow.carrier_error", 4),
    ("PhoneSpec.no_tls", 4),
    ("Site.hold_reminder_ms", 4),
    ("StreamSpec.siprec_trunk", 4),
    ("TrunkSpec.account_faults", 4),
    ("TrunkSpec.contact_host", 4),
    ("TrunkSpec.headers_in", 4),
    ("TrunkSpec.headers_out", 4),
    ("TrunkSpec.spread_calls", 4),
    ("TrunkSpec.user_phone", 4),
    ("ConversationRow.labels", 4),
    ("Inbox.notices", 4),
    ("MessageContent.mentions", 4),
    ("QueueSpec.allow_picking", 4),
    ("Site.summaries", 4),
    ("Site.translations", 4),
    ("Site.role_mappings", 4),
    ("NewUser.directory", 4),
    ("UserRow.directory", 4),
    ("AuditRow.link", 4),
    ("MetaRow.audit_head", 4),
    ("WebhookSpec.otlp", 4),
    ("SiteDelta.preview", 4),
    ("SiteRow.preview", 4),
    ("Visit.ranked_agents", 4),
    ("Explanation.is_scored", 4),
    ("AgentSpec.follows_shifts", 4),
    ("QueueSpec.owner", 4),
    ("ClientSpec.maintenance", 4),
    ("ReportSpec.is_signed", 4),
    ("FieldSpec.keeps_history", 4),
    ("Customer.field_history", 4),
    ("Transfer.is_automatic", 4),
    ("MenuVisit.codes_accepted", 4),
    ("Recording.paused_epochs", 4),
    ("RecordingRow.paused_epochs", 4),
    ("Tenures.vacated_agents", 4),
    ("RecordingRow.is_silent", 4),
];

/// Takes `path::Enum as StoredName { LEVEL: Variant Renamed=StoredName; }`.
macro_rules! variants {
    ($($path:path as $owner:ident { $($level:literal: $($variant:ident $(= $stored:ident)?)+;)+ })*) => {
        $(const _: fn(&$path) = |value| {
            type Enum = $path;
            match value { // To fix "not covered", list the new variant below under the open level.
                $($(Enum::$variant { .. } => {})+)+
            }
        };)*

        pub(super) const VARIANTS: &[(&str, u32)] = &[$($($(
            (concat!(stringify!($owner), "::", variants!(@name $($stored)? $variant)), $level),
        )+)+)*];
    };
    (@name $name:ident $($in_rust:ident)?) => { stringify!($name) };
}

variants! {
    crate::acd::agent::AgentActivity as Activity { 1: Idle Offered Talking WrapUp; }
    crate::acd::agent::ManualWrapUp as ManualWrapUp { 3: Pending Active; }
    crate::acd::agent::AgentState as AgentState {
        1: SignedOut Ready Offered Talking Held WrapUp Paused NoPhone;
    }
    crate::acd::callback::CallbackState as CallbackState {
        1: Waiting Dialling RetryWait=Resting Offered;
        2: Suspended;
    }
    crate::acd::explanation::Exclusion as Exclusion {
        1: Skills Missed State ReservedForOther=Meant;
        2: Capacity Away;
        3: NoInbox;
    }
    crate::acd::membership::MembershipChange as MembershipChange { 3: Join Leave Pause Unpause Penalty SetPauses; }
    crate::acd::monitoring::MonitorMode as Listens { 1: Listen=Hears Whisper=Whispers BargeIn=Joins TakeOver=TakesOver; }
    crate::acd::skill::SkillRule as SkillRule { 1: Always=Anyone AtLeast All Any=Either; }
    crate::acd::wait_reason::WaitReason as Hindrance { 1: Unstaffed=NobodyAtWork AllBusy Skills Reserved=Kept; }
    crate::breaker::CallProvider as CallProvider { 3: Trunk Bot; }
    crate::breaker::dial::CarrierResponse as CarrierResponse { 3: Ringing Progress Final; }
    crate::breaker::dial::HoldCause as HoldCause { 3: Open Paced Full Disabled; 4: InvalidNumbers; }
    crate::call::hangup_prompt::HangupPrompt as HangupPrompt {
        3: Greeting RecordingNotice Announcement Advert Music Ringback Silence Ivr;
    }
    crate::call::control::ControlError as ControlError {
        3: NotExternal DoNotCall Barred Limited NoTrunk NotInternal Unavailable AlreadyThere
           NotRedirectable NoDtmfLeg DtmfBacklog;
    }
    crate::call::AckProof as AckProof { 1: NotRequired=Unneeded Required=Awaited Suspect=Doubted; }
    crate::call::ConfirmationTone as Confirmation { 1: Success=Done Error=Refused; }
    crate::call::DesiredLegState as Desired { 1: Alert Answer End; }
    crate::call::Disposition as Disposition {
        1: Answered Abandoned Busy NoAnswer Rejected Failed Overflowed CallbackTaken NodeLost;
        2: SelfService;
    }
    crate::call::ExitCause as ExitCause { 1: MaxWait Full Unstaffed ExitDigit=Key; 3: Redirect; }
    crate::call::LegRole as LegRole { 1: Caller Extension Agent Trunk Supervisor; }
    crate::call::ObservedLegState as Observed { 1: Fresh Answered Ended; }
    crate::call::GuestState as Stranger { 1: Silent Active=Heard; }
    crate::call::Transport as Transport { 1: Udp Tcp Tls Ws Wss; }
    crate::call::ForwardReason as Why { 1: Phone Setting=Set Transfer; 3: FollowMe; }
    crate::call::segment::SegmentKind as SegmentKind {
        1: Ring Queue Talk Hold Park Consult Conference;
    }
    crate::call::stage::AbandonStep as AbandonStep { 2: Message Offer Input; }
    crate::call::stage::DepositStep as LeavingStep { 1: Greeting=Greeted Recording=Speaks Confirmation=Told; }
    crate::call::stage::RetrievalStep as CollectingStep {
        1: Pin MessageCount=Counted Envelope=Announced Playback=Played MessageMenu=Choices ForwardTarget=Dials NoMoreMessages=NoMore GreetingPrompt=Asked Recording=Speaks;
        3: Options NewPin;
    }
    crate::call::stage::Stage as Stage {
        1: Ringing Waiting Bridged ErrorTone=Confirming Clearing Announcement=Telling Dialling Offering
           Originating=Prompting Pickup=Fetching Parked Consulting Conference ConferencePin=Entering
           Replaying Ivr=Guided TtsPreview=Saying VoicemailDeposit=Leaving
           VoicemailRetrieval=Collecting VoicemailPreview=Hearing FeatureCodeResult=Reporting SecureDtmf=Confiding
           AwaitingAck=Arriving;
        2: Preview Outdial Detecting Connecting AbandonMessage HotDesk Paging Training Fax Outage;
        3: EchoTest SlotReserved;
    }
    crate::cluster::host::AddressBarReason as Bar {
        1: NotLocal=NotHere NoNetwork LinkDown PermissionDenied=NoRights PortInUse=PortTaken Conflict=Answers Refused;
        3: NoBgpSession HookFailed;
    }
    crate::cluster::host::DiskStatus as Disk { 1: Normal=Fine Low Full; }
    crate::conversation::CloseReason as CloseReason {
        2: Resolved Abandoned Idle Automatic SetAside;
        3: Imported Spam Merged;
    }
    crate::conversation::ReopenCause as ReopenCause { 3: Reply Bounce Snooze Timeout Assigned; }
    crate::conversation::ConversationAction as ConversationAction {
        2: Accept Decline Send Draft ToQueue ToAgent Link Close Leave Rate Retry Dismiss Delete;
        3: Readdress Pending Snooze Resume Assign Merge Spam Script;
        4: Pick Label;
    }
    crate::conversation::ConversationChange as ConversationChange {
        2: Receive Start Act Sms Cursor Claim Settle Receipt Upload;
        3: Rejected Bounced MailImport Presence ReserveUpload CompleteUpload AbortUpload;
        4: SaveComposeDraft DismissNotice;
    }
    crate::conversation::NoticeCause as NoticeCause { 4: Mention Merge; }
    crate::conversation::Participant as ChatParticipant { 3: Agent Visitor; }
    crate::conversation::Medium as Medium { 2: Chat Sms Connector Email Fax; }
    crate::conversation::ConversationPhase as ConversationPhase {
        2: Deferred Waiting Active Closed;
        3: Pending Snoozed;
    }
    crate::conversation::InboundRouting as Routing { 2: Queue Offline Store SetAside; 3: Spam History; }
    crate::conversation::SendResult as SendResult { 2: Sent Retry Failed Unknown; 3: Released; }
    crate::conversation::MessageSender as Sender { 2: Customer Agent Note Automatic; }
    crate::conversation::MessageStatus as Status {
        2: Received SetAside Queued Sending Sent Delivered Failed Unknown;
    }
    crate::conversation::sms::Reassembly as Reassembly { 2: Duplicate Pending Finished; }
    crate::conversation::sms::SmsChange as SmsChange { 2: Part Finished Stop; 3: Start Accepted; }
    crate::crm::case::CaseChange as CaseChange { 1: Open Edit; }
    crate::crm::case::ActionResult as ActionResult { 3: Done Skipped; }
    crate::crm::case::CaseEffect as CaseEffect { 3: Assign Step State Message Task Lookup Webhook; }
    crate::crm::case::CaseTrigger as CaseTrigger {
        3: Opened Step Assigned Waiting Resumed Closed Reopened Reminder StepLate Overdue Booked
           Cancelled AppointmentReminder Attended NoShow;
    }
    crate::crm::case::CaseOwner as CaseOwner { 1: Agent Team Queue; }
    crate::crm::case::CaseState as CaseState { 1: Open Waiting Closed; }
    crate::crm::case::CaseStepTarget as StepTo { 1: Next Named; }
    crate::crm::case::SlaUnit as TermUnit { 1: Minute Hour Day; }
    crate::crm::case::appointment::AppointmentChange as AppointmentChange {
        3: Book Reschedule Cancel Complete NoShow;
    }
    crate::crm::case::appointment::AppointmentError as AppointmentError {
        3: SlotFull SlotStarted AlreadyBooked NotBooked NotStarted CaseClosed OtherClient TooMany;
    }
    crate::crm::case::appointment::AppointmentState as AppointmentState {
        3: Booked Completed NoShow Cancelled;
    }
    crate::crm::field::FieldType as FieldForm {
        1: Text Number Money Date Bool=Yes Choice Phone Email Link;
    }
    crate::crm::history::VersionContent as Versioned { 1: Customer Record Case; }
    crate::crm::history::WrittenBy as WrittenBy { 1: System=Exchange Token Import Crm; 3: Action; }
    crate::crm::interaction::Channel as Channel { 1: Call Voicemail=Message Callback Campaign; 2: Digital; 3: Visit; }
    crate::crm::interaction::Direction as Direction { 1: In Out; }
    crate::crm::undo_journal::ImportedChange as ImportedChange { 3: Customer Record Contact Dnc; }
    crate::crm::erasure::ManualAction as ManualAction {
        3: SiteFile SharedAddress OtherClients ThirdParty CrmSync ExternalCrm ArchiveBacklog;
    }
    crate::crm::undo_journal::UndoSkipReason as SpareReason {
        3: Edited InUse Merged Deleted HistoryExpired Erased Confirmed;
    }
    crate::crm::segmentation::OfferResult as OfferResult { 1: Accepted=Taken Declined; }
    crate::crm::segmentation::SegmentationStep as SortStep { 1: Begin Batch=Portion; }
    crate::crm::segmentation::DerivedValue as Worth { 1: Number Text Day Bool=Yes; }
    crate::desktop::notes::FieldSkipReason as FieldSkipReason {
        3: Refused Unknown Disconnected NotApplicable NoneGiven;
    }
    crate::desktop::notes::SecureDtmfOutcome as SecretOutcome {
        1: Valid Invalid Unchecked Missing Unfinished;
    }
    crate::fax::FaxChange as FaxChange { 2: Received Transmitted Mailed; }
    crate::ivr::feature_code_result::ReportPhrase as Said {
        1: Refused NoAgent SignedOut Ready Paused WrapUp ChooseOutcome NoPhone InCall Afterwards
           Outcome HelpRequested=HelpCalled NoLastCaller Waiting ForwardsTo ForwardEnded ForwardsEnded DndOn=Silent
           DndOff=Rings Name Digits;
        3: FollowMe NightModeOn NightModeOff ParkingSlot;
    }
    crate::ivr::flow::IvrInput as MenuAnswer {
        1: NoInput=Silence Digit=Key Digits Code Found NotFound=Unknown Unchecked;
    }
    crate::ivr::flow::bot::BotFailure as BotFailure {
        2: Unreachable Disconnected Timeout Idle MaxDuration InvalidMessage InvalidHandover;
    }
    crate::ivr::flow::bot::BotStatus as BotStatus {
        2: Connecting Active Completed Handover Failed;
    }
    crate::ivr::flow::record::RecordPhase as Take { 1: Prompting=Asked Recording=Speaks Saving=Saves ReviewMenu=Chooses Playback=Hears; }
    crate::ivr::announcement::Announcement as Announcement {
        1: Waiting CallbackConfirmed=CallbackKept CallerLeft Closed PinPrompt=PinAsked PinWrong PinRefused ConferenceFull=RoomFull AudioMissing=SoundMissing
           CallbackSkipped=NotCalled;
        2: NoAgent OptOutOffer OptedOut;
        3: ConfirmCall TargetFailed CallFailed InvalidExtension DirectorySearch DirectoryChoice
           DirectoryNoMatch DirectoryNoMore EchoIntro ModeratorPinPrompt=ModeratorPinAsked WaitingForModerator=RoomWaiting RoomLocked
           RoomUnlocked Muted Unmuted AllMuted AllUnmuted RemovedFromRoom RoomEnded;
    }
    crate::ivr::announcement::CallFailure as CallFailure { 3: Busy Unavailable Other; }
    crate::ivr::announcement::Language as Language { 1: En Zh; 2: Pack; }
    crate::ivr::tts_template::SpokenPart as SpokenPart { 1: Audio=Sound Value; 3: Announcement Name; }
    crate::ivr::tts_template::TextPart as TextPart { 1: Fixed Value; }
    crate::ivr::spoken_value::Currency as Currency { 1: Usd Eur Cny; }
    crate::ivr::spoken_value::ValueKind as ValueKind { 1: Text Digits Number Money Date Time; }
    crate::operations::change_log::Changed as Changed { 4: Customer ErasedCustomer Case Conversation; }
    crate::operations::node_alarm::Severity as Severity { 1: Warning Critical; }
    crate::operations::dead_letter::DeadLetterChange as DeadLetterChange {
        2: Rejected Resend Remove;
    }
    crate::operations::dead_letter::Delivery as Delivery { 2: Event Call; }
    crate::operations::event::Value as Value { 1: Text Number Absent; }
    crate::operations::job::JobChange as JobChange { 3: Record Done Retry Discard; }
    crate::operations::job::JobKind as JobKind {
        3: Webhook Crm Voicemail Fax Report Transcription Archive Message Case;
        4: Summary;
    }
    crate::operations::job::JobState as JobState {
        3: Pending Retrying Running Failed Unknown Discarded;
    }
    crate::operations::job_cursor::ClusterJob as Duty { 1: Report Webhook; }
    crate::operations::removed_objects::RemovedContent as RemovedContent {
        2: Forwarding Usage Phone Token User Progress Hours;
        3: VoicemailPin;
    }
    crate::operations::restore_hold::HeldWork as HeldWork {
        3: Campaign Account Callbacks Notifications;
    }
    crate::operations::restore_hold::RestoreHoldChange as RestoreHoldChange {
        3: Begin Resume DiscardCallbacks DiscardNotifications;
    }
    crate::outbound::dial_result::DialResult as DialResult {
        3: Answered Busy NoAnswer Machine InvalidNumber Cancelled Abandoned Rejected Failed;
    }
    crate::outbound::compliance::PredictiveCallStatus as Fate {
        2: Reserved Ringing Machine Waiting Connected Abandoned;
    }
    crate::outbound::response::SurveyStatus as SurveyStatus { 2: Partial Complete OverQuota; }
    crate::outbound::task::TaskState as TaskState { 1: Due Dialling Retry=Again Done DoNotCall=Never; 3: Sending; }
    crate::pbx::follow_me::FollowMeError as FollowMeError {
        3: NoNumbers TooManyNumbers Duplicate Number Delay RingTime;
    }
    crate::pbx::forwarding::ForwardWhen as ForwardWhen { 1: Always Busy NoAnswer Unreachable; }
    crate::pbx::phone::PhoneName as PhoneName { 1: Extension Agent; }
    crate::pbx::transfer::FailedTransfer as FailedTransfer { 3: Recall Voicemail; }
    crate::pbx::transfer::TransferProgress as Progress { 1: Ringing=Rings Recalling=Returns Finished=Over; }
    crate::quality::review::Contact as ReviewContact { 2: Call Conversation Training; }
    crate::quality::review::Origin as ReviewOrigin {
        2: Manual Sampling Keyword Training Calibration;
    }
    crate::quality::review::ReviewAction as ReviewAction {
        2: Score Comment DeleteComment Acknowledge Dispute Respond Close Delete;
    }
    crate::quality::review::ReviewChange as ReviewChange { 2: Open Act; }
    crate::quality::review::ReviewState as ReviewState {
        2: Pending Scored Acknowledged Disputed Calibrating Calibrated;
    }
    crate::security::access::Author as Author { 1: Admin Token; }
    crate::security::access::Role as Role { 1: Admin Supervisor Agent Reader; 3: User Auditor; }
    crate::security::ban::BanLevel as Hold { 1: Account Throttled=Slowed Logins Banned; }
    crate::security::ban::BanReason as Offence { 1: BruteForce=Guesses Scan Manual=ByHand ManyAccounts; }
    crate::security::extension_route::RouteSource as RouteSource { 3: Number Queue Menu; }
    crate::security::spending::Limit as Limit {
        1: Calls CallsPerHour MinutesPerDay MinutesPerMonth CostPerDay CostPerMonth Numbers Hours
           Price;
    }
    crate::security::spending::Payer as Payer { 1: Extension Client Trunk; }
    crate::security::ownership::NameKind as NameKind {
        3: Client Team Queue Campaign Agent Extension;
    }
    crate::security::usage::UsageAnomaly as Unusual {
        1: TrunkCallLimit=AtBound ManyCalls NewCountries LiveCallLimit=Crowded Emergencies QueuedCallLimit=Queued;
    }
    crate::security::user::Credential as Credential { 2: Password Oidc; }
    crate::security::user::UserChange as UserChange {
        2: Login LoginFailed Password Totp Pin Reset Logout Remove;
        3: Disable Enable Access;
        4: Directory;
    }
    crate::site::LookupSource as AnswersFrom { 1: Customers Url Line; }
    crate::site::DigitRule as AskedDigits { 1: Any Code Checked; }
    crate::site::Attribute as Attribute { 2: Customer Skill Priority Sms; }
    crate::site::CallerId as CallerId { 1: Fixed Passthrough=Own; }
    crate::site::CallLogTarget as CallsTo { 1: Url Line; }
    crate::site::AfterHoursAction as Closed { 1: To Announce=Told; }
    crate::site::SyncSource as CopyFrom { 1: Url File Line; }
    crate::site::DialFormat as DialAs { 1: AsDialled E164 National; 2: E164NoPlus; }
    crate::site::DiallingMode as DiallingMode { 1: Preview Progressive; 2: Predictive Agentless; }
    crate::site::DigestAlgorithm as DigestAlgorithm { 1: Md5 Sha256; }
    crate::site::FlowStep as FlowStep {
        1: Play Collect=Ask When During Set Go Lookup=LookUp Record;
        2: Assign Bot;
        3: Directory GoVariable;
    }
    crate::site::FromUserMode as FromAs { 1: Caller Account; }
    crate::site::TrunkDtmfMode as KeysAs { 1: Events Info Inband=Sound; }
    crate::site::MonitoringVisibility as Listening { 1: Shown Hidden; }
    crate::site::MailboxOwner as MailboxOwner { 1: Extension Queue; }
    crate::site::NamePart as NamePart { 3: Both First Last; }
    crate::site::IvrTarget as Onward { 1: To Repeat Back HangUp; }
    crate::site::OutcomeRule as OutcomeRule { 1: Optional=Asked Required=Forced; }
    crate::site::PricedUnit as PricedUnit {
        1: Call Minute Outcome Month AgentMinute TrunkMinute;
        2: InboundMinute TrunkRental Conversation SmsPart;
        3: Dial AgentlessMinute Survey AgentHour;
        4: Maintenance;
    }
    crate::site::ReceiptIds as ReceiptIds { 2: Decimal Hex Same; }
    crate::site::RecordRule as RecordRule { 1: OnDemand Always Never; }
    crate::site::RecordingOwner as RecordingOwner { 1: Mailbox Queue; }
    crate::site::ReportInterval as ReportBy { 1: Day Hour QuarterHour=Quarter Whole; }
    crate::site::ReportChart as ReportChart { 3: Table Bar Stacked Line; }
    crate::site::ReportSchedule as ReportEvery { 1: Day Month; 2: Week; }
    crate::site::ReportFormat as ReportFormat { 1: Csv Xlsx; 2: Html; }
    crate::site::ReportSubject as ReportOf {
        1: Agent Calls Client Queue Statement Team Tenant;
        2: Channel;
    }
    crate::site::Retry as Retry { 1: Done After=Again Never; }
    crate::site::RingOrder as RingOrder { 1: All Sequential=InTurn; }
    crate::site::CallbackOrder as RungFirst { 1: Customer Agent; }
    crate::site::Script as Script { 1: Menu Flow Mailbox; 2: Fax; }
    crate::site::EncryptionPolicy as Secure { 1: Off Preferred=Wanted Required; }
    crate::site::PrivacyLevel as Shows { 1: Full LastFour Hidden=Nothing; }
    crate::site::SmsAlphabet as SmsAlphabet { 2: Gsm Latin1; }
    crate::site::SmsProtocol as SmsProtocol { 2: Http Kannel Smpp Twilio; }
    crate::site::Strategy as Strategy {
        1: LongestIdle RoundRobin FewestCalls LeastTalk Linear RingAll Random;
    }
    crate::site::FailoverMode as TakeoverMode { 1: Address Reinvite; }
    crate::site::Target as Target { 1: Queue Extension External=Outside Group Script; }
    crate::site::TrunkAuth as TrunkAuth { 1: Ip Register Both; }
    crate::site::ValueType as ValueForm { 1: Number Text Date YesNo=Yes; }
    crate::command::Action as Action {
        1: SignIn SignOut Pause Ready Hangup Drain ForgetNode=Forget Prioritize Prefer ExtendWrapUp OverrideHours=Override
           CancelCallback=Withdraw CallBack EnableTrunk=UseTrunk Forward DoNotDisturb Transfer Park Consult CompleteTransfer=Complete Reconnect
           Monitor=Listen Conference=Join Record Answer Decline Hold CaptureSecureDtmf=AskForSecret Leave Outcome Note Offer AgentScript=Guide
           EndWrapUp Help AcknowledgeHelp=HelpSeen Message;
        2: SetData Leg Connect;
        3: Redirect SendDtmf StartWrapUp Distribute FollowMe
           Membership ResetQueue UserEvent;
        4: RankAgents;
    }
    crate::command::Command as Command {
        1: Tick NodeUp NodeDown SiteApply Register CallArrived CallObserved Act Crm Released CompareHashes=Compare
           HashReport=HashTold PhoneStatus=PhoneSeen HoursSet Restored=Refounded AddressBarred RaiseLevel=Raise CallObservedLate NodeAlarms=Conditions
           DestinationStatus=DestinationSeen AddressUnbarred=AddressFree HostStatus=HostTold SiteRevert=SiteReturned LoginsFailed RegistrarStatus=RegistrarSeen Authored=Given
           TokenCreate TokenRevoke AdminRenew PhonesAdd PhoneRemove PhoneRenew PhoneFetch Subscribe
           SubscriptionLost Dial Recording RecordingKeys RecordingCopies Voicemail=Message JobProgress=Progress Suspects
           BanLift Statement BanAdd;
        2: UserAdd UserChange Review SiteRollback LocalCallEnded Block Unblock Shifts OutageStart
           OutageEnd Target SyntheticDay Fax Conversation WebCallback SecretSet DeadLetters Alarms
           AgentTemporaryAssignment=AgentLoan Acknowledge RecordingArchived Transcript TrainingCall ArchivePurged;
        3: BotRecovered ClockStep ConfirmDate Jobs NodeRepair RestoreHold SipPasswordReset
           VoicemailPinReset VoicemailSilenceChecked=VoicemailScreened CompleteRequest SiteDelta;
        4: Summary;
    }
    crate::command::SyncUpdate as CopyNote { 1: Requested=Wanted Failed; }
    crate::command::CrmChange as CrmChange {
        1: Put Delete Import Attach Sync=Copy ScreenPop=Card AckWriteBacks=Written PutRecord DeleteRecord Case DeleteCase SubmitWrapUp=EndTalk
           Resegment=Sort Task Erase ContinueErasure=EraseOn Draft CallForCase=CallFor CreateForCall=Meet Merge Lead FaqOpened Confirm;
        3: ImportWithDnc UndoImport Appointment Visit SkipFields CaseJob;
    }
    crate::command::LegAction as LegAction { 2: Answer Hold Resume Hangup; }
    crate::command::VoicemailChange as MessageChange { 1: Remove Heard Forward=PassOn Mailed; 3: Keep; }
    crate::command::Observation as Observation {
        1: LegAnswered LegEnded LegHeld Confirmed Dtmf=KeyPressed LegTimedOut=LegSilent WhisperEnded=Introduced Referred Dialled
           PinEntered=PinTyped MenuAnswered DigitsEntered=DigitsTyped AudioStored=SoundKept LegMedia LegVerified=LegHeard AudioMissing=SoundMissing;
        2: Amd Bot;
        3: Admitted Carrier NewPin HungUpDuring ModeratorPinEntered=ModeratorPinTyped AbandonMessageStarted DialogLost;
        4: Handover;
    }
    crate::cluster::handover::LegHandover as LegHandover { 4: Movable Ringing Pinned; }
    crate::command::RecordingChange as RecordingChange { 1: Review Hold Remove; }
    crate::command::Rejection as Refusal {
        1: Unreadable Stale ReplyExpired=Forgotten NotFound OutOfOrder TooManyContacts Conflict Unauthorized
           NoTaskDue=NobodyDue CallersWaiting=CallersWait;
        3: FollowMe DialHeld List NoBotDestination CallControl Appointment FieldsMissing Quarantined;
    }
    crate::command::Reply as Reply {
        1: Done Call CallRefused Registered Site Refused Customer Import More Token AdminRenewed
           Phones PhoneSettings Record Case Task Erasure;
        2: Conversation Review;
        3: Jobs KeyTaken UndoStarted;
    }
    crate::command::TaskChange as TaskChange {
        1: Next Add List Drop Reschedule=Again Pause OptOut OptIn;
        2: Pacing=Pace Blend ClientOptOut ClientOptIn Preview Agentless Convert;
        3: Import ChangeList;
        4: AddUnlessFinished UndoLeadImport;
    }
    crate::command::LeadAction as LeadAction { 3: Dial Finish DoNotCall Suppress; }
    crate::command::ListChange as ListChange { 3: Set Recycle Delete; }
    crate::command::ListExpiry as ListExpiry { 3: Never Now At; }
    crate::outbound::lead::LeadClosure as LeadClosure { 3: FileStatus ListEnded; 4: OtherContact; }
    crate::outbound::caller_id::CallerIdSelection as CallerIdSelection { 4: Rotation AreaCode; }
    crate::outbound::import_journal::LeadChange as LeadChange { 4: Dnc Task Marked; }
    crate::outbound::list::ListError as ListError { 3: Expired Busy TooManyLists TooManyColumns; 4: NothingToUndo Undoing; }
    crate::outbound::list::SweepAction as SweepAction { 3: Recycle Expire Delete Reassign; }
    crate::command::TaskReply as TaskReply { 1: Created=Made Started=Begun Listed; 3: Imported; }
    crate::deadline::Deadline as Deadline {
        1: Call Agent Registration Clearing Events Wait OrphanedLeg=Leftover SavedPosition=Place Callback Usage Hours Token
           Subscription BilledMinute=Minute Ban Case OrphanedCases=CasesOf Merge;
        2: DurationWarning Duration Outage Fax TemporaryAssignments=Loans Conversation ConversationRouting
           ConversationRetention EmailIndex SmsParts;
        3: LeadLists RedateSweep Failback ImportUndo Voicemail;
        4: Handover;
    }
    crate::statistics::counters::StatsEvent as Fact {
        1: Entered Answered Abandoned Overflowed CallbackTaken NodeLost Offered Missed Transferred
           TalkTime=Talked AdvertRequested=Advert WaitEstimate=Expected Surveyed RepeatCall=CalledAgain AfterHours=Closed RingTime=Rang WrapUpTime=Wrapped StaffedTime=Staffed;
        2: Outbound OutboundWrapUpTime=OutboundWrapped Ivr;
    }
    crate::statistics::counters::Formula as Formula { 1: A B C D; }
    crate::statistics::counters::Subject as Subject {
        1: Queue Agent Tier;
        2: Ivr Client ChannelQueue ChannelAgent;
        3: PerClient=QueueShare;
    }
    crate::targets::TargetChange as TargetChange {
        2: Checked BreachMailed RollBack RollbackMailed Restart;
    }
    crate::targets::metric::Driver as Driver { 2: Offered Asa Aht Missed Transfers Overflowed; }
    crate::targets::metric::Metric as Metric { 2: ServiceLevel Abandonment Fcr Csat Quality; }
    crate::transcript::Speaker as Speaker { 2: Customer Agent; }
    crate::transcript::TranscriptChange as TranscriptChange { 2: Request Done Failed; }
    crate::transcript::summary::SummaryChange as SummaryChange { 4: Generated Drafted Corrected; }
    crate::trunk::TrunkReachability as Reach { 1: Down Unknown Up; }
    crate::voicemail::mailbox::GreetingKind as GreetingKind { 3: Unavailable Busy Temporary; }
    crate::voicemail::mailbox::MailboxAudio as MailSound { 1: Prompts=Words Site Recorded=Spoken Tone; }
    crate::voicemail::prompts::VoicemailPrompt as MailWords {
        1: Greeting Saved Unsaved Full Pin Count From Choices Deleted Dial Forwarded=PassedOn Refused NoMore
           RecordGreeting=Speak GreetingSaved Missing;
        3: Operator Silent KeepChoice Kept OptionsChoice Options TemporaryActive TemporaryChoice
           NewPin RepeatPin PinChanged PinUnchanged Shared;
    }
    strowger_port::time::StepCause as StepCause { 3: Start LateMajority Jump; }
    strowger_types::amd::AmdPhase as AmdPhase { 2: Classify AwaitBeep; }
    strowger_types::amd::AmdResult as AmdResult { 2: Human Machine Unknown GreetingEnded; }
    strowger_types::codec::Codec as Codec { 1: Pcmu Pcma G722 Opus; 4: G729; }
    strowger_types::srtp::MediaKind as MediaKind { 1: Rtp Srtp; }
}
