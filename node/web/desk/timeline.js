// The customer's recent contacts, with the conversations that the agent may open.

import { clock, moment, say } from '../say.js';
import { selected } from './conversations.js';
import { CHANNEL_ICONS } from './inbox.js';
import { Search } from './search.js';
import { store } from './store.js';
import { SummaryText } from './summary.js';
import { stateOf } from './thread-list.js';
import { Button, Failure, Icon, Lines, Panel, html, joined } from './ui.js';
import { viewConversation } from './viewer.js';
/** @import { Thread } from './thread.js' */
/** @import { Contact, Desk, Interaction } from './types.js' */

const PAGE = 10;

/**
 * A paged list of conversations, whose search text is the cursor.
 * @param {string} filter
 */
export function conversationPages(filter) {
  /** @type {Search<{rows: Interaction[], next?: string}>} */
  const pages = new Search(async (cursor) => {
    /** @type {Interaction[]} */
    const newer = (cursor && pages.result?.rows) || [];
    /** @type {Interaction[]} */
    const page = await store.link.search(`/v1/interactions?${filter}&limit=${PAGE}${cursor && `&before=${cursor}`}`);
    return { rows: [...newer, ...page.filter((row) => !row.merged_into)], next: page[PAGE - 1]?.id };
  });
  return pages;
}

/** Each list is audited, so it is read once per call or thread. @type {WeakMap<object, {key: string, pages: ReturnType<typeof conversationPages>}>} */
const lists = new WeakMap();

/** @param {Desk} desk @param {Thread} [thread] */
function listOf(desk, thread) {
  const [owner, customer] = [thread ?? selected(desk), desk.card?.customer?.id ?? ''];
  if (!owner || !(thread || customer)) return undefined;
  if (lists.get(owner)?.key !== customer) {
    const pages = conversationPages(`state=all&${thread ? `related=${thread.row.id}` : `customer=${encodeURIComponent(customer)}`}`);
    lists.set(owner, { key: customer, pages });
    pages.load();
  }
  return lists.get(owner)?.pages;
}

/** @param {Desk} desk @param {string | null | undefined} owner An agent id, or `KIND:NAME`. */
export function displayName(desk, owner) {
  const id = owner?.replace(/^\w+:/, '');
  return id && (desk.agent_names?.[id] ?? id);
}

/** A list item that opens a transcript. @param {{id: string, channel: string | null, subject: string | null}} row @param {unknown[]} details */
export const ConversationLink = ({ id, channel, subject }, ...details) => html`
  <li key=${id}>
    <button class="item past" value=${id} onClick=${() => viewConversation(id)}>
      ${Icon(CHANNEL_ICONS[channel ?? 'chat'])}${Lines(subject || say(`channel_${channel}`), ...details)}
    </button>
  </li>`;

/** @param {Interaction} row @param {Contact} [contact] */
const PastConversation = (row, contact) => ConversationLink(row,
  joined(moment(row.started_at), row.agent_name ?? row.agent ?? row.owner_name ?? row.owner ?? row.queue, stateOf(row), row.outcome),
  joined(row.script, row.note), SummaryText(contact?.summary, false));

/** @param {Desk} desk @param {Thread} [thread] */
export function Timeline(desk, thread) {
  const pages = listOf(desk, thread);
  const { rows: all = [], next } = pages?.result ?? {};
  // An agent may serve several clients of one customer.
  const rows = all.filter(({ client }) => thread || !client || client === desk.call?.client?.name);
  const contacts = desk.card?.contacts.filter(({ id }) => id !== thread?.row.id && !rows.some((row) => row.id === id)) ?? [];
  const entries = [
    ...rows.map((row) => ({ at: row.started_at, item: PastConversation(row, desk.card?.contacts.find(({ id }) => id === row.id)) })),
    ...contacts.map((contact) => ({ at: contact.at, item: PastContact(desk, contact) })),
  ].sort((a, b) => b.at.localeCompare(a.at));
  return Boolean(entries.length || next || pages?.error) && Panel('contacts', say('contacts'), html`
    <ul class="list">${entries.map(({ item }) => item)}</ul>
    ${pages?.error && [Failure(pages.error), Button(say('load_again'), () => pages.type(''), { tone: 'link' })]}
    ${next && Button(say('load_older'), () => pages?.type(next), { tone: 'link' })}`);
}

/** @param {Desk} desk @param {Contact} contact */
function PastContact(desk, contact) {
  const { channel, disposition } = contact;
  const ending = channel !== 'visit' && !(channel in CHANNEL_ICONS && disposition.startsWith('self')) && say(channel === 'message' ? 'left_message' : `ended_${disposition}`);
  const origin = channel === 'callback' ? say('called_back') : joined((channel in CHANNEL_ICONS || channel === 'visit') && say(`channel_${channel}`), contact.campaign);
  const duration = disposition === 'abandoned' ? contact.waited_ms : contact.talk_ms;
  return html`
    <li>
      ${Lines(
        joined(origin, contact.outcome?.replaceAll('/', ' / ') ?? ending),
        joined(displayName(desk, contact.agent) ?? contact.queue, duration && clock(duration), contact.script, contact.note),
        SummaryText(contact.summary, contact.agent === desk.agent),
      )}
      <small class="dim">${moment(contact.at)}</small>
    </li>`;
}
