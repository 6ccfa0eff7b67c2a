// The parts of the REST API that the review page reads.

export type Answers = Record<string, number | null>;

export interface Criterion { name: string; title: string; help: string; weight: number; scale: number; critical: boolean; optional: boolean }
export interface Form { name: string; title: string; pass_percent: number; criteria: Criterion[] }
export interface User { name: string; role: string; timezone: string; scorecards: Form[] }
export interface Grade { score_permille: number | null; passed: boolean | null; critical: boolean }
export interface Draft { answers: Answers; feedback: string; revise: boolean }
export interface Evaluation extends Grade { by: string; at: string; answers: Answers; feedback: string }
export interface Comment { id: number; by: string; at_ms: number | null; message: number | null; text: string }
export interface Calibration { median_permille: number; spread_permille: number; deviations_permille: Record<string, number>; disagreements: string[] }

export interface Summary extends Grade {
  id: string;
  state: string;
  contact: string;
  channel: string;
  agent: string;
  agent_name: string | null;
  queue: string | null;
  client: string | null;
  started_at: string;
  duration_ms: number;
  origins: string[];
  reviewers: string[];
}

export interface Review extends Summary {
  form: Form;
  evaluations: Evaluation[];
  comments: Comment[];
  replies: { by: string; at: string; kind: string; text: string }[];
  calibration: Calibration | null;
  playable: boolean;
}

export interface Group { name: string; reviews: number; score_permille: number; passed_permille: number; critical_errors: number }
export interface Transcript { state: string; segments: { speaker: string; start_ms: number; end_ms: number; text: string }[] }
export interface Message { seq: number; at: string; sender: string; author: string | null; text: string; attachments: { name: string }[] }
