// The review page's names for the generated API types.

import type * as api from '../api';

export type Answers = api.ReviewEvaluation['answers'];
export type Criterion = api.ScorecardCriterion;
export type Form = api.Scorecard;
export type User = api.QualityContext;
export type Draft = api.NewEvaluation;
export type Evaluation = api.ReviewEvaluation;
export type Comment = api.ReviewComment;
export type Summary = api.ReviewSummary;
export type Review = api.ReviewDetail;
export type Group = api.QualityScores & { score_permille: number };
export type Transcript = api.Transcript;
export type Message = api.ConversationMessage;
export type Calibration = NonNullable<Review['calibration']>;
export type Grade = Pick<Summary, 'score_permille' | 'passed' | 'critical'>;
