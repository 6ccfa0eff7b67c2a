// Sales leads: capturing one during a call, and following up on those that are due.

import { dayText, say } from '../say.js';
import { selected } from './conversations.js';
import { choose } from './dialog.js';
import { focus, send } from './store.js';
import { Button, Field, IconButton, Key, Lines, Panel, SaveStatus, html, joined } from './ui.js';
/** @import { Conversation } from './conversations.js' */
/** @import { Desk, DueLead, LeadEdits, Product } from './types.js' */

/** @param {Product} product */
const productLabel = ({ id, name }) => (name === id ? id : joined(name, id));

/** @param {Conversation} conversation */
const valuesOf = ({ call, lead }) => ({ ...call.lead, product: call.lead?.product?.id, ...lead.value });

/** @param {Conversation} conversation @param {LeadEdits} changes */
const edit = ({ lead }, changes) => lead.edit({ ...lead.value, ...changes });

/** @param {Desk} desk */
export async function startLead(desk) {
  const conversation = selected(desk);
  if (!conversation) return;
  const { interest, interests } = valuesOf(conversation);
  if (!interest && interests?.length) {
    const chosen = await choose(say('lead_title'), interests.map((name) => [name, name]));
    if (!chosen) return;
    edit(conversation, { interest: chosen });
  }
  conversation.isLeadOpen = true;
  focus('lead-product');
}

/** @param {Conversation} conversation */
function ProductField(conversation) {
  const { call, products, productText } = conversation;
  const matches = products.result ?? [];
  /** @param {string} text */
  const type = (text) => {
    conversation.productText = text;
    const product = matches.find((match) => productLabel(match) === text);
    if (product || !text) edit(conversation, { product: product?.id ?? '' });
    else products.type(text);
  };
  const isUnresolved = productText && !matches.some((match) => productLabel(match) === productText);
  const onChange = () => isUnresolved && !products.isStale && matches.length === 1 && type(productLabel(matches[0]));
  const text = productText ?? (call.lead?.product ? productLabel(call.lead.product) : '');
  return html`
    ${Field('lead-product', say('lead_product'), text, type,
      { list: 'lead-products', maxlength: 100, placeholder: say('lead_search'), onChange })}
    <datalist id="lead-products">${matches.map((match) => html`<option value=${productLabel(match)} />`)}</datalist>
    ${isUnresolved && SaveStatus(products.error || say(matches.length ? 'lead_choose' : 'nothing_found'))}`;
}

/** @param {Desk} desk @param {Conversation} conversation */
export function Lead(desk, conversation) {
  const { interests, interest, product, note, next } = valuesOf(conversation);
  if (!desk.can.includes('lead') || !(conversation.isLeadOpen || interest || product || note || next)) return null;
  const discard = () => {
    Object.assign(conversation, { isLeadOpen: false, productText: '' });
    edit(conversation, { interest: '', product: '', note: '', next: '' });
  };
  return Panel('lead', say('key_lead'), html`
    <p class="row" role="group" aria-label=${say('lead_title')}>
      ${interests?.map((name) => Button(name, () => edit(conversation, { interest: name }), { pressed: name === interest }))}
    </p>
    ${ProductField(conversation)}
    ${Field('lead-note', say('key_note'), note ?? '', (text) => edit(conversation, { note: text }), { maxlength: 300 })}
    ${Field('lead-next', say('lead_next'), next ?? '', (day) => edit(conversation, { next: day }), { type: 'date' })}
    <p class="row">${Button(say('discard'), discard)}</p>`, SaveStatus(conversation.lead.status));
}

/** @param {DueLead} lead */
const details = ({ interest, product, note, next }) => joined(interest, product, note, dayText(next));

/** @param {string} lead */
const callLead = (lead) => send({ type: 'lead_call', lead });

/** @param {Desk} desk */
export async function pickLead({ leads }) {
  const lead = await choose(say('leads_due'), leads.map((due) => [joined(due.name, details(due)), due.id]));
  if (lead) await callLead(lead);
}

/** @param {Desk} desk */
export const DueLeads = ({ leads, can }) => leads.length > 0 && Panel('leads', say('leads_due'), html`
  <ul class="list">
    ${leads.map((lead) => html`
      <li key=${lead.id}>
        ${Lines(lead.name, details(lead))}
        ${can.includes('lead_call') && IconButton('phone', say('key_call_lead'), () => callLead(lead.id))}
      </li>`)}
  </ul>`, Key('k'));
