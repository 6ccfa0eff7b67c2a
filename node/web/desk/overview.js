// All of the agent's conversations and delivery problems, with a filter and bulk close, retry and dismiss.

import { moment, say } from '../say.js';
import { flushAll } from './autosave.js';
import { openDialog } from './dialog.js';
import { findThread, owned, selectThread, threads } from './inbox.js';
import { Search } from './search.js';
import { describe, redraw, store } from './store.js';
import { stateOf } from './thread-list.js';
import { Button, Empty, Failure, Lines, SearchBox, html, joined, withValue } from './ui.js';
import { viewConversation } from './viewer.js';
/** @import { BulkResult, Problem } from './types.js' */

/** @typedef {{key: string, id: string, seq?: number, seen?: number, title: string, detail: string, isRisky: boolean}} Row */

/** Each item is a commit, and a request must finish within the link's timeout. */
const BATCH = 20;
const PROBLEMS_MAX = 200;

class Overview {
  /** @type {'open' | 'problems'} */
  view = 'open';
  filter = '';
  outcome = '';
  /** @type {Set<string>} */
  checked = new Set();
  /** The failures of the last bulk command, by row. @type {Map<string, string>} */
  errors = new Map();
  status = '';
  isBusy = false;
  /** @type {Search<Problem[]>} */
  problems = new Search(() => store.link.search(`/v1/message-problems?limit=${PROBLEMS_MAX}`));

  /** @returns {Row[]} */
  get rows() {
    const all = this.view === 'open'
      ? [...threads.values(), ...owned.values()].filter(({ isOffered }) => !isOffered).map(({ row, name }) => ({
        key: row.id, id: row.id, seen: row.messages, title: joined(name, row.subject), isRisky: Boolean(row.unanswered_at),
        detail: joined(stateOf(row), row.unanswered_at && say('unanswered'), row.channel === 'chat' ? say('channel_chat') : row.address, row.queue, ...row.labels),
      }))
      : (this.problems.result ?? []).map(({ interaction: id, seq, at, address, status, error }) => ({
        key: `${id} ${seq}`, id, seq, title: joined(address, say('message_number', { n: seq }), moment(at)),
        detail: joined(say(`status_${status}`), error), isRisky: status === 'unknown',
      }));
    return all.filter(({ title, detail }) => `${title} ${detail}`.toLowerCase().includes(this.filter.trim().toLowerCase()));
  }

  /** @param {Partial<Overview>} changes */
  set(changes) {
    Object.assign(this, changes);
    redraw();
  }

  /** @param {Row[]} rows @param {boolean} isChecked */
  check(rows, isChecked) {
    for (const { key } of rows) this.checked[isChecked ? 'add' : 'delete'](key);
    // Outcomes come with a conversation's context, and are the same throughout a queue.
    const byQueue = new Map(rows.map(({ id }) => [findThread(id)?.row.queue, findThread(id)]));
    for (const thread of byQueue.values()) thread?.load();
    redraw();
  }

  /** @param {string} type @param {Row[]} rows */
  async run(type, rows) {
    this.set({ isBusy: true, errors: new Map(), status: '' });
    await flushAll();
    for (let start = 0; start < rows.length; start += BATCH) await this.#runBatch(type, rows.slice(start, start + BATCH));
    await this.problems.load();
    this.set({ isBusy: false, status: say('bulk_done', { n: rows.length - this.errors.size, total: rows.length }) });
  }

  /** @param {string} type @param {Row[]} rows */
  async #runBatch(type, rows) {
    const closing = rows.map(({ id }) => (type === 'close' ? findThread(id) : undefined));
    const items = rows.map(({ id, seq, seen }, index) => {
      const local = closing[index]?.local;
      return { id, seen, command: seq ? { type, seq } : { type, outcome: this.outcome || local?.outcome || null, note: local?.note } };
    });
    for (const thread of closing) if (thread) thread.isReleasing = true;
    /** @type {Pick<BulkResult, 'error'>[]} */
    const results = await store.link.write('POST', '/v1/interaction-commands', { items }, false)
      .catch((error) => rows.map(() => ({ error: describe(error) })));
    results.forEach(({ error }, index) => {
      const [{ key }, thread] = [rows[index], closing[index]];
      if (error) this.errors.set(key, error);
      else this.checked.delete(key);
      if (error && thread) thread.isReleasing = false;
    });
  }
}

/** @param {Overview} overview @param {Row[]} rows @param {Row[]} selected */
function Toolbar(overview, rows, selected) {
  const [isOpen, isAll] = [overview.view === 'open', rows.length > 0 && selected.length === rows.length];
  const outcomes = new Set(['', overview.outcome, ...rows.flatMap(({ id }) => findThread(id)?.context?.outcomes ?? [])]);
  const risky = selected.filter(({ isRisky }) => isRisky).length;
  /** @param {string} type */
  const Command = (type) => html`
    <button id="bulk-${type}" key=${type} disabled=${overview.isBusy || !selected.length} onClick=${() => overview.run(type, selected)}>
      ${say(`bulk_${type}`, { n: selected.length })}
    </button>`;
  return html`
    <div class="row bulk">
      <label class="inline"><input id="bulk-all" type="checkbox" checked=${isAll} onChange=${() => overview.check(rows, !isAll)} />${say('select_all')}</label>
      <span class="lines dim" role="status">${overview.status}</span>
      ${risky > 0 && html`<span class="chip note">${say(isOpen ? 'bulk_unanswered' : 'bulk_unknown', { n: risky })}</span>`}
      ${isOpen && outcomes.size > 1 && html`
        <select id="bulk-outcome" aria-label=${say('outcome')} value=${overview.outcome} onChange=${withValue((outcome) => overview.set({ outcome }))}>
          ${[...outcomes].map((path) => html`<option key=${path} value=${path}>${path.replaceAll('/', ' / ') || say('outcome')}</option>`)}
        </select>`}
      ${(isOpen ? ['close'] : ['retry', 'dismiss']).map(Command)}
    </div>`;
}

/** @param {Overview} overview @param {(id: string) => void} open */
function Body(overview, open) {
  const { rows, checked, errors, problems } = overview;
  /** @param {Overview['view']} view @param {string} label */
  const Tab = (view, label) => Button(label, () => overview.set({ view, status: '' }), { id: `view-${view}`, pressed: view === overview.view });
  return html`
    <div class="inline">
      ${Tab('open', say('my_conversations'))}${Tab('problems', joined(say('delivery_problems'), problems.result?.length))}
      ${SearchBox('overview-filter', say('overview_filter'), overview.filter, (filter) => overview.set({ filter }), { autofocus: true })}
    </div>
    ${Toolbar(overview, rows, rows.filter(({ key }) => checked.has(key)))}
    ${Failure(problems.error)}
    <div id="overview">
      <ul class="list">
        ${rows.map((row) => html`
          <li key=${row.key}>
            <input type="checkbox" aria-label=${row.title} checked=${checked.has(row.key)} onChange=${() => overview.check([row], !checked.has(row.key))} />
            <button class="item" onClick=${() => open(row.id)}>
              ${Lines(row.title, row.detail, errors.has(row.key) && html`<span class="chip error">${errors.get(row.key)}</span>`)}
            </button>
          </li>`)}
      </ul>
      ${!rows.length && Empty('list-checks', say('nothing_found'))}
    </div>`;
}

export async function showOverview() {
  const overview = new Overview();
  overview.problems.load();
  /** @type {string | null} */
  const id = await openDialog(say('overview'), (close) => Body(overview, close), { outlivesCall: true });
  if (id) (findThread(id) ? selectThread : viewConversation)(id);
}
