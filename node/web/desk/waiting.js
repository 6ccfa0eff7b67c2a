// The waiting conversations that the agent may pick, oldest first.

import { clock, say } from '../say.js';
import { openDialog } from './dialog.js';
import { selectThread } from './inbox.js';
import { Search } from './search.js';
import { attempt, redraw, store } from './store.js';
import { Button, Empty, Failure, Lines, SearchBox, html, joined } from './ui.js';
import { viewConversation } from './viewer.js';
/** @import { Interaction } from './types.js' */

const PAGE = 1000;

/** The server lists the newest first, so the oldest are on the last page. @returns {Promise<Interaction[]>} */
async function fetchWaiting() {
  /** @type {Interaction[]} */
  const rows = [];
  for (let page = null; !page || page.length === PAGE;) {
    page = await store.link.search(`/v1/interactions?pickable=true&limit=${PAGE}${page ? `&before=${rows.at(-1)?.id}` : ''}`);
    rows.push(...page);
  }
  return rows.reverse();
}

/** @param {Interaction} row @returns {[string, string]} */
const describeRow = (row) => [
  joined(row.name || row.address, row.subject),
  joined(say(`channel_${row.channel}`), row.queue, say('waited', { time: clock(row.wait_ms) }), ...row.labels),
];

export async function browseWaiting() {
  const waiting = new Search(fetchWaiting);
  let filter = '';
  /** @param {string} text */
  const type = (text) => {
    filter = text;
    redraw();
  };
  waiting.load();
  /** @type {{id: string, isPicked: boolean} | null} */
  const chosen = await openDialog(say('key_waiting'), (close) => {
    const rows = waiting.result?.filter((row) => describeRow(row).join().toLowerCase().includes(filter.toLowerCase()));
    return html`
      ${SearchBox('waiting-filter', say('overview_filter'), filter, type, { autofocus: true })}
      ${Failure(waiting.error)}
      <div id="overview">
        <ul class="list">
          ${rows?.slice(0, 100).map((row) => html`
            <li key=${row.id}>
              <button class="item" onClick=${() => close({ id: row.id, isPicked: false })}>${Lines(...describeRow(row))}</button>
              ${Button(say('pick'), () => close({ id: row.id, isPicked: true }), { id: `pick-${row.id}`, tone: 'main' })}
            </li>`)}
        </ul>
        ${rows?.length === 0 && Empty('list-checks', say('nothing_found'))}
      </div>`;
  }, { outlivesCall: true });
  if (!chosen) return;
  const pick = () => store.link.write('POST', `/v1/interactions/${chosen.id}/commands`, { type: 'pick' }, true);
  if (!chosen.isPicked) viewConversation(chosen.id);
  else if (await attempt(pick)) selectThread(chosen.id, { afterRequest: true });
}
