// Web chat presence: the visitor's connection, page and waiting time, and the typing indicators of both sides.

import { clock, say } from '../say.js';
import { now, store } from './store.js';
import { html } from './ui.js';
/** @import { Thread } from './thread.js' */

/** The server shows an indicator for 6 s, or until the next reply. */
const TYPING_REPEAT_MS = 3000;

/** The last indicator sent. @type {WeakMap<Thread, {typing: boolean, messages: number, at: number}>} */
const reported = new WeakMap();

/** Call it after each edit of the reply. @param {Thread} thread */
export function reportTyping(thread) {
  const { presence, messages } = thread.row;
  const [typing, last] = [thread.reply.text.trim() !== '', reported.get(thread)];
  const isCurrent = last?.typing === typing && last.messages === messages && Date.now() - last.at < TYPING_REPEAT_MS;
  if (!presence || presence.gone_at || isCurrent) return;
  reported.set(thread, { typing, messages, at: Date.now() });
  // The next keystrokes repeat a lost indicator.
  store.link.write('PUT', `${thread.path}/typing`, { typing }, false).catch(() => {});
}

/** @param {Thread} thread */
export function Presence({ row: { presence, unanswered_at: unansweredAt, customer_left: hasLeft } }) {
  const { desk } = store;
  if (!presence || !desk || hasLeft) return null;
  const { gone_at: goneAt, page } = presence;
  /** @param {string} at */
  const since = (at) => ({ time: clock(now(desk) - Date.parse(at)) });
  return html`
    <p id="presence" class="row">
      <span class=${goneAt ? 'chip plain' : 'chip'} role="status">${say(goneAt ? 'visitor_gone' : 'visitor_online')}</span>
      ${goneAt && html`<small class="dim">${say('visitor_gone_for', since(goneAt))}</small>`}
      ${!goneAt && unansweredAt && html`<small class="dim">${say('visitor_waiting', since(unansweredAt))}</small>`}
      ${page && html`<small class="dim prose">${say('visitor_page', { page })}</small>`}
    </p>`;
}

/** The line keeps its height, so that the transcript does not jump. @param {Thread} thread */
export const Typing = ({ row: { presence }, name }) => presence && html`
  <small id="typing" class="dim">${presence.typing ? say('visitor_typing', { name }) : '\u00a0'}</small>`;
