// A chat, e-mail, SMS, messenger or fax conversation in the inbox: the agent's draft, unsent replies and commands.

import { Refused, newId, sleep } from '../link.js';
import { say } from '../say.js';
import { Autosave } from './autosave.js';
import { MessageLog } from './message-log.js';
import { parseAddresses, toCustomer } from './recipients.js';
import { recover } from './recovery.js';
import { POLL_MS, attempt, redraw, store, warn } from './store.js';
/** @import { Attachment, Interaction, Message, Reply, ReplyDraft, StoredDraft } from './types.js' */

const ATTACHMENT_MIB = 32;
/** The commands that would bury an unread message. */
const SETTLING = ['close', 'pending', 'snooze'];

/** @param {string} path @param {File} file @returns {Promise<Attachment>} */
export async function upload(path, file) {
  // A browser reports a refusal in mid-upload as a network error.
  if (file.size > ATTACHMENT_MIB << 20) throw new Error(say('file_too_large', { name: file.name, n: ATTACHMENT_MIB }));
  const query = new URLSearchParams({ name: file.name, type: file.type || 'application/octet-stream' });
  return store.link.upload(`${path}?${query}`, file, true);
}

/** @returns {ReplyDraft} */
const blank = () => ({ text: '', attachments: [] });
/** @param {string[]} texts */
const joinLines = (...texts) => texts.filter(Boolean).join('\n');

export class Thread extends MessageLog {
  /** Per-tab state that survives a reload. `files` has the names of the draft's attachments. */
  local = {
    seen: 0, note: '', outcome: '', outbox: /** @type {Reply[]} */ ([]), files: /** @type {Record<string, string>} */ ({}),
    /** The texts that the stored draft may have, unless another tab has changed it. @type {string[]} */
    expected: [],
  };
  /** Null unless replies take recipients. @type {StoredDraft['defaults']} */
  defaults = null;
  isDraftLoaded = false;
  uploads = 0;
  /** An unread message is below the visible part of the transcript. */
  hasUnreadBelow = false;
  /** The agent is closing, declining or transferring it. */
  isReleasing = false;
  #isDisposed = false;
  #contextKey = '';
  #draftKey = '';
  /** Input from before the stored draft arrived, which it must not overwrite. */
  #early = blank();
  /** @type {Promise<Message | null>} */
  #sending = Promise.resolve(null);

  /** @param {Interaction} row */
  constructor(row) {
    super(row);
    /** @type {Autosave<ReplyDraft>} */
    this.draft = new Autosave({ type: 'draft', path: `${this.path}/draft` });
    this.draft.beforeSave = (value) => this.#recoverOverwritten(value);
    Object.assign(this.local, JSON.parse(sessionStorage.getItem(this.path) ?? '{}'));
    for (const reply of this.local.outbox) this.#sendInOrder(reply);
  }

  get isOffered() {
    return this.row.state === 'offered' && this.row.agent === store.desk?.agent;
  }

  get acceptsReply() {
    return !this.isOffered && this.row.channel !== 'fax' && !this.row.customer_left;
  }

  /** In a new tab, whatever precedes the last reply counts as read. */
  get unreadMessages() {
    const seen = this.local.seen || (this.messages.filter(({ sender }) => sender === 'agent').at(-1)?.seq ?? 0);
    return this.messages.filter(({ seq, sender }) => seq > seen && sender === 'customer');
  }

  get unread() {
    return this.unreadMessages.length;
  }

  /** The last message before any unread one. */
  get seen() {
    return this.unread ? this.unreadMessages[0].seq - 1 : this.lastSeq;
  }

  /** The default recipients follow the conversation until the first edit. @returns {ReplyDraft} */
  get reply() {
    return { ...(this.defaults && { ...toCustomer(this, true), quote: true }), ...(this.draft.value ?? this.#early) };
  }

  /** The colleagues that the unsent note names as `@id`. */
  get mentions() {
    const words = this.local.note.split(/\s+/).map((word) => word.replace(/[,.:;!?]+$/, ''));
    return this.context?.targets.filter(({ kind, to }) => kind === 'agent' && words.includes(`@${to}`)).map(({ to }) => to) ?? [];
  }

  get hasDraft() {
    const { text, attachments, forward } = this.reply;
    return Boolean(text.trim() || attachments.length || forward);
  }

  /** @param {Partial<Thread['local']>} changes */
  remember(changes) {
    sessionStorage.setItem(this.path, JSON.stringify(Object.assign(this.local, changes)));
    redraw();
  }

  /** @param {Partial<ReplyDraft>} changes */
  edit(changes) {
    if (this.draft.value) this.draft.edit({ ...this.reply, ...changes });
    else Object.assign(this.#early, changes);
    redraw();
  }

  discard() {
    this.draft.edit(blank());
    return this.draft.flush();
  }

  /** Reads whatever has changed, and resolves once the messages are in. A failure is retried by the next call. */
  load() {
    const messages = this.loadMessages();
    this.serialize('context', () => this.#loadContext());
    this.serialize('draft', () => this.#loadDraft());
    return messages;
  }

  /** Also rereads the draft, which another tab may have changed. */
  reload() {
    this.#draftKey = '';
    return this.load();
  }

  async #loadContext() {
    const key = [this.row.customer, this.row.case, this.row.state].join();
    if (key === this.#contextKey) return;
    await this.reloadContext();
    this.#contextKey = key;
  }

  async reloadContext() {
    this.context = await store.link.search(`${this.path}/desk`);
    redraw();
  }

  /** A new message changes the default recipients, a merge joins two drafts, and another tab may be writing. */
  async #loadDraft() {
    const key = [this.row.state, (this.row.channel !== 'chat' || !document.hasFocus()) && this.row.revision].join();
    if (key === this.#draftKey) return;
    const [before, isClean] = [this.draft.value, !this.draft.isDirty && !this.local.outbox.length];
    /** @type {StoredDraft} */
    const { defaults, text, attachments, ...addressing } = await store.link.search(`${this.path}/draft`);
    for (const { id, name } of attachments) this.local.files[id] = name;
    [this.defaults, this.isDraftLoaded, this.#draftKey] = [defaults, true, key];
    if (isClean && this.draft.value === before) {
      const isAddressed = defaults && (addressing.to.length || addressing.cc.length || addressing.forward || addressing.reply_to);
      // The echo of this tab's own save must not refill recipients that the agent has just cleared.
      const isEcho = !isAddressed && before?.text.trim() === text.trim() && before.attachments.length === attachments.length;
      if (!isEcho) this.draft.value = { text, attachments: attachments.map(({ id }) => id), ...(isAddressed && addressing) };
      this.#expect(text);
    }
    const [stored, early] = [this.draft.value ??= blank(), this.#early];
    this.#early = blank();
    if (early.text || early.attachments.length) {
      this.edit({ text: joinLines(stored.text, early.text), attachments: [...stored.attachments, ...early.attachments] });
    }
    redraw();
  }

  /** Keeps another tab's text, which this save will replace. @param {ReplyDraft} next */
  async #recoverOverwritten(next) {
    /** @type {StoredDraft} */
    const stored = await store.link.search(`${this.path}/draft`);
    if (!this.local.expected.includes(stored.text) && !next.text.includes(stored.text)) {
      recover(`${this.path}/draft`, stored);
      warn(say('draft_conflict'));
    }
    this.#expect(stored.text, next.text);
  }

  /** A disposed thread must not return to the tab's storage. @param {string[]} expected */
  #expect(...expected) {
    if (!this.#isDisposed) this.remember({ expected });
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

  /** Resolves to the stored message, or to null if there is none. */
  async sendReply() {
    const { reply } = this;
    if (this.uploads || !this.isDraftLoaded || !this.hasDraft) return null;
    const recipients = reply.to && { to: parseAddresses(reply.to), cc: parseAddresses(reply.cc ?? []) };
    // The server would default to the customer.
    if (recipients?.to.length === 0) {
      warn(say('recipient_missing'));
      return null;
    }
    // Storing the reply deletes the draft on the server.
    this.draft.value = blank();
    this.draft.markSaved();
    return this.#enqueue({ ...reply, ...recipients, ...(reply.forward && { quote: false }), id: newId(), note: false, formatted: this.row.channel === 'email' });
  }

  /** False if the note was rejected. */
  async sendNote() {
    const [text, { mentions }] = [this.local.note.trim(), this];
    this.local.note = '';
    return !text || Boolean(await this.#enqueue({ id: newId(), text, attachments: [], note: true, mentions }));
  }

  /** @param {Reply} reply */
  #enqueue(reply) {
    if (store.notice.isError) warn('');
    this.remember({ outbox: [...this.local.outbox, reply] });
    return this.#sendInOrder(reply);
  }

  /** @param {Reply} reply */
  #sendInOrder(reply) {
    this.#sending = this.#sending.then(async () => {
      const message = await this.#send(reply);
      if (message?.seq === this.lastSeq + 1) this.messages.push(message);
      this.remember({ outbox: this.local.outbox.slice(1) });
      return message;
    });
    return this.#sending;
  }

  /** The id makes retries safe. @param {Reply} reply @returns {Promise<Message | null>} */
  async #send(reply) {
    for (;;) {
      try {
        // A save in flight would otherwise restore the draft.
        await this.draft.flush();
        const message = await store.link.write('POST', `${this.path}/messages`, reply, true);
        if (this.hasDraft || this.draft.value?.to) this.edit({});
        // The server keeps a stored draft whose audience was different.
        else if (reply.to) this.discard();
        return message;
      } catch (error) {
        if (error instanceof Refused && !error.isTransient) {
          warn(say(reply.note ? 'note_failed' : 'reply_failed', { name: this.name, why: error.message }));
          this.#restore(reply);
          return null;
        }
        await sleep(POLL_MS);
      }
    }
  }

  /** Puts rejected input back into its field, but never into an e-mail that may have other recipients. @param {Reply} reply */
  #restore({ id, note, ...rejected }) {
    delete rejected.formatted;
    const { text, attachments } = this.reply;
    if (note) this.local.note = joinLines(rejected.text, this.local.note);
    else if (rejected.to && this.hasDraft) recover(id, rejected);
    else {
      this.#early = blank();
      this.draft.edit({ ...rejected, text: joinLines(rejected.text, text), attachments: [...rejected.attachments, ...attachments] });
    }
  }

  /** True on success. @param {string} type @param {object} fields */
  command(type, fields = {}, seen = this.seen) {
    const query = SETTLING.includes(type) ? `?seen=${seen}` : '';
    return attempt(async () => {
      /** @type {Interaction} */
      const row = await store.link.write('POST', `${this.path}/commands${query}`, { type, ...fields }, type !== 'retry');
      if (!this.isReleasing && row.revision > this.row.revision) this.row = row;
    });
  }

  /** Runs a command that takes the conversation out of the inbox. True on success. @param {string} type @param {object} fields */
  async release(type, fields = {}, seen = this.seen) {
    if (this.isReleasing) return false;
    if (this.local.outbox.length || this.uploads) {
      warn(say('still_sending'));
      return false;
    }
    this.isReleasing = true;
    await this.draft.flush();
    this.isReleasing = await this.command(type, fields, seen);
    return this.isReleasing;
  }

  /** Input that can no longer be saved is kept as a recovered draft. */
  async dispose() {
    await this.#sending;
    if (!this.isReleasing) recover(this.path, { text: joinLines(this.#early.text, this.local.note) });
    this.#isDisposed = true;
    sessionStorage.removeItem(this.path);
    await this.draft.flush();
  }
}

/** Recovers the input for conversations that left the inbox during a reload. @param {Map<string, Thread>} known */
export function recoverOrphans(known) {
  for (const key of Object.keys(sessionStorage)) {
    const id = /^\/v1\/interactions\/(\w+)$/.exec(key)?.[1];
    if (!id || known.has(id)) continue;
    /** @type {Thread['local']} */
    const { note, outbox } = JSON.parse(sessionStorage.getItem(key) ?? '');
    recover(key, { text: joinLines(...outbox.map(({ text }) => text), note) });
    sessionStorage.removeItem(key);
  }
}
