// A read-only view of any conversation that the agent may open, for the timeline and History.

import { say } from '../say.js';
import { openDialog } from './dialog.js';
import { findThread, selectThread } from './inbox.js';
import { MessageLog } from './message-log.js';
import { attempt, store } from './store.js';
import { SummaryText, summaryOf } from './summary.js';
import { stateOf } from './thread-list.js';
import { Transcript } from './transcript.js';
import { Button, html, joined } from './ui.js';
/** @import { Interaction } from './types.js' */

/** @param {string} id */
export const viewConversation = (id) => attempt(async () => {
  const call = store.desk?.call?.id;
  /** @type {Interaction} */
  let row = await store.link.search(`/v1/interactions/${id}`);
  if (row.merged_into) row = await store.link.search(`/v1/interactions/${row.merged_into}`);
  // It must not cover a call that has started to ring meanwhile.
  if (!store.desk?.call || store.desk.call.id === call) show(new MessageLog(row));
});

/** @param {MessageLog} log */
async function show(log) {
  const { row, path } = log;
  const mayReopen = row.state === 'closed' && row.channel !== 'chat' && row.agent === store.desk?.agent;
  const agent = row.owner_name ?? row.owner ?? row.agent_name ?? row.agent;
  log.loadMessages();
  const opens = await openDialog(row.subject || log.name, (close) => html`
    <p class="row">
      <span class="chip">${stateOf(row)}</span>
      <span class="lines dim">
        ${joined(log.name, say(`channel_${row.channel}`), say('in_queue', { name: row.queue }), agent, row.outcome, row.note)}
      </span>
      ${(mayReopen || findThread(row.id)) && Button(say(mayReopen ? 'reopen' : 'open_thread'), () => close(true), { id: 'viewer-open' })}
    </p>
    ${row.closed_at && SummaryText(summaryOf(log, row.id), row.agent === store.desk?.agent)}
    ${Transcript('viewer', log)}`, { outlivesCall: true });
  if (opens && (!mayReopen || (await attempt(() => store.link.write('POST', `${path}/commands`, { type: 'resume' }, true))))) {
    selectThread(row.id, { afterRequest: true });
  }
}
