// A server-side list with a search text. A late response never replaces that of a newer request.

import { describe, redraw } from './store.js';

const DEBOUNCE_MS = 150;

/** @template T */
export class Search {
  text = '';
  /** @type {T | null} */
  result = null;
  error = '';
  /** True while `result` does not belong to `text`. */
  isStale = true;
  #fetch;
  #debounceMs;
  #request = 0;
  #timer = 0;

  /** @param {(encodedText: string) => Promise<T | null>} fetch */
  constructor(fetch, debounceMs = DEBOUNCE_MS) {
    this.#debounceMs = debounceMs;
    this.#fetch = fetch;
  }

  /** Searches after a pause in typing. @param {string} text */
  type(text) {
    this.text = text;
    this.isStale = true;
    this.#request += 1;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.load(), this.#debounceMs);
    redraw();
  }

  async load() {
    clearTimeout(this.#timer);
    const request = ++this.#request;
    const outcome = await this.#fetch(encodeURIComponent(this.text.trim())).then(
      (result) => ({ result, error: '' }),
      (error) => ({ result: null, error: describe(error) }),
    );
    if (request !== this.#request) return;
    Object.assign(this, outcome, { isStale: false });
    redraw();
  }
}
