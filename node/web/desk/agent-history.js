// The desktop's History tab: the agent's calls and conversations, and the search of their queues' conversations.

import { appointment, moment, say } from '../say.js';
import { DialButton } from './customers.js';
import { CallRow, callPages, loadHistory } from './history.js';
import { selectedThread } from './inbox.js';
import { Search } from './search.js';
import { store } from './store.js';
import { stateOf } from './thread-list.js';
import { ConversationLink, conversationPages } from './timeline.js';
import { Button, Empty, Failure, SearchBox, html, joined } from './ui.js';
/** @import { Desk, SearchPage } from './types.js' */

/** Each search is audited, so it waits for a real pause in typing. */
const DEBOUNCE_MS = 500;

const closed = conversationPages('state=closed');
/** The search's options. `before` is its cursor. */
const filter = { customer: '', before: '' };

/** @type {Search<SearchPage>} */
const search = new Search(async (text) => {
  if (!text) return null;
  /** @type {SearchPage['hits']} */
  const newer = (filter.before && search.result?.hits) || [];
  const options = new URLSearchParams(Object.entries(filter).filter(([, value]) => value));
  const page = await store.link.search(`/v1/search?kind=conversation&last=20&q=${text}&${options}`);
  return { ...page, hits: [...newer, ...page.hits] };
}, DEBOUNCE_MS);

export function loadAgentHistory() {
  closed.text = '';
  closed.load();
  loadHistory();
}

/** @param {string} text */
function type(text) {
  filter.before = '';
  search.type(text);
}

/** @param {Partial<typeof filter>} changes */
function refine(changes) {
  Object.assign(filter, { before: '' }, changes);
  search.load();
}

/** @param {Desk} desk */
function Results(desk) {
  const customer = (selectedThread()?.context ?? desk).card?.customer?.id ?? '';
  if (filter.customer && filter.customer !== customer) refine({ customer });
  const { hits, cursor } = search.result ?? {};
  return html`
    ${customer && html`
      <label class="inline">
        <input id="this-customer" type="checkbox" checked=${Boolean(filter.customer)}
          onChange=${() => refine({ customer: filter.customer ? '' : customer })} />${say('this_customer')}
      </label>`}
    ${Failure(search.error)}
    <ul class="list">
      ${hits?.map((hit) => ConversationLink(hit, joined(moment(hit.at), hit.agent_name ?? hit.agent, hit.queue), hit.snippet))}
    </ul>
    ${!search.isStale && (cursor
      ? Button(say('load_older'), () => refine({ before: cursor }))
      : hits?.length === 0 && Empty('clock', say('nothing_found')))}`;
}

/** @param {Desk} desk */
function OwnHistory(desk) {
  const { calls = [], next: olderCalls } = callPages.result ?? {};
  const { rows = [], next: olderRows } = closed.result ?? {};
  const entries = [
    ...calls.map((call) => ({ at: call.at, item: CallRow((number) => DialButton(desk, number), call) })),
    ...rows.map((row) => ({
      at: row.started_at,
      item: ConversationLink(row, joined(row.name || (row.channel !== 'chat' && row.address), appointment(row.started_at)),
        joined(row.queue, row.outcome ?? stateOf(row)), row.note),
    })),
  ].sort((a, b) => b.at.localeCompare(a.at));
  const loadOlder = () => {
    if (olderCalls) loadHistory(olderCalls);
    if (olderRows) closed.type(olderRows);
  };
  return html`
    ${Failure(callPages.error || closed.error)}
    <ul class="list">${entries.map(({ item }) => item)}</ul>
    ${olderCalls || olderRows
      ? Button(say('load_older'), loadOlder)
      : callPages.result && closed.result && !entries.length && Empty('clock', say('no_contacts'))}`;
}

/** @param {Desk} desk */
export const AgentHistoryTab = (desk) => [
  SearchBox('history-search', say('search_conversations'), search.text, type),
  search.text.trim() ? Results(desk) : OwnHistory(desk),
];
