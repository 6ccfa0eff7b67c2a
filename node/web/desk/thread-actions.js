// Conversation commands: pending, snooze, assign, mention, label, transfer, merge, spam, close and resend.

import { appointment, dayAfter, moment, say } from '../say.js';
import { askTime, choose, confirm, openDialog, openForm } from './dialog.js';
import { Entry } from './directory.js';
import { findThread, focusThread, leaveThread, owned, selectThread, selectedThread, threads } from './inbox.js';
import { hasFailed } from './message-log.js';
import { attempt, focus, inform, now, redraw, store, warn } from './store.js';
import { stateOf } from './thread-list.js';
import { scrollToUnread } from './transcript.js';
import { Empty, Field, Lines, SearchBox, Select, html, joined } from './ui.js';
/** @import { Thread } from './thread.js' */
/** @import { Desk, Destination, Interaction, Message } from './types.js' */

const HOUR_MS = 3_600_000;
const MORNING = '09:00';

/** @param {Thread} thread */
export const canPark = ({ row }) => row.channel !== 'chat';

/** @param {Thread} thread @param {'pending' | 'snooze'} type @param {object} [fields] */
export async function park(thread, type, fields) {
  // The note scrolls past anything unread.
  const { seen } = thread;
  if (!(await thread.sendNote()) || !(await thread.command(type, fields, seen))) return false;
  inform(joined(thread.name, stateOf(thread.row)));
  leaveThread(thread);
  return true;
}

/** @param {Desk} desk @param {Thread} thread */
export async function snooze(desk, thread) {
  /** @param {number} n @returns {[string, string]} */
  const inHours = (n) => {
    const at = new Date(now(desk) + n * HOUR_MS).toISOString();
    return [joined(say('in_hours', { n }), appointment(at)), at];
  };
  /** @param {number} days */
  const morning = (days) => `${dayAfter(now(desk), days)} ${MORNING}`;
  const toMonday = (7 - new Date(dayAfter(now(desk), 0)).getUTCDay()) % 7 + 1;
  const chosen = await choose(say('snooze_title'), [
    inHours(1),
    inHours(4),
    [say('tomorrow', { time: MORNING }), morning(1)],
    [say('next_monday', { time: MORNING }), morning(toMonday)],
    [say('in_a_week', { time: MORNING }), morning(7)],
    [say('other_time'), ''],
  ], { owner: thread });
  const until = chosen === '' ? await askTime(say('snooze_title'), morning(1)) : chosen;
  if (until) await park(thread, 'snooze', { until });
}

/** @param {Thread} thread */
export async function resume(thread) {
  if ((await thread.command('resume')) && thread === selectedThread()) focusThread({ afterRequest: true });
}

/** @param {Thread} thread @param {string} title @param {string[]} kinds @returns {Promise<Destination | null>} */
async function chooseDestination(thread, title, kinds) {
  if (!(await attempt(() => thread.reloadContext()))) return null;
  let filter = '';
  /** @param {string} text */
  const type = (text) => {
    filter = text;
    redraw();
  };
  return openDialog(title, (close) => {
    const matches = thread.context?.targets.filter(({ kind, name, to }) => kinds.includes(kind) && `${name} ${to}`.toLowerCase().includes(filter.toLowerCase()));
    return html`
      ${SearchBox('destination', say('search'), filter, type, { autofocus: true })}
      <div id="destinations">
        ${matches?.map((entry) => html`<button class="item" value=${entry.to} onClick=${() => close(entry)}>${Entry(entry)}</button>`)}
      </div>
      ${!matches?.length && Empty('book-user', say('nothing_found'))}`;
  }, { owner: thread });
}

/** @param {Thread} thread */
export async function transfer(thread) {
  const target = await chooseDestination(thread, say('transfer_title'), ['queue', 'agent']);
  if (target && (await thread.sendNote())) await thread.release('transfer', { [target.kind]: target.to });
}

/** @param {Thread} thread */
export async function assign(thread) {
  const target = await chooseDestination(thread, say('assign_title'), ['agent']);
  if (!target || target.to === store.desk?.agent || !(await thread.sendNote())) return;
  if (await thread.release('assign', { agent: target.to })) inform(say('assigned_to', { name: target.name }));
}

/** Adds a colleague to the unsent note. @param {Thread} thread */
export async function mention(thread) {
  const target = await chooseDestination(thread, say('mention'), ['agent']);
  if (!target) return;
  thread.remember({ note: `${thread.local.note.trimEnd()} @${target.to} `.trimStart() });
  focus('thread-note');
}

/** @param {Thread} thread */
export async function addLabel(thread) {
  const known = new Set([...threads.values(), ...owned.values()].flatMap(({ row }) => row.labels));
  let label = '';
  const fields = () => [
    Field('label', say('label'), label, (text) => (label = text), { list: 'labels', maxlength: 40, required: true, autofocus: true }),
    html`<datalist id="labels">${[...known].sort().map((name) => html`<option value=${name} />`)}</datalist>`,
  ];
  const submit = () => store.link.write('POST', `${thread.path}/commands`, { type: 'label', add: [label] }, true);
  await openForm(say('key_add_label'), say('add'), fields, submit, { owner: thread });
  if (document.activeElement === document.body) focusThread({ afterRequest: true });
}

/** Moves this conversation's messages into another with the same customer. @param {Thread} thread */
export async function merge(thread) {
  const query = new URLSearchParams({ state: 'all', related: thread.row.id, account: thread.row.account, limit: '50' });
  /** @type {Interaction[]} */
  let rows = [];
  if (!(await attempt(async () => (rows = await store.link.search(`/v1/interactions?${query}`))))) return;
  rows = rows.filter((row) => !row.merged_into && row.close_reason !== 'spam');
  /** @type {Interaction | null} */
  const target = await openDialog(say('merge_title'), (close) => html`
    <div id="destinations">
      ${rows.map((row) => html`
        <button class="item" value=${row.id} onClick=${() => close(row)}>
          ${Lines(row.subject || row.address, joined(row.address, moment(row.started_at), stateOf(row), row.owner_name ?? row.owner))}
        </button>`)}
    </div>
    ${!rows.length && Empty('merge', say('merge_none'))}`, { owner: thread });
  if (!target) return;
  const colleague = !target.closed_at && target.owner !== store.desk?.agent && (target.owner_name ?? target.owner);
  const question = say(colleague ? 'merge_question_owned' : 'merge_question', { name: target.subject || target.address, colleague });
  if (!(await confirm(question, say('merge_thread')))) return;
  await findThread(target.id)?.draft.flush();
  if (!(await thread.sendNote()) || !(await thread.release('merge', { into: target.id }))) return;
  inform(say('merged_into', { name: target.subject || target.address }));
  if (!colleague) selectThread(target.id, { afterRequest: true });
}

/** @param {Thread} thread */
export async function markSpam(thread) {
  if ((await confirm(say('spam_question'), say('mark_spam'))) && (await thread.sendNote())) await thread.release('spam');
}

/** Asks for a required outcome that is missing. @param {Thread} thread */
async function ensureOutcome(thread) {
  if (thread.local.outcome || !thread.context?.outcome_required) return true;
  const outcome = await choose(say('outcome'), thread.context.outcomes.map((path) => [path.replaceAll('/', ' / '), path]), { owner: thread });
  if (outcome) thread.remember({ outcome });
  return Boolean(outcome);
}

/** @param {Thread} thread */
export async function closeThread(thread) {
  // A message that arrives during the questions below is still unseen, and the server refuses to close.
  const { lastSeq, unreadMessages } = thread;
  if (unreadMessages.length) {
    const answer = await choose(say('close_unread'), [[say('unread_below'), 'show'], [say('close_anyway'), 'close']], { owner: thread });
    if (answer === 'show') scrollToUnread(unreadMessages);
    if (answer !== 'close') return false;
  }
  if (thread.acceptsReply && thread.hasDraft && !(await confirm(say('unsent_draft'), say('close_thread')))) return false;
  // A closing note notifies nobody.
  if (!(await ensureOutcome(thread)) || (thread.mentions.length && !(await thread.sendNote()))) return false;
  return thread.release('close', { outcome: thread.local.outcome || null, note: thread.local.note }, lastSeq);
}

/** Sends the reply, then parks or closes, unless the reply has failed or crossed an inbound message. @param {Thread} thread @param {'pending' | 'close'} next */
export async function sendAnd(thread, next) {
  const seen = thread.lastSeq;
  if (!thread.hasDraft) return focus('reply');
  if (thread.hasUnreadBelow) return warn(say('read_first'));
  if ((next === 'close' && !(await ensureOutcome(thread))) || !(await thread.sendReply())) return;
  const needsAgent = () => thread.fetchPage(seen).then((page) => page.some((message) => message.sender === 'customer' || hasFailed(message)), () => true);
  if (!(await needsAgent())) {
    // The server reopens it only for what happens after the command.
    if (!(await (next === 'close' ? closeThread(thread) : park(thread, next))) || !(await needsAgent())) return;
    if (!(await thread.command('resume'))) return;
    thread.isReleasing = false;
  }
  warn(say('stays_open', { name: thread.name }));
}

/** @param {Thread} thread @param {Message} message */
export async function resend(thread, { seq, status }) {
  if (status === 'failed' || (await confirm(say('resend_unknown'), say('resend')))) await thread.command('retry', { seq });
}

/** Resends an e-mail with one recipient replaced. @param {Thread} thread @param {Message} message */
export function correctAddress(thread, { seq, undelivered, to, cc }) {
  const failed = [undelivered, [...to, ...cc]].find(({ length }) => length) ?? [thread.row.address];
  const command = { type: 'retry', seq, replaces: failed[0], to: failed[0] };
  /** @param {Partial<typeof command>} changes */
  const edit = (changes) => {
    Object.assign(command, changes);
    redraw();
  };
  const fields = () => [
    Select('failed-address', say('failed_address'), command.replaces, (address) => edit({ replaces: address, to: address }),
      failed.map((address) => [address, address])),
    Field('new-address', say('new_address'), command.to, (address) => edit({ to: address.trim() }), { inputmode: 'email', required: true, autofocus: true }),
  ];
  const submit = () => store.link.write('POST', `${thread.path}/commands`, command, false);
  return openForm(say('correct_address'), say('resend'), fields, submit, { owner: thread });
}
