// Generated summaries, which are always marked as such, and their correction.

import { Refused } from '../link.js';
import { say } from '../say.js';
import { openForm } from './dialog.js';
import { POLL_MS, redraw, store } from './store.js';
import { Button, Icon, html, withValue } from './ui.js';
/** @import { Summary } from './types.js' */

/** @type {WeakMap<object, {summary: Summary | null, askedAt: number}>} */
const loaded = new WeakMap();

/**
 * A contact's summary, once it has arrived. Each render asks again, at most once per poll interval.
 * @param {object} owner What shows it. @param {string} id
 */
export function summaryOf(owner, id) {
  const entry = loaded.get(owner) ?? { summary: null, askedAt: 0 };
  loaded.set(owner, entry);
  if (store.desk?.summaries && !entry.summary && Date.now() - entry.askedAt > POLL_MS) {
    entry.askedAt = Date.now();
    store.link.search(`/v1/summaries/${id}`).then((summary) => (entry.summary = summary), (error) => {
      if (error instanceof Refused && error.status === 403) entry.askedAt = Infinity;
    }).then(redraw);
  }
  return entry.summary;
}

/** @param {Summary} summary */
async function correct(summary) {
  let { text } = summary;
  const field = () => html`
    <textarea id="summary-text" rows="6" maxlength="2000" required autofocus aria-label=${say('summary')} value=${text}
      onInput=${withValue((value) => (text = value))} />`;
  const submit = () => store.link.write('PUT', `/v1/summaries/${summary.contact}`, { text }, true);
  Object.assign(summary, await openForm(say('summary_correct'), say('save'), field, submit, { outlivesCall: true }));
  redraw();
}

/** @param {Summary | null | undefined} summary @param {boolean} mayCorrect */
export const SummaryText = (summary, mayCorrect) => summary && html`
  <div class="summary">
    <small class="dim">
      ${Icon('sparkles')} ${summary.corrected_by ? say('summary_corrected', { name: summary.corrected_by }) : say('summary_generated')}
      ${summary.outdated && html`<strong> · ${say('summary_outdated')}</strong>`}
    </small>
    <p class="prose" dir="auto">${summary.text}</p>
    ${mayCorrect && Button(say('summary_correct'), () => correct(summary), { tone: 'link small' })}
  </div>`;
