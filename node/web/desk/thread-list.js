// The list of the agent's conversations: offered and active ones, then those that they own, by state.

import { appointment, say } from '../say.js';
import { CHANNEL_ICONS, accept, hasInbox, offeredThread, owned, selectThread, selectedThread, threads } from './inbox.js';
import { showOverview } from './overview.js';
import { RecoveredList } from './recovery.js';
import { now } from './store.js';
import { Button, Icon, html } from './ui.js';
/** @import { Thread } from './thread.js' */
/** @import { Desk, Interaction } from './types.js' */

/** The overview has the rest. */
const GROUP_MAX = 10;
const HOUR_MS = 3_600_000;

/** Formatting a time is too slow to repeat in every render. @type {WeakMap<Interaction, {key: string, text: string}>} */
const snoozeTexts = new WeakMap();

/** @param {Interaction} row @returns {string} */
export function stateOf(row) {
  const state = say(row.close_reason === 'spam' ? 'state_spam' : `state_${row.state}`);
  if (!row.snoozed_until) return state;
  const key = `${state} ${Math.floor(Date.now() / 60_000)}`;
  if (snoozeTexts.get(row)?.key !== key) snoozeTexts.set(row, { key, text: say('snoozed_until', { time: appointment(row.snoozed_until) }) });
  return snoozeTexts.get(row)?.text ?? state;
}

/** Why the conversation was reopened. @param {Interaction} row */
const Reason = ({ reopened }) => reopened && html`
  <span class="chip reason ${reopened === 'bounce' ? 'error' : 'note'}">${say(`reopened_${reopened}`)}</span>`;

/** @param {Thread} thread */
export const StateChips = ({ row }) => [
  owned.has(row.id) && row.reopened !== 'assigned' && html`<span class="chip plain">${stateOf(row)}</span>`,
  Reason(row),
  row.priority > 0 && html`<span class="chip note">${say('high_priority')}</span>`,
];

/** @param {number} ms */
function age(ms) {
  const hours = Math.floor(ms / HOUR_MS);
  if (ms < 60_000) return say('age_seconds', { n: Math.max(0, Math.floor(ms / 1000)) });
  if (hours < 1) return say('age_minutes', { n: Math.floor(ms / 60_000) });
  return hours < 48 ? say('age_hours', { n: hours }) : say('age_days', { n: Math.floor(hours / 24) });
}

/** @param {Desk} desk @param {Thread} thread */
function Item(desk, thread) {
  const { row, unread, isOffered } = thread;
  return html`
    <div key=${row.id} class="thread-item ${isOffered ? 'offered' : ''}">
      <button class="item" value=${row.id} aria-current=${thread === selectedThread()} onClick=${() => selectThread(row.id)}>
        <span role="img" aria-label=${say(`channel_${row.channel}`)}>${Icon(CHANNEL_ICONS[row.channel])}</span>
        <span class="lines">
          <span class="inline">
            <strong>${thread.name}</strong>
            ${row.unanswered_at && html`<small title=${say('unanswered_for')}>${age(now(desk) - Date.parse(row.unanswered_at))}</small>`}
          </span>
          <span class="inline">
            <small>${thread.hasDraft && html`<b>${say('draft')} </b>`}${row.subject || thread.chronological.at(-1)?.text.slice(0, 60)}</small>
            ${unread > 0 && html`<b class="chip client" title=${say('unread')}>${unread}</b>`}
          </span>
          ${row.snoozed_until && html`<small>${stateOf(row)}</small>`}
          ${row.reopened !== row.state && Reason(row)}
          ${row.labels.length > 0 && html`<span class="row">${row.labels.map((label) => html`<span class="chip plain">${label}</span>`)}</span>`}
        </span>
      </button>
      ${isOffered && Button(say('accept'), () => accept(thread), { tone: 'go', key: thread === offeredThread() ? 'A' : undefined })}
    </div>`;
}

/** @param {Desk} desk */
export const ThreadList = (desk) => [[...threads.values()].map((thread) => Item(desk, thread)), RecoveredList()];

/** @param {Desk} desk */
export const OwnedList = (desk) => ['assigned', 'pending', 'snoozed'].map((group) => {
  const members = [...owned.values()].filter(({ row }) => group === (['pending', 'snoozed'].includes(row.state) ? row.state : 'assigned'));
  if (group === 'snoozed') members.sort((a, b) => Date.parse(a.row.snoozed_until ?? '') - Date.parse(b.row.snoozed_until ?? ''));
  return members.length > 0 && html`
    <details key=${group} id="owned-${group}" class="owned" open>
      <summary>${say(`state_${group}`)} <span class="chip plain">${members.length}</span></summary>
      ${members.slice(0, GROUP_MAX).map((thread) => Item(desk, thread))}
      ${members.length > GROUP_MAX && Button(say('show_all', { n: members.length }), () => showOverview(), { tone: 'link' })}
    </details>`;
});

export const OverviewButton = () => hasInbox() &&
  Button(say('overview'), () => showOverview(), { id: 'show-overview', icon: 'list-checks', tone: 'link small' });
