// The call note, the outcome and the end of wrap-up.

import { say } from '../say.js';
import { draftOf } from './case-draft.js';
import { selected } from './conversations.js';
import { missingFields } from './required-fields.js';
import { hasFocus, redraw, send, warn } from './store.js';
import { SummaryText, summaryOf } from './summary.js';
import { Button, Key, Panel, SaveStatus, digit, html, joined, withValue } from './ui.js';
/** @import { Conversation } from './conversations.js' */
/** @import { Desk } from './types.js' */

/** The conversation whose note is in the field. @type {Conversation | undefined} */
let noted;
let isFinishing = false;

/** Ends wrap-up and saves everything atomically. @param {Desk} desk @param {string} [outcome] */
export async function finish(desk, outcome) {
  const conversation = selected(desk);
  if (!conversation) return send({ type: 'wrap_up_done', agent: desk.agent });
  if (isFinishing) return;
  isFinishing = true;
  const { call, note, draft, lead } = conversation;
  // The cluster would otherwise commit an older draft, which the agent may have discarded.
  const [isDraftSaved] = await Promise.all([draft.flush(), note.flush(), lead.flush()]);
  // The outcome is kept while required fields prolong wrap-up.
  const done = outcome && missingFields(desk).length ? false : undefined;
  if (isDraftSaved) await send({ type: 'end_talk', call: call.id, outcome, done, note: note.value?.text, ...draftOf(desk) });
  else warn(joined(say('key_case'), draft.status));
  isFinishing = false;
}

/** The open level of the outcome tree. @param {Desk} desk */
const outcomesOf = (desk) => (selected(desk)?.outcomePath ?? []).reduce(
  (level, name) => level.find((outcome) => outcome.name === name)?.children ?? [],
  desk.outcomes.tree,
);

/** Opens a group, or finishes with an outcome. @param {Desk} desk @param {number} index */
export function selectOutcome(desk, index) {
  const [path, outcome] = [selected(desk)?.outcomePath, outcomesOf(desk)[index]];
  if (!path || !outcome) return;
  if (outcome.children.length) path.push(outcome.name);
  else finish(desk, [...path, outcome.name].join('/'));
  redraw();
}

/** @param {Desk} desk */
export function leaveOutcomeGroup(desk) {
  selected(desk)?.outcomePath.pop();
  redraw();
}

/** Translates the built-in outcome of campaign calls. @param {string} name */
const outcomeLabel = (name) => (name === 'answering machine' ? say('outcome_machine') : name);

/** @param {HTMLElement | null} element */
const reveal = (element) => document.activeElement === document.body && element?.closest('.column')?.scrollTo(0, 0);

/** @param {Desk} desk @param {Conversation} conversation */
export function Outcomes(desk, { outcomePath: path }) {
  const title = say(desk.wrap_up?.awaits_outcome ? 'outcome_first' : 'outcome');
  return desk.outcomes.tree.length > 0 && Panel('outcomes', joined(title, path.join(' / ') || desk.wrap_up?.outcome), html`
    <div class="choices pairs" ref=${reveal}>
      ${outcomesOf(desk).map(({ name, children }, index) =>
        Button(children.length ? `${name} …` : outcomeLabel(name), () => selectOutcome(desk, index), { key: digit(index) }))}
      ${path.length > 0 && Button(say('back'), () => leaveOutcomeGroup(desk), { key: 'Esc' })}
    </div>`);
}

/** The agent decides: a suggested outcome is only a button. @param {Desk} desk @param {Conversation} conversation */
export function CallSummary(desk, conversation) {
  const summary = summaryOf(conversation, conversation.call.id);
  const outcome = summary?.outcome;
  return summary && Panel('summary', say('summary'), [
    SummaryText(summary, true),
    outcome && Button(say('summary_outcome', { outcome: outcome.replaceAll('/', ' / ') }), () => finish(desk, outcome), { id: 'suggested-outcome' }),
  ]);
}

/** A note stays with its call until the agent leaves the field, even if the next call arrives. @param {Desk} desk */
export function Note(desk) {
  if (!hasFocus('note')) noted = selected(desk);
  if (!noted) return null;
  const { note, call } = noted;
  return Panel('noting', say('key_note'), html`
    <textarea id="note" rows="3" maxlength="500" aria-label=${say('key_note')} placeholder=${say('note_hint')}
      value=${note.value?.text ?? call.note ?? ''} onInput=${withValue((text) => note.edit({ text }))} onBlur=${redraw} />
    ${noted !== selected(desk) && html`<p class="callout note">${say('note_earlier')}</p>`}`,
  [SaveStatus(note.status), Key('n')]);
}
