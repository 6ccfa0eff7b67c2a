// The agent's digital conversations, and which of them is in the workspace.

import { sleep } from '../link.js';
import { say } from '../say.js';
import { closeDialogOf, isDialogOpen } from './dialog.js';
import { guardTyping, isMidText } from './keyboard.js';
import { alertAgent } from './notifications.js';
import { POLL_MS, inform, isEditing, redraw, store } from './store.js';
import { Thread, recoverOrphans } from './thread.js';
import { collapseTools } from './tools.js';
import { isBelowView } from './transcript.js';
import { joined } from './ui.js';
/** @import { Desk, Inbox, Interaction } from './types.js' */

const READ_CHECK_MS = 500;

/** @type {Record<string, string>} */
export const CHANNEL_ICONS = { chat: 'message-circle', email: 'mail', sms: 'smartphone', connector: 'messages-square', fax: 'printer' };

/** @type {Inbox} */
export const inbox = { version: '', away: false, accounts: [], interactions: [], owned: [], can_pick: false, notices: [] };
/** The offered and active conversations. @type {Map<string, Thread>} */
export const threads = new Map();
/** The agent's other open conversations, which load when they are selected. @type {Map<string, Thread>} */
export const owned = new Map();
let selectedId = sessionStorage.getItem('thread') ?? '';

/** @param {string} id */
export const findThread = (id) => threads.get(id) ?? owned.get(id);
/** The conversation in the workspace, unless that shows the call or the agent's cases. */
export const selectedThread = () => findThread(selectedId);
export const hasInbox = () => inbox.accounts.length + threads.size + owned.size > 0;
export const unreadThreads = () => [...threads.values()].filter(({ isOffered, unread }) => isOffered || unread).length;

/** The offer that the accept key takes: a live chat first, since its visitor is waiting. */
export function offeredThread() {
  const offers = [...threads.values()].filter(({ isOffered }) => isOffered);
  return offers.find(({ row }) => row.presence && !row.presence.gone_at && !row.customer_left) ?? offers[0];
}

/** @param {string} id Empty for the call or the agent's cases. @param {{ afterRequest?: boolean }} [options] */
export function selectThread(id, options) {
  selectedId = id;
  sessionStorage.setItem('thread', id);
  selectedThread()?.reload().then(markRead);
  if (id) collapseTools();
  focusThread(options);
}

/**
 * While a request was under way, the agent may have moved to another field. That field keeps the focus, or the rest of
 * an internal note would be sent to the customer.
 * @param {{ afterRequest?: boolean }} [options]
 */
export function focusThread({ afterRequest = false } = {}) {
  redraw();
  queueMicrotask(() => {
    if (!afterRequest || !(isEditing() || isMidText())) (document.getElementById('reply') ?? document.getElementById('transcript'))?.focus();
  });
}

/** Advances to the next conversation that needs work. @param {Thread} thread */
export function leaveThread({ row }) {
  const next = (!store.desk?.call && [...threads.keys()].find((id) => id !== row.id)) || '';
  if (selectedId !== row.id) return;
  guardTyping(false);
  selectThread(next, { afterRequest: true });
}

export function selectNextThread() {
  const ids = [...threads.keys(), ''];
  selectThread(ids[(ids.indexOf(selectedId) + 1) % ids.length]);
}

/** @param {Thread | undefined} thread */
export async function accept(thread) {
  if (!thread) return;
  selectThread(thread.row.id);
  if ((await thread.command('accept')) && thread === selectedThread()) focusThread({ afterRequest: true });
}

/** A message is read once it has been scrolled into view. */
function markRead() {
  const thread = selectedThread();
  if (!thread || thread.isReleasing || isDialogOpen()) return;
  // Unread messages pile up in an unfocused window, and each check searches the DOM, so only the lowest is checked.
  const unread = new Set(thread.unreadMessages);
  thread.hasUnreadBelow = thread.chronological.filter((message) => unread.has(message)).slice(-1).some(isBelowView);
  if (thread.unread && !thread.hasUnreadBelow && document.hasFocus()) thread.remember({ seen: thread.lastSeq });
}

/** A call takes the workspace, but never while the agent is typing. @param {Desk} desk @param {Desk | null} previous */
export function yieldToCall({ call }, previous) {
  const hasChanged = call && previous && (call.id !== previous.call?.id || call.state !== previous.call.state);
  const field = document.activeElement;
  const isWriting = field instanceof HTMLTextAreaElement && field.value && field.closest('main.thread');
  if (hasChanged && !isWriting) selectThread('', { afterRequest: true });
}

/** Follows the inbox for as long as the page is open. */
export async function followInbox() {
  window.addEventListener('focus', markRead);
  window.addEventListener('scroll', markRead, true);
  setInterval(markRead, READ_CHECK_MS);
  window.addEventListener('beforeunload', (event) => {
    const isUnsaved = [...threads.values(), ...owned.values()].some(({ draft, local, uploads }) => draft.isDirty || local.outbox.length || uploads);
    if (isUnsaved) event.preventDefault();
  });
  setInterval(() => selectedThread()?.error && selectedThread()?.load(), POLL_MS);
  for (;;) {
    const agent = store.desk?.agent;
    // A long poll occupies a connection, which a voice-only agent does not need.
    const path = `/v1/agents/${encodeURIComponent(agent ?? '')}/inbox${hasInbox() ? `?after=${inbox.version}` : ''}`;
    const isNeeded = !inbox.version || hasInbox() || !store.desk?.voice_only;
    // The desk's own request reports outages and an expired session.
    const current = agent && isNeeded && (await store.link.poll(path).catch(() => null));
    if (current) update(current);
    if (!current || !hasInbox()) await sleep(POLL_MS);
  }
}

/** @param {Inbox} current */
function update(current) {
  const [known, active] = [new Map([...threads, ...owned]), new Set(threads.keys())];
  const [isFirst, wasShown] = [!inbox.version, Boolean(selectedThread())];
  Object.assign(inbox, current);
  store.takesConversations = current.accounts.length > 0;
  redraw();
  fill(threads, current.interactions, known);
  fill(owned, current.owned ?? [], known);
  if (isFirst) recoverOrphans(new Map([...threads, ...owned]));
  for (const [id, thread] of known) {
    if (!findThread(id)) remove(thread);
  }
  // The conversation on screen loads first.
  for (const thread of new Set([selectedThread(), ...threads.values()])) {
    if (!thread) continue;
    const { unread, row: { id } } = thread;
    if (threads.has(id) && !active.has(id)) announce(thread);
    thread.load().then(() => {
      markRead();
      if (thread.unread > unread && threads.has(id)) announce(thread);
    });
  }
  if (wasShown || store.desk?.call || isMidText() || isEditing()) return;
  if (selectedThread()) focusThread();
  else if (threads.size && ![...active].some((id) => threads.has(id))) selectThread(current.interactions[0].id);
}

/** @param {Map<string, Thread>} list @param {Interaction[]} rows @param {Map<string, Thread>} known */
function fill(list, rows, known) {
  list.clear();
  for (const row of rows) {
    const thread = known.get(row.id) ?? new Thread(row);
    // A conversation that was transferred to a queue can return to the same agent at once.
    if (row.revision > thread.row.revision && row.state !== thread.row.state) thread.isReleasing = false;
    if (row.revision >= thread.row.revision) thread.row = row;
    list.set(row.id, thread);
  }
}

/** @param {Thread} thread */
const announce = ({ row, name }) => alertAgent(row.id, say(`channel_${row.channel}`), joined(name, row.subject));

/** @param {Thread} thread */
function remove(thread) {
  thread.dispose();
  closeDialogOf(thread);
  if (thread.isReleasing) return leaveThread(thread);
  inform(say('thread_gone', { name: thread.name }));
  if (thread.row.id !== selectedId) return;
  guardTyping(false);
  selectThread('', { afterRequest: true });
}
