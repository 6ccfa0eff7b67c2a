// The loaded part of a conversation's messages: the latest page, earlier ones on request, and new ones as they arrive.

import { say } from '../say.js';
import { describe, redraw, store } from './store.js';
/** @import { Interaction, InteractionContext, Message } from './types.js' */

const PAGE = 50;

/** @param {Message} message */
export const hasFailed = ({ status }) => status === 'failed' || status === 'unknown';

export class MessageLog {
  /** Consecutive messages, by sequence number. @type {Message[]} */
  messages = [];
  /** @type {InteractionContext | null} */
  context = null;
  #revision = -1;
  #progress = '';
  /** @type {Map<string, {done: Promise<void>, error: string}>} */
  #loads = new Map();

  /** @param {Interaction} row */
  constructor(row) {
    this.row = row;
    this.path = `/v1/interactions/${row.id}`;
  }

  get name() {
    const { name, channel, address } = this.row;
    return this.context?.card?.customer?.name || name || (channel === 'chat' ? say('visitor') : address || say('no_number'));
  }

  get error() {
    return [...this.#loads.values()].find(({ error }) => error)?.error ?? '';
  }

  /** The messages by time. A merge appends older ones. */
  get chronological() {
    return this.row.merges ? [...this.messages].sort((a, b) => Date.parse(a.at) - Date.parse(b.at)) : this.messages;
  }

  get lastSeq() {
    return this.messages.at(-1)?.seq ?? 0;
  }

  /** The number of messages before the loaded ones. */
  get earlier() {
    return (this.messages[0]?.seq ?? 1) - 1;
  }

  /** @param {number | null | undefined} seq @returns {Message | undefined} */
  message(seq) {
    return this.messages[(seq ?? 0) - this.earlier - 1];
  }

  /** Runs the loads of one kind in order, and keeps the last one's error. @param {string} kind @param {() => Promise<void>} read */
  serialize(kind, read) {
    const load = this.#loads.get(kind) ?? { done: Promise.resolve(), error: '' };
    this.#loads.set(kind, load);
    load.done = load.done.then(read).then(() => '', describe).then((error) => {
      if (error !== load.error) redraw();
      load.error = error;
    });
    return load.done;
  }

  /** Reads new messages, then the delivery statuses that may have changed. */
  loadMessages() {
    return this.serialize('messages', async () => {
      const { revision, messages: count, state, reopened, unanswered_at: unansweredAt } = this.row;
      if (revision === this.#revision) return;
      const progress = [count, state, reopened, unansweredAt].join();
      const unsettled = this.#unsettled(progress !== this.#progress);
      // After a failover, the node may lag behind the one that listed the inbox.
      if (!(await this.#read(this.lastSeq || Math.max(0, count - PAGE), count))) return;
      // After a merge, the latest message may be on any page.
      if (this.row.merges) await this.#readEarlier(this.earlier);
      if (unsettled.length) await this.#read(unsettled[0] - 1, Math.max(...unsettled));
      [this.#revision, this.#progress] = [revision, progress];
    });
  }

  loadEarlier() {
    return this.serialize('messages', () => this.#readEarlier(Math.min(PAGE, this.earlier)));
  }

  /** Large messages shorten a page, so it may take several. @param {number} count */
  async #readEarlier(count) {
    /** @type {Message[]} */
    const read = [];
    while (read.length < count) {
      const page = await this.fetchPage(this.earlier - count + read.length, Math.min(PAGE, count - read.length));
      if (!page.length) return;
      read.push(...page);
    }
    this.messages.unshift(...read);
    redraw();
  }

  /** @param {number} after @returns {Promise<Message[]>} */
  fetchPage(after, limit = PAGE) {
    return store.link.search(`${this.path}/messages?after=${after}&limit=${limit}`);
  }

  /** Saving a draft raises the revision too, which must not reread a whole e-mail thread. @param {boolean} hasProgressed */
  #unsettled(hasProgressed) {
    const { channel } = this.row;
    return this.messages
      .filter(({ status }) => channel !== 'chat' && !['received', 'delivered'].includes(status))
      .filter(({ status }, index, all) => hasProgressed || channel !== 'email' || status !== 'sent' || index === all.length - 1)
      .map(({ seq }) => seq);
  }

  /** False if the node lacks some. An unchanged message keeps its identity. @param {number} after @param {number} last */
  async #read(after, last) {
    while (after < last) {
      const page = await this.fetchPage(after, Math.min(PAGE, last - after));
      if (!page.length) return false;
      for (const message of page) {
        const known = this.message(message.seq);
        if (!known) this.messages.push(message);
        else if (JSON.stringify(known) !== JSON.stringify(message)) this.messages[this.messages.indexOf(known)] = message;
        after = message.seq;
      }
      redraw();
    }
    return true;
  }
}
