// The agent's input for each open conversation. It is keyed by id, so that it never reaches another customer.

import { Autosave } from './autosave.js';
import { Search } from './search.js';
import { store } from './store.js';
/** @import { Call, Desk, Draft, KeyField, LeadEdits, Product } from './types.js' */

export class Conversation {
  /** The groups opened in the outcome tree. @type {string[]} */
  outcomePath = [];
  /** Script answers, by script name. @type {Map<string, string[]>} */
  answers = new Map();
  /** The key field on screen. @type {{field: KeyField, answer: Autosave<{value: string}>} | null} */
  question = null;
  isLeadOpen = false;
  /** The text in the lead's product field, once edited. @type {string | null} */
  productText = null;

  /** @param {Call} call */
  constructor(call) {
    this.call = call;
    /** @type {Autosave<{text: string}>} */
    this.note = new Autosave({ type: 'note', call: call.id });
    /** @type {Autosave<Draft>} */
    this.draft = new Autosave({ type: 'end_talk', draft: true, call: call.id });
    /** @type {Autosave<LeadEdits>} */
    this.lead = new Autosave({ type: 'lead', call: call.id });
    /** @type {Search<Product[]>} */
    this.products = new Search((text) => store.link.search(`/v1/desk/products?call=${call.id}&q=${text}`));
  }
}

/** @type {Map<string, Conversation>} */
export const conversations = new Map();

/** The conversation in the workspace. @param {Desk} desk */
export const selected = (desk) => conversations.get(desk.call?.id ?? '');

/** @param {Desk} desk */
export function syncConversations({ call }) {
  for (const [id, { note, draft, lead, question }] of conversations) {
    if (id === call?.id) continue;
    for (const input of [note, draft, lead, question?.answer]) input?.flush();
    conversations.delete(id);
  }
  if (!call) return;
  const conversation = conversations.get(call.id) ?? new Conversation(call);
  conversation.call = call;
  conversations.set(call.id, conversation);
}
