// The review list with its filters, and the score overview.

import { Button, Empty, Field, Icon, Lines, Panel, Select, html, joined, submitting } from '../desk/ui.js';
import { clock, moment, percent, say } from '../say.js';
import { filters, isReviewer, navigate, redraw, refresh, send, setFilter, store } from './store.js';
/** @import { Grade, Summary } from './types.js' */

const PUBLISHED = ['scored', 'disputed', 'acknowledged'];
const STATES = ['pending', ...PUBLISHED, 'calibrating', 'calibrated'];
const PERIODS = ['7d', '30d', 'this-month', 'last-month'];

/** @type {Record<string, string>} */
const ICONS = { voice: 'phone', email: 'mail', sms: 'smartphone', fax: 'printer' };
/** @type {Record<string, string>} */
const TONES = { pending: 'note', disputed: 'error', acknowledged: 'plain', calibrating: 'consult', calibrated: 'consult' };

/** The form for a new review. The call history links here with `?add=CALL`. */
const adding = { contact: filters().get('add') ?? '', scorecard: '', agent: '' };
const startsAdding = Boolean(adding.contact);

/** @param {string} state */
export const StateChip = (state) => html`<span class="chip ${TONES[state] ?? ''}">${say(`qa_${state}`)}</span>`;

/** @param {Grade} grade */
export const ScoreChip = ({ score_permille: score, passed }) => score !== null &&
  html`<span class="chip ${passed ? 'good' : 'error'}">${Icon(passed ? 'check' : 'x')}${percent(score)}</span>`;

export function List() {
  const query = filters();
  const states = (isReviewer() ? STATES : PUBLISHED).map((state) => [state, say(`qa_${state}`)]);
  const active = ['agent', 'queue', 'client', 'period'].filter((name) => query.has(name));
  return html`
    <nav class="inbox" aria-label=${say('qa_title')}>
      ${Select('state', say('qa_show'), query.get('state') ?? '', (state) => setFilter('state', state), [['', say('qa_all')], ...states])}
      <p class="row">${active.map((name) => Button(query.get(name) ?? '', () => setFilter(name, ''), { icon: 'x' }))}</p>
      ${isReviewer() && Add()}
      <section id="list">
        ${store.list.map(Item)}
        ${!store.list.length && Empty('clipboard-list', say('qa_none'))}
        ${store.hasMore && Button(say('qa_more'), showMore, { tone: 'link' })}
      </section>
    </nav>`;
}

function showMore() {
  store.pages += 1;
  refresh();
}

/** @param {Summary} review */
const Item = (review) => html`
  <button key=${review.id} class="item" aria-current=${review.id === store.review?.id} onClick=${() => navigate(review.id)}>
    ${Icon(ICONS[review.channel] ?? 'message-circle')}
    ${Lines(review.agent_name ?? review.agent, joined(review.queue, clock(review.duration_ms)), moment(review.started_at))}
    <span class="chips">${ScoreChip(review)}${StateChip(review.state)}</span>
  </button>`;

function Add() {
  const { scorecards } = store.user;
  if (!scorecards.length) return html`<p class="callout note">${say('qa_no_scorecard')}</p>`;
  const set = (/** @type {keyof typeof adding} */ name) => (/** @type {string} */ value) => {
    adding[name] = value.trim();
    redraw();
  };
  const add = () => send('POST', '', { ...adding, scorecard: adding.scorecard || null, agent: adding.agent || null }, ({ id }) => {
    Object.assign(adding, { contact: '', agent: '' });
    navigate(id, new URLSearchParams());
  });
  const options = [['', say('qa_default')], ...scorecards.map(({ name, title }) => [name, title])];
  return html`
    <details open=${startsAdding}>
      <summary>${say('qa_add')}</summary>
      <form class="stack" onSubmit=${submitting(add)}>
        ${Field('contact', say('qa_contact'), adding.contact, set('contact'), { required: true, placeholder: 'call_… / int_…' })}
        ${Field('agent', say('qa_agent'), adding.agent, set('agent'), { placeholder: say('qa_last_agent') })}
        ${scorecards.length > 1 && Select('form', say('qa_scorecard'), adding.scorecard, set('scorecard'), options)}
        <p class="row"><button id="add" class="main">${say('add')}</button><a href="/reports/calls">${say('qa_find_call')}</a></p>
      </form>
    </details>`;
}

export function Scores() {
  const total = store.scores.total?.[0];
  const period = filters().get('period') ?? '30d';
  const periods = [...new Set([...PERIODS, period])].map((name) => [name, PERIODS.includes(name) ? say(`qa_${name.replace('-', '_')}`) : name]);
  const tiles = total && [
    [say('qa_count'), total.reviews],
    [say('qa_score'), percent(total.score_permille)],
    [say('qa_passed'), percent(total.passed_permille)],
    [say('qa_critical_errors'), total.critical_errors],
  ];
  return html`
    <main key="scores" class="scores" tabindex="0">
      <div class="panel-head">
        <h1>${say('qa_scores')}</h1>${Select('period', say('qa_period'), period, (value) => setFilter('period', value), periods)}
      </div>
      ${tiles
        ? [
          html`<dl class="tiles">${tiles.map(([name, value]) => html`<div class="panel"><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>`,
          ['criterion', 'queue', ...(store.user.role === 'agent' ? [] : ['agent'])].map(Groups),
        ]
        : Empty('star', say('qa_no_scores'))}
    </main>`;
}

/** Lowest scores first. @param {string} by */
function Groups(by) {
  const heads = [say(`qa_${by}`), say('qa_score'), say('qa_count'), say('qa_passed'), say('qa_critical_errors')];
  const titles = new Map(store.user.scorecards.flatMap((form) => form.criteria.map(({ name, title }) => [`${form.name}/${name}`, joined(form.title, title)])));
  const label = (/** @type {string} */ name, /** @type {string} */ title) =>
    (by === 'criterion' ? titles.get(name) ?? name : Button(title, () => setFilter(by, name), { tone: 'link' }));
  return Panel(`by-${by}`, say(`qa_by_${by}`), html`
    <table tabindex="0">
      <thead><tr>${heads.map((head) => html`<th scope="col">${head}</th>`)}</tr></thead>
      <tbody>
        ${[...store.scores[by]].sort((a, b) => a.score_permille - b.score_permille).map((group) => html`
          <tr>
            <th scope="row">${group.name ? label(group.name, group.agent_name ?? group.name) : '–'}</th>
            <td><span class="bar"><progress aria-hidden="true" max="1000" value=${group.score_permille} />${percent(group.score_permille)}</span></td>
            <td>${group.reviews}</td><td>${percent(group.passed_permille)}</td><td>${group.critical_errors}</td>
          </tr>`)}
      </tbody>
    </table>`);
}
