// Saves input as it is typed. Unsaved input survives a reload, and is retried even after its call has ended.

import { Refused } from '../link.js';
import { say } from '../say.js';
import { recover } from './recovery.js';
import { describe, redraw, refresh, store, warn } from './store.js';
/** @import { Command } from './types.js' */

const DEBOUNCE_MS = 700;
const RETRY_MS = 3000;
const PREFIX = 'unsaved ';

/** Instances with unsaved input, by storage key. @type {Map<string, Pick<Autosave<object>, 'flush'>>} */
const unsaved = new Map();

/** @template {object} T The fields that the agent edits. */
export class Autosave {
  /** The agent's input; null while the server's value applies. @type {T | null} */
  value = null;
  status = '';
  /** Runs before each save. @type {((value: T) => Promise<void>) | null} */
  beforeSave = null;
  #command;
  #key;
  #timer = 0;
  #queue = Promise.resolve(true);

  /** @param {Command} command The fixed fields of the command that saves the input, or the `path` to PUT it to. */
  constructor(command) {
    this.#command = command;
    this.#key = PREFIX + JSON.stringify(command);
    const stored = sessionStorage.getItem(this.#key);
    if (stored) this.edit(JSON.parse(stored));
  }

  get isDirty() {
    return unsaved.get(this.#key) === this;
  }

  /** @param {T} value */
  edit(value) {
    this.value = value;
    this.status = say('saving');
    unsaved.set(this.#key, this);
    sessionStorage.setItem(this.#key, JSON.stringify(value));
    this.#schedule(DEBOUNCE_MS);
    redraw();
  }

  /** Saves now, after any request in flight, so that older input cannot overtake newer. True on success. */
  flush() {
    clearTimeout(this.#timer);
    this.#queue = this.#queue.then(() => this.#save());
    return this.#queue;
  }

  markSaved() {
    unsaved.delete(this.#key);
    sessionStorage.removeItem(this.#key);
    this.status = say('saved');
  }

  async #save() {
    const { value } = this;
    if (!this.isDirty) return true;
    try {
      const { path } = this.#command;
      if (this.beforeSave && value) await this.beforeSave(value);
      if (!this.isDirty) return true;
      await (path ? store.link.write('PUT', path, value, true) : store.link.command({ ...this.#command, ...value }));
      if (this.value === value && this.isDirty) this.markSaved();
      if (!path) refresh();
      return true;
    } catch (error) {
      if (this.value === value && this.isDirty) this.#fail(error);
      return false;
    } finally {
      redraw();
    }
  }

  /** @param {unknown} error */
  #fail(error) {
    if (!(error instanceof Refused) || error.isTransient || error.status === 401) {
      this.status = say('not_saved');
      this.#schedule(RETRY_MS);
      return;
    }
    // Rejected input stays in its field until it is corrected.
    this.status = describe(error);
    const { call, path } = this.#command;
    if (path ? [400, 413].includes(error.status) : call === store.desk?.call?.id) return;
    unsaved.delete(this.#key);
    sessionStorage.removeItem(this.#key);
    if (path) recover(this.#key, this.value ?? {});
    warn(say('input_lost', { why: error.message }));
  }

  /** @param {number} ms */
  #schedule(ms) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.flush(), ms);
  }
}

/** Resumes saving the input from before a reload. */
export function restoreUnsaved() {
  for (const key of Object.keys(sessionStorage)) {
    if (key.startsWith(PREFIX)) new Autosave(JSON.parse(key.slice(PREFIX.length)));
  }
}

export const flushAll = () => Promise.all([...unsaved.values()].map((input) => input.flush()));
