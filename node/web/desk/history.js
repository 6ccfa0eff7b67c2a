// The user's own call history.

import { appointment, clock, say } from '../say.js';
import { Search } from './search.js';
import { store } from './store.js';
import { Button, Empty, Failure, Icon, Lines, html, joined } from './ui.js';
/** @import { DialControl, PastCall } from './types.js' */

const ICONS = { in: 'phone-incoming', out: 'phone-outgoing', missed: 'phone-missed' };

/** The search text is the cursor. @type {Search<{calls: PastCall[], next: string | null}>} */
export const callPages = new Search(async (cursor) => {
  /** @type {PastCall[]} */
  const newer = (cursor && callPages.result?.calls) || [];
  const page = await store.link.search(`/v1/desk/history${cursor && `?before=${cursor}`}`);
  return { calls: [...newer, ...page.calls], next: page.cursor };
});

export function loadHistory(cursor = '') {
  callPages.text = cursor;
  return callPages.load();
}

/** @param {DialControl} DialButton @param {PastCall} call */
export const CallRow = (DialButton, { call, at, kind, number, name, queue, talk_ms: talked, outcome, note }) => html`
  <li key=${call}>
    <span class="avatar ${kind}">${Icon(ICONS[kind])}</span>
    ${Lines(
      name || number || say('no_number'),
      joined(say(`history_${kind}`), appointment(at), talked && clock(talked)),
      joined(name && number, queue, outcome),
      note,
    )}
    ${DialButton(number)}
  </li>`;

/** @param {DialControl} DialButton */
export function HistoryTab(DialButton) {
  if (!callPages.result) return Failure(callPages.error);
  const { calls, next } = callPages.result;
  return html`
    <ul class="list">${calls.map((call) => CallRow(DialButton, call))}</ul>
    ${next ? Button(say('history_more'), () => loadHistory(next)) : !calls.length && Empty('clock', say('no_history'))}`;
}
