// Customer search. Each search is audited, so it runs on Enter rather than on every keystroke.

import { say } from '../say.js';
import { selectedThread } from './inbox.js';
import { Search } from './search.js';
import { isDiallable } from './stage.js';
import { dial, send, store } from './store.js';
import { Button, Empty, Failure, IconButton, Lines, SearchBox, html, joined, submitting } from './ui.js';
/** @import { Customer, Desk } from './types.js' */

/** @type {Search<{customers: Customer[], more: boolean}>} */
const search = new Search(async (text) => (text ? store.link.search(`/v1/desk/customers?q=${text}`) : null));

/** The next call may be for another client. */
export const clearCustomers = () => search.type('');

/** @param {Desk} desk @param {string | null} customer */
export const attach = ({ call }, customer) => send({ type: 'call_customer', call: call?.id, customer });

/** A button that dials, if the agent and the number allow it. @param {Desk} desk @param {string | null} number */
export const DialButton = (desk, number) => desk.can.includes('call_dial') && isDiallable(number) &&
  IconButton('phone', `${say('key_dial')}: ${number}`, () => dial(number));

/** @param {Desk} desk @param {Customer} customer */
function Match(desk, { id, name, tier, numbers }) {
  const thread = selectedThread();
  const isConnected = !thread && ['talking', 'held', 'consulting'].includes(desk.call?.state ?? '');
  const isAttached = id === desk.card?.customer?.id;
  return html`
    <li key=${id}>
      ${Lines(name, joined(id, tier), joined(...numbers))}
      ${isConnected && Button(say(isAttached ? 'detach' : 'attach'), () => attach(desk, isAttached ? null : id))}
      ${thread && !thread.isOffered &&
        Button(say('link_customer'), () => thread.command('link', { customer: id }), { pressed: id === thread.row.customer })}
      ${DialButton(desk, numbers[0])}
    </li>`;
}

/** @param {Desk} desk */
export function CustomersTab(desk) {
  const { result, error } = search;
  if (desk.state === 'signed_out') return Empty('user-search', say('customers_sign_in'));
  return html`
    <form class="inline" onSubmit=${submitting(() => search.load())}>
      ${SearchBox('customer-search', say('customers_hint'), search.text, (text) => (search.text = text))}
      <button>${say('search')}</button>
    </form>
    ${Failure(error)}
    <ul class="list">${result?.customers.map((customer) => Match(desk, customer))}</ul>
    ${!result?.customers.length && Empty('user-search', say(result ? 'nothing_found' : 'customers_audited'))}
    ${result?.more && html`<p class="dim small">${say('more_matches')}</p>`}`;
}
