// Text that the server no longer accepts, as after a reassignment. It stays in this tab until it is discarded.

import { say } from '../say.js';
import { openDialog } from './dialog.js';
import { redraw } from './store.js';
import { Button, Icon, Lines, html } from './ui.js';

/** @typedef {{text?: string, to?: string[], cc?: string[]}} Recovered */

/** @type {Map<string, Recovered>} */
const recovered = new Map(JSON.parse(sessionStorage.getItem('recovered') ?? '[]'));

function save() {
  sessionStorage.setItem('recovered', JSON.stringify([...recovered]));
  redraw();
}

/** @param {string} key @param {Recovered} draft */
export function recover(key, { text, to, cc }) {
  if (!text?.trim()) return;
  // A longer version of a text replaces it, but another text does not.
  while (!text.startsWith(recovered.get(key)?.text ?? '')) key += '+';
  recovered.set(key, { text, to, cc });
  save();
}

/** @param {string} key @param {Recovered} draft */
async function show(key, { text, to = [], cc = [] }) {
  const isDiscarded = await openDialog(say('recovered_draft'), (close) => html`
    <p class="dim">${say('recovered_hint')}</p>
    <p>${[...to, ...cc].join(', ')}</p>
    <textarea readonly autofocus rows="8" aria-label=${say('compose_text')} value=${text} />
    <p>${Button(say('discard'), () => close(true), { icon: 'trash' })}</p>`, { outlivesCall: true });
  if (isDiscarded) recovered.delete(key);
  save();
}

export const RecoveredList = () => [...recovered].map(([key, draft]) => html`
  <div key=${key} class="thread-item recovered">
    <button class="item note" onClick=${() => show(key, draft)}>${Icon('square-pen')}${Lines(say('recovered_draft'), draft.text?.slice(0, 60))}</button>
  </div>`);
