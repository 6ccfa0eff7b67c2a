// The scorecard: as a form, as a result, and as the comparison of a closed calibration.

import { Button, Facts, Lines, Panel, html, joined, submitting } from '../desk/ui.js';
import { moment, percent, say } from '../say.js';
import { TextArea } from './comments.js';
import { ScoreChip } from './list.js';
import { isReviewer, send, setDraft, store } from './store.js';
/** @import { Answers, Calibration, Criterion, Draft, Evaluation, Form, Grade, Review } from './types.js' */

/** Divisible by every scale, so that the preview rounds as the server does. */
const COMMON_SCALE = 2520;

/** @param {Review} review */
export function Scorecard(review) {
  const latest = review.evaluations.at(-1);
  if (review.calibration) return Comparison(review, review.calibration);
  if (latest && !store.draft) return Result(review, latest);
  return Editor(review, store.draft ?? { answers: Object.fromEntries(review.draft.map(({ criterion, rating }) => [criterion, rating])), feedback: '', revise: false });
}

/** The score of the ratings so far. @param {Form} form @param {Answers} answers @returns {Grade} */
function preview(form, answers) {
  let [earned, possible, critical] = [0, 0, false];
  for (const criterion of form.criteria) {
    const rating = answers[criterion.name];
    if (typeof rating !== 'number') continue;
    earned += (criterion.weight * rating * COMMON_SCALE) / criterion.scale;
    possible += criterion.weight * COMMON_SCALE;
    critical ||= criterion.critical && rating === 0;
  }
  if (critical || !possible) return { score_permille: critical ? 0 : null, passed: false, critical };
  const score = Math.floor((earned * 1000) / possible);
  return { score_permille: score, passed: score >= form.pass_percent * 10, critical };
}

/** @param {Form} form @param {Grade} grade */
function Total(form, { score_permille: score, passed, critical }) {
  const failure = critical ? say('qa_critical_error') : say('qa_failed');
  const [tone, verdict] = passed ? ['good', say('qa_passed')] : ['error', failure];
  return html`
    <div id="total" class="callout ${score === null ? '' : tone}" role="status">
      <b>${percent(score)}</b>${Lines(score !== null && verdict, say('qa_pass_mark', { n: form.pass_percent }))}
    </div>`;
}

/** @param {Criterion} criterion @param {number | null} rating */
function ratingLabel({ scale }, rating, suffix = ` / ${scale}`) {
  if (rating === null) return say('qa_na');
  return scale === 1 ? [say('qa_no'), say('qa_yes')][rating] : `${rating}${suffix}`;
}

/** @param {Criterion} criterion */
const Question = ({ title, help, weight, critical }) =>
  Lines(title, joined(weight && say('qa_weight', { n: weight }), critical && say('qa_critical'), help));

/** @param {Review} review @param {Draft} draft */
function Editor({ id, form, evaluations, draft: generated }, draft) {
  const submit = () => send('POST', `/${id}/evaluations`, draft, () => setDraft(id, null));
  const Option = (/** @type {Criterion} */ criterion, /** @type {number | null} */ rating) => html`
    <label>
      <input type="radio" required name="rate-${criterion.name}" value=${String(rating)} checked=${draft.answers[criterion.name] === rating}
        onChange=${() => setDraft(id, { ...draft, answers: { ...draft.answers, [criterion.name]: rating } })} />
      ${ratingLabel(criterion, rating, '')}
    </label>`;
  return Panel('scorecard', form.title, html`
    <form class="stack" onSubmit=${submitting(submit)}>
      ${generated.length > 0 && html`<p id="generated" class="callout consult">${say('qa_generated')}</p>`}
      ${form.criteria.map((criterion) => html`
        <div class="criterion" role="radiogroup" aria-label=${criterion.title}>
          ${Question(criterion)}
          <div class="ratings">
            ${Array.from({ length: criterion.scale + 1 }, (_, rating) => Option(criterion, rating))}
            ${criterion.optional && Option(criterion, null)}
          </div>
          ${generated.map(({ criterion: name, quote }) => name === criterion.name && html`<q class="summary small">${quote}</q>`)}
        </div>`)}
      ${TextArea('feedback', say('qa_feedback'), draft.feedback, (feedback) => setDraft(id, { ...draft, feedback }))}
      ${Total(form, preview(form, draft.answers))}
      <p class="row">
        <button id="submit-score" class="main" disabled=${store.isBusy}>${say('qa_submit')}</button>
        ${evaluations.length > 0 && Button(say('discard'), () => setDraft(id, null))}
      </p>
    </form>`);
}

/** @param {Evaluation} evaluation */
const Feedback = (evaluation) =>
  html`<li class="prose">${Lines(evaluation.feedback, joined(evaluation.by, moment(evaluation.at)))}${ScoreChip(evaluation)}</li>`;

/** @param {Review} review @param {Evaluation} latest */
function Result({ id, form, evaluations }, latest) {
  const { answers, feedback } = latest;
  const revise = () => setDraft(id, { answers, feedback, revise: true });
  const tone = (/** @type {Criterion} */ { name, scale }) => ({ 0: 'error', [scale]: 'good' })[answers[name] ?? -1] ?? 'plain';
  return Panel('scorecard', form.title, html`
    ${Total(form, latest)}
    ${feedback && html`<blockquote class="prose">${feedback}</blockquote>`}
    <small class="dim">${joined(latest.by, moment(latest.at))}</small>
    <ul class="list">
      ${form.criteria.map((criterion) =>
        html`<li>${Question(criterion)}<span class="chip ${tone(criterion)}">${ratingLabel(criterion, answers[criterion.name])}</span></li>`)}
    </ul>
    ${evaluations.length > 1 && html`
      <details><summary>${say('qa_earlier')}</summary><ul class="list">${evaluations.slice(0, -1).map(Feedback)}</ul></details>`}`,
  isReviewer() && Button(say('qa_revise'), revise, { id: 'revise', icon: 'square-pen' }));
}

/** @param {Review} review @param {Calibration} result */
function Comparison({ form, evaluations }, result) {
  const Row = (/** @type {string} */ title, /** @type {(evaluation: Evaluation) => unknown} */ cell, differs = false) => html`
    <tr class=${differs ? 'note' : ''}><th scope="row">${differs && '≠ '}${title}</th>${evaluations.map((evaluation) => html`<td>${cell(evaluation)}</td>`)}</tr>`;
  const signed = new Intl.NumberFormat('en', { signDisplay: 'exceptZero' });
  return Panel('scorecard', form.title, html`
    ${Facts([[say('qa_median'), percent(result.median_permille)], [say('qa_spread'), result.spread_permille / 10]])}
    <div class="scroll" tabindex="0" role="group" aria-label=${say('qa_calibration')}>
      <table>
        <thead><tr><th scope="col">${say('qa_criterion')}</th>${evaluations.map(({ by }) => html`<th scope="col">${by}</th>`)}</tr></thead>
        <tbody>
          ${form.criteria.map((criterion) =>
            Row(criterion.title, ({ answers }) => ratingLabel(criterion, answers[criterion.name]), result.disagreements.includes(criterion.name)))}
          ${Row(say('qa_score'), ScoreChip)}
          ${Row(say('qa_deviation'), ({ by }) => signed.format(result.deviations_permille[by] / 10))}
        </tbody>
      </table>
    </div>
    <ul class="list">${evaluations.filter(({ feedback }) => feedback).map(Feedback)}</ul>`);
}
