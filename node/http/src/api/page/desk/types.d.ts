// The API objects as far as the desktop reads them. /v1/openapi.json documents the fields.

type Maybe<T> = T | null;
interface Titled { name: string; title: string }

export type Stage =
  | 'signed_out' | 'ready' | 'paused' | 'no_phone'
  | 'ringing' | 'preview' | 'dialling' | 'talking' | 'held' | 'consulting' | 'wrap_up';

export interface Command { type: string; [field: string]: unknown }

export interface Desk {
  at: string;
  timezone: string;
  agent: string;
  name: string;
  extension: Maybe<string>;
  state: string;
  since_at: string;
  reason: Maybe<string>;
  pending: Maybe<string>;
  queues: (Titled & { waiting: number; conversations_waiting?: number; longest_wait_ms: number })[];
  call: Maybe<Call>;
  card: Maybe<Card>;
  outcomes: { tree: Outcome[] };
  wrap_up: Maybe<{ ends_at: string; awaits_outcome: boolean; outcome: Maybe<string> }>;
  pop: Maybe<string>;
  script: Maybe<{ name: string; steps: Step[] }>;
  pauses: string[];
  can: string[];
  unanswered: Maybe<{ call: string; at: string; why: string }>;
  last_caller: Maybe<{ number: string }>;
  today: { calls: number; outbound?: number; mean_talk_ms: Maybe<number> };
  new_voicemail?: number;
  agent_names?: Record<string, string>;
  messages: { at: string; from: string; text: string }[];
  reviews: Review[];
  unread_reviews: number | null;
  cases: Case[];
  leads: DueLead[];
  tasks: { campaigns: (Titled & { calling: boolean; left: number })[]; callers_first: number; task: Maybe<Task> };
  case_kinds: CaseKind[];
  draft: Maybe<Draft & { call: string }>;
  secrets: Titled[];
  no_new_calls: boolean;
}

export interface Call {
  id: string;
  state: 'offered' | 'ringing' | 'talking' | 'held' | 'consulting' | 'wrap_up';
  since_at: string;
  direction: string;
  from: string;
  to: string;
  queue: Maybe<string>;
  waited_ms: Maybe<number>;
  city: Maybe<string>;
  with: Maybe<string>;
  consult?: Maybe<{ incoming: boolean; with: string; answered: boolean }>;
  conference?: { with: Maybe<string>; answered: boolean }[];
  transferred_by?: Maybe<string>;
  call_data?: Record<string, string>;
  recording: Maybe<string>;
  encrypted: Maybe<boolean>;
  note: Maybe<string>;
  notes: { agent: Maybe<string>; by: string; text: string }[];
  client: Maybe<Titled>;
  offer: Maybe<string>;
  cases: Case[];
  scripts: { script: string; answers: string[] }[];
  lead: Maybe<{ interests: string[]; product: Maybe<Product> } & Record<'interest' | 'note' | 'next', Maybe<string>>>;
  secrets: { secret: string; outcome: string }[];
}

export interface Inbox { version: string; away: boolean; accounts: string[]; interactions: Interaction[] }

export interface Interaction extends
  Record<'id' | 'channel' | 'account' | 'state' | 'address' | 'name' | 'subject' | 'queue', string>,
  Record<'claimed' | 'offer_ends_at' | 'client' | 'customer' | 'tier' | 'case', Maybe<string>>,
  Record<'wait_ms' | 'messages' | 'revision', number> {
  customer_left: boolean;
}

export interface InteractionContext extends Pick<Desk, 'card' | 'case_kinds' | 'pop'> {
  client: Maybe<Titled>;
  case: Maybe<Case>;
  outcomes: string[];
  outcome_required: boolean;
  targets: Destination[];
  agent_names: Record<string, string>;
}

export interface Message extends Record<'at' | 'sender' | 'text' | 'status', string>, Record<'author' | 'html' | 'error', Maybe<string>> {
  seq: number;
  attachments: Attachment[];
}

export interface Attachment { id: string; name: string; bytes: number }
export interface Reply { id: string; text: string; attachments: string[]; note: boolean }

export interface Card {
  customer: Maybe<Customer & { fields: Record<string, string>; fetched_at: Maybe<string> }>;
  candidates: Omit<Customer, 'numbers'>[];
  owner: Maybe<string>;
  standing: {
    missing?: KeyField[];
    unconfirmed?: KeyField[];
    segments?: Titled[];
    values?: (Titled & { value: string })[];
    tier: Maybe<string>;
    offer: Maybe<{ text: string }>;
  };
  contacts: Contact[];
  cases: Case[];
  records: CustomerRecord[];
}

export interface Customer { id: string; name: string; tier: Maybe<string>; numbers: string[] }
export interface KeyField extends Titled { ask: string; choices?: string[]; value?: Maybe<string> }
export interface Outcome { name: string; children: Outcome[] }
export interface Step { id: string; say: string; choices: { label: string; go: string }[] }
export interface Product { id: string; name: string }
export interface Faq { question: string; answer: string; client?: Maybe<string> }
export type LeadEdits = Partial<Record<'interest' | 'product' | 'note' | 'next', string>>;

export interface CustomerRecord {
  id: string;
  title: string;
  day: string;
  fields: { title: string; value: string; link: Maybe<string> }[];
}

export interface Contact extends Record<'queue' | 'agent' | 'outcome' | 'campaign' | 'note' | 'script', Maybe<string>> {
  at: string;
  channel: string;
  disposition: string;
  talk_ms: number;
  waited_ms: Maybe<number>;
}

export interface Case extends Record<'owner' | 'step' | 'name' | 'number', Maybe<string>> {
  id: string;
  title: string;
  subject: string;
  version: number;
  overdue: boolean;
  due_at: Maybe<string>;
  step_due_at: Maybe<string>;
  call_back_at: Maybe<string>;
  fields?: Record<string, string>;
  notes?: { at: string; by: Maybe<string>; text: string }[];
}

export interface CaseKind extends Titled {
  fields: (Titled & { form: string; choices?: string[]; link: Maybe<string> })[];
}

export type CaseEdits = Partial<Record<'case' | 'kind' | 'subject' | 'note' | 'state' | 'call_back', Maybe<string>>> & {
  fields?: Record<string, Maybe<string>>;
};
export interface Draft { case: Maybe<CaseEdits>; next: Maybe<{ at: string }> }

export interface Task extends Record<'campaign' | 'title' | 'why' | 'consent', string> {
  case: Maybe<string>;
  again_at: Maybe<string>;
  offer: Maybe<string>;
  attempts: unknown[];
}

export interface DueLead extends Record<'name' | 'interest' | 'product' | 'note', Maybe<string>> {
  id: string;
  next: string;
}

export interface Review extends Record<'began_at' | 'from' | 'to', string> {
  queue: Maybe<string>;
  review: { mark: number; text: string; by: string };
}

export interface Destination extends Record<'kind' | 'name' | 'to', string> {
  presence?: Maybe<string>;
  waiting?: Maybe<number>;
  ready?: Maybe<number>;
}
export interface Directory { entries: Destination[]; total: number }

export interface PastCall extends Record<'number' | 'name' | 'queue' | 'outcome' | 'note', Maybe<string>> {
  call: string;
  at: string;
  kind: 'in' | 'out' | 'missed';
  talk_ms: number;
}

export interface Voicemail extends Record<'id' | 'from' | 'left_at', string> {
  length_ms: number;
  heard_at: Maybe<string>;
  lost: boolean;
}

export interface SipAccount extends Record<'extension' | 'domain' | 'login' | 'password', string> {
  servers: string[];
  ice_servers?: RTCIceServer[];
  lasts_ms: number;
}

/** One entry of the table that drives buttons, shortcuts and their help. Its label is the text `key_NAME`. */
export interface Action {
  name: string;
  key: string;
  icon?: string;
  /** It only moves the focus, so it needs no guard against stray typing. */
  isHarmless?: boolean;
  tone?: 'go' | 'stop' | 'main' | 'active';
  stages: Stage[];
  /** The command that `Desk.can` must list. */
  needs?: string;
  when?(desk: Desk): unknown;
  run(desk: Desk): unknown;
}
