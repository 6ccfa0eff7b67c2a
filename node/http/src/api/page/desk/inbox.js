// The agent's digital conversations, and which of them is in the workspace.

import { sleep } from '../link.js';
import { say } from '../say.js';
import { closeDialogOf } from './dialog.js';
import { guardTyping } from './keyboard.js';
import { alertAgent } from './notifications.js';
import { POLL_MS, focus, hasFocus, inform, redraw, store } from './store.js';
import { Thread } from './thread.js';
import { Button, Icon, Lines, html, joined } from './ui.js';
/** @import { Desk, Inbox } from './types.js' */

/** @type {Record<string, string>} */
export const CHANNEL_ICONS = { chat: 'message-circle', email: 'mail', sms: 'smartphone', connector: 'messages-square', fax: 'printer' };

/** @type {Inbox} */
export const inbox = { version: '', away: false, accounts: [], interactions: [] };
/** @type {Map<string, Thread>} */
export const threads = new Map();
let selectedId = sessionStorage.getItem('thread') ?? '';

/** The conversation in the workspace, unless that shows the call or the agent's cases. */
export const selectedThread = () => threads.get(selectedId);
export const offeredThread = () => [...threads.values()].find(({ isOffered }) => isOffered);
export const unreadThreads = () => [...threads.values()].filter(({ isOffered, unread }) => isOffered || unread).length;

/** @param {string} id Empty for the call or the agent's cases. */
export function selectThread(id) {
  selectedId = id;
  sessionStorage.setItem('thread', id);
  markRead();
  redraw();
}

export function selectNextThread() {
  const ids = [...threads.keys(), ''];
  selectThread(ids[(ids.indexOf(selectedId) + 1) % ids.length]);
}

/** @param {Thread | undefined} thread */
export async function accept(thread) {
  if (!thread) return;
  selectThread(thread.row.id);
  if ((await thread.command('accept')) && thread === selectedThread()) focus('reply');
}

function markRead() {
  const thread = selectedThread();
  if (thread?.unread && document.hasFocus()) thread.remember({ seen: thread.messages.length });
}

/** A call takes the workspace, but never in the middle of a text. @param {Desk} desk @param {Desk | null} previous */
export function yieldToCall({ call }, previous) {
  const hasChanged = call && previous && (call.id !== previous.call?.id || call.state !== previous.call.state);
  if (hasChanged && !hasFocus('reply') && !hasFocus('thread-note')) selectThread('');
}

/** Follows the inbox for as long as the page is open. */
export async function followInbox() {
  window.addEventListener('focus', markRead);
  for (;;) {
    const agent = store.desk?.agent;
    // A long poll occupies a connection, which a voice-only agent does not need.
    const waits = inbox.accounts.length + threads.size > 0;
    const path = `/v1/agents/${encodeURIComponent(agent ?? '')}/inbox${waits ? `?after=${inbox.version}` : ''}`;
    // The desk's own request reports outages and an expired session.
    const current = agent && (await store.link.poll(path).catch(() => null));
    if (current) update(current);
    if (!current || !(inbox.accounts.length + threads.size)) await sleep(POLL_MS);
  }
}

/** @param {Inbox} current */
function update(current) {
  const wasEmpty = !threads.size;
  Object.assign(inbox, current);
  redraw();
  for (const [id, thread] of threads) {
    if (!current.interactions.some((row) => row.id === id)) remove(thread);
  }
  for (const row of current.interactions) {
    const thread = threads.get(row.id) ?? new Thread(row);
    const { unread } = thread;
    // A conversation that was transferred to a queue can return to the same agent at once.
    if (row.revision > thread.row.revision && row.state !== thread.row.state) thread.isReleasing = false;
    if (row.revision >= thread.row.revision) thread.row = row;
    if (!threads.has(row.id)) announce(thread);
    threads.set(row.id, thread);
    thread.load().then(() => {
      markRead();
      if (thread.unread > unread) announce(thread);
    });
  }
  const isBusy = store.desk?.call || document.activeElement?.matches('input, textarea');
  if (wasEmpty && threads.size && !isBusy && !selectedThread()) selectThread(current.interactions[0].id);
}

/** @param {Thread} thread */
const announce = ({ row, name }) => alertAgent(row.id, say(`channel_${row.channel}`), joined(name, row.subject));

/** @param {Thread} thread */
function remove(thread) {
  const wasSelected = thread === selectedThread();
  threads.delete(thread.row.id);
  thread.dispose();
  closeDialogOf(thread);
  if (thread.isReleasing) {
    if (wasSelected && !store.desk?.call) selectNextThread();
    return;
  }
  inform(say('thread_gone', { name: thread.name }));
  if (wasSelected) guardTyping(false);
}

export const ThreadList = () => [...threads].map(([id, thread]) => html`
  <div key=${id} class="thread-item ${thread.isOffered ? 'offered' : ''}">
    <button class="item" aria-current=${id === selectedId} onClick=${() => selectThread(id)}>
      ${Icon(CHANNEL_ICONS[thread.row.channel])}
      ${Lines(thread.name, joined(say(`channel_${thread.row.channel}`), thread.row.subject || thread.messages.at(-1)?.text.slice(0, 60)))}
      ${thread.unread > 0 && html`<b class="chip client" title=${say('unread')}>${thread.unread}</b>`}
    </button>
    ${thread.isOffered && Button(say('accept'), () => accept(thread), { tone: 'go', key: thread === offeredThread() ? 'A' : undefined })}
  </div>`);
