// The desktop's own types, and its names for the generated API types.

import type * as api from '../api';

export type Desk = Omit<api.Desk, 'call' | 'reviews'> & { call: Call | null; reviews: Review[] };
export type Call = api.DeskCall & { state: 'offered' | 'ringing' | 'talking' | 'held' | 'consulting' | 'wrap_up' };
export type Inbox = Omit<api.AgentInbox, 'capacity'>;
export type Interaction = api.Conversation;
export type InteractionContext = api.DeskInteraction;
export type Message = api.ConversationMessage;
export type Attachment = api.MessageAttachment;
export type Card = api.DeskCard;
export type Customer = api.DeskMatch;
export type KeyField = api.MissingField;
export type Outcome = api.DeskOutcome;
export type Step = api.DeskStep;
export type Product = api.DeskProduct;
export type Faq = api.Faq;
export type CustomerRecord = api.DeskRecord;
export type Contact = api.DeskContact;
export type Summary = api.ContactSummary;
export type Case = api.Case;
export type Station = api.Station;
export type Slot = api.AppointmentSlot;
export type CaseKind = api.Kind;
export type Task = api.DeskTask;
export type DueLead = api.DueLead;
export type Review = api.Recording & { review: object };
export type Destination = Partial<api.DeskDestination> & Pick<api.DeskDestination, 'kind' | 'name' | 'to'>;
export type Directory = api.DeskDirectory;
export type PastCall = api.DeskPastCall & { kind: 'in' | 'out' | 'missed' };
export type SearchPage = api.SearchPage;
export type AgentScript = api.DeskScript;
export type Voicemail = api.Message;
export type Portal = api.Portal;
export type PortalCall = api.PortalCall;
/** Renders the button that calls a number back. */
export type DialControl = (number: string | null) => unknown;
export type SipAccount = api.DeskPhone;
export type StoredDraft = api.ConversationDraft;
export type Addressing = Pick<StoredDraft, 'to' | 'cc' | 'reply_to' | 'forward'>;
export type ReplyDraft = Pick<api.NewConversationMessage, 'text' | 'attachments'> & Partial<Addressing & { quote: boolean }>;
export type Reply = ReplyDraft & { id: string; note: boolean; formatted?: boolean; mentions?: string[] };
export type Problem = api.MessageProblem;
export type BulkResult = api.ConversationBulkResult;
/** The buttons in a message. `version` changes whenever they do. */
export interface MessageControls { version: string; header(message: Message): unknown; failure(message: Message): unknown }
export type CaseEdits = Partial<api.CaseWish>;

export interface Draft { case: CaseEdits | null; next: Pick<api.NextCall, 'at'> | null }
export type LeadEdits = Partial<Record<'interest' | 'product' | 'note' | 'next', string>>;

export type Stage =
  | 'signed_out' | 'ready' | 'paused' | 'no_phone'
  | 'ringing' | 'preview' | 'dialling' | 'talking' | 'held' | 'consulting' | 'wrap_up';

export interface Command { type: string; [field: string]: unknown }

/** One entry of the table that drives buttons, shortcuts and their help. Its label is the text `key_NAME`. */
export interface Action {
  name: string;
  key: string;
  icon?: string;
  tone?: 'go' | 'stop' | 'main' | 'active';
  stages: Stage[];
  /** The command that `Desk.can` must list. */
  needs?: string;
  when?(desk: Desk): unknown;
  run(desk: Desk): unknown;
}
