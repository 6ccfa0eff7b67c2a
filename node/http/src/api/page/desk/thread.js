// One chat, e-mail, SMS, messenger or fax conversation: its messages, the agent's draft and the unsent replies.

import { Refused, newId, sleep } from '../link.js';
import { say } from '../say.js';
import { Autosave } from './autosave.js';
import { POLL_MS, attempt, describe, redraw, store, warn } from './store.js';
/** @import { Attachment, Interaction, InteractionContext, Message, Reply } from './types.js' */

const ATTACHMENT_MIB = 32;

/** @param {string} path @param {File} file @returns {Promise<Attachment>} */
export async function upload(path, file) {
  // A browser reports a refusal in mid-upload as a network error.
  if (file.size > ATTACHMENT_MIB << 20) throw new Error(say('file_too_large', { name: file.name, n: ATTACHMENT_MIB }));
  const query = new URLSearchParams({ name: file.name, type: file.type || 'application/octet-stream' });
  return store.link.upload(`${path}?${query}`, file, true);
}

export class Thread {
  /** @type {Message[]} */
  messages = [];
  /** @type {InteractionContext | null} */
  context = null;
  /** What this tab keeps across a reload. `files` has the names of the draft's attachments. */
  local = { seen: 0, note: '', outcome: '', outbox: /** @type {Reply[]} */ ([]), files: /** @type {Record<string, string>} */ ({}) };
  uploads = 0;
  error = '';
  /** The agent is closing, declining or transferring it. */
  isReleasing = false;
  #revision = -1;
  #contextKey = '';
  #loading = Promise.resolve();
  #isSending = false;

  /** @param {Interaction} row */
  constructor(row) {
    this.row = row;
    this.path = `/v1/interactions/${row.id}`;
    /** @type {Autosave<{text: string, attachments: string[]}>} */
    this.draft = new Autosave({ type: 'draft', path: `${this.path}/draft` });
    Object.assign(this.local, JSON.parse(sessionStorage.getItem(this.path) ?? '{}'));
    this.#flush();
  }

  get name() {
    const { name, channel, address } = this.row;
    return this.context?.card?.customer?.name || name || (channel === 'chat' ? say('visitor') : address || say('no_number'));
  }

  get isOffered() {
    return this.row.state === 'offered';
  }

  get acceptsReply() {
    return !this.isOffered && this.row.channel !== 'fax' && !this.row.customer_left;
  }

  get unread() {
    return this.messages.filter(({ seq, sender }) => seq > this.local.seen && sender === 'customer').length;
  }

  get reply() {
    return this.draft.value ?? { text: '', attachments: [] };
  }

  /** @param {Partial<Thread['local']>} changes */
  remember(changes) {
    sessionStorage.setItem(this.path, JSON.stringify(Object.assign(this.local, changes)));
    redraw();
  }

  /** @param {Partial<Thread['reply']>} changes */
  edit(changes) {
    this.draft.edit({ ...this.reply, ...changes });
  }

  /** Reads whatever has changed. A failure is retried by the next call. */
  load() {
    this.#loading = this.#loading
      .then(() => this.#loadMessages())
      .then(() => this.#loadContext())
      .then(() => '', describe)
      .then((error) => {
        this.error = error;
        redraw();
      });
    return this.#loading;
  }

  async #loadMessages() {
    const { revision, channel, messages: count } = this.row;
    if (revision === this.#revision) return;
    const unsettled = this.messages.find(({ status }) => channel !== 'chat' && !['received', 'delivered'].includes(status));
    let after = unsettled ? unsettled.seq - 1 : this.messages.length;
    while (after < count) {
      /** @type {Message[]} */
      const page = await store.link.search(`${this.path}/messages?after=${after}`);
      // After a failover, the node may lag behind the one that listed the inbox.
      if (!page.length) return;
      this.messages.splice(after, page.length, ...page);
      after += page.length;
    }
    this.#revision = revision;
    redraw();
  }

  async #loadContext() {
    const key = [this.row.customer, this.row.case, this.row.state].join();
    if (key === this.#contextKey) return;
    await this.reloadContext();
    if (this.acceptsReply && !this.draft.value) {
      /** @type {{text: string, attachments: Attachment[]}} */
      const { text, attachments } = await store.link.search(`${this.path}/draft`);
      for (const { id, name } of attachments) this.local.files[id] = name;
      this.draft.value ??= { text, attachments: attachments.map(({ id }) => id) };
    }
    this.#contextKey = key;
  }

  async reloadContext() {
    this.context = await store.link.search(`${this.path}/desk`);
  }

  /** @param {File[]} files */
  async attach(files) {
    this.uploads += 1;
    await attempt(async () => {
      for (const file of files) {
        const { id, name } = await upload(`${this.path}/attachments`, file);
        this.remember({ files: { ...this.local.files, [id]: name } });
        this.edit({ attachments: [...this.reply.attachments, id] });
      }
    });
    this.uploads -= 1;
    redraw();
  }

  sendReply() {
    const { text, attachments } = this.reply;
    if (this.uploads || (!text.trim() && !attachments.length)) return;
    // Storing the reply deletes the draft on the server.
    this.draft.value = { text: '', attachments: [] };
    this.draft.markSaved();
    this.#enqueue({ id: newId(), text, attachments, note: false });
  }

  async sendNote() {
    const text = this.local.note.trim();
    this.local.note = '';
    if (text) await this.#enqueue({ id: newId(), text, attachments: [], note: true });
  }

  /** @param {Reply} reply */
  #enqueue(reply) {
    this.remember({ outbox: [...this.local.outbox, reply] });
    return this.#flush();
  }

  /** Sends the outbox in order. The ids make retries safe. */
  async #flush() {
    if (this.#isSending) return;
    this.#isSending = true;
    while (this.local.outbox.length) {
      const [reply] = this.local.outbox;
      try {
        // A save in flight would otherwise restore the draft.
        await this.draft.flush();
        /** @type {Message} */
        const message = await store.link.write('POST', `${this.path}/messages`, reply, true);
        if (message.seq === this.messages.length + 1) this.messages.push(message);
        if (this.reply.text || this.reply.attachments.length) this.edit({});
      } catch (error) {
        if (!(error instanceof Refused) || error.isTransient) {
          await sleep(POLL_MS);
          continue;
        }
        warn(say('reply_failed', { name: this.name, why: error.message }));
        this.#restore(reply);
      }
      this.remember({ outbox: this.local.outbox.slice(1) });
    }
    this.#isSending = false;
  }

  /** Puts rejected input back into its field. @param {Reply} reply */
  #restore({ text, attachments, note }) {
    if (note) this.local.note = `${text}\n${this.local.note}`.trim();
    else this.edit({ text: `${text}\n${this.reply.text}`.trim(), attachments: [...attachments, ...this.reply.attachments] });
  }

  /** True on success. @param {string} type @param {object} fields */
  command(type, fields = {}) {
    return attempt(async () => {
      /** @type {Interaction} */
      const row = await store.link.write('POST', `${this.path}/commands`, { type, ...fields }, type !== 'retry');
      if (!this.isReleasing && row.revision > this.row.revision) this.row = row;
    });
  }

  /** Runs a command that takes the conversation out of the inbox. @param {string} type @param {object} fields */
  async release(type, fields = {}) {
    if (this.isReleasing) return;
    if (this.local.outbox.length || this.uploads) return warn(say('still_sending'));
    this.isReleasing = true;
    await this.draft.flush();
    this.isReleasing = await this.command(type, fields);
  }

  dispose() {
    this.draft.markSaved();
    sessionStorage.removeItem(this.path);
  }
}
