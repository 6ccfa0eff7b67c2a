// Generated from /v1/openapi.json. Regenerate with: STROWGER_RECORD=1 make test ONLY=typescript

export type AgentInbox = {
  accounts: Array<string>;
  away: boolean;
  can_pick: boolean;
  capacity: Record<string, number>;
  interactions: Array<Conversation>;
  notices: Array<InboxNotice>;
  owned: Array<Conversation>;
  version: string;
};

export type AgentState = "ready" | "offered" | "talking" | "held" | "wrap_up" | "paused" | "no_phone" | "signed_out";

export type AnsweredOffer = {
  at: string;
  result: string;
  segment: string;
};

export type Appointment = {
  case: string;
  customer: string | null;
  end_at: string;
  local_start: string;
  remind_at: string | null;
  rescheduled: number;
  start_at: string;
  state: AppointmentState;
  station: string;
};

export type AppointmentSlot = {
  available: number;
  booked: number;
  end_at: string;
  local_start: string;
  start_at: string;
};

export type AppointmentState = "booked" | "completed" | "no_show" | "cancelled";

export type CalibrationResult = {
  deviations_permille: Record<string, number>;
  disagreements: Array<string>;
  median_permille: number;
  spread_permille: number;
};

export type Case = {
  actions: Array<CaseActionRun>;
  appointments: Array<Appointment>;
  by: string | null;
  call_back_at: string | null;
  call_back_to: string | null;
  call_possible_at: string | null;
  calls: Array<string>;
  client: string | null;
  closed_at: string | null;
  customer: string | null;
  due_at: string | null;
  external_id: string | null;
  fields: Record<string, string>;
  id: string;
  kind: string;
  name: string | null;
  notes: Array<CaseNote>;
  number: string | null;
  opened_at: string;
  overdue: boolean;
  owner: string | null;
  queue: string | null;
  reopened: number;
  state: CaseState;
  step: string | null;
  step_due_at: string | null;
  subject: string;
  title: string;
  updated_at: string;
  version: number;
};

export type CaseActionRun = {
  action: string;
  at: string;
  detail: string | null;
  job: string | null;
  state: CaseActionState;
};

export type CaseActionState = "pending" | "retrying" | "running" | "failed" | "unknown" | "discarded" | "done" | "skipped";

export type CaseNote = {
  at: string;
  by: string | null;
  text: string;
};

export type CaseState = "open" | "waiting" | "closed";

export type CaseWish = {
  call: string | null;
  call_back: string | null;
  case: string | null;
  client: string | null;
  closed: string | null;
  command: string | null;
  customer: string | null;
  due: string | null;
  external_id: string | null;
  fields: Record<string, string | null>;
  kind: string | null;
  note: string | null;
  number: string | null;
  opened: string | null;
  owner: string | null;
  skip_actions: boolean | null;
  state: CaseState | null;
  step: string | null;
  subject: string | null;
  version: number | null;
};

export type ChatPresence = {
  gone_at: string | null;
  page: string | null;
  typing: boolean;
};

export type ConfirmedField = {
  at: string;
  by: string;
};

export type ContactSummary = {
  contact: string;
  corrected_by: string | null;
  model: string;
  outcome: string | null;
  outdated: boolean;
  text: string;
};

export type Conversation = {
  account: string;
  address: string;
  agent: string | null;
  agent_name: string | null;
  campaign: string | null;
  case: string | null;
  channel: string;
  claimed: string | null;
  client: string | null;
  close_reason: string | null;
  closed_at: string | null;
  customer: string | null;
  customer_left: boolean;
  direction: Direction;
  first_response_ms: number | null;
  handle_ms: number;
  id: string;
  labels: Array<string>;
  merged_into: string | null;
  merges: number;
  messages: number;
  name: string;
  note: string;
  offer_ends_at: string | null;
  outcome: string | null;
  owner: string | null;
  owner_name: string | null;
  position: number | null;
  presence: ChatPresence | null;
  priority: number;
  queue: string;
  reopened: string | null;
  revision: number;
  score: number | null;
  script: string | null;
  snoozed_until: string | null;
  started_at: string;
  state: ConversationState;
  subject: string;
  tier: string | null;
  unanswered_at: string | null;
  updated_at: string;
  wait_ms: number;
  waits_for: string | null;
};

export type ConversationBulkResult = {
  code: string | null;
  error: string | null;
  id: string;
  state: ConversationState | null;
};

export type ConversationDraft = {
  attachments: Array<MessageAttachment>;
  cc: Array<string>;
  defaults: ReplyDefaults | null;
  forward: number | null;
  quote: boolean;
  reply_to: number | null;
  text: string;
  to: Array<string>;
};

export type ConversationMessage = {
  at: string;
  attachments: Array<MessageAttachment>;
  author: string | null;
  author_name: string | null;
  cc: Array<string>;
  error: string | null;
  forward: number | null;
  forwarded: boolean;
  from: string | null;
  from_name: string | null;
  headers: Record<string, string>;
  html: string | null;
  interaction: string;
  mentions: Array<string>;
  new_text: string | null;
  notices: Array<string>;
  original: string | null;
  quoted: number | null;
  sender: string;
  seq: number;
  signature: string | null;
  status: MessageStatus;
  subject: string | null;
  text: string;
  third_party: boolean;
  to: Array<string>;
  undelivered: Array<string>;
};

export type ConversationState = "deferred" | "waiting" | "assigned" | "offered" | "active" | "pending" | "snoozed" | "closed";

export type Customer = {
  by: string | null;
  client: string | null;
  confirmed: Record<string, ConfirmedField>;
  created_at: string;
  fetched_at: string | null;
  fetched_from: string | null;
  fields: Record<string, string>;
  id: string;
  last_agent: string | null;
  last_contact_at: string | null;
  name: string;
  numbers: Array<string>;
  owner: string | null;
  tags: Array<string>;
  tier: string | null;
  tier_by_rule: string | null;
  updated_at: string;
  version: number;
};

export type CustomerOffer = {
  script: string | null;
  segment: string;
  text: string;
};

export type CustomerStanding = {
  answered: AnsweredOffer | null;
  effective: boolean;
  missing: Array<MissingField>;
  offer: CustomerOffer | null;
  segments: Array<SegmentName>;
  tier: string | null;
  unconfirmed: Array<MissingField>;
  values: Array<GivenValue>;
};

export type Desk = {
  agent: string;
  agent_names: Record<string, string>;
  at: string;
  call: DeskCall | null;
  calls: Array<DeskLiveCall>;
  can: Array<string>;
  card: DeskCard | null;
  case_kinds: Array<Kind>;
  cases: Array<Case>;
  draft: DeskDraft | null;
  extension: string | null;
  has_stations: boolean;
  help: DeskHelp | null;
  last_caller: DeskParty | null;
  leads: Array<DueLead>;
  messages: Array<DeskMessage>;
  name: string;
  new_voicemail: number;
  no_new_calls: boolean;
  outcomes: DeskOutcomes;
  pauses: Array<string>;
  pending: string | null;
  pop: string | null;
  queues: Array<DeskQueue>;
  reason: string | null;
  reviews: Array<Recording>;
  script: DeskScript | null;
  secrets: Array<DeskSecret>;
  since_at: string;
  state: AgentState;
  summaries: boolean;
  tasks: DeskTasks;
  timezone: string;
  today: DeskToday;
  unanswered: DeskUnanswered | null;
  unread_reviews: number | null;
  voice_only: boolean;
  wrap_up: DeskWrapUp | null;
};

export type DeskCall = {
  call_data: Record<string, string>;
  cases: Array<Case>;
  city: string | null;
  client: DeskClient | null;
  conference: Array<DeskParticipant>;
  consult: DeskConsult | null;
  direction: Direction;
  encrypted: boolean | null;
  from: string;
  id: string;
  lead: DeskLead | null;
  note: string | null;
  notes: Array<GivenNote>;
  offer: string | null;
  outcome: string | null;
  queue: string | null;
  recording: string | null;
  scripts: Array<GivenScript>;
  secrets: Array<GivenSecret>;
  since_at: string;
  state: DeskCallState;
  to: string;
  transferred_by: string | null;
  waited_ms: number | null;
  with: string | null;
};

export type DeskCallState = "offered" | "ringing" | "talking" | "held" | "consulting" | "wrap_up";

export type DeskCampaign = {
  calling: boolean;
  left: number;
  name: string;
  title: string;
};

export type DeskCampaignLead = {
  columns: Array<DeskField>;
  external_id: string | null;
  name: string | null;
};

export type DeskCandidate = {
  id: string;
  name: string;
  tier: string | null;
};

export type DeskCard = {
  candidates: Array<DeskCandidate>;
  cases: Array<Case>;
  contacts: Array<DeskContact>;
  customer: Customer | null;
  owner: string | null;
  records: Array<DeskRecord>;
  standing: CustomerStanding;
};

export type DeskChoice = {
  go: string;
  label: string;
};

export type DeskClient = {
  name: string;
  title: string;
};

export type DeskConsult = {
  answered: boolean;
  incoming: boolean;
  with: string;
};

export type DeskContact = {
  agent: string | null;
  at: string;
  campaign: string | null;
  channel: string;
  disposition: Disposition;
  id: string;
  note: string | null;
  outcome: string | null;
  queue: string | null;
  script: string | null;
  summary: ContactSummary | null;
  talk_ms: number;
  waited_ms: number | null;
};

export type DeskDestination = {
  kind: string;
  name: string;
  presence: string | null;
  ready: number | null;
  to: string;
  waiting: number | null;
};

export type DeskDirectory = {
  entries: Array<DeskDestination>;
  total: number;
};

export type DeskDraft = {
  call: string;
  case: CaseWish | null;
  next: NextCall | null;
};

export type DeskField = {
  link: string | null;
  title: string;
  value: string;
};

export type DeskHelp = {
  at: string;
  text: string;
};

export type DeskInteraction = {
  agent_names: Record<string, string>;
  card: DeskCard | null;
  case: Case | null;
  case_kinds: Array<Kind>;
  client: DeskClient | null;
  outcome_required: boolean;
  outcomes: Array<string>;
  pop: string | null;
  script: DeskScript | null;
  script_answers: Array<string>;
  targets: Array<DeskDestination>;
};

export type DeskLead = {
  interest: string | null;
  interests: Array<string>;
  next: string | null;
  note: string | null;
  owner: string | null;
  product: DeskProduct | null;
};

export type DeskLeadChoice = {
  external_id: string | null;
  name: string | null;
  selected: boolean;
  task: string;
};

export type DeskLiveCall = {
  answered_at: string | null;
  call_data: Record<string, string>;
  direction: Direction;
  id: string;
  number: string;
  queue: string | null;
};

export type DeskMatch = {
  id: string;
  name: string;
  numbers: Array<string>;
  tier: string | null;
};

export type DeskMessage = {
  at: string;
  from: string;
  text: string;
};

export type DeskOutcome = {
  children: Array<DeskOutcome>;
  name: string;
  number: number | null;
};

export type DeskOutcomes = {
  forced: boolean;
  tree: Array<DeskOutcome>;
};

export type DeskParticipant = {
  answered: boolean;
  with: string | null;
};

export type DeskParty = {
  name: string | null;
  number: string;
};

export type DeskPastCall = {
  at: string;
  call: string;
  kind: string;
  name: string | null;
  note: string | null;
  number: string | null;
  outcome: string | null;
  queue: string | null;
  talk_ms: number;
};

export type DeskPhone = {
  domain: string;
  ends_at: string;
  extension: string;
  ice_servers: Array<IceServer>;
  lasts_ms: number;
  login: string;
  password: string;
  servers: Array<string>;
};

export type DeskProduct = {
  id: string;
  name: string;
};

export type DeskQueue = {
  conversations_waiting: number;
  longest_wait_ms: number;
  name: string;
  title: string;
  waiting: number;
};

export type DeskRecord = {
  day: string;
  fields: Array<DeskField>;
  id: string;
  kind: string;
  title: string;
};

export type DeskScript = {
  name: string;
  steps: Array<DeskStep>;
};

export type DeskSecret = {
  name: string;
  title: string;
};

export type DeskStep = {
  choices: Array<DeskChoice>;
  id: string;
  say: string;
};

export type DeskTask = {
  again_at: string | null;
  attempts: Array<TaskAttempt>;
  campaign: string;
  case: string | null;
  consent: string;
  id: string;
  offer: string | null;
  title: string;
  why: string;
};

export type DeskTasks = {
  callers_first: number;
  campaigns: Array<DeskCampaign>;
  choices: Array<DeskLeadChoice>;
  dnc: boolean;
  lead: DeskCampaignLead | null;
  open_in: string | null;
  task: DeskTask | null;
};

export type DeskToday = {
  calls: number;
  conversations: number;
  mean_talk_ms: number | null;
  outbound: number;
  talk_ms: number;
};

export type DeskUnanswered = {
  at: string;
  call: string;
  why: string;
};

export type DeskWrapUp = {
  awaits_outcome: boolean;
  call: string;
  ends_at: string;
  missing_fields: Array<RequiredField>;
  note: string | null;
  outcome: string | null;
};

export type Direction = "in" | "out";

export type Disposition = "answered" | "abandoned" | "busy" | "no_answer" | "rejected" | "failed" | "overflowed" | "callback_taken" | "node_lost" | "self_service";

export type DraftRating = {
  criterion: string;
  quote: string;
  rating: number;
};

export type DueLead = {
  customer: string | null;
  id: string;
  interest: string | null;
  name: string | null;
  next: string;
  note: string | null;
  product: string | null;
};

export type Faq = {
  answer: string;
  client: string | null;
  keywords: Array<string>;
  opened: number;
  question: string;
};

export type FollowMe = {
  confirm: boolean;
  delay_s: number;
  enabled: boolean;
  numbers: Array<string>;
  ring_s: number;
};

export type GivenNote = {
  agent: string | null;
  at: string;
  by: string;
  text: string;
};

export type GivenScript = {
  agent: string | null;
  answers: Array<string>;
  at: string;
  by: string;
  script: string;
};

export type GivenSecret = {
  agent: string | null;
  at: string | null;
  outcome: string;
  secret: string;
};

export type GivenValue = {
  name: string;
  title: string;
  value: string;
};

export type IceServer = {
  credential: string;
  urls: Array<string>;
  username: string;
};

export type InboxNotice = {
  at: string;
  by: string;
  cause: string;
  interaction: string;
};

export type Kind = {
  fields: Array<KindField>;
  name: string;
  title: string;
};

export type KindField = {
  ask: string | null;
  choices: Array<string>;
  form: string;
  key: boolean;
  link: string | null;
  name: string;
  title: string;
};

export type Mailbox = {
  busy_greeting: string | null;
  greeting: string | null;
  heard: number;
  lost: number;
  name: string;
  new: number;
  of: string;
  pin_changed: boolean;
  temporary_greeting: string | null;
};

export type Message = {
  call: string;
  customer: string | null;
  from: string;
  heard_at: string | null;
  id: string;
  kept: boolean;
  left_at: string;
  length_ms: number;
  lost: boolean;
  mailbox: string;
  to: string;
};

export type MessageAttachment = {
  bytes: number;
  id: string;
  media_type: string;
  name: string;
  previews: number;
};

export type MessageProblem = {
  account: string;
  address: string;
  at: string;
  error: string | null;
  interaction: string;
  seq: number;
  status: MessageStatus;
};

export type MessageStatus = "received" | "set_aside" | "queued" | "sending" | "sent" | "delivered" | "failed" | "unknown";

export type MissingField = {
  ask: string;
  choices: Array<string>;
  name: string;
  title: string;
  value: string | null;
};

export type NewConversationMessage = {
  attachments: Array<string>;
  cc: Array<string>;
  formatted: boolean;
  forward: number | null;
  id: string | null;
  mentions: Array<string>;
  note: boolean;
  quote: boolean;
  reply_all: boolean;
  reply_to: number | null;
  text: string;
  to: Array<string>;
};

export type NewEvaluation = {
  answers: Record<string, number | null>;
  feedback: string;
  revise: boolean;
};

export type NextCall = {
  anybody: boolean;
  at: string;
  campaign: string | null;
  why: string | null;
};

export type Portal = {
  calls: Array<PortalCall>;
  do_not_disturb: boolean;
  extension: string;
  follow_me: FollowMe;
  forwards: Record<string, string>;
  mailboxes: Array<Mailbox>;
  name: string;
  no_answer_ms: number;
  reachable: boolean;
  timezone: string;
};

export type PortalCall = {
  id: string;
  leg: string;
  name: string | null;
  number: string | null;
  state: PortalCallState;
};

export type PortalCallState = "ringing" | "dialling" | "talking" | "held" | "consulting";

export type QualityContext = {
  name: string;
  role: string;
  scorecards: Array<Scorecard>;
  timezone: string;
};

export type QualityScores = {
  agent_name: string | null;
  critical_errors: number;
  name: string;
  passed_permille: number | null;
  reviews: number;
  score_permille: number | null;
};

export type Recording = {
  agents: Array<string>;
  answers: string | null;
  archived_as: string | null;
  began_at: string;
  call: string;
  copies: number | null;
  cursor: string;
  customer: string | null;
  ended_at: string | null;
  from: string;
  gaps: Array<RecordingGap>;
  held: boolean;
  id: string;
  length_ms: number | null;
  lost: boolean;
  name: string | null;
  outcome: string | null;
  queue: string | null;
  review: RecordingReview | null;
  silent: boolean;
  to: string;
  training: string | null;
};

export type RecordingGap = {
  at_ms: number;
  cause: string;
  missing_ms: number;
};

export type RecordingReview = {
  at: string;
  by: string;
  mark: number;
  text: string;
};

export type ReplyDefaults = {
  cc: Array<string>;
  from: string;
  signature: string;
  to: Array<string>;
};

export type RequiredField = {
  choices: Array<string>;
  editable: boolean;
  name: string;
  title: string;
};

export type ReviewComment = {
  at: string;
  at_ms: number | null;
  by: string;
  id: number;
  message: number | null;
  text: string;
};

export type ReviewDetail = ReviewSummary & {
  calibration: CalibrationResult | null;
  comments: Array<ReviewComment>;
  draft: Array<DraftRating>;
  evaluations: Array<ReviewEvaluation>;
  form: Scorecard;
  playable: boolean;
  replies: Array<ReviewReply>;
};

export type ReviewEvaluation = {
  answers: Record<string, number | null>;
  at: string;
  by: string;
  critical: boolean;
  feedback: string;
  passed: boolean;
  score_permille: number;
};

export type ReviewReply = {
  at: string;
  by: string;
  kind: string;
  text: string;
};

export type ReviewState = "pending" | "scored" | "acknowledged" | "disputed" | "calibrating" | "calibrated";

export type ReviewSummary = {
  agent: string;
  agent_name: string | null;
  channel: string;
  client: string | null;
  contact: string;
  critical: boolean;
  duration_ms: number;
  id: string;
  opened_at: string;
  origins: Array<string>;
  passed: boolean | null;
  queue: string | null;
  reviewers: Array<string>;
  score_permille: number | null;
  scorecard: string;
  scored_at: string | null;
  started_at: string;
  state: ReviewState;
};

export type Scorecard = {
  client: string | null;
  criteria: Array<ScorecardCriterion>;
  name: string;
  pass_percent: number;
  title: string;
};

export type ScorecardCriterion = {
  critical: boolean;
  help: string;
  name: string;
  optional: boolean;
  scale: number;
  title: string;
  weight: number;
};

export type SearchHit = {
  agent: string | null;
  agent_name: string | null;
  at: string;
  channel: string | null;
  customer: string | null;
  id: string;
  kind: SearchKind;
  queue: string | null;
  snippet: string;
  subject: string | null;
};

export type SearchKind = "call" | "note" | "conversation" | "case" | "transcript" | "lead";

export type SearchPage = {
  cursor: string | null;
  hits: Array<SearchHit>;
  indexed: boolean;
  kinds: Array<SearchKind>;
  warning: string | null;
};

export type SegmentName = {
  name: string;
  title: string;
};

export type Station = {
  capacity: number;
  client: string | null;
  name: string;
  slot_minutes: number;
  timezone: string;
  title: string;
};

export type TaskAttempt = {
  agent: string;
  at: string;
  call: string;
  disposition: Disposition | null;
  number: string;
  outcome: string | null;
  recording: string | null;
  result: string | null;
};

export type Transcript = {
  agents: Array<string>;
  began_at: string;
  call: string;
  error: string | null;
  keywords: Array<string>;
  queue: string | null;
  recording: string;
  segments: Array<TranscriptSegment>;
  state: TranscriptState;
};

export type TranscriptSegment = {
  end_ms: number;
  speaker: string;
  start_ms: number;
  text: string;
};

export type TranscriptState = "pending" | "done" | "failed";
